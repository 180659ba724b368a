//! Encrypts the shared ACME state with ChaCha20-Poly1305, once for each secret that the node has.
//!
//! At each step of a secret rotation all nodes have one secret in common, so each of them can read what any other writes.

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use rookery_auth::TokenKeys;
use rookery_config::Config;

const PURPOSE: &[u8] = b"rookery acme state 1";

/// The keys that encrypt the state of certificates. None of them is in the database.
pub struct SealingKeys {
    current: Vec<LessSafeKey>,
    /// The key that this node used as a single node, before it was given a cluster secret. It is used only to decrypt.
    former: Option<LessSafeKey>,
}

impl SealingKeys {
    /// Derives the keys from the cluster's secrets, or else from `auth.key` in the data directory.
    ///
    /// # Errors
    /// That file cannot be read or created.
    pub fn of(config: &Config) -> anyhow::Result<Self> {
        let key = |keys: TokenKeys| {
            LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &keys.key_for(PURPOSE)).expect("it has 32 bytes"))
        };
        let data_dir = &config.node.data_dir;
        Ok(match &config.cluster.secret {
            Some(own) => Self {
                current: std::iter::once(own)
                    .chain(&config.cluster.secret_next)
                    .map(|secret| key(TokenKeys::of_cluster(secret.expose().as_bytes(), None)))
                    .collect(),
                former: TokenKeys::left_in(data_dir).map(key),
            },
            None => Self {
                current: vec![key(TokenKeys::of_node(data_dir)?)],
                former: None,
            },
        })
    }

    /// Encrypts `plain` once with each current key. The result is a count byte, then each ciphertext preceded by its nonce.
    pub(crate) fn seal(&self, plain: &[u8]) -> Vec<u8> {
        let mut sealed = vec![self.current.len() as u8];
        for key in &self.current {
            let (nonce, mut copy): ([u8; NONCE_LEN], _) = (rand::random(), plain.to_vec());
            key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut copy)
                .expect("the cipher takes 256 GB");
            sealed.extend(nonce);
            sealed.extend(copy);
        }
        sealed
    }

    pub(crate) fn open(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        let (count, copies) = sealed.split_first()?;
        let len = copies.len().checked_div(usize::from(*count))?.max(1);
        copies.chunks(len).find_map(|copy| {
            let (nonce, copy) = copy.split_first_chunk()?;
            self.current.iter().chain(&self.former).find_map(|key| {
                let mut copy = copy.to_vec();
                Some(
                    key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut copy)
                        .ok()?
                        .to_vec(),
                )
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(secret: &str, next: Option<&str>) -> SealingKeys {
        let mut config = Config::default();
        (config.cluster.secret, config.cluster.secret_next) = (Some(secret.into()), next.map(Into::into));
        SealingKeys::of(&config).unwrap()
    }

    #[test]
    fn nodes_of_neighbouring_rounds_of_a_rotation_read_each_other_and_the_old_secret_is_shut_out() {
        let rounds = [
            keys("old", None),
            keys("old", Some("new")),
            keys("new", Some("old")),
            keys("new", None),
        ];
        for pair in rounds.windows(2) {
            assert_eq!(pair[0].open(&pair[1].seal(b"key")).unwrap(), b"key");
            assert_eq!(pair[1].open(&pair[0].seal(b"key")).unwrap(), b"key");
        }
        let sealed = rounds[3].seal(b"key");
        assert_eq!(rounds[0].open(&sealed), None);
        assert!((0..sealed.len()).all(|len| rounds[3].open(&sealed[..len]).is_none()));
    }
}
