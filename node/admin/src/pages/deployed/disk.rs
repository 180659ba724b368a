//! A folder of chunks, each in a file that is named by its hash. All calls block.
//!
//! Invariant: bytes are returned only from a file that this process has hashed since it last changed. So a file is written in place and
//! without a sync: what a crash leaves of it counts as damaged.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::PathBuf;

use parking_lot::Mutex;
use rookery_platform::paths;
use rookery_protocol::Digest;
use rookery_releases::manifest::{CHUNK_BYTES, sha256};

use crate::pages::ensure_room;

/// A set of chunks: each one's hash and its length in bytes.
pub(super) type Chunks = HashMap<Digest, u64>;

pub(super) struct Disk {
    dir: PathBuf,
    /// The [`paths::version`] that each file had when it was hashed.
    verified: Mutex<HashMap<Digest, (u64, u64)>>,
}

impl Disk {
    pub(super) fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            verified: Mutex::default(),
        }
    }

    /// Reads a part of a chunk. The error is `InvalidData` if its file is damaged or still being written.
    pub(super) fn read(&self, chunk: Digest, part: Range<usize>) -> io::Result<Vec<u8>> {
        let mut file = File::open(self.dir.join(chunk.to_string()))?;
        let version = paths::version(&file.metadata()?);
        if self.verified.lock().get(&chunk) != Some(&version) {
            let mut content = Vec::new();
            (&file).take(CHUNK_BYTES as u64 + 1).read_to_end(&mut content)?;
            if sha256(&content) != chunk {
                return Err(io::Error::new(
                    ErrorKind::InvalidData,
                    "the content does not match its hash",
                ));
            }
            self.verified.lock().insert(chunk, version);
        }
        let mut bytes = vec![0; part.len()];
        file.seek(SeekFrom::Start(part.start as u64))?;
        file.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    pub(super) fn write(&self, chunk: Digest, content: &[u8]) -> io::Result<()> {
        fs::create_dir_all(&self.dir)?;
        let len = content.len() as u64;
        ensure_room(&self.dir, len)?;
        let path = self.dir.join(chunk.to_string());
        self.verified.lock().remove(&chunk);
        // Not truncated first: another node with the same folder may be reading the same bytes.
        let mut file = File::options().write(true).create(true).truncate(false).open(&path)?;
        let written = file.write_all(content).and_then(|()| file.set_len(len));
        written.inspect_err(|_| drop(fs::remove_file(&path)))
    }

    /// Removes the chunks that are not `wanted`, and returns those that are there in full length.
    pub(super) fn keep_only(&self, wanted: &Chunks) -> io::Result<Chunks> {
        self.verified.lock().retain(|chunk, _| wanted.contains_key(chunk));
        let mut kept = Chunks::new();
        if !self.dir.is_dir() {
            return Ok(kept);
        }
        for entry in fs::read_dir(&self.dir)? {
            let entry = entry?;
            let Some(chunk) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else {
                continue;
            };
            match wanted.get(&chunk) {
                Some(&len) if entry.metadata().is_ok_and(|file| file.len() == len) => drop(kept.insert(chunk, len)),
                Some(_) => {}
                None => match fs::remove_file(entry.path()) {
                    Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                    Ok(()) | Err(_) => {}
                },
            }
        }
        Ok(kept)
    }
}
