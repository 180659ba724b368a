//! Finds each copy of the Rapier physics engine in a script, and passes its exports to `sdk/rapier.ts`, which saves its worlds. A script
//! without Rapier gets none of that code.

use crate::files::{is_installed, quoted};
use crate::graph::BUILT_IN;
use crate::link::Linked;
use crate::strip::Format;

/// A statement for the bundle's entry module, which adds the Rapier adapter to the module graph without running it.
pub(crate) const MENTION: &str = r#"export const rapier = () => import("./rapier.ts");"#;

/// The entry files of Rapier's builds since 0.12. A package may be installed under any name, so the SDK checks the exports.
const ENTRIES: [&str; 5] = [
    "/rapier.js",
    "/rapier.mjs",
    "/rapier.cjs",
    "/rapier.es.js",
    "/rapier.cjs.js",
];

pub(super) fn adapt(modules: &mut Vec<Linked>) {
    let mut is_used = false;
    let entries: Vec<bool> = modules.iter().map(|module| is_entry(&module.name, modules)).collect();
    for (Linked { name, code, source, .. }, is_entry) in modules.iter_mut().zip(entries) {
        let Some(source) = source.as_ref().filter(|_| is_entry) else {
            continue;
        };
        let file = quoted(name);
        let exports = if source.stripped.format == Format::Module {
            format!("import * as rookery$exports from {file};")
        } else if source.stripped.format == Format::CommonJs && code.contains("restoreSnapshot") {
            "const rookery$exports = $rookery_load();".into()
        } else {
            continue;
        };
        *code += &format!(
            "\nimport {{ adapt as rookery$adapt }} from \"{BUILT_IN}rapier.ts\"; {exports} rookery$adapt({file}, rookery$exports);\n"
        );
        is_used = true;
    }
    let adapter = format!("{BUILT_IN}rapier");
    modules.retain(|module| is_used || !module.name.starts_with(&adapter));
}

/// Whether the module `name` is the entry file of a supported Rapier build. Builds before 0.12 store their pointers differently, so the
/// adapter would miss them. They are treated like any other package with WebAssembly.
fn is_entry(name: &str, modules: &[Linked]) -> bool {
    let dir = ENTRIES.iter().find_map(|entry| name.strip_suffix(entry));
    dir.filter(|_| is_installed(name)).is_some_and(|dir| {
        let dir = format!("{dir}/");
        let mut beside = modules.iter().filter(|module| module.name.starts_with(&dir));
        beside.any(|module| module.code.contains("__wbg_ptr"))
    })
}
