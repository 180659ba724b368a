//! Finds the parts of a project, and builds them into a release.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use rookery_config::GameSettings;
use rookery_runtime::wasm::Severity;
use rookery_tools::deploy::Bundle;
use rookery_tools::deploy::page::{self, Files, Maps};
use rookery_tools::operator::OpsError;
use rookery_tools::script::{self, Script};

use crate::compiling::{CompileOption, with_progress};
use crate::new::BadArgument;

/// The file names of a project's configuration.
const CONFIGS: [&str; 2] = ["world.toml", "rookery.toml"];

#[derive(Debug, clap::Args)]
pub(super) struct Project {
    /// The directory of the project or crate, a script, or a component.
    #[arg(value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    /// A further module: a script, a crate or a component. Repeat it for each.
    #[arg(long = "module", value_name = "PATH")]
    modules: Vec<PathBuf>,
    /// Ship this folder as the page, and build none.
    #[arg(long, alias = "page-dir", value_name = "FOLDER")]
    page: Option<PathBuf>,
    /// Ship no page, even if the active release has one.
    #[arg(long, conflicts_with = "page")]
    pub(super) no_page: bool,
    /// The file with the game's settings, such as its queues and worlds. Without it, the project's world.toml or rookery.toml.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Ship the page's source maps. They hold your files as you wrote them.
    #[arg(long)]
    sources: bool,
    /// Ship a module even if it fails the check, which plays it with made-up inputs, or if it leaves a namespace that has data.
    #[arg(long)]
    pub(super) force: bool,
    #[command(flatten)]
    compile: CompileOption,
}

impl Project {
    /// Returns the source path of each module to build, the project's own first.
    pub(super) fn modules(&self) -> anyhow::Result<Vec<&Path>> {
        let is_module = |path: &Path| path.is_file() || Script::at(path).is_some() || path.join("Cargo.toml").is_file();
        let has_other_parts = !self.modules.is_empty() || self.page.is_some();
        let own = (is_module(&self.dir) || !self.dir.is_dir() || !has_other_parts).then_some(&self.dir);
        let all: Vec<&Path> = own.into_iter().chain(&self.modules).map(PathBuf::as_path).collect();
        for path in &all {
            let shown = path.display().to_string();
            ensure!(path.exists(), BadArgument::NoPath(shown));
            ensure!(is_module(path), BadArgument::NoProject(shown));
        }
        Ok(all)
    }

    /// Builds all parts of a game release. `key` is the signing key's file, which must not end up in the web page.
    pub(super) fn build(&self, modules: &[&Path], key: Option<&Path>, scratch: &Path) -> anyhow::Result<Bundle> {
        let (mut bundle, config) = (Bundle::default(), self.config()?);
        if let Some(file) = &config {
            let split = GameSettings::split(file)?;
            if !split.not_shipped.is_empty() {
                let keys = split.not_shipped.join(", ");
                eprintln!(
                    "not shipped from {} (keys of a node's own file): {keys}",
                    file.display()
                );
            }
            bundle.manifest.settings = split.text;
        }
        let names = modules.iter().map(|path| {
            let (name, component) = self.build_module(path)?;
            bundle.add_module(&name, &component)?;
            Ok(name)
        });
        let names = names.collect::<anyhow::Result<Vec<_>>>()?;
        let maps = if self.sources { Maps::Shipped } else { Maps::LeftOut };
        let files = match (&self.page, Script::at(&self.dir)) {
            (Some(folder), _) => page::in_folder(folder, maps)?,
            (None, Some(script)) if !self.no_page => page::build(&script, &names[0], maps, scratch)?,
            (None, _) => Files::new(),
        };
        if files.is_empty() && !self.no_page {
            eprintln!("the project has no page; --page ships one that was built elsewhere");
        }
        let scripts = modules.iter().filter_map(|path| Script::at(path));
        let private = scripts.map(|script| script.root.join(script.file));
        let private: Vec<_> = private.chain(config).chain(key.map(Path::to_owned)).collect();
        bundle.add_page(&files, &private)?;
        bundle.manifest.check().map_err(OpsError::Refused)?;
        Ok(bundle)
    }

    /// Whether `--page` or `--config` was given. Those parts exist only in a game release.
    pub(super) fn names_more_than_modules(&self) -> bool {
        self.page.is_some() || self.config.is_some()
    }

    pub(super) fn config(&self) -> anyhow::Result<Option<PathBuf>> {
        if self.config.is_some() {
            return Ok(self.config.clone());
        }
        let root = self.dir.parent().filter(|_| self.dir.is_file()).unwrap_or(&self.dir);
        let mut found = CONFIGS.iter().map(|file| root.join(file)).filter(|file| file.is_file());
        let first = found.next();
        ensure!(
            found.next().is_none(),
            "the project has {}; name the game's with --config",
            CONFIGS.join(" and ")
        );
        Ok(first)
    }

    /// Builds and checks a module, and returns its name and its component.
    pub(super) fn build_module(&self, path: &Path) -> anyhow::Result<(String, Vec<u8>)> {
        let engine = script::engine()?;
        let read = |file: &Path| std::fs::read(file).with_context(|| format!("cannot read {}", file.display()));
        let component = match Script::at(path) {
            Some(script) => script.component_in(self.compile.mode(), &engine, &mut script.sources())?,
            None if path.is_dir() => read(&rookery_component::build::build(path, None)?.component)?,
            None => read(path)?,
        };
        let report = with_progress(&component, || script::check(&engine, &component));
        let Some(manifest) = report.manifest.as_ref().filter(|_| report.is_ok() || self.force) else {
            bail!(
                "the module of {} would be refused or fail its first player (--force tries it anyway):\n{report}",
                path.display()
            );
        };
        for finding in report
            .findings
            .iter()
            .filter(|finding| finding.severity != Severity::Note)
        {
            eprintln!("warning: {}: {}", manifest.name, finding.text);
        }
        eprintln!(
            "built {} {} ({} KiB)",
            manifest.name,
            manifest.version,
            component.len().div_ceil(1024)
        );
        Ok((manifest.name.clone(), component))
    }
}
