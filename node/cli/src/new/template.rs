//! The templates of `rookery new`: the crates in `examples/templates`, which are compiled and tested there. The name
//! and the SDK dependency are replaced by those of the new crate.

use super::Template;
use super::sdk::Dependency;

/// A crate of `examples/templates`.
struct Source {
    /// The crate's name. In its files this text has no other meaning, so all occurrences can be replaced.
    name: &'static str,
    files: &'static [(&'static str, &'static str)],
}

macro_rules! template {
    ($name:literal, $($path:literal),*) => {
        Source {
            name: concat!("template-", $name),
            files: &[$(($path, include_str!(concat!("../../../../examples/templates/", $name, "/", $path)))),*],
        }
    };
}

const TURN_BASED: Source = template!("turn-based", "Cargo.toml", "README.md", "src/lib.rs", "src/tests.rs");
const REALTIME: Source = template!("realtime", "Cargo.toml", "README.md", "src/lib.rs", "src/tests.rs");
const ZONE: Source = template!(
    "zone",
    "Cargo.toml",
    "README.md",
    "world.toml",
    "src/lib.rs",
    "src/tests.rs"
);

/// The dependency on the SDK in the templates.
const SDK_IN_TEMPLATE: &str = "{ path = \"../../../wasm-sdk\" }";

/// The part of `Cargo.toml` that a new crate needs outside our workspace. The crate gets a workspace of its own, so that it does not become
/// part of one in a parent directory. The profile is that of the templates' workspace.
const ROOT: &str = r#"
# The crate is on its own, also inside of another one's directory.
[workspace]
exclude = [".rookery"]

# Small and fast: a component is compiled again by every node that meets it.
[profile.release]
opt-level = "s"
lto = true
codegen-units = 1
panic = "abort"
strip = "debuginfo"
"#;

/// The dependency versions with which the templates were tested. Cargo removes those that a new crate does not need
/// when it first writes the file.
const LOCK: &str = include_str!("../../../../examples/Cargo.lock");

const IGNORED: &str = "/target\n/*.wasm\n";

/// The files of a new crate, by their paths.
pub(super) fn files(template: Template, name: &str, dependency: &Dependency) -> Vec<(&'static str, String)> {
    let source = match template {
        Template::TurnBased => &TURN_BASED,
        Template::Realtime => &REALTIME,
        Template::Zone => &ZONE,
        Template::Cards | Template::Arena | Template::Physics => unreachable!("it is refused for Rust"),
    };
    let render = |(path, text): &(&'static str, &'static str)| {
        let text = text.replace(source.name, name);
        match *path {
            "Cargo.toml" => (*path, text.replace(SDK_IN_TEMPLATE, &dependency.to_toml()) + ROOT),
            "README.md" if *dependency != Dependency::Own => (*path, without_sdk(&text)),
            path => (path, text),
        }
    };
    let mut files: Vec<_> = source.files.iter().map(render).collect();
    files.push((".gitignore", IGNORED.to_owned()));
    files.push(("Cargo.lock", lock(source).replace(source.name, name)));
    files
}

/// The lock file with the template and the SDK, but without the rest of our workspace. It is complete, so the first
/// build resolves no versions on the registry.
fn lock(source: &Source) -> String {
    let mut packages = LOCK.split("\n[[package]]\n");
    let head = packages.next().unwrap_or_default().to_owned();
    let is_named = |package: &str, name: &str| package.starts_with(&format!("name = \"{name}\"\n"));
    packages
        .filter(|package| {
            let carried = ["rookery-sdk", "rookery-sdk-derive", "rookery-state", source.name];
            package.contains("\nsource = ") || carried.iter().any(|name| is_named(package, name))
        })
        .fold(head, |lock, package| lock + "\n[[package]]\n" + package)
}

/// The README without the paragraph on the SDK's sources, for crates that do not contain them.
fn without_sdk(readme: &str) -> String {
    let paragraphs = readme.split("\n\n").filter(|text| !text.starts_with("`.rookery/sdk`"));
    paragraphs.collect::<Vec<_>>().join("\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_profile_of_a_new_crate_is_that_of_the_templates() {
        let workspace: toml::Table = include_str!("../../../../examples/Cargo.toml").parse().unwrap();
        // The examples are part of the binary, and do without the names of their functions.
        let root: toml::Table = ROOT.replace(r#"strip = "debuginfo""#, "strip = true").parse().unwrap();
        let mut release = workspace["profile"]["release"].as_table().unwrap().clone();
        release.remove("build-override");
        assert_eq!(root["profile"]["release"].as_table(), Some(&release));
    }

    #[test]
    fn every_file_of_a_template_is_written() {
        let templates = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/templates");
        for (kind, source) in [("turn-based", &TURN_BASED), ("realtime", &REALTIME), ("zone", &ZONE)] {
            let mut known: Vec<_> = source.files.iter().map(|(path, _)| (*path).to_owned()).collect();
            known.sort();
            assert_eq!(known, crate::new::tests::files_below(&templates.join(kind)), "{kind}");
        }
    }
}
