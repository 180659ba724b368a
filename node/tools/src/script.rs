//! A project in TypeScript or JavaScript, as the commands see it: its match logic as a component, its tests, its web page (`site`), its
//! bot for `rookery load game` (`bots`), and the types for its editor (`types`).

pub mod bots;
mod mock_backends;
pub mod site;
pub mod types;

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use rookery_config::text;
use rookery_hosting::declared::Declared;
use rookery_runtime::wasm::limits::INITIAL_MEMORY_BYTES_MAX;
use rookery_runtime::wasm::preinit::Budget;
use rookery_runtime::wasm::{Engine, EngineConfig, Finding, Report, Severity};
use rookery_script::{Cache, ENGINE, Project, is_script};

use self::mock_backends::MockBackends;

/// The file names that a project's match logic may have.
const ENTRIES: [&str; 2] = ["match.ts", "match.js"];

/// The CPU and memory budget for evaluating a script's top level. It has room for a `Set` of all English words. The engine first collects
/// cycles when its heap has grown by half, which must happen within a match's 64 MiB.
const EVALUATION: Budget = Budget {
    cpu: Duration::from_secs(5),
    memory_bytes: 40 << 20,
};

/// The CPU and memory budget for all of a project's tests together.
const TESTS: Budget = Budget {
    cpu: Duration::from_secs(120),
    memory_bytes: 512 << 20,
};

/// Whether a script's functions are compiled or interpreted. The choice is part of the module, so all nodes agree on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Compiled,
    /// The script is interpreted. The module runs slower, but builds sooner.
    Interpreted,
}

/// The file with the match logic, in its project's directory.
#[derive(Debug, Clone)]
pub struct Script {
    pub root: PathBuf,
    pub file: String,
}

impl Script {
    /// Returns the script at `path`, its file or its directory. `None` for a Rust crate, even if a script lies beside its sources.
    pub fn at(path: &Path) -> Option<Self> {
        let (root, file) = if path.is_dir() {
            let file = ENTRIES.into_iter().find(|file| path.join(file).is_file());
            (path, file.filter(|_| !path.join("Cargo.toml").exists())?)
        } else {
            let root = path.parent().filter(|root| !root.as_os_str().is_empty());
            (
                root.unwrap_or(Path::new(".")),
                path.file_name().filter(|_| is_script(path))?.to_str()?,
            )
        };
        Some(Self {
            root: root.into(),
            file: file.into(),
        })
    }

    /// Whether this is the directory's main script. It is, unless another script there has the standard name `match.ts` or `match.js`.
    pub fn is_main(&self) -> bool {
        Self::at(&self.root).is_none_or(|main| main.file == self.file)
    }

    /// Returns the project's sources for one build. After the build, the value knows which files the build depended on.
    pub fn sources(&self) -> Project {
        sources(&self.root)
    }

    /// Compiles the script into a component. Whatever the script logs while it is evaluated goes to stderr.
    pub fn component_in(&self, mode: Mode, engine: &Engine, sources: &mut Project) -> anyhow::Result<Vec<u8>> {
        let bundle = sources.match_logic(&self.file)?;
        let make = match mode {
            Mode::Compiled => Engine::preinit_compiled,
            Mode::Interpreted => Engine::preinit,
        };
        Ok(make(engine, ENGINE, &bundle, EVALUATION, |line| eprintln!("{line}"))?)
    }
}

fn sources(root: &Path) -> Project {
    // `rookery dev` builds after each change, and packages seldom change.
    static CACHE: Cache = Cache::new();
    Project::new(root, |path| text::read(path).map_err(|error| error.to_string())).with_cache(&CACHE)
}

/// Returns the folder in which this user's compiled script engines are cached. `None` if the user has no home directory.
pub(crate) fn engines_dir() -> Option<PathBuf> {
    Some(rookery_platform::paths::cache_dir()?.join("rookery").join("engines"))
}

/// Creates the WebAssembly engine that commands use. It caches the compiled script engine, so that is compiled only once per user.
pub fn engine() -> anyhow::Result<Engine> {
    let caches = EngineConfig {
        cache_dir: None,
        shared_cache_dir: engines_dir(),
    };
    Ok(Engine::with_match_memory(caches, INITIAL_MEMORY_BYTES_MAX)?)
}

/// Checks a component as [`Engine::check`] does, and also the declarations of its backend.
pub fn check(engine: &Engine, component: &[u8]) -> Report {
    let mut report = engine.check(component);
    let faults = report.manifest.iter().flat_map(Declared::faults_of);
    let severity = Severity::Error;
    report.findings.extend(faults.map(|text| Finding { severity, text }));
    report
}

/// The component in a file, or the one that a script makes.
pub fn read_module(mode: Mode, path: &Path) -> anyhow::Result<Vec<u8>> {
    match Script::at(path) {
        Some(script) => script.component_in(mode, &engine()?, &mut script.sources()),
        None => std::fs::read(path).with_context(|| format!("cannot read {}", path.display())),
    }
}

/// Runs the tests in a file, or in all `*.test.ts` and `*.test.js` below a directory, and fails unless they pass.
pub fn test(path: &Path, print: fn(&str)) -> anyhow::Result<()> {
    let (root, files) = match Script::at(path).filter(|_| !path.is_dir()) {
        Some(Script { root, file }) => (root, vec![file]),
        None => {
            let mut files = files_below(path)?;
            files.retain(|file| file.ends_with(".test.ts") || file.ends_with(".test.js"));
            (path.to_owned(), files)
        }
    };
    if files.is_empty() {
        bail!(
            "there is no file *.test.ts below {}; the tests of a crate run by `cargo test`",
            path.display()
        );
    }
    let mut backends = MockBackends::default();
    let host = Box::new(move |order: &str| backends.answer(order));
    engine()?.run_tests(ENGINE, &sources(&root).tests(&files)?, TESTS, print, Some(host))?;
    Ok(())
}

/// Lists the files below `root` as sorted relative paths, without hidden files and installed packages. It follows no directory links.
fn files_below(root: &Path) -> anyhow::Result<Vec<String>> {
    let (mut files, mut waiting) = (Vec::new(), vec![String::new()]);
    while let Some(dir) = waiting.pop() {
        let path = root.join(&dir);
        for entry in path
            .read_dir()
            .with_context(|| format!("cannot read {}", path.display()))?
        {
            let entry = entry?;
            match entry
                .file_name()
                .to_str()
                .filter(|name| !name.starts_with('.') && *name != "node_modules")
            {
                Some(name) if entry.file_type()?.is_dir() => waiting.push(format!("{dir}{name}/")),
                Some(name) if entry.path().is_file() => files.push(format!("{dir}{name}")),
                Some(_) | None => {}
            }
        }
    }
    files.sort();
    Ok(files)
}

/// Writes a file and creates its directories. Does nothing if the file already has this content, because editors watch it.
pub fn write(path: &Path, bytes: impl AsRef<[u8]>) -> anyhow::Result<()> {
    if std::fs::read(path).is_ok_and(|there| there == bytes.as_ref()) {
        return Ok(());
    }
    let parent = path.parent().unwrap_or(path);
    std::fs::create_dir_all(parent).with_context(|| format!("cannot make {}", parent.display()))?;
    std::fs::write(path, bytes).with_context(|| format!("cannot write {}", path.display()))
}
