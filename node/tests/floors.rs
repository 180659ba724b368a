//! The structure of the code: folders of the server are floors, imports go down only, and no circle of files grows beyond a few.
//!
//! Imports are read as text, without a compiler: see `imports/`. Tests may import whatever they want.

#[path = "imports/graph.rs"]
mod graph;
#[path = "imports/source.rs"]
mod source;

use std::path::{Path, PathBuf};

use graph::Graph;

/// The folders of `node/src`, from the ground up. What lives on each is said in its module's documentation.
const FLOORS: [&str; 8] = [
    "base", "cluster", "hosting", "players", "services", "admin", "node", "tools",
];

/// The most files that may import each other in a circle. A type and the few files that carry out its methods are one thing; more are a knot.
const CIRCLE_MAX: usize = 6;

const CRATES: [&str; 9] = [
    "protocol",
    "gossip",
    "runtime",
    "script",
    "ownership",
    "node",
    "wasm-sdk",
    "fuzz",
    "fuzz/node",
];

fn sources_of(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name).join("src")
}

fn floor_of(file: &str) -> Option<usize> {
    let folder = file.split(['/', '.']).next()?;
    FLOORS.iter().position(|floor| *floor == folder)
}

#[test]
fn imports_go_down() {
    let graph = Graph::read(&sources_of("node"));
    assert!(
        graph.has("node/parts.rs", "players/session/hub.rs"),
        "the composition root builds the hub: imports are not read any more"
    );
    let mut wrong = Vec::new();
    for (from, to, names) in graph.imports() {
        let (Some(above), Some(below)) = (floor_of(from), floor_of(to)) else {
            continue;
        };
        if below > above {
            wrong.push(format!("{from} imports {names} of {to}, which is on a higher floor"));
        }
    }
    assert!(wrong.is_empty(), "from the ground up: {FLOORS:?}\n{}", wrong.join("\n"));
}

#[test]
fn every_folder_is_a_floor() {
    let folders = std::fs::read_dir(sources_of("node"))
        .unwrap()
        .map(|entry| entry.unwrap());
    for folder in folders.filter(|entry| entry.path().is_dir()) {
        let name = folder.file_name().into_string().unwrap();
        assert!(
            FLOORS.contains(&name.as_str()),
            "node/src/{name} has no place in FLOORS"
        );
    }
}

#[test]
fn circles_of_files_stay_small() {
    let mut knots = Vec::new();
    for name in CRATES {
        let graph = Graph::read(&sources_of(name));
        for circle in graph.circles() {
            if circle.len() > CIRCLE_MAX {
                knots.push(format!("{name}: {}", circle.join(", ")));
            }
        }
    }
    assert!(
        knots.is_empty(),
        "more than {CIRCLE_MAX} files import each other:\n{}",
        knots.join("\n")
    );
}
