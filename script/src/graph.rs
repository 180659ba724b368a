//! Finds all modules that a script imports. A module's name is its path from the project's directory.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::ScriptError;
use crate::strip::{Stripped, strip};

/// How names of modules begin that are no files of the author.
pub(crate) const BUILT_IN: &str = "rookery:";

/// All files of one script together. The engine keeps them in a match's memory.
const SOURCE_BYTES_MAX: u64 = 4 << 20;

/// For the parser: address space, of which a file touches what it needs.
const STACK_BYTES: usize = 512 << 20;

/// Reads a file in whatever encoding it has. The error continues a sentence that begins with the file's name.
pub type ReadText = fn(&Path) -> Result<String, String>;

/// A directory with scripts.
#[derive(Debug)]
pub struct Project {
    root: PathBuf,
    read: ReadText,
    /// Each file that was looked for, as it was just before it was read.
    stamps: BTreeMap<PathBuf, Option<(SystemTime, u64)>>,
}

/// What runs the modules.
pub(crate) struct Target<'a> {
    /// Texts, by their names without [`BUILT_IN`]. The first ones are the entries.
    pub(crate) built_in: Vec<(&'a str, &'a str)>,
    pub(crate) entries: usize,
    /// Which of them the author may import, and as what.
    pub(crate) packages: &'a [(&'a str, &'a str)],
    /// How an import names a module there.
    pub(crate) specifier: fn(&str) -> String,
}

/// Whether a file is TypeScript or JavaScript, by its name.
pub fn is_script(path: &Path) -> bool {
    ["ts", "mts", "js", "mjs"].iter().any(|kind| has_extension(path, kind))
}

fn has_extension(path: impl AsRef<Path>, kind: &str) -> bool {
    path.as_ref()
        .extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case(kind))
}

fn stamp(path: &Path) -> Option<(SystemTime, u64)> {
    let metadata = path.metadata().ok().filter(|metadata| metadata.is_file())?;
    Some((metadata.modified().ok()?, metadata.len()))
}

impl Project {
    pub fn new(root: impl Into<PathBuf>, read: ReadText) -> Self {
        Self {
            root: root.into(),
            read,
            stamps: BTreeMap::new(),
        }
    }

    /// Whether a file that was looked for has changed since, has come or is gone.
    pub fn has_changed(&self) -> bool {
        self.stamps.iter().any(|(path, was)| stamp(path) != *was)
    }

    /// The size of a file, if there is one. From now on it counts for [`Project::has_changed`].
    pub fn look_for(&mut self, name: &str) -> Option<u64> {
        let stamp = self
            .stamps
            .entry(self.root.join(name))
            .or_insert_with_key(|path| stamp(path));
        stamp.map(|(_, len)| len)
    }

    /// The entries and all that they import, entries first.
    pub(crate) fn modules(&mut self, target: &Target<'_>) -> Result<Vec<(String, Stripped)>, ScriptError> {
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
            let walking = thread.spawn_scoped(scope, || self.walk(target));
            let walking = walking.map_err(|error| ScriptError(format!("no thread for the parser: {error}")))?;
            walking.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    fn walk(&mut self, target: &Target<'_>) -> Result<Vec<(String, Stripped)>, ScriptError> {
        let entries = target.built_in[..target.entries].iter();
        let mut waiting: VecDeque<String> = entries.map(|(name, _)| format!("{BUILT_IN}{name}")).collect();
        let (mut known, mut modules, mut bytes) = (BTreeSet::new(), Vec::new(), 0);
        while let Some(name) = waiting.pop_front() {
            let text = match target.text_of(&name) {
                Some(text) => text.to_owned(),
                None => self
                    .text_of(&name, &mut bytes)
                    .map_err(|why| ScriptError(format!("{name} {why}")))?,
            };
            let stripped = strip(&name, &text, |specifier| {
                let imported = match (name.starts_with(BUILT_IN), specifier.strip_prefix("./")) {
                    (true, Some(sibling)) => format!("{BUILT_IN}{sibling}"),
                    // An entry names the author's file.
                    (true, None) => specifier.to_owned(),
                    (false, _) => self.resolve(&name, specifier, target)?,
                };
                if known.insert(imported.clone()) {
                    waiting.push_back(imported.clone());
                }
                Ok((target.specifier)(&imported))
            })?;
            modules.push((name, stripped));
        }
        Ok(modules)
    }

    fn text_of(&mut self, name: &str, bytes: &mut u64) -> Result<String, String> {
        *bytes += self.look_for(name).ok_or("is not there")?;
        if *bytes > SOURCE_BYTES_MAX {
            return Err(format!("makes the script larger than {} MiB", SOURCE_BYTES_MAX >> 20));
        }
        let text = (self.read)(&self.root.join(name))?
            .replace("\r\n", "\n")
            .replace('\r', "\n");
        if !has_extension(name, "json") {
            return Ok(text);
        }
        serde_json::from_str::<&serde_json::value::RawValue>(&text).map_err(|error| format!("is not JSON: {error}"))?;
        Ok(format!("export default JSON.parse({});", quoted(&text)))
    }

    /// As bundlers do: the extension may be left out, or be that of the JavaScript which a file of TypeScript becomes.
    fn resolve(&mut self, from: &str, specifier: &str, target: &Target<'_>) -> Result<String, String> {
        if let Some((_, name)) = target.packages.iter().find(|(package, _)| *package == specifier) {
            return Ok(format!("{BUILT_IN}{name}"));
        }
        if !matches!(specifier.split('/').next(), Some("." | "..")) {
            let packages: Vec<String> = target.packages.iter().map(|(package, _)| quoted(package)).collect();
            return Err(format!(
                "{specifier:?} cannot be imported here, only {} and files by a path that begins with ./ or ../",
                packages.join(", ")
            ));
        }
        let path = joined(from, specifier);
        let as_typescript = path.strip_suffix("js").map(|stem| format!("{stem}ts"));
        let endings = ["", ".ts", ".js", "/index.ts", "/index.js"].map(|ending| format!("{path}{ending}"));
        let candidates = endings.into_iter().chain(as_typescript);
        let found = candidates
            .map(|name| name.trim_start_matches('/').to_owned())
            .find(|name| self.look_for(name).is_some());
        match found {
            Some(name) if is_script(name.as_ref()) || has_extension(&name, "json") => Ok(name),
            Some(name) => Err(format!("{name} cannot be imported, only .ts, .js and .json files")),
            None => Err(format!("there is no file {path}")),
        }
    }
}

impl Target<'_> {
    fn text_of(&self, name: &str) -> Option<&str> {
        let name = name.strip_prefix(BUILT_IN)?;
        self.built_in
            .iter()
            .find(|(own, _)| *own == name)
            .map(|(_, text)| *text)
    }
}

/// As a string of JavaScript.
pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// The path that a file means by a relative one.
fn joined(from: &str, relative: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}
