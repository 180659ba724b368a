//! `rookery build`: compiles a Rust crate of match logic for wasm32 and creates the component. It uses the user's own
//! cargo. It downloads no toolchain, but explains how to get one.

mod compiler;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, bail};
use rookery_platform::paths;

use self::compiler::{guest_rustc, sysroot};
use crate::componentize;

/// The result of a build.
#[derive(Debug)]
pub struct Built {
    pub component: PathBuf,
    pub size_bytes: usize,
}

const TARGET: &str = "wasm32-unknown-unknown";

/// The size of the guest's stack. The linker's default of 1 MiB would be most of a small match's memory, which
/// snapshots copy. 256 KiB is several times what serde_json needs for its deepest nesting (128 levels).
const STACK_BYTES: u32 = 256 * 1024;

/// The minimum free memory after the data of a fresh instance, for `rookery_sdk::compact_heap!`. It costs nothing until it is written.
const HEAP_BYTES: u32 = 64 * 1024;

/// Where `rookery new` puts the SDK's sources in a crate.
const OWN_SDK: &str = ".rookery/sdk";

const NO_CARGO: &str = "cannot run cargo: is Rust installed (https://rustup.rs)?";

/// Builds the crate in `dir` and writes its component to `out`, or to `<dir>/<crate name>.wasm`.
pub fn build(dir: &Path, out: Option<&Path>) -> anyhow::Result<Built> {
    let (dir, packages) = open(dir)?;
    let artifact = compile(&dir.join("Cargo.toml"), &packages, Errors::Printed)?;
    let out = out.map_or_else(|| dir.join(format!("{}.wasm", artifact.name)), Path::to_owned);
    wrap(&artifact.file, &out)
}

/// Builds the crate in `dir` for a caller that watches its sources, and returns its component. An error includes the compiler's messages.
/// Adds to `sources` the folders of the local packages, even if the build fails, and the files that the compiler has read.
pub fn component_of(dir: &Path, sources: &mut BTreeSet<PathBuf>) -> anyhow::Result<Vec<u8>> {
    let (dir, packages) = open(dir)?;
    sources.extend(packages.iter().filter_map(Package::folder).map(Path::to_owned));
    let artifact = compile(&dir.join("Cargo.toml"), &packages, Errors::Returned)?;
    sources.extend(files_in(
        &std::fs::read_to_string(artifact.file.with_extension("d")).unwrap_or_default(),
    ));
    let core_module =
        std::fs::read(&artifact.file).with_context(|| format!("cannot read {}", artifact.file.display()))?;
    Ok(componentize(&core_module)?)
}

/// Parses the source files from the Makefile rule (the `.d` file) that cargo writes beside an artifact.
fn files_in(rule: &str) -> Vec<PathBuf> {
    let files = rule
        .split_once(": ")
        .map_or("", |(_, files)| files)
        .replace("\\ ", "\0");
    files
        .split_whitespace()
        .map(|file| file.replace('\0', " ").into())
        .collect()
}

/// Checks that `dir` holds a crate that builds a WebAssembly module. Returns its real path and its packages.
fn open(dir: &Path) -> anyhow::Result<(PathBuf, Vec<Package>)> {
    let dir = paths::real(dir).with_context(|| format!("there is no directory {}", dir.display()))?;
    let manifest = dir.join("Cargo.toml");
    let Ok(text) = std::fs::read_to_string(&manifest) else {
        bail!(
            "{} has no Cargo.toml: name the directory of a match-logic crate",
            dir.display()
        );
    };
    if text.contains(OWN_SDK) && !dir.join(OWN_SDK).join("Cargo.toml").is_file() {
        bail!(
            "{} depends on the SDK in {OWN_SDK}, which is not there: `rookery sdk {}` writes it again",
            manifest.display(),
            dir.display()
        );
    }
    let packages = packages_of(&manifest)?;
    check_crate(&packages, &manifest)?;
    Ok((dir, packages))
}

/// Creates the component of a core module that another compiler made.
pub fn wrap(core_module: &Path, out: &Path) -> anyhow::Result<Built> {
    let bytes = std::fs::read(core_module).with_context(|| format!("cannot read {}", core_module.display()))?;
    let component = componentize(&bytes)?;
    write_whole(out, &component).with_context(|| format!("cannot write {}", out.display()))?;
    Ok(Built {
        component: out.to_owned(),
        size_bytes: component.len(),
    })
}

struct Artifact {
    name: String,
    file: PathBuf,
}

/// Where the compiler's errors go. Its warnings are always printed.
#[derive(Clone, Copy)]
enum Errors {
    Printed,
    Returned,
}

/// Compiles the crate, and gets the path of the module from cargo, because its target directory may be anywhere.
fn compile(manifest: &Path, packages: &[Package], errors: Errors) -> anyhow::Result<Artifact> {
    let sdk = packages.iter().find(|package| package.name == "rookery-sdk");
    let rustc = &guest_rustc(sdk.and_then(|sdk| sdk.rust_version.as_deref()))?;
    let output = cargo()
        .args(["build", "--release", "--lib", "--target", TARGET])
        .arg(match errors {
            Errors::Printed => "--message-format=json-render-diagnostics",
            Errors::Returned => "--message-format=json",
        })
        .arg("--manifest-path")
        .arg(manifest)
        .arg("--config")
        .arg(format!("target.{TARGET}.rustflags={:?}", rustflags(packages, rustc)?))
        .env("RUSTC", rustc)
        // Wrappers (sccache, clippy) are set up for the host's compiler, and so are the host's flags.
        .env_remove("RUSTC_WRAPPER")
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .env_remove("RUSTFLAGS")
        .env_remove("CARGO_ENCODED_RUSTFLAGS")
        .stdin(Stdio::null())
        .stderr(Stdio::inherit())
        .output()
        .context(NO_CARGO)?;
    let (errors, warnings) = diagnostics(&output.stdout);
    eprint!("{warnings}");
    if !output.status.success() {
        bail!("{errors}cargo could not compile {}", manifest.display());
    }
    find_artifact(&output.stdout, manifest)
}

/// Returns the text of the compiler's errors and that of its warnings, unless cargo has printed them.
fn diagnostics(messages: &[u8]) -> (String, String) {
    let (mut errors, mut warnings) = (String::new(), String::new());
    for line in messages.split(|byte| *byte == b'\n') {
        let message = &serde_json::from_slice::<serde_json::Value>(line).unwrap_or_default()["message"];
        let texts = if message["level"] == "warning" {
            &mut warnings
        } else {
            &mut errors
        };
        texts.push_str(message["rendered"].as_str().unwrap_or_default());
    }
    (errors, warnings)
}

/// Finds the crate's own module in cargo's messages, which are one JSON object for each line.
fn find_artifact(messages: &[u8], manifest: &Path) -> anyhow::Result<Artifact> {
    #[derive(serde::Deserialize)]
    struct Message {
        reason: String,
        manifest_path: Option<PathBuf>,
        target: Option<Made>,
        #[serde(default)]
        filenames: Vec<PathBuf>,
    }
    #[derive(serde::Deserialize)]
    struct Made {
        name: String,
    }
    for line in messages.split(|byte| *byte == b'\n') {
        let Ok(message) = serde_json::from_slice::<Message>(line) else {
            continue;
        };
        if message.reason != "compiler-artifact" || message.manifest_path.as_deref() != Some(manifest) {
            continue;
        }
        let module = message
            .filenames
            .into_iter()
            .find(|file| file.extension().is_some_and(|kind| kind == "wasm"));
        if let (Some(file), Some(target)) = (module, message.target) {
            return Ok(Artifact {
                name: target.name.replace('_', "-"),
                file,
            });
        }
    }
    bail!("{}", no_module(manifest))
}

fn no_module(manifest: &Path) -> String {
    format!(
        "{} makes no WebAssembly module: its [lib] needs crate-type = [\"cdylib\"]",
        manifest.display()
    )
}

/// Returns the compiler flags for a guest: its stack and heap sizes, and the remapping of source paths. Panic messages contain those paths,
/// so they are shortened, so that a component does not depend on the machine that built it and does not reveal anything about it.
fn rustflags(packages: &[Package], rustc: &Path) -> anyhow::Result<Vec<String>> {
    let mut flags = vec![
        format!("-Clink-arg=-zstack-size={STACK_BYTES}"),
        format!("-Clink-arg=--initial-heap={HEAP_BYTES}"),
    ];
    let mut remap = |from: &Path, to: &str| flags.push(format!("--remap-path-prefix={}={to}", from.display()));
    for package in packages {
        if let Some(folder) = package.folder() {
            remap(folder, &package.name);
        }
    }
    if let Some(registry) = cargo_home().map(|home| home.join("registry").join("src")) {
        for index in std::fs::read_dir(registry).into_iter().flatten().flatten() {
            remap(&index.path(), "crates");
        }
    }
    let sysroot = sysroot(rustc).context("the compiler does not say where its libraries are")?;
    remap(&sysroot.join("lib/rustlib/src/rust"), "/rustc/std");
    Ok(flags)
}

#[derive(serde::Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
    source: Option<String>,
    rust_version: Option<String>,
    targets: Vec<Target>,
}

#[derive(serde::Deserialize)]
struct Target {
    crate_types: Vec<String>,
}

impl Package {
    /// The folder of a package that does not come from a registry: the crate, its neighbours, a vendored SDK.
    fn folder(&self) -> Option<&Path> {
        self.manifest_path.parent().filter(|_| self.source.is_none())
    }

    fn makes_module(&self) -> bool {
        let mut kinds = self.targets.iter().flat_map(|target| &target.crate_types);
        kinds.any(|kind| kind == "cdylib")
    }
}

/// Checks the crate before it is compiled, which may take a minute.
fn check_crate(packages: &[Package], manifest: &Path) -> anyhow::Result<()> {
    let Some(package) = packages.iter().find(|package| package.manifest_path == manifest) else {
        let modules = packages
            .iter()
            .filter(|package| package.source.is_none() && package.makes_module());
        let names: Vec<_> = modules.map(|package| package.name.as_str()).collect();
        let members = match names.as_slice() {
            [] => "none of its members is match logic".to_owned(),
            names => format!("name the directory of one of its members: {}", names.join(", ")),
        };
        bail!("{} is a workspace and no crate; {members}", manifest.display());
    };
    if !package.makes_module() {
        bail!("{}", no_module(manifest));
    }
    Ok(())
}

/// The packages of the crate's workspace, and all that they depend on. This also makes cargo download what is missing before the compiler's
/// flags are determined, so that the registry's directory exists by then.
fn packages_of(manifest: &Path) -> anyhow::Result<Vec<Package>> {
    #[derive(serde::Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    let output = cargo()
        .args([
            "metadata",
            "--format-version=1",
            "--filter-platform",
            TARGET,
            "--manifest-path",
        ])
        .arg(manifest)
        .stdin(Stdio::null())
        .stderr(Stdio::inherit())
        .output()
        .context(NO_CARGO)?;
    if !output.status.success() {
        bail!("cargo cannot read {}", manifest.display());
    }
    let metadata: Metadata = serde_json::from_slice(&output.stdout).context("cargo metadata is not readable")?;
    Ok(metadata.packages)
}

fn cargo() -> Command {
    Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

fn cargo_home() -> Option<PathBuf> {
    let home = || std::env::home_dir().map(|home| home.join(".cargo"));
    std::env::var_os("CARGO_HOME").map(PathBuf::from).or_else(home)
}

/// Replaces a file atomically, so that a reader (a node that watches it) sees either the old or the new one.
fn write_whole(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    if let Some(parent) = path.parent() {
        std::fs::create_dir_all(parent)?;
    }
    let unfinished = path.with_extension(format!("wasm.{}", std::process::id()));
    std::fs::write(&unfinished, bytes)?;
    std::fs::rename(&unfinished, path)
}

#[cfg(test)]
mod tests;
