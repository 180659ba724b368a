//! Decides which of the values that the server keeps for a player that player may read.
//!
//! Invariant: only the newest version of each module counts, so naming an earlier version or another module of the namespace opens nothing.

use std::collections::BTreeSet;

use rookery_boxed::boxed;
use rookery_protocol::error::{ErrorCode, Refusal};

use super::Modules;

/// The collections of a namespace that players may read.
#[derive(Debug)]
pub enum Readable {
    /// All of its modules were built before a manifest could say so.
    All,
    Only(BTreeSet<String>),
}

impl Readable {
    pub fn has(&self, collection: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(collections) => collections.contains(collection),
        }
    }
}

#[boxed]
impl Modules {
    /// What the modules of a namespace declare readable.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn readable_in(&self, namespace: &str) -> Result<Readable, Refusal> {
        let (settings, mut declared) = (self.settings(), Vec::new());
        for module in settings.modules_in(namespace) {
            match self.find(module).await {
                Ok(published) => declared.push(published.manifest.readable()),
                Err(refusal) if refusal.code == ErrorCode::ModuleNotFound => {}
                Err(refusal) if matches!(refusal.code, ErrorCode::ModuleUnsigned | ErrorCode::ModuleInvalid) => {
                    declared.push(Some(Vec::new()));
                }
                Err(refusal) => return Err(refusal),
            }
        }
        Ok(match !declared.is_empty() && declared.iter().all(Option::is_none) {
            true => Readable::All,
            false => Readable::Only(declared.into_iter().flatten().flatten().collect()),
        })
    }
}
