//! `rookery node`: runs a node in this process, from the configuration to the exit code. The node itself is in `rookery_server`.

mod forget;
mod orders;
mod reload;

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use clap::{Args, Subcommand};
use rookery_base::log;
use rookery_base::traces::Traces;
use rookery_config::{Config, Sources};
use rookery_platform::process::start_again;
use rookery_platform::signals::{Signal, Signals};
use rookery_server::Addresses;
use rookery_tools::console::{ready_line, say};
use tokio_util::task::AbortOnDropHandle;
use tracing::{info, warn};

use self::orders::{Order, Orders};
use super::config::FileOption;
use super::development;
use super::log_options::LogOptions;

/// How long a drained node may take to stop: it saves its last states and leaves the cluster.
const STOP_TIMEOUT: Duration = Duration::from_secs(12);

/// How long a node may take to close its files if it is stopped before it is ready.
const STOP_AT_ONCE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long blocking tasks (a statement, a compilation) may delay the exit after everything else has stopped.
pub(super) const BLOCKED_TASKS_TIMEOUT: Duration = Duration::from_millis(500);

/// Run one node. Without any configuration it runs alone, on loopback, with SQLite in ./rookery-data.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Example:\n  ROOKERY_CLUSTER__SEEDS=10.0.0.7:7701 rookery node --config rookery.toml --name rook-2"
)]
pub(super) struct Node {
    #[command(subcommand)]
    command: Option<NodeCommand>,
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    log: LogOptions,
    /// Exit when standard input closes. The parent process holds the pipe, so the node ends with its parent, however that dies.
    #[arg(long, hide = true)]
    exit_with_stdin: bool,
}

// The flags that set keys. A doc comment here would become the help of the commands that have them.
#[derive(Debug, Args)]
pub(super) struct Settings {
    #[command(flatten)]
    file: FileOption,
    /// This node's name, `node.name`.
    #[arg(long)]
    name: Option<String>,
    /// Serve HTTPS on port 443 under this name or public address, `tls.acme.domains`; may be repeated. The node gets its certificate from
    /// Let's Encrypt or `tls.acme.directory`, to whose terms of service you thereby agree.
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    domain: Vec<String>,
    /// Where the node keeps its files, `node.data_dir`.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// A folder with a game's web page to serve, `node.page_dir`.
    #[arg(long, value_name = "DIR")]
    page_dir: Option<String>,
    /// The file in the page's folder to serve for the routes of a single-page app, `node.page_fallback`.
    #[arg(long, value_name = "FILE")]
    page_fallback: Option<String>,
    /// Where players connect, `listen.client`.
    #[arg(long, value_name = "ADDRESS")]
    listen_client: Option<String>,
    /// Where other nodes connect, `listen.peer`.
    #[arg(long, value_name = "ADDRESS")]
    listen_peer: Option<String>,
    /// Where operators connect, `listen.ops`.
    #[arg(long, value_name = "ADDRESS")]
    listen_ops: Option<String>,
    /// Peers to join through, with commas between them, `cluster.seeds`.
    #[arg(long, value_name = "HOST:PORT,…")]
    seeds: Option<String>,
}

#[derive(Debug, Subcommand)]
enum NodeCommand {
    Forget(forget::Forget),
}

impl Node {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        if let Some(NodeCommand::Forget(forget)) = self.command {
            return forget.run();
        }
        do_without_huge_pages();
        rookery_platform::ownership::create_only_private_files();
        let sources = self.settings.sources();
        let (config, warnings) = Config::load_with_warnings(sources.clone())?;
        let traces = config.telemetry.otlp.as_deref();
        let traces = traces
            .map(|endpoint| Traces::start(endpoint, config.node_name().as_str()))
            .transpose()?;
        log::init(
            self.log.log_format,
            &self.log.level_or(log::DEFAULT_LEVEL),
            traces.as_ref(),
        )?;
        if let Some(notice) = development::NOTICE {
            info!("{notice}");
        }
        for warning in &warnings {
            warn!("configuration: {warning}");
        }
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        let ended = runtime.block_on(run(config, sources, self.exit_with_stdin));
        runtime.shutdown_timeout(BLOCKED_TASKS_TIMEOUT);
        // Dropped last, so that the node's end is traced, too.
        drop(traces);
        if let Err(error) = &ended
            && error.is::<rookery_server::DatabaseWentBack>()
        {
            tracing::error!("{error}; this node starts again from what is in it");
            return Err(anyhow::Error::new(start_again()).context(format!("{error}; start this node again")));
        }
        ended.map(|()| ExitCode::SUCCESS)
    }
}

impl Settings {
    pub(super) fn sources(&self) -> Sources {
        let domains = (!self.domain.is_empty()).then(|| self.domain.join(","));
        let flags = [
            ("tls.acme.domains", &domains),
            ("node.name", &self.name),
            ("node.data_dir", &self.data_dir),
            ("node.page_dir", &self.page_dir),
            ("node.page_fallback", &self.page_fallback),
            ("listen.client", &self.listen_client),
            ("listen.peer", &self.listen_peer),
            ("listen.ops", &self.listen_ops),
            ("cluster.seeds", &self.seeds),
        ];
        let given = flags.into_iter().filter_map(|(key, value)| Some((key, value.clone()?)));
        Sources {
            flags: given.collect(),
            ..Sources::of_process(self.file.config.clone())
        }
    }
}

/// Disables transparent huge pages, unless the operator has set `MIMALLOC_ALLOW_THP`. They save a node about 2 % of its CPU time, but cost
/// it 50 % more memory.
fn do_without_huge_pages() {
    if std::env::var_os("MIMALLOC_ALLOW_THP").is_none() {
        rookery_platform::linux::do_without_huge_pages();
    }
}

async fn run(config: Config, sources: Sources, exit_with_stdin: bool) -> anyhow::Result<()> {
    let node_orders = rookery_server::Orders::default();
    let hangups = Signals::listen(&[Signal::Reload])?;
    let following = reload::follow(hangups, sources, config.clone(), node_orders.reload.clone());
    let _following = AbortOnDropHandle::new(tokio::spawn(following));
    let is_ready = AtomicBool::new(false);
    let mut orders = Orders::listen(exit_with_stdin)?;
    let graceful_within = config.drain.deadline + STOP_TIMEOUT;
    let ready = |addresses: &Addresses| {
        is_ready.store(true, Ordering::Release);
        say(ready_line(addresses));
    };
    let mut node = std::pin::pin!(rookery_server::run(config, ready, node_orders.clone()));
    let order = tokio::select! {
        // The node ended by itself: it could not start, it was drained, or a vital task failed.
        ended = &mut node => return ended,
        order = orders.first() => order,
    };
    // A node that is not ready yet has nothing to hand over.
    let has_matches = || is_ready.load(Ordering::Acquire);
    match order {
        Order::Stop if has_matches() => node_orders.drain.cancel(),
        Order::StopAtOnce | Order::Stop => node_orders.end.cancel(),
    }
    let within = if has_matches() {
        graceful_within
    } else {
        STOP_AT_ONCE_TIMEOUT
    };
    info!("stopping");
    tokio::select! {
        ended = &mut node => return ended,
        () = orders.second(&node_orders.end) => warn!("a second signal: the node ends at once"),
        () = tokio::time::sleep(within) => {
            warn!(within_ms = within.as_millis() as u64, "the node did not stop in time; ending it");
        }
    }
    if !has_matches() {
        return Ok(());
    }
    node_orders.abort.cancel();
    node.await
}
