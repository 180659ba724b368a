//! Watches a component's file for new versions.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Context;

/// The metadata of a file, which is cheap to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    pub(super) changed: Option<SystemTime>,
    len: u64,
}

impl Stamp {
    pub(super) fn of(path: &Path) -> std::io::Result<Self> {
        let metadata = std::fs::metadata(path)?;
        Ok(Self {
            changed: metadata.modified().ok(),
            len: metadata.len(),
        })
    }
}

/// A watched file.
#[derive(Debug)]
pub(super) struct Watched {
    path: PathBuf,
    /// The metadata and bytes of the version that was read last.
    read: Option<(Stamp, Vec<u8>)>,
    /// The metadata at the last check.
    seen: Option<Stamp>,
}

impl Watched {
    pub(super) fn new(path: PathBuf) -> Self {
        Self {
            path,
            read: None,
            seen: None,
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn folder(&self) -> PathBuf {
        let folder = self.path.parent().filter(|folder| !folder.as_os_str().is_empty());
        folder.unwrap_or(Path::new(".")).into()
    }

    /// Reads the current version.
    pub(super) fn read(&mut self) -> anyhow::Result<Vec<u8>> {
        let missing = || format!("cannot read {}", self.path.display());
        let stamp = Stamp::of(&self.path).with_context(missing)?;
        let bytes = std::fs::read(&self.path).with_context(missing)?;
        self.read = Some((stamp, bytes.clone()));
        Ok(bytes)
    }

    /// Returns a version that differs from the last one, once two checks agree on it: a file may be written in several
    /// steps, and may be missing for a moment.
    pub(super) fn check(&mut self) -> Option<Vec<u8>> {
        let stamp = Stamp::of(&self.path).ok();
        let was = std::mem::replace(&mut self.seen, stamp);
        let stamp = stamp.filter(|stamp| was == Some(*stamp))?;
        let (read, before) = self.read.as_ref()?;
        if *read == stamp {
            return None;
        }
        let bytes = std::fs::read(&self.path).ok()?;
        // Building the same sources again gives the same version.
        let is_new = bytes != *before;
        self.read = Some((stamp, bytes.clone()));
        is_new.then_some(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watched() -> (tempfile::TempDir, Watched) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("game.wasm");
        std::fs::write(&path, b"one").unwrap();
        let mut watched = Watched::new(path);
        assert_eq!(watched.read().unwrap(), b"one");
        (dir, watched)
    }

    #[test]
    fn a_file_that_does_not_change_says_nothing() {
        let (_dir, mut watched) = watched();
        assert_eq!((watched.check(), watched.check()), (None, None));
    }

    #[test]
    fn a_new_version_is_read_when_two_looks_agree_and_only_once() {
        let (_dir, mut watched) = watched();
        assert_eq!(watched.check(), None);
        std::fs::write(&watched.path, b"the se").unwrap();
        assert_eq!(watched.check(), None);
        std::fs::write(&watched.path, b"the second").unwrap();
        assert_eq!(watched.check(), None, "it may still be growing");
        assert_eq!(watched.check().as_deref(), Some(&b"the second"[..]));
        assert_eq!((watched.check(), watched.check()), (None, None));
    }

    #[test]
    fn a_file_that_is_gone_for_a_moment_is_waited_for() {
        let (_dir, mut watched) = watched();
        watched.check();
        std::fs::remove_file(&watched.path).unwrap();
        assert_eq!((watched.check(), watched.check()), (None, None));
        std::fs::write(&watched.path, b"another").unwrap();
        assert_eq!(watched.check(), None);
        assert_eq!(watched.check().as_deref(), Some(&b"another"[..]));
    }

    #[test]
    fn the_same_bytes_are_no_new_version() {
        let (_dir, mut watched) = watched();
        let later = SystemTime::now() + std::time::Duration::from_secs(10);
        let file = std::fs::File::options().write(true).open(&watched.path).unwrap();
        file.set_modified(later).unwrap();
        assert_eq!((watched.check(), watched.check()), (None, None));
    }

    #[test]
    fn a_file_that_is_not_there_is_named() {
        let error = Watched::new("/no/such/game.wasm".into()).read().unwrap_err();
        assert!(error.to_string().contains("/no/such/game.wasm"), "{error}");
    }
}
