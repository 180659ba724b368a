//! Lists the files of a page's folder, and names what it leaves out.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use rookery_platform::paths;

use crate::script::site::is_source;

/// The maximum number of file names that a notice about skipped files lists.
const NAMES_MAX: usize = 5;

pub(super) const WELL_KNOWN: &str = ".well-known";

/// The files of a page, by their paths in it.
pub type Files = BTreeMap<String, PathBuf>;

/// Whether source maps are included among a page's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Maps {
    Shipped,
    LeftOut,
}

/// Lists the files of a web page's folder. Fails on a symbolic link to a file outside the folder, which may be private.
pub(super) fn list(dir: &Path, maps: Maps) -> anyhow::Result<Files> {
    let root = paths::real(dir).with_context(|| format!("cannot read the folder {}", dir.display()))?;
    let (mut files, mut waiting) = (Files::new(), vec![String::new()]);
    let mut left_out = BTreeMap::<&str, Vec<String>>::new();
    while let Some(folder) = waiting.pop() {
        let here = dir.join(&folder);
        for entry in here
            .read_dir()
            .with_context(|| format!("cannot read {}", here.display()))?
        {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            let Ok(name) = entry.file_name().into_string() else {
                bail!("the name of {path:?} is not UTF-8; rename it");
            };
            let file = format!("{folder}{name}");
            let mut leave = |why| left_out.entry(why).or_default().push(format!("{file:?}"));
            match name.as_str() {
                ".rookery-files" => {}
                "node_modules" if folder.is_empty() => leave("packages"),
                _ if is_hidden(&name) => leave("hidden"),
                _ if kind.is_dir() => waiting.push(file + "/"),
                _ if path.is_dir() => leave("links to folders"),
                _ if !path.is_file() => leave("broken links or special files"),
                _ if maps == Maps::LeftOut && is_map(&name) => leave("source maps, which --sources ships"),
                _ if kind.is_symlink() && !is_public(&root, &path) => {
                    ensure!(
                        is_source(&name),
                        "{path:?} links to a file that is hidden or outside the page; copy it there if it is public"
                    );
                    leave("links to sources");
                }
                _ => drop(files.insert(file, path)),
            }
        }
    }
    for (why, mut names) in left_out {
        names.sort();
        if names.len() > NAMES_MAX {
            let more = names.split_off(NAMES_MAX).len();
            names.push(format!("and {more} more"));
        }
        eprintln!("not shipped from {} ({why}): {}", dir.display(), names.join(", "));
    }
    Ok(files)
}

fn is_hidden(name: &str) -> bool {
    name.starts_with('.') && name != WELL_KNOWN
}

fn is_map(name: &str) -> bool {
    [".js.map", ".mjs.map", ".cjs.map", ".css.map"]
        .iter()
        .any(|end| name.ends_with(end))
}

fn is_public(root: &Path, link: &Path) -> bool {
    let target = paths::real(link).ok().and_then(|real| paths::relative(root, &real));
    target.is_some_and(|target| !target.split('/').any(is_hidden))
}
