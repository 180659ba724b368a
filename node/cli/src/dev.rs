//! `rookery dev` on the command line. `rookery_tools::dev` runs it.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use rookery_base::log;
use rookery_config::{Config, Sources};
use rookery_tools::demo::NODES_MAX;
use rookery_tools::dev;
use rookery_tools::dev::outside::OutsidePage;
use rookery_tools::script::{Mode, Script};

use super::config::FileOption;
use super::log_options::LogOptions;
use super::new::BadArgument;

/// The default log level for authors: warnings but those about crowds, and everything that match logic logs.
const LEVEL: &str = "warn,module=debug,rookery_server::open_files=error";

/// Play a game while you write it: as several players, and with each change put under the running matches.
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
    /// Put each new version of a component under the running matches. Scripts and crates are always watched.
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
    /// More configuration, such as a world.
    #[command(flatten)]
    file: FileOption,
    #[command(flatten)]
    log: LogOptions,
}

impl Dev {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let has_sources = |path: &PathBuf| Script::at(path).is_some() || path.join("Cargo.toml").is_file();
        if let Some(dir) = self.modules.iter().find(|path| path.is_dir() && !has_sources(path)) {
            return Err(BadArgument::NoProject(dir.display().to_string()).into());
        }
        if let [module] = &self.modules[..]
            && !has_sources(module)
            && self.nodes == 1
            && self.page.is_none()
        {
            let module = module.clone();
            return self.run_component(module);
        }
        block_on(dev::project::run(dev::project::Options {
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
            config: self.file.config,
            log_level: self.log.level_or(LEVEL),
            opens_browser: !self.no_open && std::io::stdout().is_terminal(),
        }))
    }

    fn run_component(self, module: PathBuf) -> anyhow::Result<ExitCode> {
        let directory = tempfile::Builder::new()
            .prefix("rookery-dev-")
            .tempdir()
            .context("no temporary directory")?;
        let address = |offset: u16| match self.port {
            0 => "127.0.0.1:0".to_owned(),
            port => format!("127.0.0.1:{}", port + offset),
        };
        let config = Config::load(Sources {
            flags: vec![
                ("node.name", "dev".into()),
                ("node.data_dir", directory.path().display().to_string()),
                ("node.playground", "true".into()),
                // Its database does not outlast it.
                ("matches.parked_for", "0s".into()),
                // Every build is published here, so there must be room for many versions.
                ("limits.module_versions", "100000".into()),
                // The file may be that of the public server.
                ("tls.acme.domains", "[]".into()),
                ("listen.http", "off".into()),
                ("listen.client", address(0)),
                ("listen.datagrams", "127.0.0.1:0".into()),
                ("listen.peer", address(1)),
                ("listen.ops", address(2)),
            ],
            ..Sources::of_process(self.file.config)
        })?;
        log::init(self.log.log_format, &self.log.level_or(LEVEL), None)?;
        let options = dev::Options {
            module,
            watch: self.watch,
            config,
        };
        block_on(dev::run(options))
    }
}

fn block_on<T>(run: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let ended = runtime.block_on(run);
    runtime.shutdown_timeout(super::node::BLOCKED_TASKS_TIMEOUT);
    ended
}
