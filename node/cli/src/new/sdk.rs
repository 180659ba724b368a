//! The SDK as a dependency of a new crate: the sources of `wasm-sdk` in this binary, a directory, or a version on the registry.

use std::path::{Component, Path, PathBuf};

use super::BadArgument;

/// Where the sources are put in a crate. The directory is hidden, because authors should not change it.
pub(super) const DIR: &str = ".rookery/sdk";

/// The sources by their paths in [`DIR`], as `build.rs` lists them.
const SOURCES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/sdk_sources.rs"));

/// The SDK's Cargo manifests, by path in [`DIR`]. The mock host needs the last three crates, which keep their workspace paths.
const MANIFESTS: [(&str, &str); 5] = [
    ("Cargo.toml", source!("wasm-sdk/Cargo.toml")),
    ("derive/Cargo.toml", source!("wasm-sdk/derive/Cargo.toml")),
    ("protocol/Cargo.toml", source!("protocol/Cargo.toml")),
    ("protocol/rules/Cargo.toml", source!("protocol/rules/Cargo.toml")),
    ("protocol/state/Cargo.toml", source!("protocol/state/Cargo.toml")),
];

/// The workspace's `Cargo.toml`, which defines the versions and editions that the SDK's crates inherit.
const WORKSPACE: &str = source!("Cargo.toml");

/// How a crate refers to the SDK.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Dependency {
    /// A copy of the SDK's sources inside the new crate.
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

/// Returns `path` as seen from `dir`, a directory that is about to be created. If both are relative the result is relative, so that they
/// can be moved together.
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
    rookery_platform::paths::real(path).unwrap_or_else(|_| path.to_owned())
}

/// The SDK's files, by their paths in [`DIR`].
pub(super) fn files() -> Vec<(&'static str, String)> {
    let sources = SOURCES.iter().chain(&[("README.md", source!("wasm-sdk/README.md"))]);
    let manifests = MANIFESTS.map(|(path, text)| (path, manifest(path, text)));
    sources
        .map(|(path, text)| (*path, (*text).to_owned()))
        .chain(manifests)
        .collect()
}

/// Rewrites the manifest of the SDK crate at `path` in [`DIR`], replacing what it inherits from the workspace with explicit values.
fn manifest(path: &str, text: &str) -> String {
    let up = "../".repeat(path.matches('/').count());
    let mut sdk: toml::Table = text.parse().expect("the SDK's manifest is TOML");
    let workspace: toml::Table = WORKSPACE.parse().expect("the workspace's manifest is TOML");
    let inherited = |section: &str| workspace["workspace"][section].as_table().expect("a table");
    inherit(&mut sdk["package"], inherited("package"), &up);
    inherit(&mut sdk["dependencies"], inherited("dependencies"), &up);
    if let Some(targets) = sdk.get_mut("target").and_then(toml::Value::as_table_mut) {
        for (_, target) in targets.iter_mut() {
            inherit(&mut target["dependencies"], inherited("dependencies"), &up);
        }
    }
    // Lints and tests are only for work on the SDK itself.
    sdk.remove("lints");
    sdk.remove("dev-dependencies");
    let head = "# The sources of rookery-sdk, written by `rookery new`. `rookery sdk` replaces all of them.\n\n";
    head.to_owned() + &toml::to_string(&sdk).expect("a manifest is TOML again")
}

/// Replaces each entry of a manifest section that is inherited from the workspace with the workspace's value. `up` is the relative path
/// from the crate to the workspace's root.
fn inherit(section: &mut toml::Value, workspace: &toml::Table, up: &str) {
    let Some(section) = section.as_table_mut() else { return };
    for (key, value) in section.iter_mut() {
        let Some(mut own) = value.as_table().cloned().filter(|own| own.contains_key("workspace")) else {
            continue;
        };
        own.remove("workspace");
        let inherited = workspace.get(key).expect("the workspace has what its members inherit");
        *value = inherited.clone();
        if let Some(toml::Value::String(path)) = value.get_mut("path") {
            path.insert_str(0, up);
        }
        if !own.is_empty() {
            add_own(value, own);
        }
    }
}

/// Adds a member's own keys, such as `features` and `optional`, to a dependency of the workspace.
fn add_own(dependency: &mut toml::Value, own: toml::Table) {
    let mut table = match dependency.clone() {
        toml::Value::Table(table) => table,
        version => toml::Table::from_iter([("version".to_owned(), version)]),
    };
    for (key, value) in own {
        match (table.get_mut(&key), value) {
            (Some(toml::Value::Array(inherited)), toml::Value::Array(more)) => inherited.extend(more),
            (_, value) => drop(table.insert(key, value)),
        }
    }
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
        there.retain(|path| !path.starts_with("tests/") && !path.starts_with("typescript/"));
        for name in ["protocol", "protocol/rules", "protocol/state"] {
            let files = crate::new::tests::files_below(&sdk.join("..").join(name)).into_iter();
            let needed = files.filter(|path| path.starts_with("src/") || path == "Cargo.toml");
            there.extend(needed.map(|path| format!("{name}/{path}")));
        }
        there.sort();
        assert_eq!(written, there);
    }

    #[test]
    fn the_written_manifest_inherits_nothing() {
        let manifest = manifest(MANIFESTS[0].0, MANIFESTS[0].1);
        assert!(!manifest.contains("workspace"), "{manifest}");
        let manifest: toml::Table = manifest.parse().unwrap();
        assert_eq!(manifest["package"]["name"].as_str(), Some("rookery-sdk"));
        assert_eq!(manifest["package"]["edition"].as_str(), Some("2024"));
        assert!(manifest["dependencies"]["serde"].get("version").is_some());
        let guest = &manifest["target"]["cfg(target_arch = \"wasm32\")"]["dependencies"];
        assert!(guest["wit-bindgen"].get("version").is_some());
        let features = guest["serde_json"]["features"].as_array().unwrap();
        assert!(features.contains(&"float_roundtrip".into()), "{features:?}");
        let rules: toml::Table = super::manifest(MANIFESTS[3].0, MANIFESTS[3].1).parse().unwrap();
        let used = &rules["dependencies"];
        assert_eq!(used["rookery-protocol"]["path"].as_str(), Some("../../protocol"));
        assert_eq!(used["schemars"]["optional"].as_bool(), Some(true));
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
