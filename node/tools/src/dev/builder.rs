//! Builds a project's match logic and its page whenever their files have changed. A version with a fault is shown, and the last one stays.

use std::sync::Arc;
use std::time::Instant;

use anyhow::bail;
use rookery_protocol::Digest;
use rookery_runtime::wasm::{Engine, Severity};
use rookery_script::Project;
use serde_json::json;

use super::board::SharedBoard;
use super::nodes::Nodes;
use super::release::release;
use crate::console::say;
use crate::script::site::{BOT, MAIN, Site};
use crate::script::{self, Script, types};

/// What the check finds with an input or parameters that it has made up does not keep a game from being tried.
const FORGIVEN: [&str; 3] = ["message failed", "join failed", "start was refused"];

pub(super) struct Builder {
    script: Script,
    engine: Engine,
    nodes: Arc<Nodes>,
    board: SharedBoard,
    /// What the last builds have read.
    logic: Option<Project>,
    page: Option<Project>,
    live: Option<Digest>,
}

fn is_stale(sources: Option<&Project>) -> bool {
    sources.is_none_or(Project::has_changed)
}

impl Builder {
    pub(super) fn new(script: Script, nodes: Arc<Nodes>, board: SharedBoard) -> anyhow::Result<Self> {
        Ok(Self {
            script,
            engine: script::engine()?,
            nodes,
            board,
            logic: None,
            page: None,
            live: None,
        })
    }

    pub(super) fn has_work(&self) -> bool {
        is_stale(self.logic.as_ref()) || self.page.as_ref().is_some_and(Project::has_changed)
    }

    /// Blocks.
    pub(super) fn update(&mut self) {
        if is_stale(self.logic.as_ref()) {
            let built = self.build_logic();
            self.show(0, built);
        }
        let module = self.board.lock().module.clone();
        if let Some(module) = module.filter(|_| is_stale(self.page.as_ref()) && Site::exists(&self.script)) {
            let built = self.build_page(&module);
            self.show(1, built);
        }
    }

    fn show(&self, part: usize, built: anyhow::Result<()>) {
        self.board.lock().faults[part] = built
            .err()
            .map(|error| format!("{error:#}"))
            .inspect(|fault| say(fault));
    }

    fn build_logic(&mut self) -> anyhow::Result<()> {
        let began = Instant::now();
        let component = self
            .script
            .component(&self.engine, self.logic.insert(self.script.sources()))?;
        let report = self.engine.check(&component);
        if self.live == Some(report.digest) {
            return Ok(());
        }
        for finding in report
            .findings
            .iter()
            .filter(|finding| finding.severity == Severity::Error)
        {
            let text = finding.text.replace(
                ", trap: wasm trap: wasm `unreachable` instruction executed; its log says",
                "",
            );
            if !FORGIVEN.iter().any(|start| text.starts_with(start)) {
                bail!("{text}");
            }
            self.board.lock().tell(
                format!("with the input {{}} and no other data, which any client can send, {text}"),
                true,
            );
        }
        let tell = |line, is_error| self.board.lock().tell(line, is_error);
        let module = release(&self.nodes.ops()?, &component, began, tell)?;
        self.live = Some(report.digest);
        if self.board.lock().module.replace(module.clone()).as_ref() != Some(&module) {
            self.page = None;
            if Site::exists(&self.script) || self.script.root.join(types::DIR).exists() {
                types::write_for(&self.script, &module, &self.nodes.ports[0].client_url())?;
            }
        }
        Ok(())
    }

    fn build_page(&mut self, module: &str) -> anyhow::Result<()> {
        // The view gives each of its players a node.
        let server = format!(
            "globalThis.rookeryServer ?? {}",
            json!(self.nodes.ports[0].client_url())
        );
        let site = Site::build(
            &self.script,
            self.page.insert(self.script.sources().for_development()),
            &[MAIN, BOT],
            module,
            &server,
        )?;
        let mut board = self.board.lock();
        (board.site, board.page) = (Some(Arc::new(site)), rand::random());
        Ok(())
    }
}
