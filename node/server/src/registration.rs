//! Registers this node's new life in the store, once no other process runs under its name (`namesake` decides that).
//! Also keeps a lock file in the data directory, by which the next life sees that this one is over.

use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use rookery_base::clock::boot_ms;
use rookery_protocol::{NodeLife, NodeName};
use rookery_store::{Registration, Store};
use tokio_util::sync::CancellationToken;

use super::namesake::{NameStatus, NameWatch};

/// The pause between two reads of the row of a node that may still run.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Another process runs under this node's name.
#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "another process runs as node {name}, at {peer}: each needs a name of its own (node.name, which is the host's name when it is not \
     set); if this one is to take its place, stop that one first"
)]
pub struct NameTaken {
    pub name: NodeName,
    /// The peer address that the other process registered.
    pub peer: String,
}

/// A registered life of this node.
pub(super) struct Registered {
    pub(super) local: NodeLife,
    /// When the lease was requested, by [`boot_ms`]. The lease counts from here.
    pub(super) asked_ms: u64,
    /// To be held as long as the node runs.
    pub(super) life_file: Option<LifeFile>,
}

/// Registers the node as soon as its name is free.
///
/// # Errors
/// [`NameTaken`], and errors of the store.
pub(super) async fn register(
    store: &Store,
    registration: &Registration,
    data_dir: &Path,
    stop: &CancellationToken,
) -> anyhow::Result<Registered> {
    let name = &registration.name;
    let mut life_file = LifeFile::take(data_dir, name);
    let mut watch = NameWatch::new(life_file.as_mut().and_then(LifeFile::generation));
    let mut logged = false;
    loop {
        let row = store
            .read_node(name)
            .await
            .context("cannot read who has the node's name")?;
        match watch.look(boot_ms(), row.as_ref()) {
            NameStatus::Free => break,
            NameStatus::Taken => {
                let (name, peer) = (name.clone(), row.map(|row| row.peer).unwrap_or_default());
                return Err(NameTaken { name, peer }.into());
            }
            NameStatus::Unclear => {}
        }
        if !std::mem::replace(&mut logged, true) {
            tracing::info!(%name, "a node of this name ran until a moment ago: waiting some seconds to see whether it still does");
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK_EVERY) => {}
            () = stop.cancelled() => anyhow::bail!("told to stop"),
        }
    }
    let asked_ms = boot_ms();
    let generation = store
        .register_node(registration)
        .await
        .context("cannot register the node in the store")?;
    if let Some(life_file) = &mut life_file {
        life_file.write(generation);
    }
    let name = name.clone();
    Ok(Registered {
        local: NodeLife { name, generation },
        asked_ms,
        life_file,
    })
}

/// A file in the data directory with the generation of the last life that used it. A running node holds a lock on it,
/// which the system releases when the process ends, however it ends.
#[derive(Debug)]
pub(super) struct LifeFile {
    file: File,
}

impl LifeFile {
    /// None if another process holds the lock, or the file system does not support locks. Then only the row in the
    /// store can show whether the earlier life is over.
    fn take(data_dir: &Path, name: &NodeName) -> Option<Self> {
        let path = data_dir.join(format!("{name}.life"));
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path);
        let file = file.ok()?;
        file.try_lock().ok()?;
        Some(Self { file })
    }

    /// The generation of the last life that used this directory.
    fn generation(&mut self) -> Option<u64> {
        let mut text = String::new();
        self.file.read_to_string(&mut text).ok()?;
        text.trim().parse().ok()
    }

    fn write(&mut self, generation: u64) {
        let written = self
            .file
            .set_len(0)
            .and_then(|()| self.file.seek(SeekFrom::Start(0)))
            .and_then(|_| writeln!(self.file, "{generation}"));
        if let Err(error) = written {
            tracing::debug!(%error, "the next start of this node may have to wait some seconds");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_life_finds_the_mark_of_the_one_before_only_when_that_is_over() {
        let directory = tempfile::tempdir().unwrap();
        let name: NodeName = "a".parse().unwrap();
        let mut first = LifeFile::take(directory.path(), &name).unwrap();
        assert_eq!(first.generation(), None);
        first.write(1_700_000_000_123);
        assert!(LifeFile::take(directory.path(), &name).is_none(), "it lives");
        // Nodes with other names may share the directory.
        assert!(LifeFile::take(directory.path(), &"b".parse().unwrap()).is_some());
        drop(first);
        let mut second = LifeFile::take(directory.path(), &name).unwrap();
        assert_eq!(second.generation(), Some(1_700_000_000_123));
        second.write(7);
        drop(second);
        assert_eq!(LifeFile::take(directory.path(), &name).unwrap().generation(), Some(7));
    }
}
