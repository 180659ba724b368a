//! The game releases that a node has loaded and serves.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_config::GameSettings;
use rookery_protocol::Digest;
use unicode_normalization::{UnicodeNormalization, is_nfc};

use crate::manifest::{Blob, Manifest};

/// A release whose manifest this node has verified.
#[derive(Debug, Clone, PartialEq)]
pub struct Release {
    /// The release's number. A database that has lost writes may assign a number twice, so caches use `digest` as their key.
    pub number: u64,
    pub digest: Digest,
    pub manifest: Arc<Manifest>,
    pub settings: Arc<GameSettings>,
    /// Maps the Unicode NFC form of a file's path to its actual path, for the paths that are not in NFC.
    respelled: Arc<BTreeMap<String, Arc<str>>>,
}

impl Release {
    pub fn new(number: u64, digest: Digest, manifest: Arc<Manifest>, settings: Arc<GameSettings>) -> Self {
        let paths = manifest.files.keys().filter(|path| !path.is_ascii() && !is_nfc(path));
        Self {
            respelled: Arc::new(paths.map(|path| (path.nfc().collect(), Arc::clone(path))).collect()),
            number,
            digest,
            manifest,
            settings,
        }
    }

    /// The file with this path, or else with another spelling of it in Unicode: macOS may save `é` as `e` and an accent.
    pub fn file(&self, path: &str) -> Option<(&Arc<str>, &Blob)> {
        let exactly = |path: &str| self.manifest.files.get_key_value(path);
        exactly(path).or_else(|| {
            let composed: String = (!path.is_ascii()).then(|| path.nfc().collect())?;
            exactly(&composed).or_else(|| exactly(self.respelled.get(&composed)?))
        })
    }
}

/// The releases that a node serves.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Retained {
    /// The active game release. `None` before the first deploy, and if this node refuses it.
    pub active: Option<Release>,
    /// The inactive releases, the most recently active first.
    pub earlier: Vec<Release>,
}

impl Retained {
    /// All releases, beginning with the active one.
    pub fn iter(&self) -> impl Iterator<Item = &Release> {
        self.active.iter().chain(&self.earlier)
    }
}
