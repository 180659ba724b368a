//! The scripts of a web page, as modules that a browser loads from one directory.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64;

use crate::files::quoted;
use crate::graph::{Project, Target};
use crate::link::{Linked, link};
use crate::{SDK, ScriptError};

/// All files of a page together. The largest engines for games have a fifth of it.
const SOURCE_BYTES_MAX: u64 = 64 << 20;

/// File systems take names of 255 bytes, and those in pnpm's store are long.
const NAME_BYTES_MAX: usize = 200;

impl Project {
    /// The name that a module has among the files of [`Project::page`].
    pub fn page_file(module: &str) -> String {
        file_name(module)
    }

    /// What the author should know about the last [`Project::page`], and was not told with the match logic.
    pub fn page_warnings(&self) -> &[String] {
        &self.page_warnings
    }

    /// Files by their names. Each of `entries` is the name of one of them, and the author's file that it runs and exports. `packages` has
    /// what may be imported besides `rookery`, and its JavaScript.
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
            runner: "a page",
            conditions: &["browser", "module"],
            environment: self.page_environment,
            source_bytes_max: SOURCE_BYTES_MAX,
            wasm_bytes_max: SOURCE_BYTES_MAX,
        })?;
        self.page_warnings = graph.warnings.difference(&self.said).cloned().collect();
        let modules = link(&graph, |name| format!("./{}", file_name(name)))?;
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
}

/// Another one for each module, which needs no escapes in a URL and is not hidden.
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
