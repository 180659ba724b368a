//! Checks the structure of the code: the server's crates form layers, all crates share one set of features, and no import cycle has too
//! many files.

mod layers {
    pub(crate) mod boxing;
    pub(crate) mod graph;
    pub(crate) mod source;
}

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use layers::graph::Graph;
use toml::Table;

/// The crates below `node/`, lowest layer first. Cargo rejects dependency cycles; this order also rejects any upward dependency that could
/// lead to one.
const LAYERS: [&str; 26] = [
    "platform",
    "ownership",
    "runtime",
    "boxed",
    "compression",
    "config",
    "base",
    "database",
    "store",
    "mods",
    "cluster",
    "executor",
    "hosting",
    "auth",
    "gateway",
    "session",
    "backend",
    "watching",
    "services",
    "certificates",
    "releases",
    "admin",
    "server",
    "load",
    "tools",
    "cli",
];

/// The layers whose public async functions must be `#[boxed]`. The executor and the gateway are left out, since they are on the hot path of
/// a message.
const BOXED: [&str; 14] = [
    "database",
    "store",
    "mods",
    "cluster",
    "hosting",
    "auth",
    "session",
    "backend",
    "watching",
    "services",
    "certificates",
    "releases",
    "admin",
    "server",
];

/// The most files that one import cycle may have. This allows for a type and the few files that implement its methods.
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

/// The Rust files below a directory, without those of other crates.
fn rust_files(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let files = entries.flat_map(|entry| match entry.is_dir() {
        true if entry.join("Cargo.toml").exists() || entry.ends_with("target") => Vec::new(),
        true => rust_files(&entry),
        false => vec![entry],
    });
    files.filter(|file| file.extension() == Some("rs".as_ref())).collect()
}

/// The names in a table of a crate's manifest, each with the features that it adds, as `tokio/test-util`.
fn dependencies(directory: &str, table: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let manifest = manifest(directory);
    let of_unix = manifest
        .get("target")
        .and_then(|targets| targets.get("cfg(unix)")?.get(table));
    let tables = manifest.get(table).into_iter().chain(of_unix);
    for (name, how) in tables.filter_map(|table| table.as_table()).flatten() {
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
        // The programs of the benchmarks use the runtime, and the layers below it.
        let above_runtime = LAYERS.iter().skip_while(|layer| **layer != "runtime").skip(1);
        for layer in above_runtime.map(|layer| format!("rookery-{layer}")) {
            assert!(
                !used.contains(&layer) && !used.contains("rookery"),
                "tests depends on {layer}"
            );
        }
    }
}

#[test]
fn an_edit_of_the_runtime_does_not_rebuild_the_store() {
    for layer in &LAYERS[..=LAYERS.iter().position(|layer| *layer == "store").unwrap()] {
        let used = dependencies(&format!("node/{layer}"), "dependencies");
        assert!(!used.contains("rookery-runtime"), "{layer} depends on the runtime");
    }
}

#[test]
fn async_bodies_are_compiled_once() {
    for layer in BOXED {
        for file in rust_files(&path(&format!("node/{layer}/src"))) {
            let unboxed = layers::boxing::unboxed(&std::fs::read_to_string(&file).unwrap());
            assert!(unboxed.is_empty(), "{}: {unboxed:?} need #[boxed]", file.display());
        }
    }
}

#[test]
fn the_parts_of_a_room_do_not_know_it() {
    let connecting = [
        "apply.rs",
        "gateways.rs",
        "post.rs",
        "resume.rs",
        "saving.rs",
        "schedule.rs",
        "sleep.rs",
        "zone.rs",
    ];
    let room = path("node/executor/src/room");
    for file in rust_files(&room) {
        let (name, text) = (
            file.strip_prefix(&room).unwrap(),
            std::fs::read_to_string(&file).unwrap(),
        );
        let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        let knows = (code.flat_map(|line| line.split(|c: char| !c.is_alphanumeric()))).any(|word| word == "Room");
        let name = name.to_str().unwrap();
        assert!(
            name.starts_with("tests") || knows == connecting.contains(&name),
            "room/{name}: only {connecting:?} have methods of `Room`; give a part what it needs as arguments"
        );
    }
}

#[test]
fn every_crate_is_tested_with_the_same_features() {
    let unified = dependencies("tests/features", "dependencies");
    // The SDK's manifests are copied into users' crates, so they cannot name a crate of this workspace. With a macro, all
    // dependencies would be compiled once more, for the compiler's use.
    for member in members()
        .iter()
        .filter(|member| !["wasm-sdk", "wasm-sdk/derive", "node/boxed", "tests/features"].contains(&member.as_str()))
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
fn no_test_stands_in_a_library_whose_tests_are_off() {
    for member in members() {
        if manifest(&member).get("lib").and_then(|lib| lib.get("test")?.as_bool()) != Some(false) {
            continue;
        }
        for file in rust_files(&path(&member).join("src")) {
            let text = std::fs::read_to_string(&file).unwrap();
            let has_tests = text.contains("#[test]") || text.contains("#[tokio::test");
            assert!(
                !has_tests,
                "the tests of {} never run: {member} has `test = false`",
                file.display()
            );
        }
    }
}

#[test]
fn only_the_platform_knows_the_system() {
    let marks = [
        "target_os",
        "target_family",
        "target_vendor",
        "(unix)",
        "(windows)",
        "os::unix",
        "os::windows",
        "os::fd",
        "signal::unix",
        "io::unix",
        "rustix::",
        "libc::",
    ];
    let is_product = |member: &&String| *member != "node/platform" && !member.starts_with("tests");
    for member in members().iter().filter(is_product) {
        for file in rust_files(&path(member).join("src")) {
            let name = file.strip_prefix(path(member)).unwrap().to_str().unwrap();
            let text = std::fs::read_to_string(&file).unwrap();
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            let mark = marks
                .iter()
                .find(|mark| code.contains(**mark) && !name.contains("tests"));
            assert_eq!(mark, None, "{member}/{name}: this belongs into the crate `platform`");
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

#[test]
fn the_gateways_settings_outbox_and_datagrams_are_in_no_circle() {
    for circle in Graph::read(&path("node/gateway/src")).circles() {
        for part in ["settings", "outbox", "datagrams"] {
            assert!(!circle.iter().any(|file| file.starts_with(part)), "{circle:?}");
        }
    }
}
