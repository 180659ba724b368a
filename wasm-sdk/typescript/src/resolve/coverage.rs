//! Decides whether a `tsconfig.json` covers a file, by its `files`, `include` and `exclude`.

use std::path::{Path, PathBuf};

/// The `files`, `include` and `exclude` of a `tsconfig.json`, as absolute patterns. Each list is inherited independently.
#[derive(Default)]
pub(super) struct Coverage {
    pub(super) files: Option<Vec<PathBuf>>,
    pub(super) include: Option<Vec<PathBuf>>,
    pub(super) exclude: Option<Vec<PathBuf>>,
}

impl Coverage {
    /// Whether the configuration covers `file`. `home` is the configuration's directory.
    pub(super) fn has(&self, home: &Path, file: &Path) -> bool {
        let is_in = |list: &Option<Vec<PathBuf>>| list.iter().flatten().any(|pattern| fits(pattern, file));
        let is_included = match (&self.files, &self.include) {
            (None, None) => file.starts_with(home),
            _ => is_in(&self.include),
        };
        is_in(&self.files) || is_included && !is_in(&self.exclude)
    }
}

/// Whether `file` matches a glob pattern. A pattern whose last part has no wildcard also matches everything below it.
fn fits(pattern: &Path, file: &Path) -> bool {
    let [mut pattern, file] =
        [pattern, file].map(|path| path.iter().map(|part| part.as_encoded_bytes()).collect::<Vec<_>>());
    if pattern.last().is_some_and(|last| !last.contains(&b'*')) {
        pattern.push(b"**");
    }
    let fits_name =
        |pattern: &[u8], name: &[u8]| fits_all(pattern, name, b'*', |wanted, byte| wanted == byte || wanted == b'?');
    fits_all(&pattern, &file, b"**", fits_name)
}

/// Matches `items` against a wildcard pattern, in which `star` matches any number of items. `fits` compares one item.
fn fits_all<T: Copy + PartialEq>(pattern: &[T], items: &[T], star: T, fits: impl Fn(T, T) -> bool) -> bool {
    // The numbers of items that the pattern can have taken so far, in rising order.
    let ends = pattern.iter().fold(vec![0], |ends, part| match ends.first() {
        Some(least) if *part == star => (*least..=items.len()).collect(),
        Some(_) | None => {
            let fitting = ends
                .iter()
                .filter(|at| items.get(**at).is_some_and(|item| fits(*part, *item)));
            fitting.map(|at| at + 1).collect()
        }
    });
    ends.last() == Some(&items.len())
}
