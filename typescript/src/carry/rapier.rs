//! Hands the exports of each copy of Rapier to `sdk/rapier.ts`, which saves its worlds. A script without Rapier gets none of that code.

use crate::files::{is_installed, quoted};
use crate::graph::BUILT_IN;
use crate::link::Linked;
use crate::strip::Format;

/// A statement for the entry, which brings the adapter into the graph and does not run it.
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
    for Linked { name, code, source, .. } in modules.iter_mut() {
        let is_entry = is_installed(name) && ENTRIES.iter().any(|entry| name.ends_with(entry));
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
