//! The file system as a build sees it. It remembers each file that was looked for, so that a later change is noticed.
//!
//! Paths are absolute and have no `..`. Outside this crate, files are identified by names instead: their paths relative to the project's
//! directory.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

/// Reads a file in whatever encoding it has. The error continues a sentence that begins with the file's name.
pub type ReadText = fn(&Path) -> Result<String, String>;

/// When a file was written, and its size.
pub(crate) type Stamp = (SystemTime, u64);

#[derive(Debug)]
pub(crate) struct Files {
    root: PathBuf,
    read: ReadText,
    /// The modification time and size of each file that was looked for, taken just before it was read. `None` if the file did not exist.
    stamps: BTreeMap<PathBuf, Option<Stamp>>,
}

impl Files {
    pub(crate) fn new(root: &Path, read: ReadText) -> Self {
        Self {
            root: real(&std::path::absolute(root.join(".")).unwrap_or_else(|_| root.into())),
            read,
            stamps: BTreeMap::new(),
        }
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.stamps.iter().any(|(path, was)| stamp(path) != *was)
    }

    pub(crate) fn look_for(&mut self, path: &Path) -> Option<Stamp> {
        *self.stamps.entry(path.into()).or_insert_with_key(|path| stamp(path))
    }

    /// Reads a text file, and converts its line endings to line feeds.
    pub(crate) fn read(&mut self, path: &Path) -> Result<String, String> {
        self.look_for(path).ok_or("is not there")?;
        let text = (self.read)(path)?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(&text);
        // Each build reads megabytes of packages, which seldom have one.
        match text.contains('\r') {
            true => Ok(text.replace("\r\n", "\n").replace('\r', "\n")),
            false => Ok(text.into()),
        }
    }

    /// Whether `module` may use the file at `path` as data. Installed packages may not use the author's files, which a page would publish.
    pub(crate) fn is_open_to(&self, module: &str, path: &Path) -> bool {
        !is_installed(module) || is_installed(&self.name(&real(path)))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        joined(&self.root, name)
    }

    pub(crate) fn name(&self, path: &Path) -> String {
        let shared = self.root.iter().zip(path).take_while(|(ours, its)| ours == its).count();
        // No relative path leads to another drive of Windows.
        if shared == 0 {
            return path.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/");
        }
        let up = self.root.iter().skip(shared).map(|_| "..".into());
        let parts: Vec<_> = up
            .chain(path.iter().skip(shared).map(|part| part.to_string_lossy()))
            .collect();
        parts.join("/")
    }
}

/// Reads a file's bytes. The error message is written to follow the file's name.
pub(crate) fn read_bytes(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("cannot be read: {error}"))
}

fn stamp(path: &Path) -> Option<Stamp> {
    let metadata = path.metadata().ok().filter(|metadata| metadata.is_file())?;
    Some((metadata.modified().ok()?, metadata.len()))
}

/// The path without symbolic links, if it exists.
pub(crate) fn real(path: &Path) -> PathBuf {
    rookery_platform::paths::real(path).unwrap_or_else(|_| path.into())
}

pub(crate) fn joined(dir: &Path, relative: &str) -> PathBuf {
    let mut path = dir.to_owned();
    for part in Path::new(relative).components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir => drop(path.pop()),
            Component::Prefix(_) | Component::RootDir | Component::Normal(_) => path.push(part),
        }
    }
    path
}

pub(crate) fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

/// Whether a file is TypeScript or JavaScript, by its name.
pub fn is_script(path: &Path) -> bool {
    has_extension(path, &["ts", "mts", "cts", "js", "mjs", "cjs"])
}

pub(crate) fn has_extension(path: impl AsRef<Path>, kinds: &[&str]) -> bool {
    let extension = path.as_ref().extension();
    extension.is_some_and(|extension| kinds.iter().any(|kind| extension.eq_ignore_ascii_case(kind)))
}

/// Whether the file of this name is under `node_modules`, and so is not the author's own.
pub(crate) fn is_installed(name: &str) -> bool {
    name.split('/').any(|part| part == "node_modules")
}

/// Quotes `text` as a JavaScript string literal.
pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
