//! `rookery demo`: a cluster of real node processes on loopback, with the example modules and some bots. It leaves
//! nothing behind when it ends.
//!
//! The nodes are this binary's `node` command, configured by environment variables as an operator would do it; the demo has no other
//! access to them. No process is left behind: a node stops when its pipe to this process closes, which the kernel ensures even if the
//! demo is killed, and one that does not stop is killed.

mod bots;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, ExitStatus};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use rookery_admin::ops::view::{ClusterView, Published};
use rookery_base::log::LogFormat;
use rookery_runtime::examples;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::local::process::{self, Log, NodeProcess, Report};
use crate::local::{self, ASK_EVERY, Ports, check_free, listen_for_stop};
use crate::secret;

/// The maximum number of nodes in the demo. More on one machine would show nothing new.
pub const NODES_MAX: u16 = 20;

/// The time from starting the processes until all nodes see each other. A debug build on a busy machine needs most of it.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause before a node that ended is restarted, which leaves time to see on the page that it is gone.
const RESTART_AFTER: Duration = Duration::from_secs(2);
/// A node that ends this many times in a row, each time soon after its start, is given up.
const SHORT_LIVES_MAX: u32 = 3;
const SETTLED_AFTER: Duration = Duration::from_secs(20);
/// How many arena bots the demo starts for each node. Two keep the arena busy and leave room for people.
const BOTS_PER_NODE: usize = 2;

/// The options of `rookery demo`.
#[derive(Debug, Clone)]
pub struct Options {
    pub nodes: u16,
    /// The client port of the first node.
    pub port: u16,
    pub bots: Bots,
    /// The services that the nodes run without, as in `node.without`.
    pub without: String,
    /// The log level of the nodes.
    pub log_level: String,
}

/// Whether there are bots in the arena and the village.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bots {
    None,
    Some,
}

/// The node processes, and what they are started with.
struct Nodes<'a> {
    options: &'a Options,
    ports: &'a [Ports],
    secret: String,
    directory: &'a Path,
    config: PathBuf,
    reports: mpsc::Sender<Report>,
    running: BTreeMap<u16, RunningNode>,
}

/// A running node.
struct RunningNode {
    process: NodeProcess,
    began: Instant,
    /// How many runs of this node in a row, before the current one, ended soon after starting.
    short: u32,
}

impl Nodes<'_> {
    fn start(&mut self, index: u16, short: u32) -> anyhow::Result<()> {
        let mut environment = environment(self.ports, index, &self.secret, self.directory);
        environment.push(("ROOKERY_NODE__WITHOUT", self.options.without.clone()));
        let log = Log {
            level: self.options.log_level.clone(),
            format: LogFormat::Text,
            print: Arc::new(|name, line| eprintln!("{name} | {line}")),
        };
        let process = NodeProcess::start(index, &self.config, &environment, &log, self.reports.clone())?;
        let began = Instant::now();
        self.running.insert(index, RunningNode { process, began, short });
        Ok(())
    }

    /// Restarts a node that ended because somebody drained or killed it, after a pause.
    ///
    /// # Errors
    /// The node keeps ending soon after its start.
    async fn restart(&mut self, index: u16, status: ExitStatus) -> anyhow::Result<()> {
        let name = process::name(index);
        let short = match self.running.remove(&index) {
            Some(life) if life.began.elapsed() < SETTLED_AFTER => life.short + 1,
            Some(_) | None => 0,
        };
        if short >= SHORT_LIVES_MAX {
            bail!("{name} ended: {status}, {short} times in a row");
        }
        eprintln!("demo: {name} ended ({status}) and is started again");
        tokio::time::sleep(RESTART_AFTER).await;
        self.start(index, short)
    }
}

/// Runs the demo until a signal ends it (exit code 0) or it fails (1) because nodes do not start or keep ending.
pub async fn run(options: Options) -> anyhow::Result<ExitCode> {
    let ports: Vec<Ports> = (0..options.nodes).map(|index| Ports::of(options.port, index)).collect();
    ports.iter().try_for_each(|ports| check_free(*ports))?;
    let mut stop = listen_for_stop()?;
    let directory = tempfile::Builder::new()
        .prefix("rookery-demo-")
        .tempdir()
        .context("no temporary directory")?;
    rookery_platform::ownership::make_private(directory.path())?;
    let (reports, mut inbox) = mpsc::channel(process::REPORTS_MAX);
    let config = directory.path().join("rookery.toml");
    std::fs::write(&config, examples::WORLD).context("the nodes' configuration could not be written")?;
    let mut nodes = Nodes {
        options: &options,
        ports: &ports,
        secret: secret::fresh(),
        directory: directory.path(),
        config,
        reports,
        running: BTreeMap::new(),
    };
    (0..options.nodes).try_for_each(|index| nodes.start(index, 0))?;

    let ended = tokio::select! {
        _ = stop.next() => Ok(ExitCode::SUCCESS),
        ended = play(&mut nodes, &mut inbox) => ended,
    };
    process::end_all(nodes.running.into_values().map(|life| life.process).collect()).await;
    if let Err(error) = directory.close() {
        eprintln!("demo: the temporary directory stays behind: {error}");
    }
    ended
}

/// Starts the cluster and keeps it running. Returns only if something fails.
async fn play(nodes: &mut Nodes<'_>, inbox: &mut mpsc::Receiver<Report>) -> anyhow::Result<ExitCode> {
    let (options, ports) = (nodes.options, nodes.ports);
    let deadline = Instant::now() + READY_TIMEOUT;
    let mut not_ready = ports.len();
    while not_ready > 0 {
        match tokio::time::timeout_at(deadline, inbox.recv()).await {
            Ok(Some(Report::Ready { .. })) => not_ready -= 1,
            Ok(Some(Report::Exited { index, status })) => bail!("{} ended: {status}", process::name(index)),
            Ok(None) => bail!("all nodes are gone"),
            Err(_) => bail!("{not_ready} nodes are not ready after {} s", READY_TIMEOUT.as_secs()),
        }
    }
    let prepared = tokio::select! {
        prepared = prepare(ports, deadline) => prepared,
        died = wait_for_exit(inbox) => Err(died),
    };
    prepared?;
    let _bots = match options.bots {
        Bots::None => None,
        Bots::Some => Some(bots::Bots::start(ports, BOTS_PER_NODE * ports.len())?),
    };
    let mut stdout = std::io::stdout();
    writeln!(stdout, "open http://127.0.0.1:{}/", options.port)?;
    stdout.flush()?;
    // A program that has its address may have closed the pipe.
    let _ = writeln!(stdout, "console http://127.0.0.1:{}/console/", ports[0].ops);
    loop {
        match inbox.recv().await {
            Some(Report::Ready { .. }) => {}
            Some(Report::Exited { index, status }) => nodes.restart(index, status).await?,
            None => bail!("all nodes are gone"),
        }
    }
}

async fn wait_for_exit(inbox: &mut mpsc::Receiver<Report>) -> anyhow::Error {
    loop {
        match inbox.recv().await {
            Some(Report::Ready { .. }) => {}
            Some(Report::Exited { index, status }) => {
                return anyhow::anyhow!("{} ended: {status}", process::name(index));
            }
            None => return anyhow::anyhow!("all nodes are gone"),
        }
    }
}

/// Waits until all nodes see each other, publishes the example modules and the items of the village, and gives the
/// village a moment to start.
async fn prepare(ports: &[Ports], deadline: Instant) -> anyhow::Result<()> {
    let everyone = ports.len();
    for ports in ports.iter().copied() {
        loop {
            let asked =
                tokio::task::spawn_blocking(move || ports.ops_client(None).get::<ClusterView>("/v1/cluster")).await?;
            let problem = match asked {
                Ok(view) => {
                    let ready = view.nodes.iter().filter(|node| node.state == "ready").count();
                    if ready == everyone {
                        break;
                    }
                    format!("it sees {ready} ready nodes of {everyone}")
                }
                Err(error) => error.to_string(),
            };
            if Instant::now() >= deadline {
                bail!(
                    "the node at port {} is not part of the cluster: {problem}",
                    ports.client
                );
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    }
    let first = ports[0].ops_client(None);
    let published = tokio::task::spawn_blocking(move || {
        let items: BTreeMap<String, Value> = serde_json::from_str(examples::ITEMS)?;
        for (item, description) in items {
            let path = format!("/v1/content/items/{item}");
            let put = first.put_bytes::<Value>(&path, description.to_string().as_bytes());
            if let Err(error) = put {
                // The village also works without items.
                eprintln!("demo: items are not published: {error}");
                break;
            }
        }
        // The village first, whose zones then start while the others are compiled.
        for (name, component) in examples::BUNDLED.iter().rev() {
            let published: Result<Published, _> = first.publish(component, None);
            published.with_context(|| format!("the module {name} could not be published"))?;
        }
        anyhow::Ok(())
    });
    published.await??;
    // The demo starts anyway, as the page shows what it is waiting for.
    if !local::wait_for_worlds(ports[0].ops_client(None)).await? {
        eprintln!("demo: the village is not online yet; `rookery call` with world.list says why");
    }
    Ok(())
}

/// The configuration of node `index`, as environment variables.
fn environment(ports: &[Ports], index: u16, secret: &str, directory: &Path) -> Vec<(&'static str, String)> {
    let mut environment = local::environment(ports, index, secret, directory);
    environment.extend([
        ("ROOKERY_NODE__DEMO_PAGE", "true".into()),
        ("ROOKERY_CLUSTER__NAME", "rookery-demo".into()),
    ]);
    environment
}
