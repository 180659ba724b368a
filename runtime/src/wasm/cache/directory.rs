//! The directory of a cache of native code. It opens a file only if both belong to this process's user or to root, and nobody else may
//! write to either. The checks are made on what is open, so nothing can be exchanged after them.

use std::fs::{DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, Mode, OFlags, openat};
use rustix::process::geteuid;
use tracing::warn;

const OTHERS_WRITE: u32 = 0o022;
/// The mark of a directory that is meant for all users, such as /tmp.
const STICKY: u32 = 0o1000;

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

    /// Creates the directory if it is missing. Fails if files in it would not be opened.
    pub(super) fn create(&self) -> io::Result<()> {
        if let Some(parent) = self.0.parent() {
            std::fs::create_dir_all(parent)?;
        }
        DirBuilder::new().recursive(true).mode(0o755).create(&self.0)?;
        check(&self.handle()?, "its directory")
    }

    pub(super) fn open(&self, name: &str) -> io::Result<File> {
        let directory = self.handle()?;
        // A link could lead to any file, and a pipe would wait for ever.
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
        let file = File::from(openat(&directory, name, flags, Mode::empty())?);
        check(&directory, "its directory")?;
        check(&file, "the file")?;
        Ok(file)
    }

    /// Removes the code that was used longest ago, until the rest has at most so many bytes.
    pub(super) fn trim(&self, bytes_max: u64) -> io::Result<()> {
        let paths = std::fs::read_dir(&self.0)?.filter_map(|entry| Some(entry.ok()?.path()));
        let dated = |path: PathBuf| {
            let found = path.symlink_metadata().ok().filter(|_| is_code(&path))?;
            Some((found.modified().ok()?, found.len(), path))
        };
        let mut files: Vec<_> = paths.filter_map(dated).collect();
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

    fn handle(&self) -> io::Result<File> {
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::DIRECTORY;
        Ok(openat(CWD, &self.0, flags, Mode::empty())?.into())
    }

    /// Closes a directory of our own that others may write to, as a umask of 002 leaves it. Its code goes, since they may have given a
    /// file the name of another module.
    fn repair(&self) -> io::Result<()> {
        let directory = self.handle()?;
        let found = directory.metadata()?;
        if found.uid() != geteuid().as_raw() || found.mode() & OTHERS_WRITE == 0 || found.mode() & STICKY != 0 {
            return Ok(());
        }
        directory.set_permissions(Permissions::from_mode(found.mode() & !OTHERS_WRITE))?;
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

fn check(opened: &File, what: &str) -> io::Result<()> {
    let (found, own) = (opened.metadata()?, geteuid().as_raw());
    let (owner, mode) = (found.uid(), found.mode() & 0o7777);
    let problem = if owner != own && owner != 0 {
        format!("{what} belongs to user {owner}, and this process runs as {own}: remove it")
    } else if mode & OTHERS_WRITE != 0 {
        format!("other users may write to {what} (mode {mode:o}): remove it")
    } else {
        return Ok(());
    };
    Err(io::Error::new(io::ErrorKind::PermissionDenied, problem))
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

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
}
