//! Manages the lock file `NAME.life` in the data directory, which tells a starting node that its previous process has ended.
//!
//! A running node holds a lock on the file, which the OS releases when the process ends, however it ends. But a copy of the file is
//! unlocked too. So the file records which file on which machine was locked, and a free lock is proof only for that same file.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use rookery_platform::instance;
use rookery_protocol::NodeName;

/// What a previous run of the node wrote into its lock file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mark {
    /// The run with this generation had locked this very file, so it has ended.
    Ended(u64),
    /// The file holds only a generation, as version 0.4.0 wrote it, so it may be a copy.
    Bare(u64),
}

/// The lock file `NAME.life`, which this process keeps locked while the node runs.
#[derive(Debug)]
pub(super) struct LifeFile {
    file: File,
    instance: String,
}

impl LifeFile {
    /// Opens and locks the node's lock file. `None` if another process holds the lock, or the file system does not support locks. Then only
    /// the node's row in the database can show whether its previous run has ended.
    pub(super) fn take(data_dir: &Path, name: &NodeName) -> Option<Self> {
        let path = path(data_dir, name);
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path);
        let file = file.ok()?;
        file.try_lock().ok()?;
        let instance = instance::of_file(&file, &path)?;
        Some(Self { file, instance })
    }

    /// Reads what the previous run of the node wrote into this file. `None` if the file is new or is a copy.
    pub(super) fn mark(&self) -> Option<Mark> {
        let (mut file, mut text) = (&self.file, String::new());
        file.rewind().and_then(|()| file.read_to_string(&mut text)).ok()?;
        match text.trim().split_once('\n') {
            Some((generation, instance)) if instance == self.instance => generation.parse().ok().map(Mark::Ended),
            Some(_) => None,
            None => text.trim().parse().ok().map(Mark::Bare),
        }
    }

    pub(super) fn write(&self, generation: u64) {
        let mut file = &self.file;
        let written = file
            .set_len(0)
            .and_then(|()| file.seek(SeekFrom::Start(0)))
            .and_then(|_| file.write_all(format!("{generation}\n{}\n", self.instance).as_bytes()));
        if let Err(error) = written {
            tracing::debug!(%error, "the next start of this node may have to wait some seconds");
        }
    }
}

/// Whether a node of this name runs in this directory. Creates nothing.
pub(super) fn is_held(data_dir: &Path, name: &NodeName) -> bool {
    let file = File::open(path(data_dir, name));
    file.is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

fn path(data_dir: &Path, name: &NodeName) -> PathBuf {
    data_dir.join(format!("{name}.life"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name() -> NodeName {
        "a".parse().unwrap()
    }

    #[test]
    fn a_life_finds_the_mark_of_the_one_before_only_when_that_is_over() {
        let directory = tempfile::tempdir().unwrap();
        let take = || LifeFile::take(directory.path(), &name());
        let first = take().unwrap();
        assert_eq!(first.mark(), None);
        first.write(1_700_000_000_123);
        assert!(take().is_none() && is_held(directory.path(), &name()), "it lives");
        // Nodes with other names may share the directory.
        assert!(LifeFile::take(directory.path(), &"b".parse().unwrap()).is_some());
        drop(first);
        assert!(!is_held(directory.path(), &name()));
        let second = take().unwrap();
        assert_eq!(second.mark(), Some(Mark::Ended(1_700_000_000_123)));
        second.write(7);
        drop(second);
        assert_eq!(take().unwrap().mark(), Some(Mark::Ended(7)));
    }

    #[test]
    fn a_copy_has_no_mark_and_neither_has_the_same_inode_on_another_machine() {
        let [original, copy] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let mark = |dir: &Path| LifeFile::take(dir, &name()).unwrap().mark();
        let file = path(original.path(), &name());
        LifeFile::take(original.path(), &name()).unwrap().write(7);
        std::fs::copy(&file, path(copy.path(), &name())).unwrap();
        assert_eq!(mark(copy.path()), None);

        let text = std::fs::read_to_string(&file).unwrap();
        let (_, place) = text.split_once(' ').unwrap();
        std::fs::write(&file, format!("7\nanother-boot {place}")).unwrap();
        assert_eq!(mark(original.path()), None);

        std::fs::write(&file, "7\n").unwrap();
        assert_eq!(mark(original.path()), Some(Mark::Bare(7)));
    }
}
