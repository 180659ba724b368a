//! The structure of the code: the crates of the server are layers, all crates share one set of features, and no circle
//! of files grows beyond a few.

mod layers {
    pub(crate) mod graph;
    mod library;
    pub(crate) mod source;
}

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use layers::graph::Graph;
use toml::Table;

/// The crates below `node/`, from the ground up. Cargo refuses a circle; this order also refuses a first step towards one.
const LAYERS: [&str; 17] = [
    "config", "base", "store", "cluster", "executor", "hosting", "auth", "gateway", "session", "backend", "services",
    "admin", "server", "load", "tools", "cli", "fuzzing",
];

/// The most files that may import each other in a circle. A type and the few files that carry out its methods are one thing; more are a knot.
const CIRCLE_MAX: usize = 6;

fn path(below_root: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(below_root)
}

fn manifest(directory: &str) -> Table {
    let text = std::fs::read_to_string(path(directory).join("Cargo.toml"));
    text.unwrap().parse().unwrap()
}

fn members() -> Vec<String> {
    manifest(".")["workspace"]["members"].clone().try_into().unwrap()
}

/// The names in a table of a crate's manifest, each with the features that it adds, as `tokio/test-util`.
fn dependencies(directory: &str, table: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let manifest = manifest(directory);
    for (name, how) in manifest
        .get(table)
        .and_then(|table| table.as_table())
        .into_iter()
        .flatten()
    {
        let features = how.get("features").and_then(|features| features.as_array());
        let features = features.into_iter().flatten().filter_map(|feature| feature.as_str());
        names.extend(features.map(|feature| format!("{name}/{feature}")));
        names.insert(name.clone());
    }
    names
}

#[test]
fn imports_go_down() {
    assert!(dependencies("node/server", "dependencies").contains("rookery-session"));
    for (height, layer) in LAYERS.iter().enumerate() {
        for table in ["dependencies", "dev-dependencies"] {
            let used = dependencies(&format!("node/{layer}"), table);
            for higher in &LAYERS[height..] {
                assert!(
                    !used.contains(&format!("rookery-{higher}")),
                    "{layer} depends on {higher}; from the ground up: {LAYERS:?}"
                );
            }
        }
    }
}

#[test]
fn every_folder_is_a_layer() {
    for entry in std::fs::read_dir(path("node")).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let is_crate = entry.path().join("Cargo.toml").exists();
        assert!(
            !is_crate || LAYERS.contains(&name.as_str()),
            "node/{name} has no place in LAYERS"
        );
    }
}

#[test]
fn an_edit_of_the_server_does_not_rebuild_the_cluster_tests() {
    for table in ["dependencies", "dev-dependencies"] {
        let used = dependencies("tests", table);
        for layer in LAYERS.map(|layer| format!("rookery-{layer}")) {
            assert!(
                !used.contains(&layer) && !used.contains("rookery"),
                "tests depends on {layer}"
            );
        }
    }
}

#[test]
fn every_crate_is_tested_with_the_same_features() {
    let unified = dependencies("tests/features", "dependencies");
    // The SDK's manifests are copied into users' crates, so they cannot name a crate of this workspace.
    for member in members()
        .iter()
        .filter(|member| !["wasm-sdk", "wasm-sdk/derive", "tests/features"].contains(&member.as_str()))
    {
        let for_tests = dependencies(member, "dev-dependencies");
        assert!(
            for_tests.contains("rookery-features"),
            "{member} needs rookery-features as a dev-dependency"
        );
        for used in dependencies(member, "dependencies").union(&for_tests) {
            let is_ours = used.starts_with("rookery") && !used.contains('/');
            assert!(
                is_ours || unified.contains(used),
                "{member} uses {used}: add it to tests/features"
            );
        }
    }
}

#[test]
fn circles_of_files_stay_small() {
    let session = Graph::read(&path("node/session/src"));
    assert!(
        session.has("host.rs", "hub.rs"),
        "the host calls the hub: imports are not read any more"
    );
    let mut knots = Vec::new();
    for name in members() {
        for circle in Graph::read(&path(&name).join("src")).circles() {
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
