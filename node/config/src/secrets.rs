//! The cluster's secret, and a second one that the node accepts as well.
//!
//! A secret file may begin with a byte-order mark, which is not part of the secret. But the first release took it for a part, and its
//! nodes may be in one cluster with ours. So the mark is kept, and a node accepts its secret both with and without it.

use std::path::Path;

use super::{Config, Secret};

const MARK: char = '\u{feff}';

/// Whether the file is UTF-8 with a byte-order mark. The first release read no other encoding.
pub(super) fn is_marked(path: &Path) -> bool {
    let begins = std::fs::read(path).unwrap_or_default();
    begins.starts_with(MARK.encode_utf8(&mut [0; 3]).as_bytes())
}

pub(super) fn with_mark(secret: &str) -> Secret {
    format!("{MARK}{secret}").as_str().into()
}

pub(super) fn without_mark(secret: &Secret) -> &str {
    secret.expose().strip_prefix(MARK).unwrap_or(secret.expose())
}

impl Config {
    /// The cluster's secret, and the one that is accepted beside it: the next secret during a rotation, or else the
    /// same secret with or without its mark.
    pub fn cluster_secrets(&self) -> Option<(Secret, Secret)> {
        let own = self.cluster.secret.clone()?;
        let plain = without_mark(&own);
        let other = match &self.cluster.secret_next {
            Some(next) => next.clone(),
            None if plain == own.expose() => with_mark(plain),
            None => plain.into(),
        };
        Some((own, other))
    }
}
