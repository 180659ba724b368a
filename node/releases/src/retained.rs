//! The releases as a node has loaded them.

use std::sync::Arc;

use rookery_config::GameSettings;
use rookery_protocol::Digest;

use crate::manifest::Manifest;

/// A release whose manifest this node has verified.
#[derive(Debug, Clone, PartialEq)]
pub struct Release {
    /// A database that has lost writes may give a number twice, so caches go by `digest`.
    pub number: u64,
    pub digest: Digest,
    pub manifest: Arc<Manifest>,
    pub settings: Arc<GameSettings>,
}

/// The releases that a node serves.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Retained {
    /// None before the first deploy, and if this node refuses the active release.
    pub active: Option<Release>,
    /// The others, beginning with the one that was active last.
    pub earlier: Vec<Release>,
}

impl Retained {
    /// All releases, beginning with the active one.
    pub fn iter(&self) -> impl Iterator<Item = &Release> {
        self.active.iter().chain(&self.earlier)
    }
}
