//! Defines a build's source file, with its text, its JavaScript and the source map that it came with, and the cache of such files.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use oxc_sourcemap::{SourceMap, Token};

use crate::ScriptError;
use crate::files::{Files, is_installed, joined, parent};
use crate::strip::{ClassFields, Stripped, strip};

/// The largest source map that is read. A larger one is ignored.
const MAP_BYTES_MAX: u64 = 64 << 20;

/// The number of lines that `link` puts before a module's code.
pub(crate) const HEAD_LINES: u32 = 1;

#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) name: String,
    pub(crate) text: String,
    pub(crate) stripped: Stripped,
    /// The content of a data file, if it is stored beside the code in the bundle and not in the code itself.
    pub(crate) data: Option<Vec<u8>>,
    fields: ClassFields,
    map: Option<InputMap>,
    for_engine: OnceLock<ForEngine>,
    for_browser: OnceLock<String>,
}

/// The source map that a file names. It is read with the file, and decoded when it is needed.
#[derive(Debug, PartialEq, Eq)]
struct InputMap {
    json: String,
    /// The source map's directory, relative to the project's.
    dir: String,
}

/// The tables with which the engine maps positions in linked code back to the author's files.
#[derive(Debug, Default)]
pub(crate) struct ForEngine {
    /// The position table. Each entry has a line and column in the linked code, then those in the source file, all counted from 0.
    pub(crate) places: Vec<[u32; 4]>,
    /// `places`, serialized for the bundle.
    pub(crate) encoded: Vec<u8>,
    /// The names of the original sources of this file, if it has a source map.
    pub(crate) origins: Vec<String>,
    /// Maps this file's positions to its original sources, one `line:column origin line:column` per line, as `sdk/origins.ts` reads it.
    pub(crate) table: String,
}

/// Caches the latest compiled version of each source file between builds, so a change to one file does not recompile all packages.
#[derive(Debug, Default)]
pub struct Cache(Mutex<Sources>);

type Sources = BTreeMap<(String, &'static str), Arc<Source>>;

impl Cache {
    pub const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    fn sources(&self) -> MutexGuard<'_, Sources> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Source {
    /// Compiles source text that does not come from a file.
    pub(crate) fn new(
        name: &str,
        text: String,
        environment: &'static str,
        fields: ClassFields,
    ) -> Result<Self, ScriptError> {
        Ok(Self {
            stripped: strip(name, &text, environment, fields)?,
            fields,
            name: name.into(),
            text,
            data: None,
            map: None,
            for_engine: OnceLock::new(),
            for_browser: OnceLock::new(),
        })
    }

    pub(crate) fn of_data(name: String, stripped: Stripped, data: Option<Vec<u8>>) -> Self {
        Self {
            name,
            text: String::new(),
            stripped,
            data,
            fields: ClassFields::Defined,
            map: None,
            for_engine: OnceLock::new(),
            for_browser: OnceLock::new(),
        }
    }

    /// Compiles source text, or returns the cached result if nothing has changed. `file` is the file that the text was read from, if any,
    /// and is used to find its source map.
    pub(crate) fn cached(
        cache: &Cache,
        name: &str,
        text: String,
        file: Option<(&mut Files, &Path)>,
        environment: &'static str,
        fields: ClassFields,
    ) -> Result<Arc<Self>, ScriptError> {
        let map = file.and_then(|(files, path)| InputMap::of(files, path, &text));
        let key = (name.to_owned(), environment);
        if let Some(known) = cache
            .sources()
            .get(&key)
            .filter(|known| known.text == text && known.map == map && known.fields == fields)
        {
            return Ok(Arc::clone(known));
        }
        let source = Arc::new(Self {
            map,
            ..Self::new(name, text, environment, fields)?
        });
        cache.sources().insert(key, Arc::clone(&source));
        Ok(source)
    }

    pub(crate) fn for_engine(&self) -> &ForEngine {
        self.for_engine.get_or_init(|| {
            let map = self.input_map();
            let lookup = map.as_ref().map(|map| (map, map.generate_lookup_table()));
            // The tables are in the memory of a match, at 16 bytes a token. For code that the author did not type, lines will do.
            let is_exact = map.is_none() && !is_installed(&self.name);
            let (mut made, mut last) = (ForEngine::default(), None);
            for &[line, column, own_line, own_column] in &self.stripped.places {
                let origin = lookup
                    .as_ref()
                    .and_then(|(map, table)| map.lookup_token_approx(table, own_line, own_column));
                let origin = origin.and_then(|at| Some((at.get_source_id()?, at.get_src_line(), at.get_src_col())));
                let lines = (line, own_line, origin.map(|(source, line, _)| (source, line)));
                if last.replace(lines) == Some(lines) && !is_exact {
                    continue;
                }
                made.places.push([line + HEAD_LINES, column, own_line, own_column]);
                if let Some((source, line, column)) = origin {
                    made.table += &format!(
                        "\n{}:{} {source} {}:{}",
                        own_line + 1,
                        own_column + 1,
                        line + 1,
                        column + 1
                    );
                }
            }
            made.encoded = encode_places(&made.places);
            made.origins = map.as_ref().map(|map| self.origins(map)).unwrap_or_default();
            made
        })
    }

    /// The source map of the linked code, as a URL.
    pub(crate) fn for_browser(&self) -> &str {
        self.for_browser.get_or_init(|| {
            let map = self.input_map();
            let lookup = map.as_ref().map(|map| (map, map.generate_lookup_table()));
            let tokens = self
                .stripped
                .places
                .iter()
                .filter_map(|&[line, column, own_line, own_column]| {
                    let (source, own_line, own_column) = match &lookup {
                        Some((map, table)) => {
                            let at = map.lookup_token_approx(table, own_line, own_column)?;
                            (at.get_source_id()?, at.get_src_line(), at.get_src_col())
                        }
                        None => (0, own_line, own_column),
                    };
                    Some(Token::new(
                        line + HEAD_LINES,
                        column,
                        own_line,
                        own_column,
                        Some(source),
                        None,
                    ))
                });
            let (names, texts) = match &map {
                Some(map) => (
                    self.origins(map),
                    map.get_source_contents().map(|text| text.map(Cow::from)).collect(),
                ),
                None => (vec![self.name.clone()], vec![Some(Cow::from(&self.text))]),
            };
            let names = names.into_iter().map(|name| Some(name.into())).collect();
            SourceMap::new(None, Vec::new(), None, names, texts, tokens.collect(), None).to_data_url()
        })
    }

    /// Decodes the source map that came with the file. A broken map is ignored like a missing one, since both are common in packages.
    fn input_map(&self) -> Option<SourceMap<'_>> {
        SourceMap::from_json_string(&self.map.as_ref()?.json).ok()
    }

    /// Returns the names of a source map's sources. Bundlers write them as paths relative to the map, or as their own URLs, such as
    /// `webpack://name/./src/a.js`.
    fn origins(&self, map: &SourceMap<'_>) -> Vec<String> {
        let dir = self.map.as_ref().map_or("", |map| &map.dir);
        let root = map.get_source_root().unwrap_or_default();
        let name = |source: &str| {
            if source.contains("://") || root.contains("://") || source.starts_with('/') {
                return source.to_owned();
            }
            let mut parts = Vec::new();
            for part in [dir, root, source].iter().flat_map(|path| path.split(['/', '\\'])) {
                match part {
                    "" | "." => {}
                    // Some maps were made for another directory, and would lead out of their package.
                    ".." if is_package(&parts) => {}
                    ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
                    part => parts.push(part),
                }
            }
            parts.join("/")
        };
        map.get_sources()
            .map(|source| name(source.unwrap_or_default()))
            .collect()
    }
}

pub(crate) fn encode_places(places: &[[u32; 4]]) -> Vec<u8> {
    let numbers = places.as_flattened().iter();
    numbers.flat_map(|number| number.to_le_bytes()).collect()
}

fn is_package(dir: &[&str]) -> bool {
    match dir {
        [.., "node_modules", _] => true,
        [.., "node_modules", scope, _] => scope.starts_with('@'),
        _ => false,
    }
}

impl InputMap {
    fn of(files: &mut Files, path: &Path, text: &str) -> Option<Self> {
        let comments = text.trim_end().rsplit('\n').take(3);
        let (_, url) = comments
            .into_iter()
            .find_map(|line| line.rsplit_once("//# sourceMappingURL="))?;
        let (json, file): (String, PathBuf) = match url.trim().strip_prefix("data:") {
            Some(data) => {
                let bytes = BASE64_STANDARD.decode(data.split_once(";base64,")?.1).ok()?;
                (String::from_utf8(bytes).ok()?, path.into())
            }
            None => {
                let file = joined(parent(path), &url.trim().replace("%20", " "));
                files.look_for(&file).filter(|(_, len)| *len <= MAP_BYTES_MAX)?;
                (files.read(&file).ok()?, file)
            }
        };
        Some(Self {
            json,
            dir: files.name(parent(&file)),
        })
    }
}
