//! Runs the script `build` of a project that has a bundler, and finds the page that this run has written.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::SystemTime;

use anyhow::{Context, bail, ensure};
use rookery_config::text;
use rookery_platform::paths;
use serde_json::Value;

use crate::operator::TOKEN_VARIABLE;
use crate::script::site::{Bundler, INDEX};
use crate::script::{Script, types};

/// The package managers other than npm, by their lock files.
const MANAGERS: [(&str, &str); 4] = [
    ("pnpm-lock.yaml", "pnpm"),
    ("yarn.lock", "yarn"),
    ("bun.lock", "bun"),
    ("bun.lockb", "bun"),
];

/// How many folder levels are searched for the built page. It is the depth of Angular's `client/dist/NAME/browser`.
const DEPTH_MAX: usize = 4;

/// Bundlers that may leave an `index.html` untouched, because it is unchanged or written by hand.
const KEEP_INDEX: [&str; 4] = ["webpack", "rspack", "rollup", "esbuild"];

const BY_HAND: &str = "build the page yourself, and name its folder with --page";

/// Runs the project's `build` script, and returns the folder of the page that it wrote.
pub(super) fn build_page(bundler: &Bundler, script: &Script, module: &str) -> anyhow::Result<PathBuf> {
    let before = pages_below(&script.root, DEPTH_MAX);
    let line = run_build(bundler, script, module)?;
    let after = pages_below(&script.root, DEPTH_MAX);
    let mut written: Vec<&PathBuf> = after.difference(&before).map(|(dir, ..)| dir).collect();
    if written.is_empty() && KEEP_INDEX.iter().any(|program| line.contains(program)) {
        let dirs = after.iter().map(|(dir, ..)| dir);
        written.extend(dirs.filter(|dir| dir.ends_with("dist") || dir.ends_with("build")));
        if let Some(dir) = written.first() {
            let dir = dir.display();
            eprintln!(
                "warning: the script `build` has written no {INDEX}; if {dir} is not its page, name that with --page"
            );
        }
    }
    written.dedup_by(|inner, outer| inner.starts_with(outer));
    match written[..] {
        [dir] => Ok(dir.clone()),
        [] => bail!("the script `build` has written no {INDEX} in a folder of the project; {BY_HAND}"),
        _ => bail!("the script `build` has written pages to {written:?}; name one with --page"),
    }
}

/// Runs the `build` script of the project's `package.json`, and returns that script's command line.
pub(super) fn run_build(bundler: &Bundler, script: &Script, module: &str) -> anyhow::Result<String> {
    let dirs = [script.root.join(bundler.folder()), script.root.clone()];
    let Some((dir, line)) = dirs.iter().find_map(|dir| Some((dir, build_script(dir)?))) else {
        bail!(bundler.notice(&format!("add a script `build` to its package.json, or {BY_HAND}")));
    };
    let manager = MANAGERS
        .iter()
        .find(|(lock, _)| dirs.iter().any(|dir| dir.join(lock).is_file()));
    let manager = manager.map_or("npm", |(_, manager)| manager);
    types::write_for(script, module, types::LOCAL_SERVER)?;
    eprintln!("{}", bundler.notice(&format!("running `{manager} run build`")));
    let status = run(manager, dir, script).or_else(|error| match error.kind() {
        // On Windows the package managers are batch files.
        ErrorKind::NotFound => run(&format!("{manager}.cmd"), dir, script),
        _ => Err(error),
    });
    let status = status.with_context(|| format!("cannot run {manager}; install it, or {BY_HAND}"))?;
    let advice = match dir.join("node_modules").exists() {
        true => "see its messages above".into(),
        false => format!("run `{manager} install` there first"),
    };
    ensure!(
        status.success(),
        "`{manager} run build` has failed in {}; {advice}",
        dir.display()
    );
    Ok(line)
}

fn build_script(dir: &Path) -> Option<String> {
    let manifest = text::read(&dir.join("package.json")).unwrap_or_default();
    serde_json::from_str::<Value>(&manifest).ok()?["scripts"]["build"]
        .as_str()
        .map(str::to_owned)
}

fn run(manager: &str, dir: &Path, script: &Script) -> io::Result<ExitStatus> {
    // The script may call `rookery`. This binary's folder comes last, so that it hides no Node.js of the user's choice.
    let mut path: Vec<_> = std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect();
    path.extend(std::env::current_exe()?.parent().map(Path::to_owned));
    Command::new(manager)
        .args(["run", "build"])
        .current_dir(dir)
        .env("PATH", std::env::join_paths(path).map_err(io::Error::other)?)
        // Our Vite plugin refuses to bundle this file.
        .env("ROOKERY_SERVER_SCRIPT", paths::real(&script.root.join(&script.file))?)
        .env_remove(TOKEN_VARIABLE)
        .stdin(Stdio::null())
        .stdout(io::stderr())
        .status()
}

/// A folder that contains an `index.html`, with that file's modification time and version stamp, which show whether a build rewrote it.
type Stamped = (PathBuf, Option<SystemTime>, (u64, u64));

fn pages_below(dir: &Path, depth: usize) -> BTreeSet<Stamped> {
    let mut pages = BTreeSet::new();
    for entry in dir.read_dir().into_iter().flatten().flatten() {
        let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
        // Nuxt writes to `.output/public`.
        let is_skipped = name.starts_with('.') && name != ".output" || name == "node_modules";
        if is_skipped || !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            continue;
        }
        if depth > 1 {
            pages.extend(pages_below(&path, depth - 1));
        }
        if let Ok(index) = path.join(INDEX).metadata() {
            pages.insert((path, index.modified().ok(), paths::version(&index)));
        }
    }
    pages
}
