//! Checks and sets file owners and modes on Unix. macOS access control lists are not read, since only the owner or root can add one.

use std::fs::{DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use rustix::fs::{CWD, Mode, OFlags, openat};
use rustix::process::{geteuid, umask};

const OTHERS_ALL: u32 = 0o077;
const OTHERS_WRITE: u32 = 0o022;
/// The sticky bit, which marks a directory that is meant for all users, such as /tmp.
const STICKY: u32 = 0o1000;

pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    File::options().write(true).create_new(true).mode(0o600).open(path)
}

pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

pub(crate) fn make_private(path: &Path) -> io::Result<()> {
    // By path: closing a descriptor would release this process's locks on a SQLite file.
    let found = path.metadata()?;
    if found.uid() != geteuid().as_raw() || found.mode() & OTHERS_ALL == 0 || found.mode() & STICKY != 0 {
        return Ok(());
    }
    std::fs::set_permissions(path, Permissions::from_mode(found.mode() & !OTHERS_ALL))
}

pub(crate) fn create_only_private_files() {
    umask(Mode::RWXG | Mode::RWXO);
}

pub(crate) fn open_directory(path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::DIRECTORY;
    Ok(openat(CWD, path, flags, Mode::empty())?.into())
}

pub(crate) fn open_within(directory: &File, _: &Path, name: &str) -> io::Result<File> {
    // A link could lead to any file, and a pipe would wait for ever.
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
    Ok(openat(directory, name, flags, Mode::empty())?.into())
}

pub(crate) fn close_to_others(directory: &File, _: &Path) -> io::Result<bool> {
    let found = directory.metadata()?;
    if found.uid() != geteuid().as_raw() || found.mode() & OTHERS_WRITE == 0 || found.mode() & STICKY != 0 {
        return Ok(false);
    }
    directory.set_permissions(Permissions::from_mode(found.mode() & !OTHERS_WRITE))?;
    Ok(true)
}

pub(crate) fn why_untrusted(opened: &File, what: &str) -> io::Result<Option<String>> {
    let (found, own) = (opened.metadata()?, geteuid().as_raw());
    let (owner, mode) = (found.uid(), found.mode() & 0o7777);
    Ok(if owner != own && owner != 0 {
        Some(format!(
            "{what} belongs to user {owner}, and this process runs as {own}"
        ))
    } else if mode & OTHERS_WRITE != 0 {
        Some(format!("other users may write to {what} (mode {mode:o})"))
    } else {
        None
    })
}

#[cfg(test)]
pub(crate) fn open_to_all(path: &Path) {
    std::fs::set_permissions(path, Permissions::from_mode(0o777)).unwrap();
}
