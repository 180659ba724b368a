//! Lists the files that `src/new` embeds: the Rust SDK with the crates that its mock host needs, the add-on for Godot, and its template.

use std::fmt::Write as _;
use std::path::Path;

/// The repository folders that make up the Rust SDK, each with its path in a project's copy of the SDK.
const SDK: [(&str, &str); 6] = [
    ("wasm-sdk/src", "src/"),
    ("wasm-sdk/wit", "wit/"),
    ("wasm-sdk/derive/src", "derive/src/"),
    ("protocol/src", "protocol/src/"),
    ("protocol/rules/src", "protocol/rules/src/"),
    ("protocol/state/src", "protocol/state/src/"),
];

/// Files that are not embedded: Godot and `rookery sdk` generate them in the template when somebody works on it.
const LEFT_OUT: [&str; 5] = [
    ".godot",
    ".rookery",
    "godot/addons",
    "godot/game_state.gd",
    "godot/game_state.gd.uid",
];

fn main() -> std::io::Result<()> {
    list("sdk_sources.rs", &SDK, |path| {
        path.is_dir() || path.extension().is_some_and(|end| end == "rs" || end == "wit")
    })?;
    let is_of_godot = |path: &Path| {
        let is_left_out = LEFT_OUT.iter().any(|end| path.ends_with(end));
        !is_left_out && (path.is_dir() || std::fs::read_to_string(path).is_ok())
    };
    list("godot_add_on.rs", &[("clients/godot/addons/rookery", "")], is_of_godot)?;
    list(
        "godot_template.rs",
        &[("wasm-sdk/typescript/templates/godot", "")],
        is_of_godot,
    )
}

/// Generates the file `name` in `OUT_DIR`. It holds a Rust slice of the files below `folders`, each with its destination path and its text.
fn list(name: &str, folders: &[(&str, &str)], is_wanted: impl Fn(&Path) -> bool) -> std::io::Result<()> {
    let mut waiting: Vec<_> = folders
        .iter()
        .map(|&(from, to)| (from.to_owned(), to.to_owned()))
        .collect();
    let mut files = Vec::new();
    while let Some((from, to)) = waiting.pop() {
        let folder = Path::new("../..").join(&from);
        println!("cargo::rerun-if-changed={}", folder.display());
        for entry in folder.read_dir()? {
            let entry = entry?;
            let (path, name) = (entry.path(), entry.file_name());
            let (from, to) = (format!("{from}/{}", name.display()), format!("{to}{}", name.display()));
            match is_wanted(&path) {
                true if path.is_dir() => waiting.push((from, to + "/")),
                true => files.push((to, from)),
                false => {}
            }
        }
    }
    files.sort();
    let mut list = String::new();
    for (to, from) in files {
        writeln!(list, "({to:?}, source!({from:?})),").expect("a string takes any text");
    }
    let out = std::env::var_os("OUT_DIR").expect("Cargo sets it");
    std::fs::write(Path::new(&out).join(name), format!("&[{list}]"))
}
