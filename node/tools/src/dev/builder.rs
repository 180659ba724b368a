//! Rebuilds the modules and web page whenever their files change. If a build fails, its error is shown and the last good one stays live.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use anyhow::bail;
use rookery_protocol::Digest;
use rookery_runtime::wasm::{Engine, Manifest, Severity};
use rookery_script::Project;

use super::board::{Module, SharedBoard};
use super::crate_sources::CrateSources;
use super::nodes::Nodes;
use super::release::release;
use super::watch::Watched;
use crate::console::say;
use crate::godot;
use crate::script::site::{BOT, Bundler, MAIN, Site};
use crate::script::{self, Mode, Script, types};

/// The prefixes of check errors that do not block publishing during development. The check provokes them with made-up inputs or parameters.
const FORGIVEN: [&str; 3] = ["message failed", "join failed", "start was refused"];

/// The source of a module: a script, a Rust crate or a prebuilt component.
pub(super) enum Source {
    Script {
        script: Script,
        mode: Mode,
        /// The files that the last build read, which are watched for changes.
        read: Option<Project>,
    },
    Crate(CrateSources),
    Component {
        file: Watched,
        is_watched: bool,
        /// The version that is to be published next.
        next: Option<Vec<u8>>,
    },
}

impl Source {
    pub(super) fn at(path: &Path, is_watched: bool, mode: Mode) -> anyhow::Result<Self> {
        if path.join("Cargo.toml").is_file() {
            return Ok(Self::Crate(CrateSources::new(path)));
        }
        let Some(script) = Script::at(path) else {
            let mut file = Watched::new(path.into());
            let next = Some(file.read()?);
            return Ok(Self::Component { file, is_watched, next });
        };
        let source = Self::Script {
            script,
            mode,
            read: None,
        };
        anyhow::ensure!(source.path().is_file(), "there is no file {}", source.path().display());
        Ok(source)
    }

    pub(super) fn script(&self) -> Option<&Script> {
        match self {
            Self::Script { script, .. } => Some(script),
            Self::Crate(_) | Self::Component { .. } => None,
        }
    }

    /// Returns the "watching …" message for this source, or `None` if it is not watched.
    pub(super) fn watching(&self) -> Option<String> {
        let line = format!("watching {}", self.path().display());
        match self {
            Self::Script { .. } => Some(line + " and what it imports"),
            Self::Crate(_) => Some(line + " and the crate's sources"),
            Self::Component { is_watched, .. } => is_watched.then_some(line),
        }
    }

    fn path(&self) -> PathBuf {
        match self {
            Self::Script { script, .. } => script.root.join(&script.file),
            Self::Crate(sources) => sources.dir().join("Cargo.toml"),
            Self::Component { file, .. } => file.path().into(),
        }
    }

    /// The folder of the game, which may have a Godot project.
    pub(super) fn root(&self) -> PathBuf {
        match self {
            Self::Script { script, .. } => script.root.clone(),
            Self::Crate(sources) => sources.dir().into(),
            Self::Component { file, .. } => file.folder(),
        }
    }

    /// The folder of a project, which may have a configuration. A component has none.
    pub(super) fn project(&self) -> Option<PathBuf> {
        match self {
            Self::Script { .. } | Self::Crate(_) => Some(self.root()),
            Self::Component { .. } => None,
        }
    }

    fn is_stale(&mut self) -> bool {
        match self {
            Self::Script { read, .. } => read.as_ref().is_none_or(Project::has_changed),
            Self::Crate(sources) => sources.have_changed(),
            Self::Component { file, is_watched, next } => {
                if *is_watched && next.is_none() {
                    *next = file.check();
                }
                next.is_some()
            }
        }
    }

    fn component(&mut self, engine: &Engine) -> anyhow::Result<Vec<u8>> {
        match self {
            Self::Script { script, mode, read } => script.component_in(*mode, engine, read.insert(script.sources())),
            Self::Crate(sources) => sources.follow(rookery_component::build::component_of),
            Self::Component { next, .. } => Ok(next.take().unwrap_or_default()),
        }
    }
}

/// Where the game page that the development view shows comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Page {
    /// The page is built from the `client/` folder of the source with this index.
    Own(usize),
    Outside,
    /// The game has no page, so the node's playground is shown instead.
    None,
}

pub(super) struct Builder {
    sources: Vec<Source>,
    page: Page,
    engine: Engine,
    nodes: Arc<Nodes>,
    board: SharedBoard,
    /// The files that the last build of the page read, which are watched for changes.
    page_read: Option<Project>,
}

impl Builder {
    pub(super) fn new(sources: Vec<Source>, page: Page, nodes: Arc<Nodes>, board: SharedBoard) -> anyhow::Result<Self> {
        board.lock().expect(sources.len());
        Ok(Self {
            sources,
            page,
            engine: script::engine()?,
            nodes,
            board,
            page_read: None,
        })
    }

    pub(super) fn has_work(&mut self) -> bool {
        self.sources.iter_mut().any(Source::is_stale) || self.page_read.as_ref().is_some_and(Project::has_changed)
    }

    /// Rebuilds and publishes the modules whose sources have changed, and rebuilds the page if needed. Blocks the calling thread.
    pub(super) fn update(&mut self) {
        let names_before = self.board.lock().names();
        for index in 0..self.sources.len() {
            if self.sources[index].is_stale() {
                let built = self.build_logic(index).map_err(|error| match self.sources.len() {
                    1 => error,
                    _ => error.context(self.sources[index].path().display().to_string()),
                });
                self.show(index, built);
            }
        }
        match self.page {
            Page::Own(index) if self.page_read.as_ref().is_none_or(Project::has_changed) => {
                let built = self.build_page(index);
                self.show(self.sources.len(), built);
            }
            // Its own server reloads it when it changes. The view does when there is another module to play.
            Page::Outside if self.board.lock().names() != names_before => self.board.lock().page = rand::random(),
            Page::Own(_) | Page::Outside | Page::None => {}
        }
    }

    fn show(&self, part: usize, built: anyhow::Result<()>) {
        let mut board = self.board.lock();
        let then = match board.modules.get(part) {
            Some(Some(_)) => "\nthis version is not live; the one before plays on",
            _ => "",
        };
        board.faults[part] = built
            .err()
            .map(|error| format!("{error:#}{then}"))
            .inspect(|fault| say(fault));
    }

    fn live(&self, index: usize) -> Option<(String, Digest)> {
        let board = self.board.lock();
        board.modules[index]
            .as_ref()
            .map(|live| (live.name.clone(), live.digest))
    }

    fn build_logic(&mut self, index: usize) -> anyhow::Result<()> {
        let began = Instant::now();
        let component = self.sources[index].component(&self.engine)?;
        let report = crate::script::check(&self.engine, &component);
        let (name_before, digest_before) = self.live(index).unzip();
        if digest_before == Some(report.digest) {
            return Ok(());
        }
        for finding in report
            .findings
            .iter()
            .filter(|finding| finding.severity == Severity::Error)
        {
            let text = finding.text.replacen(" failed, trap: ", " failed: ", 1);
            if !FORGIVEN.iter().any(|start| text.starts_with(start)) {
                bail!("{text}");
            }
            self.board.lock().tell(
                format!("with the input {{}} and no other data, which any client can send, {text}"),
                true,
            );
        }
        for finding in report.findings.iter().filter(|it| it.text.starts_with("save failed")) {
            let text = finding.text.replacen(" failed, trap: ", " failed: ", 1);
            self.board.lock().tell(format!("warning: {text}"), true);
        }
        let Some(manifest) = &report.manifest else {
            bail!("{report}")
        };
        let is_namesake = |other: &usize| self.live(*other).is_some_and(|(name, _)| name == manifest.name);
        if let Some(other) = (0..self.sources.len())
            .filter(|other| *other != index)
            .find(is_namesake)
        {
            let other = self.sources[other].path();
            bail!("the module of {} is called {} too", other.display(), manifest.name);
        }
        let tell = |line, is_error| self.board.lock().tell(line, is_error);
        let name = release(&self.nodes.ops()?, &component, began, tell)?;
        self.board.lock().modules[index] = Some(Module {
            name: name.clone(),
            digest: report.digest,
            tick_hz: manifest.tick_hz,
        });
        if name_before.as_ref() != Some(&name) {
            self.page_read = None;
            self.write_types(index, &name)?;
        }
        self.write_classes(index, manifest);
        Ok(())
    }

    /// Updates a Godot project's generated classes. If modules share a directory, only the first main module's classes are written.
    fn write_classes(&self, index: usize, manifest: &Manifest) {
        let root = self.sources[index].root();
        let is_main_here = |source: &Source| {
            source.script().is_none_or(Script::is_main) && source.root().canonicalize().ok() == root.canonicalize().ok()
        };
        if self.sources.iter().position(is_main_here) == Some(index)
            && let Err(error) = godot::keep_current(&root, manifest)
        {
            self.board.lock().tell(format!("warning: {error:#}"), true);
        }
    }

    /// Writes the editor's type files for a project that has a page or already has such files. If several scripts share a directory, the
    /// first one defines the module `rookery/game`.
    fn write_types(&self, index: usize, name: &str) -> anyhow::Result<()> {
        let Some(script) = self.sources[index].script() else {
            return Ok(());
        };
        let root = script.root.canonicalize()?;
        let mut before = self.sources[..index].iter().filter_map(Source::script);
        let is_first = !before.any(|other| other.root.canonicalize().is_ok_and(|other| other == root));
        if is_first && (Site::exists(script) || root.join(types::DIR).exists() || Bundler::of_page(script).is_some()) {
            types::write_for(script, name, &self.nodes.ports[0].client_url())?;
        }
        Ok(())
    }

    fn build_page(&mut self, index: usize) -> anyhow::Result<()> {
        let (Some(script), Some((module, _))) = (self.sources[index].script(), self.live(index)) else {
            return Ok(());
        };
        let server = types::server_in_view(&self.nodes.ports[0].client_url());
        let read = self.page_read.insert(script.sources().for_development());
        let site = Site::build(script, read, &[MAIN, BOT], &module, &server)?;
        let mut board = self.board.lock();
        (board.site, board.page) = (Some(Arc::new(site)), rand::random());
        Ok(())
    }
}
