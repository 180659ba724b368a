//! Lists the sources of the Rust SDK, and of the crates that its mock host needs, for `src/new/sdk.rs` to embed.

use std::fmt::Write as _;
use std::path::Path;

/// Each folder of the repository, and its place in a project's copy of the SDK.
const FOLDERS: [(&str, &str); 6] = [
    ("wasm-sdk/src", "src"),
    ("wasm-sdk/wit", "wit"),
    ("wasm-sdk/derive/src", "derive/src"),
    ("protocol/src", "protocol/src"),
    ("rules/src", "rules/src"),
    ("state/src", "state/src"),
];

fn main() -> std::io::Result<()> {
    let mut waiting = Vec::from(FOLDERS.map(|(from, to)| (from.to_owned(), to.to_owned())));
    let mut files = Vec::new();
    while let Some((from, to)) = waiting.pop() {
        let path = Path::new("../..").join(&from);
        if path.is_dir() {
            println!("cargo::rerun-if-changed={}", path.display());
            for entry in path.read_dir()? {
                let name = entry?.file_name();
                waiting.push((format!("{from}/{}", name.display()), format!("{to}/{}", name.display())));
            }
        } else if from.ends_with(".rs") || from.ends_with(".wit") {
            files.push((to, from));
        }
    }
    files.sort();
    let mut list = String::new();
    for (to, from) in files {
        writeln!(list, "({to:?}, source!({from:?})),").expect("a string takes any text");
    }
    let out = std::env::var_os("OUT_DIR").expect("Cargo sets it");
    std::fs::write(Path::new(&out).join("sdk_sources.rs"), format!("&[{list}]"))
}
