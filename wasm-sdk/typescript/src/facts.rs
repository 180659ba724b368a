//! Generates the module that replaces `sdk/facts.ts`. It passes what the build knows to the SDK, for errors and warnings that can only be
//! raised in the engine.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use crate::backend_use::{awaits, uses_backend};
use crate::error::place;
use crate::files::is_installed;
use crate::glue::is_glue;
use crate::graph::{BUILT_IN, Graph};
use crate::wasm::Taken;

const NODE_GLOBALS: [&str; 5] = ["Buffer", "__dirname", "__filename", "process", "setImmediate"];

/// The most locale calls of one file that are passed to the SDK. They stay in the memory of a match.
const LOCALE_CALLS_MAX: usize = 100;

/// Returns the JavaScript source of the facts module. `own_name` is the module name for a script that declares none. `warnings` are listed
/// after those of the graph.
pub(crate) fn facts(graph: &Graph, own_name: &str, warnings: &[String], taken: &Taken) -> String {
    let has_wasm_files = !taken.files.is_empty();
    let (mut origins, mut globals, mut need_node) = (Map::new(), Map::new(), Map::new());
    let mut locale_calls = Vec::new();
    let sources = graph.modules.iter().map(|module| &module.source).enumerate();
    let sources = sources.filter(|(_, source)| !source.name.starts_with(BUILT_IN));
    for (index, source) in sources.clone() {
        let (name, for_engine) = (&source.name, source.for_engine());
        if !for_engine.table.is_empty() {
            origins.insert(name.clone(), json!([for_engine.origins, for_engine.table]));
        }
        let package = package_of(name).map_or("", |(_, package)| package);
        for (at, [call, locale, options]) in source.stripped.locale_calls.iter().take(LOCALE_CALLS_MAX) {
            locale_calls.push(json!([place(name, &source.text, *at), package, call, locale, options]));
        }
        let is_authors = !is_installed(name) && !is_glue(name, &source.stripped.code);
        for (global, at) in &source.stripped.globals {
            // Packages and glue are full of code for other platforms that never runs, so they get no warning.
            if is_authors {
                globals
                    .entry(global)
                    .or_insert_with(|| place(name, &source.text, *at).into());
            } else if NODE_GLOBALS.contains(&global.as_str()) {
                need_node.insert(format!("{global} {name}"), graph.chain(index).into());
            }
        }
    }
    let own = sources.clone().filter(|(_, source)| !is_installed(&source.name));
    let any_file = |holds: fn(&str) -> bool| own.clone().any(|(_, source)| holds(&source.stripped.code));
    let (backend_use, awaits) = (any_file(uses_backend), any_file(awaits));
    let mut all = sources.clone();
    let wasm = has_wasm_files || all.any(|(_, source)| source.stripped.code.contains("WebAssembly"));
    let deepest = sources
        .map(|(_, source)| source)
        .max_by_key(|source| source.stripped.deepest);
    let deepest = deepest.map(|source| place(&source.name, &source.text, source.stripped.deepest.1));
    let [origins, globals, need_node] = [origins, globals, need_node].map(Value::from);
    format!(
        "export const ORIGINS = {origins}, GLOBALS = {globals}, NEED_NODE = {need_node}, DEEPEST = {}, \
         BACKEND_USE = {backend_use}, AWAITS = {awaits}, NAME = {}, WARNINGS = {}, HIDING = {}, LOCALE_CALLS = {}, \
         WASM = {wasm}, WASM_FILES = {has_wasm_files}, NAMED_WASM = [{}];",
        json!(deepest),
        json!(own_name),
        json!(graph.warnings.iter().chain(warnings).collect::<Vec<_>>()),
        json!(hiding(graph)),
        json!(locale_calls),
        Vec::from_iter(taken.named.iter().map(String::as_str)).join(", ")
    )
}

/// The directory and the name of the package that a file belongs to.
fn package_of(file: &str) -> Option<(&str, &str)> {
    let start = file.rfind("node_modules/")? + "node_modules/".len();
    let slashes = file[start..].match_indices('/').map(|(at, _)| start + at);
    let end = slashes
        .into_iter()
        .nth(usize::from(file[start..].starts_with('@')))
        .unwrap_or(file.len());
    Some((&file[..end], &file[start..end]))
}

/// Finds packages that keep state in their own variables, or import one that does. Maps each one's directory to a note on such a variable.
fn hiding(graph: &Graph) -> BTreeMap<&str, String> {
    let mut files = BTreeMap::<&str, Vec<usize>>::new();
    for (index, module) in graph.modules.iter().enumerate() {
        if let Some((dir, _)) = package_of(&module.source.name) {
            files.entry(dir).or_default().push(index);
        }
    }
    let hidden = |mut waiting: Vec<usize>| {
        let mut seen = BTreeSet::from_iter(waiting.clone());
        while let Some(module) = waiting.pop().map(|index| &graph.modules[index]) {
            if let Some((at, variable)) = &module.source.stripped.hidden {
                return Some(format!(
                    "`{variable}` at {}",
                    place(&module.source.name, &module.source.text, *at)
                ));
            }
            waiting.extend(module.imported.iter().flatten().filter(|index| seen.insert(**index)));
        }
        None
    };
    files
        .into_iter()
        .filter_map(|(dir, files)| Some((dir, hidden(files)?)))
        .collect()
}
