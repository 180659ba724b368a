//! Assembles a game release on the author's machine: its manifest and each chunk's location. Files stay on disk, and are reread to send.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use rookery_platform::paths;
use rookery_protocol::Digest;
use rookery_releases::manifest::{Blob, CHUNK_BYTES, Component, Manifest, sha256};

use super::folder::Files;
use super::progress::with_progress;

const CHANGED: &str = "has changed while it was deployed; deploy again when nothing writes to it";

/// A game release that is being assembled for upload.
#[derive(Debug, Default)]
pub struct Bundle {
    pub manifest: Manifest,
    places: BTreeMap<Digest, Place>,
}

#[derive(Debug)]
enum Place {
    Memory(Vec<u8>),
    File { path: PathBuf, offset: u64 },
}

impl Bundle {
    pub fn add_module(&mut self, name: &str, component: &[u8]) -> anyhow::Result<()> {
        let module = Component::of(component);
        let places = component.chunks(CHUNK_BYTES).map(|chunk| Place::Memory(chunk.into()));
        self.places.extend(module.content.chunks.iter().copied().zip(places));
        let other = self.manifest.modules.insert(name.into(), module.clone());
        ensure!(
            other.is_none_or(|other| other == module),
            "two modules have the name {name}"
        );
        Ok(())
    }

    /// Hashes the page. It fails if one of its files is a copy of a module or of a `private` file.
    pub fn add_page(&mut self, files: &Files, private: &[PathBuf]) -> anyhow::Result<()> {
        let stamps = || {
            files
                .values()
                .map(|path| path.metadata().ok().map(|found| (found.len(), paths::version(&found))))
        };
        let before: Vec<_> = stamps().collect();
        let total = before.iter().flatten().map(|(bytes, _)| bytes).sum();
        with_progress("reading the page", total, |progress| {
            for (name, path) in files {
                let blob = hash(path).with_context(|| format!("cannot read {path:?}"))?;
                for (digest, offset) in blob.chunks.iter().zip((0..).step_by(CHUNK_BYTES)) {
                    self.places.insert(
                        *digest,
                        Place::File {
                            path: path.clone(),
                            offset,
                        },
                    );
                }
                progress.add(blob.bytes);
                self.manifest.files.insert(name.as_str().into(), blob);
            }
            anyhow::Ok(())
        })?;
        for (path, (now, before)) in files.values().zip(stamps().zip(before)) {
            ensure!(now == before, "{path:?} {CHANGED}");
        }
        self.check_private(private)
    }

    fn check_private(&self, private: &[PathBuf]) -> anyhow::Result<()> {
        let files = private.iter().filter(|path| path.is_file());
        let files = files.filter_map(|path| Some((path.display().to_string(), hash(path).ok()?)));
        let modules = self.manifest.modules.iter();
        let modules = modules.map(|(name, module)| (format!("the module {name}"), module.content.clone()));
        for (what, content) in files.chain(modules).filter(|(_, content)| content.bytes > 0) {
            if let Some((name, _)) = self.manifest.files.iter().find(|(_, blob)| **blob == content) {
                bail!(
                    "the page's file {name:?} is a copy of {what}, which would become public; remove it from the page"
                );
            }
        }
        Ok(())
    }

    /// Reads a chunk that the manifest lists. Fails if its content has changed since it was hashed.
    pub(super) fn chunk(&self, digest: &Digest) -> anyhow::Result<Vec<u8>> {
        match &self.places[digest] {
            Place::Memory(chunk) => Ok(chunk.clone()),
            Place::File { path, offset } => {
                let chunk = File::open(path).and_then(|mut file| {
                    file.seek(SeekFrom::Start(*offset))?;
                    next_chunk(&mut file)
                });
                let chunk = chunk.with_context(|| format!("cannot read {path:?} again"))?;
                ensure!(sha256(&chunk) == *digest, "{path:?} {CHANGED}");
                Ok(chunk)
            }
        }
    }
}

fn hash(path: &Path) -> io::Result<Blob> {
    let (mut file, mut bytes, mut chunks) = (File::open(path)?, 0, Vec::new());
    loop {
        let chunk = next_chunk(&mut file)?;
        bytes += chunk.len() as u64;
        chunks.extend((!chunk.is_empty()).then(|| sha256(&chunk)));
        if chunk.len() < CHUNK_BYTES {
            return Ok(Blob {
                bytes,
                chunks: chunks.into(),
            });
        }
    }
}

fn next_chunk(file: &mut File) -> io::Result<Vec<u8>> {
    let mut chunk = Vec::new();
    file.take(CHUNK_BYTES as u64).read_to_end(&mut chunk)?;
    Ok(chunk)
}
