//! Creates and checks files that other users must not read or change: keys, players' data, and native code that this process will run.
//!
//! Root, and on Windows the administrators and the system, can do anything anyway and count as this process's user.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::system::ownership as system;

/// Creates a new file for writing, which only its owner can read from the start.
pub fn create_private(path: &Path) -> io::Result<File> {
    system::create_private(path)
}

/// Writes a file that only its owner can read, also over an existing one. A device or pipe, such as `/dev/stdout`, is written as it is.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = match create_private(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            if path.is_file() {
                make_private(path)?;
            }
            File::create(path)?
        }
        created => created?,
    };
    file.write_all(bytes)
}

/// Creates a directory that only its owner can enter, with its parents. An existing one stays as it is.
pub fn create_private_directory(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    if let Some(parent) = path.parent() {
        std::fs::create_dir_all(parent)?;
    }
    match system::create_directory(path) {
        Err(_) if path.is_dir() => Ok(()),
        created => created,
    }
}

/// Takes all access to a file or directory of this user from other users. One that is missing, or that another user owns, stays as it
/// is. On Windows it does nothing: a file there has the rights of its directory.
pub fn make_private(path: &Path) -> io::Result<()> {
    match system::make_private(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}

/// Makes every file and directory that this process creates from now on private (umask 077). On Windows it does nothing.
pub fn create_only_private_files() {
    system::create_only_private_files();
}

/// An open directory whose ownership can be checked. Checks apply to the open handles, so nothing can be swapped after a check.
#[derive(Debug)]
pub struct Directory {
    handle: File,
    path: PathBuf,
}

impl Directory {
    pub fn open(path: &Path) -> io::Result<Self> {
        let handle = system::open_directory(path)?;
        let path = path.to_owned();
        Ok(Self { handle, path })
    }

    /// Opens a directory, creating a private one if it is missing. Fails if another user owns it or may write to it.
    pub fn create(path: &Path) -> io::Result<Self> {
        create_private_directory(path)?;
        let directory = Self::open(path)?;
        check(&directory.handle, "its directory")?;
        Ok(directory)
    }

    /// Opens a file for reading if it and the directory belong to this process's user, and nobody else may write to either. It follows
    /// no link.
    pub fn open_trusted(&self, name: &str) -> io::Result<File> {
        let file = system::open_within(&self.handle, &self.path, name)?;
        check(&self.handle, "its directory")?;
        check(&file, "the file")?;
        Ok(file)
    }

    /// Removes other users' write access from a directory that this user owns, such as a umask of 002 leaves. Returns whether they had it.
    pub fn close_to_others(&self) -> io::Result<bool> {
        system::close_to_others(&self.handle, &self.path)
    }
}

fn check(opened: &File, what: &str) -> io::Result<()> {
    match system::why_untrusted(opened, what)? {
        Some(why) => Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            format!("{why}: remove it"),
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_file_is_never_written_over_and_is_trusted() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("My Game ü").join("code");
        let directory = Directory::create(&path).unwrap();
        create_private(&path.join("a")).unwrap().write_all(b"ours").unwrap();
        let again = create_private(&path.join("a")).unwrap_err();
        assert_eq!(again.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(
            io::read_to_string(directory.open_trusted("a").unwrap()).unwrap(),
            "ours"
        );
        assert_eq!(directory.open_trusted("b").unwrap_err().kind(), io::ErrorKind::NotFound);
        assert!(!Directory::create(&path).unwrap().close_to_others().unwrap());
    }

    #[cfg(unix)]
    #[test]
    fn a_private_file_may_replace_a_public_one() {
        use std::os::unix::fs::MetadataExt;
        let root = tempfile::tempdir().unwrap();
        let [new, old] = ["new", "old"].map(|name| root.path().join(name));
        std::fs::write(&old, "a longer text").unwrap();
        system::open_to_all(&old);
        for path in [new, old] {
            write_private(&path, b"ours").unwrap();
            assert_eq!(path.metadata().unwrap().mode() & 0o077, 0);
            assert_eq!(std::fs::read(path).unwrap(), b"ours");
        }
    }

    #[test]
    fn nothing_is_trusted_in_a_directory_that_others_may_write_to_until_it_is_closed() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("code");
        Directory::create(&path).unwrap();
        create_private(&path.join("a")).unwrap();
        system::open_to_all(&path);
        let directory = Directory::open(&path).unwrap();
        for refused in [
            directory.open_trusted("a").unwrap_err(),
            Directory::create(&path).unwrap_err(),
        ] {
            assert!(refused.to_string().contains("may write to its directory"), "{refused}");
        }
        assert!(directory.close_to_others().unwrap());
        directory.open_trusted("a").unwrap();
        system::open_to_all(&path.join("a"));
        let refused = directory.open_trusted("a").unwrap_err();
        assert!(refused.to_string().contains("may write to the file"), "{refused}");
    }
}
