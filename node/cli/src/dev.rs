//! `rookery dev` on the command line. `rookery_tools::dev` runs it.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use rookery_tools::demo::NODES_MAX;
use rookery_tools::dev;
use rookery_tools::dev::outside::OutsidePage;
use rookery_tools::script::{Mode, Script};

use super::log_options::LogOptions;
use super::new::BadArgument;

/// The default log filter of `rookery dev`: everything that match logic logs, and warnings except those that matter only with many players.
const LEVEL: &str = "warn,module=debug,rookery_server::open_files=error";

/// Play a game while you write it: as several players, and with each change applied to the running matches.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery dev match.ts --nodes 3\n  rookery dev chess\n  rookery dev chess.wasm --watch\n  rookery dev lobby.ts match.ts --page http://localhost:5173"
)]
pub(super) struct Dev {
    /// A script, a project with match.ts, a Rust crate, or a component as `rookery build` makes it. Several run side by side.
    #[arg(value_name = "MODULE", default_value = ".")]
    modules: Vec<PathBuf>,
    /// Play this page, which a bundler's development server serves, instead of the project's client/.
    #[arg(long, value_name = "URL")]
    page: Option<OutsidePage>,
    /// Upgrade the running matches whenever a component file changes. Scripts and crates are always watched.
    #[arg(long)]
    watch: bool,
    /// Compile scripts as publishing does. They run several times as fast, and each change takes seconds.
    #[arg(long)]
    compile: bool,
    /// How many nodes run the modules. The ports of each are 10 above those of the one before.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=i64::from(NODES_MAX)))]
    nodes: u16,
    /// Open no browser. None is opened without a terminal, or for a component alone.
    #[arg(long)]
    no_open: bool,
    /// Where players connect; peers' port is this + 1, operators' this + 2, a project's page this + 3 and + 4. 0 takes any that are free.
    #[arg(long, default_value_t = 7700, value_parser = clap::value_parser!(u16).range(..=64_000))]
    port: u16,
    /// A TOML file with more configuration, such as a world. Configuration variables of the environment do not apply.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    log: LogOptions,
}

impl Dev {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let has_sources = |path: &PathBuf| Script::at(path).is_some() || path.join("Cargo.toml").is_file();
        if let Some(dir) = self.modules.iter().find(|path| path.is_dir() && !has_sources(path)) {
            return Err(BadArgument::NoProject(dir.display().to_string()).into());
        }
        let is_component_alone = matches!(&self.modules[..], [module] if !has_sources(module)) && self.page.is_none();
        let run = dev::run(dev::Options {
            modules: self.modules,
            watch: self.watch,
            mode: if self.compile {
                Mode::Compiled
            } else {
                Mode::Interpreted
            },
            page: self.page,
            nodes: self.nodes,
            port: self.port,
            config: self.config,
            log_level: self.log.level_or(LEVEL),
            log_format: self.log.log_format,
            opens_browser: !self.no_open && !is_component_alone && std::io::stdout().is_terminal(),
        });
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        let ended = runtime.block_on(run);
        runtime.shutdown_timeout(super::node::BLOCKED_TASKS_TIMEOUT);
        ended
    }
}
