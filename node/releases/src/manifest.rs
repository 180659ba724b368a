//! Defines the manifest of a game release, and the limits that a release must keep. A manifest names content by its hashes, so its digest
//! stands for every byte of the release.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::sync::Arc;

use ring::digest::{SHA256, digest};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The length of every chunk of a file but its last.
pub const CHUNK_BYTES: usize = 1 << 20;

pub(crate) const FILES_MAX: usize = 20_000;
pub(crate) const PAGE_BYTES_MAX: u64 = 2 << 30;
pub(crate) const PATH_BYTES_MAX: usize = 512;
pub(crate) const MODULES_MAX: usize = 32;
/// The maximum total size of a game release's modules, which are all in memory while it is activated.
pub(crate) const MODULES_BYTES_MAX: u64 = 128 << 20;

/// The content of a release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "ReleaseManifest")]
pub struct Manifest {
    /// The release's modules, by the name that each component declares.
    pub modules: BTreeMap<String, Component>,
    /// The files of the game's web page, by paths such as `assets/main.js`, which are not percent-encoded.
    pub files: BTreeMap<Arc<str>, Blob>,
    /// The game's settings, as TOML.
    pub settings: String,
}

/// A module of a release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Component {
    /// The SHA-256 of the whole component.
    pub digest: Digest,
    pub content: Blob,
}

/// The content of a file, given as its length and the hashes of its 1 MiB chunks. An empty file has no chunks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Blob {
    pub bytes: u64,
    /// The SHA-256 of each chunk.
    pub chunks: Arc<[Digest]>,
}

impl Manifest {
    /// Serializes the manifest in the form that is stored and signed. A field added later must be omitted when it has its default.
    pub(crate) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a manifest is plain values")
    }

    pub fn digest(&self) -> Digest {
        sha256(&self.encode())
    }

    /// The chunks of all modules and files, each with its length. A chunk may occur several times.
    pub fn chunks(&self) -> impl Iterator<Item = (Digest, u64)> {
        let modules = self.modules.values().map(|module| &module.content);
        modules.chain(self.files.values()).flat_map(Blob::pieces)
    }

    pub(crate) fn page_bytes(&self) -> u64 {
        self.files.values().map(|file| file.bytes).fold(0, u64::saturating_add)
    }

    /// Checks the limits and the paths. The settings and the components are not looked into.
    ///
    /// # Errors
    /// `too_large` or `bad_message`, for the first fault.
    pub fn check(&self) -> Result<(), Refusal> {
        let modules = self.modules.iter().map(|(name, module)| (&**name, &module.content));
        let modules_bytes = modules.clone().map(|(_, blob)| blob.bytes).fold(0, u64::saturating_add);
        for (what, amount, limit) in [
            ("files", self.files.len() as u64, FILES_MAX as u64),
            ("bytes in its page", self.page_bytes(), PAGE_BYTES_MAX),
            ("modules", self.modules.len() as u64, MODULES_MAX as u64),
            ("bytes in its modules", modules_bytes, MODULES_BYTES_MAX),
        ] {
            if amount > limit {
                let message = format!("the release has {amount} {what}, and the most is {limit}");
                return Err(Refusal::new(ErrorCode::TooLarge, message).with("limit", limit));
            }
        }
        let wrong = |name: &str, why: &str| {
            let name: String = name.chars().take(PATH_BYTES_MAX).collect();
            Refusal::new(
                ErrorCode::BadMessage,
                format!("{name:?} cannot be part of a release: {why}"),
            )
        };
        for path in self.files.keys() {
            check_path(path).map_err(|why| wrong(path, why))?;
            let mut folders = path.match_indices('/').map(|(at, _)| &path[..at]);
            if let Some(folder) = folders.find(|folder| self.files.contains_key(*folder)) {
                return Err(wrong(folder, "it is both a file and a folder"));
            }
        }
        let mut lengths = BTreeMap::new();
        for (name, blob) in modules.chain(self.files.iter().map(|(path, file)| (&**path, file))) {
            if blob.bytes.div_ceil(CHUNK_BYTES as u64) != blob.chunks.len() as u64
                || blob
                    .pieces()
                    .any(|(chunk, len)| *lengths.entry(chunk).or_insert(len) != len)
            {
                return Err(wrong(name, "its chunks do not fit its length"));
            }
        }
        if *self == Self::default() {
            return Err(Refusal::new(ErrorCode::BadMessage, "the release is empty"));
        }
        Ok(())
    }
}

impl Component {
    pub fn of(component: &[u8]) -> Self {
        Self {
            digest: sha256(component),
            content: Blob::of(component),
        }
    }
}

impl Blob {
    pub fn of(content: &[u8]) -> Self {
        Self {
            bytes: content.len() as u64,
            chunks: content.chunks(CHUNK_BYTES).map(sha256).collect(),
        }
    }

    /// Each chunk with its length.
    pub fn pieces(&self) -> impl Iterator<Item = (Digest, u64)> {
        let lengths = (0..self.bytes)
            .step_by(CHUNK_BYTES)
            .map(|start| (self.bytes - start).min(CHUNK_BYTES as u64));
        self.chunks.iter().copied().zip(lengths)
    }
}

/// Checks that a file's path stays within the page, and that nodes would serve it.
///
/// # Errors
/// The reason why the path is not allowed.
pub(crate) fn check_path(path: &str) -> Result<(), &'static str> {
    let has_part = |fits: fn(&str) -> bool| path.split('/').any(fits);
    if path.len() > PATH_BYTES_MAX {
        Err("a path has at most 512 bytes")
    } else if path.contains(|c: char| c == '\\' || c.is_control()) {
        Err("a path has no backslash and no control character")
    } else if has_part(|part| matches!(part, "" | "." | "..")) || path.get(1..3) == Some(":/") {
        Err("a path is relative to the page, and has no part that is empty, `.` or `..`")
    } else if has_part(|part| part.starts_with('.') && part != ".well-known") {
        Err("hidden files are not served")
    } else if path.starts_with("v1/") || path.starts_with(".well-known/acme-challenge/") {
        Err("the node's own routes are there")
    } else {
        Ok(())
    }
}

pub fn sha256(bytes: &[u8]) -> Digest {
    Digest(
        digest(&SHA256, bytes)
            .as_ref()
            .try_into()
            .expect("SHA-256 has 32 bytes"),
    )
}
