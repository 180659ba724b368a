//! The scripts of a web page, as modules that a browser loads from one directory.

use std::collections::BTreeMap;

use crate::ScriptError;
use crate::graph::{BUILT_IN, Project, Target, quoted};

impl Project {
    /// The name that a module has among the files of [`Project::page`].
    pub fn page_file(module: &str) -> String {
        file_name(module)
    }

    /// Files by their names. Each of `entries` is the name of one of them, and the author's file that it runs and exports. `packages` has
    /// what may be imported, and its JavaScript.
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
        let modules = self.modules(&Target {
            built_in: built_in.chain(packages.iter().copied()).collect(),
            entries: entries.len(),
            packages: &packages.iter().map(|(name, _)| (*name, *name)).collect::<Vec<_>>(),
            specifier: |name| format!("./{}", file_name(name)),
        })?;
        let files = modules
            .into_iter()
            .enumerate()
            .map(|(index, (name, module))| match entries.get(index) {
                Some((entry, _)) => (entry.clone(), module.code),
                None if name.starts_with(BUILT_IN) => (file_name(&name), module.code),
                None => (
                    file_name(&name),
                    format!("{}//# sourceMappingURL={}\n", module.code, module.source_map),
                ),
            });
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
    format!("m~{}.js", module.bytes().map(spell).collect::<String>())
}
