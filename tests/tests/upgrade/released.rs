//! Gives tests access to the released version: its binary, its sources with their components, and helpers to run commands of either
//! version.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use rookery_tests::harness::NodeSpec;

/// The environment variable that names the directory built by `scripts/tools/released`. It holds the binary `rookery`, and `source` with
/// the repository as it was released.
const VARIABLE: &str = "ROOKERY_RELEASED";

#[derive(Debug, Clone)]
pub(super) struct Released {
    dir: PathBuf,
}

impl Released {
    /// Finds the released version through `ROOKERY_RELEASED`. Panics if that is not set, so mark a test that calls this as ignored, with
    /// the reason "needs released".
    pub(super) fn find() -> Self {
        let dir = std::env::var_os(VARIABLE).expect("`scripts/test upgrade` builds the released version");
        Self { dir: dir.into() }
    }

    pub(super) fn program(&self) -> PathBuf {
        self.dir.join("rookery")
    }

    /// A file of the repository as it was released. Paths are those of 3254a044: check them when another commit is released.
    pub(super) fn source(&self, path: &str) -> String {
        let path = self.dir.join("source").join(path);
        std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// A component as it was published then: an example's, a guest's of the tests, or a script of this folder, which that version builds.
    pub(super) fn component(&self, name: &str) -> Vec<u8> {
        if ["tally", "farm"].contains(&name) {
            return self.build(beside(&format!("{name}.ts")));
        }
        let folders = ["examples", "tests/guests"].map(|folder| self.dir.join("source").join(folder));
        let files = folders.map(|folder| folder.join(name).join(format!("{name}.wasm")));
        let found = files.iter().find_map(|file| std::fs::read(file).ok());
        found.unwrap_or_else(|| panic!("the released version has no component {name}"))
    }

    /// The component that the released version makes of a script, with its engine.
    pub(super) fn build(&self, script: &str) -> Vec<u8> {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join("match.ts"), script).expect("there is room");
        let mut command = command(&self.program());
        command
            .args(["build", "match.ts", "--out", "match.wasm"])
            .current_dir(dir.path());
        let output = tokio::task::block_in_place(|| command.output()).expect("the program starts");
        assert!(output.status.success(), "{output:?}");
        std::fs::read(dir.path().join("match.wasm")).expect("it was built")
    }
}

/// A file of this folder. It is read at run time, so that an edit needs no build.
pub(super) fn beside(name: &str) -> &'static str {
    let path = format!("{}/tests/upgrade/{name}", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path);
    text.unwrap_or_else(|error| panic!("{path}: {error}")).leak()
}

/// Lets a node below `dir` use the compiled code that the nodes of a `TestCluster` share.
pub(super) fn share_compiled(spec: &mut NodeSpec, dir: &Path) {
    // The harness links the compiled modules only into a data directory that exists.
    std::fs::create_dir_all(dir.join(spec.name())).expect("there is room");
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    if let Some(cache) = cache.or_else(|| Some(std::env::home_dir()?.join(".cache"))) {
        spec.set("node.engines_dir", cache.join("rookery/engines").display());
    }
}

/// Builds a command for either version's binary, without inherited `ROOKERY_*` environment variables.
fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    for (key, _) in std::env::vars_os() {
        if key.to_str().is_some_and(|key| key.starts_with("ROOKERY_")) {
            command.env_remove(key);
        }
    }
    command
}

/// Runs a command of either version to its end.
pub(super) async fn run(program: &Path, arguments: &[&str], variables: &[(String, String)]) -> Output {
    let mut command = command(program);
    command.args(arguments).envs(variables.iter().cloned());
    let ran = tokio::task::spawn_blocking(move || command.output().expect("the program starts"));
    ran.await.expect("the command does not panic")
}

/// Runs a command that must succeed, and returns its standard output.
pub(super) async fn printed(program: &Path, arguments: &[&str]) -> String {
    let output = run(program, arguments, &[]).await;
    let complaints = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{} {arguments:?}: {complaints}",
        program.display()
    );
    String::from_utf8(output.stdout).expect("commands print text")
}
