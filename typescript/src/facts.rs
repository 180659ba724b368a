//! Writes the module that stands in for `sdk/facts.ts`: what the build knows, for errors and warnings that only the engine can raise.

use serde_json::{Map, Value, json};

use crate::backend_use::{awaits, uses_backend};
use crate::error::place;
use crate::files::is_installed;
use crate::graph::{BUILT_IN, Graph};

const NODE_GLOBALS: [&str; 5] = ["Buffer", "__dirname", "__filename", "process", "setImmediate"];

/// `own_name` is for a script that states none.
pub(crate) fn facts(graph: &Graph, own_name: &str) -> String {
    let (mut origins, mut globals, mut need_node) = (Map::new(), Map::new(), Map::new());
    let sources = graph.modules.iter().map(|module| &module.source).enumerate();
    let sources = sources.filter(|(_, source)| !source.name.starts_with(BUILT_IN));
    for (index, source) in sources.clone() {
        let (name, for_engine) = (&source.name, source.for_engine());
        if !for_engine.table.is_empty() {
            origins.insert(name.clone(), json!([for_engine.origins, for_engine.table]));
        }
        for (global, at) in &source.stripped.globals {
            // Packages are full of code for other platforms that never runs, so they get no warning.
            if !is_installed(name) {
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
    let deepest = sources
        .map(|(_, source)| source)
        .max_by_key(|source| source.stripped.deepest);
    let deepest = deepest.map(|source| place(&source.name, &source.text, source.stripped.deepest.1));
    let [origins, globals, need_node] = [origins, globals, need_node].map(Value::from);
    format!(
        "export const ORIGINS = {origins}, GLOBALS = {globals}, NEED_NODE = {need_node}, DEEPEST = {}, \
         BACKEND_USE = {backend_use}, AWAITS = {awaits}, NAME = {};",
        json!(deepest),
        json!(own_name)
    )
}
