//! The SDK as a dependency of a new crate: the sources of `wasm-sdk` in this binary, a directory, or a version on the registry.

use std::path::{Component, Path, PathBuf};

use super::BadArgument;

/// Where the sources are put in a crate. The directory is hidden, because authors should not change it.
pub(super) const DIR: &str = ".rookery/sdk";

macro_rules! sources {
    ($from:literal to $to:literal: $($path:literal),*) => {
        &[$((concat!($to, $path), include_str!(concat!("../../../../", $from, $path)))),*]
    };
}

const SOURCES: &[(&str, &str)] = sources!(
    "wasm-sdk/" to "":
    "README.md",
    "derive/src/attributes.rs",
    "derive/src/lib.rs",
    "src/backend.rs",
    "src/backend/answers.rs",
    "src/backend/base64.rs",
    "src/backend/call.rs",
    "src/backend/commit.rs",
    "src/backend/declared.rs",
    "src/backend/executor.rs",
    "src/backend/json.rs",
    "src/backend/numbered.rs",
    "src/backend/requests.rs",
    "src/context.rs",
    "src/elo.rs",
    "src/guest.rs",
    "src/guest/functions.rs",
    "src/guest/requests.rs",
    "src/guest/tables.rs",
    "src/guide.rs",
    "src/heap.rs",
    "src/lib.rs",
    "src/manifest.rs",
    "src/manifest/tests.rs",
    "src/matches.rs",
    "src/mock.rs",
    "src/mock/budget.rs",
    "src/mock/cluster.rs",
    "src/mock/cluster/answering.rs",
    "src/mock/cluster/boards.rs",
    "src/mock/cluster/database.rs",
    "src/mock/cluster/draft.rs",
    "src/mock/cluster/relations.rs",
    "src/mock/cluster/running.rs",
    "src/mock/cluster/wire.rs",
    "src/mock/link.rs",
    "src/mock/outputs.rs",
    "src/mock/recorder.rs",
    "src/mock/tables.rs",
    "src/mock/tests.rs",
    "src/payload.rs",
    "src/state.rs",
    "src/state/check.rs",
    "src/state/tests.rs",
    "src/synced.rs",
    "src/synced/layout.rs",
    "src/synced/packer.rs",
    "src/synced/parts.rs",
    "src/synced/shape.rs",
    "src/synced/syncer.rs",
    "src/synced/viewer.rs",
    "src/types.rs",
    "wit/backend.wit",
    "wit/match.wit",
    "wit/state.wit"
);

/// The crate with the node's rules of synced state, for the mock host. The workspace has it in `state`, and so does [`DIR`].
const STATE_SOURCES: &[(&str, &str)] = sources!(
    "state/" to "state/":
    "src/bits.rs",
    "src/lib.rs",
    "src/mirror.rs",
    "src/pace.rs",
    "src/replica.rs",
    "src/replica/diff.rs",
    "src/replica/history.rs",
    "src/replica/put.rs",
    "src/replica/snapshot.rs",
    "src/rows.rs",
    "src/schema.rs",
    "src/schema/check.rs",
    "src/schema/declared.rs",
    "src/table.rs",
    "src/values.rs",
    "src/viewer.rs",
    "src/viewer/grid.rs",
    "src/viewer/sight.rs",
    "src/wire.rs"
);

const MANIFEST: &str = include_str!("../../../../wasm-sdk/Cargo.toml");
const DERIVE_MANIFEST: &str = include_str!("../../../../wasm-sdk/derive/Cargo.toml");
const STATE_MANIFEST: &str = include_str!("../../../../state/Cargo.toml");
/// Versions and editions are defined in the workspace's manifest.
const WORKSPACE: &str = include_str!("../../../../Cargo.toml");

/// How a crate refers to the SDK.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Dependency {
    /// The sources in the crate itself.
    Own,
    /// A directory, as a path relative to the new crate or absolute.
    Path(PathBuf),
    Version(String),
}

impl Dependency {
    /// Parses the value of `--sdk` for a crate in `dir`.
    pub(super) fn parse(asked: &str, dir: &Path) -> Result<Dependency, BadArgument> {
        let path = Path::new(asked);
        if !path.exists() && asked.starts_with(|c: char| c.is_ascii_digit() || "=^~".contains(c)) {
            return Ok(Dependency::Version(asked.to_owned()));
        }
        let named = |table: &toml::Table| Some(table.get("package")?.get("name")?.as_str()? == "rookery-sdk");
        let manifest = std::fs::read_to_string(path.join("Cargo.toml")).ok();
        match manifest.and_then(|manifest| named(&manifest.parse().ok()?)) {
            Some(true) => Ok(Dependency::Path(seen_from(dir, path))),
            Some(false) | None => Err(BadArgument::NoSdk(asked.to_owned())),
        }
    }

    /// The dependency's value in a `Cargo.toml`.
    pub(super) fn to_toml(&self) -> String {
        let path = |path: &Path| {
            format!(
                "{{ path = {} }}",
                toml::Value::from(path.to_string_lossy().into_owned())
            )
        };
        match self {
            Dependency::Own => path(Path::new(DIR)),
            Dependency::Path(directory) => path(directory),
            Dependency::Version(version) => toml::Value::from(version.as_str()).to_string(),
        }
    }
}

/// A path as seen from a directory that is about to be created. If both are relative the result is relative, so that
/// they may be moved together.
fn seen_from(dir: &Path, path: &Path) -> PathBuf {
    let goes_down = |path: &Path| {
        path.components()
            .all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
    };
    if path.is_relative() && goes_down(dir) {
        let depth = dir
            .components()
            .filter(|part| matches!(part, Component::Normal(_)))
            .count();
        return PathBuf::from("../".repeat(depth)).join(path);
    }
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// The SDK's files, by their paths in [`DIR`].
pub(super) fn files() -> Vec<(&'static str, String)> {
    let sources = SOURCES.iter().chain(STATE_SOURCES);
    let mut files: Vec<_> = sources.map(|(path, text)| (*path, (*text).to_owned())).collect();
    files.push(("Cargo.toml", manifest(MANIFEST)));
    files.push(("derive/Cargo.toml", manifest(DERIVE_MANIFEST)));
    files.push(("state/Cargo.toml", manifest(STATE_MANIFEST)));
    files
}

/// A crate's manifest. What it inherits from the workspace is written out.
fn manifest(text: &str) -> String {
    let mut sdk: toml::Table = text.parse().expect("the SDK's manifest is TOML");
    let workspace: toml::Table = WORKSPACE.parse().expect("the workspace's manifest is TOML");
    let inherited = |section: &str| workspace["workspace"][section].as_table().expect("a table");
    inherit(&mut sdk["package"], inherited("package"));
    inherit(&mut sdk["dependencies"], inherited("dependencies"));
    if let Some(targets) = sdk.get_mut("target").and_then(toml::Value::as_table_mut) {
        for (_, target) in targets.iter_mut() {
            inherit(&mut target["dependencies"], inherited("dependencies"));
        }
    }
    // Lints and tests are only for work on the SDK itself.
    sdk.remove("lints");
    sdk.remove("dev-dependencies");
    let head = "# The sources of rookery-sdk, written by `rookery new`. `rookery sdk` replaces all of them.\n\n";
    head.to_owned() + &toml::to_string(&sdk).expect("a manifest is TOML again")
}

fn inherit(section: &mut toml::Value, workspace: &toml::Table) {
    let Some(section) = section.as_table_mut() else { return };
    for (key, value) in section.iter_mut() {
        if value.get("workspace").and_then(toml::Value::as_bool) == Some(true) {
            let features = value.get("features").and_then(toml::Value::as_array).cloned();
            *value = workspace
                .get(key)
                .expect("the workspace has what its members inherit")
                .clone();
            add_features(value, features.unwrap_or_default());
        }
    }
}

/// Adds a member's own features to a dependency of the workspace.
fn add_features(dependency: &mut toml::Value, features: Vec<toml::Value>) {
    if features.is_empty() {
        return;
    }
    let mut table = match dependency.clone() {
        toml::Value::Table(table) => table,
        version => toml::Table::from_iter([("version".to_owned(), version)]),
    };
    let inherited = table.get("features").and_then(toml::Value::as_array).cloned();
    table.insert(
        "features".to_owned(),
        [inherited.unwrap_or_default(), features].concat().into(),
    );
    *dependency = table.into();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_source_of_the_sdk_is_written() {
        let sdk = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../wasm-sdk");
        let mut written: Vec<_> = files().iter().map(|(path, _)| (*path).to_owned()).collect();
        written.sort();
        let mut there = crate::new::tests::files_below(&sdk);
        there.retain(|path| !path.starts_with("tests/"));
        let state = crate::new::tests::files_below(&sdk.join("../state"));
        let state = state.iter().filter(|path| !path.contains("tests"));
        there.extend(state.map(|path| format!("state/{path}")));
        there.sort();
        assert_eq!(written, there);
    }

    #[test]
    fn the_written_manifest_inherits_nothing() {
        let manifest = manifest(MANIFEST);
        assert!(!manifest.contains("workspace"), "{manifest}");
        let manifest: toml::Table = manifest.parse().unwrap();
        assert_eq!(manifest["package"]["name"].as_str(), Some("rookery-sdk"));
        assert_eq!(manifest["package"]["edition"].as_str(), Some("2024"));
        assert!(manifest["dependencies"]["serde"].get("version").is_some());
        let guest = &manifest["target"]["cfg(target_arch = \"wasm32\")"]["dependencies"];
        assert!(guest["wit-bindgen"].get("version").is_some());
        let features = guest["serde_json"]["features"].as_array().unwrap();
        assert!(features.contains(&"float_roundtrip".into()), "{features:?}");
    }

    #[test]
    fn the_sdk_is_a_directory_a_version_or_nothing() {
        let sdk = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../wasm-sdk");
        let parse = |asked: &str| Dependency::parse(asked, Path::new("games/chess"));
        assert_eq!(parse("0.1").unwrap().to_toml(), "\"0.1\"");
        assert_eq!(parse("=0.1.3").unwrap().to_toml(), "\"=0.1.3\"");
        let path = parse(sdk.to_str().unwrap()).unwrap();
        assert_eq!(path, Dependency::Path(sdk.canonicalize().unwrap()));
        for wrong in ["nowhere", env!("CARGO_MANIFEST_DIR"), ""] {
            assert_eq!(parse(wrong), Err(BadArgument::NoSdk(wrong.into())));
        }
    }

    #[test]
    fn relative_paths_are_seen_from_the_new_crate() {
        let seen = |dir: &str, path: &str| seen_from(Path::new(dir), Path::new(path));
        assert_eq!(seen("chess", "sdk"), Path::new("../sdk"));
        assert_eq!(
            seen("./games/chess", "../rookery/wasm-sdk"),
            Path::new("../../../rookery/wasm-sdk")
        );
        assert_eq!(seen("chess", "/no/such/sdk"), Path::new("/no/such/sdk"));
    }
}
