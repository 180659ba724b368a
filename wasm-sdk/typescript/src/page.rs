//! Builds the scripts of a web page as modules that a browser loads from one directory, and collects the files that they name.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use xxhash_rust::xxh3::xxh3_64;

use crate::files::{is_installed, parent, quoted, read_bytes};
use crate::graph::{Project, Runner, Target};
use crate::link::{Linked, link};
use crate::urls::{self, FileUrl};
use crate::{SDK, ScriptError};

/// The limit on the total size of a page's files. The largest game engines take a fifth of it.
const SOURCE_BYTES_MAX: u64 = 64 << 20;

/// The most bytes of a module's name that go into its file name. File systems allow 255 bytes, and the paths in pnpm's store are long.
const NAME_BYTES_MAX: usize = 200;

/// The characters to percent-encode in a path, because `new URL` would not read them as part of a file's name.
const IN_PATH: &AsciiSet = &CONTROLS.add(b'%').add(b'?').add(b'#').add(b'\\');

impl Project {
    /// The name that a module has among the files of [`Project::page`].
    pub fn page_file(module: &str) -> String {
        file_name(module)
    }

    /// The warnings of the last [`Project::page`] build, except those already reported for the match logic.
    pub fn page_warnings(&self) -> &[String] {
        &self.page_warnings
    }

    /// The assets that the last [`Project::page`] build names in `new URL("file", import.meta.url)`, by path relative to its scripts.
    pub fn page_assets(&self) -> &BTreeMap<String, PathBuf> {
        &self.page_assets
    }

    /// Builds a page's scripts, and returns their code by file name. Each of `entries` is the name of an output file, and the author's file
    /// that it runs and re-exports. `packages` has the name and the JavaScript of each package that may be imported besides `rookery`.
    pub fn page(
        &mut self,
        entries: &[(String, String)],
        packages: &[(&str, &str)],
    ) -> Result<BTreeMap<String, String>, ScriptError> {
        let texts: Vec<String> = entries
            .iter()
            .map(|(_, file)| format!("export * from {};", quoted(file)))
            .collect();
        let built_in = entries
            .iter()
            .zip(&texts)
            .map(|((name, _), text)| (name.as_str(), text.as_str()));
        let imported = packages.iter().map(|(name, _)| (*name, *name));
        let graph = self.graph(&Target {
            built_in: built_in.chain(packages.iter().chain(SDK).copied()).collect(),
            entries: entries.len(),
            packages: &imported.chain([("rookery", "index.ts")]).collect::<Vec<_>>(),
            runner: Runner::Page,
            conditions: &["browser", "module"],
            environment: self.page_environment,
            source_bytes_max: SOURCE_BYTES_MAX,
            wasm_bytes_max: SOURCE_BYTES_MAX,
            data_bytes_max: SOURCE_BYTES_MAX,
        })?;
        self.page_warnings = graph.warnings.difference(&self.said).cloned().collect();
        let mut modules = link(&graph, |name| format!("./{}", file_name(name)))?;
        let home = self.path(entries.first().map_or("", |(_, file)| file));
        self.page_assets.clear();
        for (linked, module) in modules.iter_mut().zip(&graph.modules) {
            let urls = module.source.stripped.urls.iter();
            let addresses = urls.map(|url| self.address_of(url, &linked.name, parent(&home)));
            urls::define(&mut linked.code, &addresses.collect::<Result<Vec<_>, _>>()?);
        }
        let files = modules
            .into_iter()
            .enumerate()
            .map(
                |(index, Linked { name, code, source, .. })| match (entries.get(index), source) {
                    (Some((entry, _)), _) => (entry.clone(), code),
                    (None, None) => (file_name(&name), code),
                    (None, Some(source)) => (
                        file_name(&name),
                        format!("{code}//# sourceMappingURL={}\n", source.for_browser()),
                    ),
                },
            );
        Ok(files.collect())
    }

    /// Adds an asset file to the page, and returns its URL as a JavaScript string. A file below `home` keeps its path, so that relative
    /// links within it still work. Any other file gets a name with a hash, which reveals nothing about the project's directories.
    fn address_of(&mut self, url: &FileUrl, module: &str, home: &Path) -> Result<String, ScriptError> {
        let Ok((path, _)) = url.find(&mut self.files, module) else {
            return Ok(quoted(&url.literal));
        };
        let (file, (_, query)) = (self.files.name(&path), url.parts());
        if urls::is_private(&file) {
            return Ok(quoted(&url.literal));
        } else if urls::is_compiled(&file) {
            // The module's name stays a string of its own, which `rookery build` replaces.
            return Ok(format!("\"./{}\" + {}", file_name(&file), quoted(query)));
        }
        let is_served = |name: &String| !is_installed(name) && !name.split('/').any(|part| part.starts_with('.'));
        let name = match rookery_platform::paths::relative(home, &path).filter(is_served) {
            Some(name) => name,
            None => hashed_name(&path).map_err(|why| ScriptError(format!("{file} {why}")))?,
        };
        let address = format!("./{}{query}", utf8_percent_encode(&name, IN_PATH));
        self.page_assets.insert(name, path);
        Ok(quoted(&address))
    }
}

fn hashed_name(path: &Path) -> Result<String, String> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.trim_start_matches('.');
    let (stem, ending) = name.split_at(name.rfind('.').unwrap_or(name.len()));
    Ok(format!("{stem}-{:016x}{ending}", xxh3_64(&read_bytes(path)?)))
}

/// Returns a unique file name for a module, which needs no escaping in a URL and is not a hidden file.
fn file_name(module: &str) -> String {
    let spell = |byte: u8| match byte {
        b'/' => "~".to_owned(),
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'.' | b'-' => char::from(byte).to_string(),
        _ => format!("_{byte:02x}"),
    };
    let name: String = module.bytes().map(spell).collect();
    match name.len().checked_sub(NAME_BYTES_MAX) {
        Some(excess) => format!("m{:016x}~{}.js", xxh3_64(module.as_bytes()), &name[excess..]),
        None => format!("m~{name}.js"),
    }
}
