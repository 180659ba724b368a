//! Paths: where a system keeps things, and how the path of a URL becomes that of a file.
//!
//! Invariant: [`below`] never gives a path that the system would resolve to something else than the named entries of a directory.

use std::fs::Metadata;
use std::io;
use std::path::{Component, Path, PathBuf};

use crate::{is_like_windows, system};

/// Names that Windows treats as devices in any directory, even with an extension. `NUMBERED_DEVICES` has `COM` and `LPT` with digits.
const DEVICES: [&str; 6] = ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"];
const NUMBERED_DEVICES: [&str; 2] = ["COM", "LPT"];

/// The maximum length of a Windows 8.3 short name, such as `SECRET~1.TXT`.
const SHORT_NAME_MAX: usize = 12;

/// This user's cache directory. `None` if the user has no home directory.
pub fn cache_dir() -> Option<PathBuf> {
    variable("XDG_CACHE_HOME").or_else(system::cache_dir)
}

/// The path of the system's hosts file, such as `/etc/hosts`.
pub fn hosts_file() -> PathBuf {
    system::hosts_file()
}

/// Whether this user may write to a file or folder that exists, without trying it. On Windows only a read-only file is refused.
pub fn may_write(path: &Path) -> io::Result<()> {
    #[cfg(unix)]
    return Ok(rustix::fs::access(path, rustix::fs::Access::WRITE_OK)?);
    #[cfg(not(unix))]
    match path.is_file() && path.metadata()?.permissions().readonly() {
        true => Err(io::ErrorKind::PermissionDenied.into()),
        false => Ok(()),
    }
}

/// The value of an environment variable, if it is an absolute path.
pub(crate) fn variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name)
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
}

/// The absolute path with symbolic links resolved. On Windows it has the usual form, without the `\\?\` prefix.
pub fn real(path: &Path) -> io::Result<PathBuf> {
    let real = path.canonicalize()?;
    let usual = real
        .to_str()
        .filter(|_| cfg!(windows))
        .and_then(without_verbatim_prefix);
    Ok(usual.map_or(real, PathBuf::from))
}

/// Removes the `\\?\` prefix from a Windows path. `None` if the path has no such prefix, or would mean something else without it. `std`
/// adds it again to a long path.
fn without_verbatim_prefix(path: &str) -> Option<String> {
    let rest = path.strip_prefix(r"\\?\")?;
    let (root, names) = rest.split_once('\\')?;
    let is_plain = names.split_terminator('\\').all(is_plain_on_windows);
    match root.as_bytes() {
        [_, b':'] if is_plain => Some(rest.into()),
        b"UNC" if is_plain => Some(format!(r"\\{names}")),
        _ => None,
    }
}

/// The file in a URL such as `sqlite:///C:/game/rookery.db`, given what follows `://`.
pub fn of_url(path: &str) -> &Path {
    match path.as_bytes() {
        [b'/', drive, b':', b'/' | b'\\', ..] if cfg!(windows) && drive.is_ascii_alphabetic() => Path::new(&path[1..]),
        _ => Path::new(path),
    }
}

/// The path from a directory to something below it, with `/` between its parts.
pub fn relative(dir: &Path, path: &Path) -> Option<String> {
    let parts = path.strip_prefix(dir).ok()?.components().map(|part| match part {
        Component::Normal(name) => name.to_str(),
        Component::Prefix(_) | Component::RootDir | Component::CurDir | Component::ParentDir => None,
    });
    Some(parts.collect::<Option<Vec<_>>>()?.join("/"))
}

/// Joins an untrusted path, such as the decoded path of a URL, to a directory. Returns none if the result could lie outside the directory
/// or name a device. The caller must check links. Under Windows' rules it may list directories, to recognise short names.
pub fn below(dir: &Path, path: &str) -> Option<PathBuf> {
    below_by(is_like_windows(), dir, path)
}

fn below_by(windows_rules: bool, dir: &Path, path: &str) -> Option<PathBuf> {
    let mut found = dir.to_owned();
    for name in path.split('/') {
        let is_entry = !matches!(name, "" | "." | "..");
        if !is_entry || windows_rules && (!is_plain_on_windows(name) || is_short_name(&found, name)) {
            return None;
        }
        found.push(name);
    }
    Some(found)
}

/// Whether Windows treats `name` as an ordinary file name, unchanged. In other names it interprets separators, drives, streams and
/// wildcards, drops trailing dots and spaces, or opens a device.
fn is_plain_on_windows(name: &str) -> bool {
    let is_reserved = |letter| letter < ' ' || r#"\/:*?"<>|"#.contains(letter);
    let stem = name.split('.').next().unwrap_or(name).trim_end_matches(' ');
    let is_one_of = |names: &[&str], text: &str| names.iter().any(|name| name.eq_ignore_ascii_case(text));
    let numbered = stem.strip_suffix(|last: char| last.is_ascii_digit() || "¹²³".contains(last));
    let is_device = is_one_of(&DEVICES, stem) || numbered.is_some_and(|stem| is_one_of(&NUMBERED_DEVICES, stem));
    !(name.contains(is_reserved) || name.ends_with(['.', ' ']) || is_device)
}

/// Whether `name` may be a Windows 8.3 alias in `dir`, as `ENV~1` may be for `.env`. A directory listing has no such aliases, which tells
/// them from a file that is really called `a~1.js`.
fn is_short_name(dir: &Path, name: &str) -> bool {
    let is_listed = || {
        let mut entries = dir.read_dir().into_iter().flatten().flatten();
        entries.any(|entry| entry.file_name().eq_ignore_ascii_case(name))
    };
    name.contains('~') && name.chars().count() <= SHORT_NAME_MAX && !is_listed()
}

/// Whether a file that SQLite has open can be removed.
pub fn can_remove_open_files() -> bool {
    !cfg!(windows)
}

/// Two numbers that change when a file is written or replaced, also by one with the same time of modification, as in the images of containers.
pub fn version(metadata: &Metadata) -> (u64, u64) {
    system::version(metadata)
}

/// The available and the total bytes of the file system that has this path. `None` on Windows, and where the system does not tell.
pub fn disk_space(path: &Path) -> Option<(u64, u64)> {
    system::disk_space(path)
}

#[cfg(test)]
mod tests;
