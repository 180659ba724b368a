//! The keys for tokens. In a cluster they are derived from its secret, so that every node can check every token. A
//! single node has a file with its own.

use std::io::Write;
use std::path::Path;

use ring::hkdf;
use ring::rand::{SecureRandom, SystemRandom};

use super::error::KeyError;

const KEY_LEN: usize = 32;
const FILE: &str = "auth.key";

/// The key in use, and the one that is about to replace it. Both check tokens; only the first signs.
pub struct TokenKeys {
    pub(super) current: [u8; KEY_LEN],
    pub(super) next: Option<[u8; KEY_LEN]>,
}

impl TokenKeys {
    /// The keys that all nodes of a cluster share. `next` is the secret that is being rolled out.
    pub fn of_cluster(secret: &[u8], next: Option<&[u8]>) -> Self {
        Self {
            current: extract(secret),
            next: next.map(extract),
        }
    }

    /// The key of a single node: `auth.key` in its data directory. It is created on first use, and only its owner can
    /// read it.
    pub fn of_node(data_dir: &Path) -> Result<Self, KeyError> {
        let path = data_dir.join(FILE);
        let io_error = |cause| KeyError::File {
            path: path.clone(),
            cause,
        };
        if !path.try_exists().map_err(io_error)? {
            std::fs::create_dir_all(data_dir).map_err(io_error)?;
            let key = random::<KEY_LEN>()?;
            // Written to a temporary file and renamed, so that a crash leaves no partial key. Never overwrites the key
            // of another process.
            let mut file = tempfile::Builder::new()
                .make_in(data_dir, rookery_platform::ownership::create_private)
                .map_err(io_error)?;
            file.write_all(&key).map_err(io_error)?;
            file.as_file().sync_all().map_err(io_error)?;
            match file.persist_noclobber(&path) {
                Ok(_) => {}
                Err(error) if error.error.kind() == std::io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(io_error(error.error)),
            }
        }
        let key = std::fs::read(&path).map_err(io_error)?;
        if key.len() != KEY_LEN {
            return Err(KeyError::Damaged { path });
        }
        Ok(Self {
            current: extract(&key),
            next: None,
        })
    }

    /// Returns the key of a single node if the data directory has one, and creates none.
    pub fn left_in(data_dir: &Path) -> Option<Self> {
        data_dir.join(FILE).exists().then(|| Self::of_node(data_dir).ok())?
    }

    /// Derives from the current key a key for a purpose other than tokens.
    pub fn key_for(&self, purpose: &[u8]) -> [u8; KEY_LEN] {
        derive(&self.current, purpose)
    }
}

fn extract(secret: &[u8]) -> [u8; KEY_LEN] {
    derive(secret, b"rookery tokens 1")
}

/// Derives a key for one purpose, so that no key signs two kinds of data.
pub(super) fn derive(secret: &[u8], purpose: &[u8]) -> [u8; KEY_LEN] {
    let pseudo_random = hkdf::Salt::new(hkdf::HKDF_SHA256, b"rookery").extract(secret);
    let mut key = [0; KEY_LEN];
    pseudo_random
        .expand(&[purpose], hkdf::HKDF_SHA256)
        .and_then(|okm| okm.fill(&mut key))
        .expect("one block of output is always allowed");
    key
}

/// Random bytes from the system.
pub(super) fn random<const N: usize>() -> Result<[u8; N], KeyError> {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).map_err(|_| KeyError::NoRandom)?;
    Ok(bytes)
}
