//! Manages the directory of the native code cache. A file is opened only if both it and the directory belong to this process's user or to
//! root, and nobody else may write to either.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery_platform::ownership;
use tracing::warn;

/// The file extension of a cache file that is still being written.
pub(super) const UNFINISHED: &str = ".cwasm-part";
const WRITTEN_WITHIN: Duration = Duration::from_hours(1);

#[derive(Debug)]
pub(super) struct Directory(PathBuf);

impl Directory {
    pub(super) fn new(path: PathBuf) -> Self {
        let directory = Self(path);
        // If it cannot be repaired, each use says what is wrong with it.
        let _ = directory.repair();
        directory
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Creates the directory if it is missing. Fails if its owner or permissions would make its files untrusted.
    pub(super) fn create(&self) -> io::Result<()> {
        ownership::Directory::create(&self.0).map(drop)
    }

    pub(super) fn open(&self, name: &str) -> io::Result<File> {
        ownership::Directory::open(&self.0)?.open_trusted(name)
    }

    /// Evicts least recently used cache files until at most `bytes_max` remain. Also removes unfinished files of killed processes.
    pub(super) fn trim(&self, bytes_max: u64) -> io::Result<()> {
        let paths = std::fs::read_dir(&self.0)?.filter_map(|entry| Some(entry.ok()?.path()));
        let (abandoned, paths): (Vec<_>, Vec<_>) = paths.partition(|path| is_abandoned(path));
        for path in abandoned {
            let _ = std::fs::remove_file(path);
        }
        let dated = |path: PathBuf| {
            let found = path.symlink_metadata().ok().filter(|_| is_code(&path))?;
            Some((found.modified().ok()?, found.len(), path))
        };
        let mut files: Vec<_> = paths.into_iter().filter_map(dated).collect();
        files.sort_unstable();
        let mut bytes = 0;
        for (_, len, path) in files.into_iter().rev() {
            bytes += len;
            if bytes > bytes_max {
                // Another process may have been quicker.
                let _ = std::fs::remove_file(path);
            }
        }
        Ok(())
    }

    /// If the directory is ours but writable by other users, removes their write access. Its cached code is then deleted, since they could
    /// have renamed one module's file to another's.
    fn repair(&self) -> io::Result<()> {
        if !ownership::Directory::open(&self.0)?.close_to_others()? {
            return Ok(());
        }
        for entry in std::fs::read_dir(&self.0)? {
            let path = entry?.path();
            if is_code(&path) && std::fs::remove_file(&path).is_ok() {
                warn!(path = %path.display(), "compiled module removed: other users could write to its directory");
            }
        }
        Ok(())
    }
}

fn is_code(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "cwasm")
}

fn is_abandoned(path: &Path) -> bool {
    let age = || path.symlink_metadata().ok()?.modified().ok()?.elapsed().ok();
    path.to_string_lossy().ends_with(UNFINISHED) && age().is_some_and(|age| age > WRITTEN_WITHIN)
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    #[test]
    fn the_code_that_was_used_longest_ago_goes_first() {
        let dir = tempfile::tempdir().unwrap();
        let names = ["notes.txt", "c.cwasm", "a.cwasm", "b.cwasm"];
        for (day, name) in (1..).zip(names) {
            let file = File::create(dir.path().join(name)).unwrap();
            file.set_len(100).unwrap();
            file.set_modified(UNIX_EPOCH + Duration::from_secs(day * 86_400))
                .unwrap();
        }
        Directory::new(dir.path().into()).trim(299).unwrap();
        assert_eq!(
            names.map(|name| dir.path().join(name).exists()),
            [true, false, true, true]
        );
    }

    #[test]
    fn unfinished_code_goes_once_nobody_can_be_writing_it() {
        let dir = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| dir.path().join(format!("{name}{UNFINISHED}")));
        File::create(&old).unwrap().set_modified(UNIX_EPOCH).unwrap();
        File::create(&new).unwrap();
        Directory::new(dir.path().into()).trim(u64::MAX).unwrap();
        assert_eq!([old.exists(), new.exists()], [false, true]);
    }
}
