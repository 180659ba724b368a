//! Watches the nodes' configuration file, which may also appear or go while they run.

use std::path::PathBuf;

/// The path and content of the configuration file, or `None` if there is no such file.
type Version = Option<(PathBuf, Vec<u8>)>;

pub(super) struct Settings {
    /// The possible paths of the configuration file. The first one that exists is used.
    candidates: Vec<PathBuf>,
    taken: Version,
    seen: Version,
}

impl Settings {
    pub(super) fn new(candidates: Vec<PathBuf>) -> Self {
        let seen = read(&candidates);
        Self {
            candidates,
            taken: seen.clone(),
            seen,
        }
    }

    pub(super) fn file(&self) -> Option<PathBuf> {
        self.taken.as_ref().map(|(file, _)| file.clone())
    }

    /// Whether the file has changed. Two checks in a row must see the same new content, because an editor may write in several steps.
    pub(super) fn has_changed(&mut self) -> bool {
        let before = std::mem::replace(&mut self.seen, read(&self.candidates));
        let has_changed = before == self.seen && before != self.taken;
        if has_changed {
            self.taken = before;
        }
        has_changed
    }
}

fn read(candidates: &[PathBuf]) -> Version {
    let file = candidates.iter().find(|file| file.is_file())?;
    Some((file.clone(), std::fs::read(file).unwrap_or_default()))
}
