//! Runs the nodes of a `rookery dev` project as real processes, so that one can be killed. A node that exits is restarted.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use parking_lot::Mutex;
use rookery_admin::pages::copies::Copies;
use rookery_admin::pages::frame::PROJECT_PAGE;
use rookery_base::log::LogFormat;
use rookery_base::metrics::Metrics;
use rookery_config::{Config, Sources};
use rookery_server::PlayerHold;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::board::SharedBoard;
use crate::local::process::{self, Log, NodeProcess, Report};
use crate::local::{self, Ports};
use crate::operator::OpsClient;
use crate::script::engines_dir;
use crate::secret;

/// The delay before a node that has exited is restarted. It is long enough to see that matches continue without it.
const RESTART_AFTER: Duration = Duration::from_secs(6);

/// Configuration overrides for development: every match is recorded, every module version can be published, and a match survives a tick
/// that keeps throwing.
const LIMITS: [(&str, &str); 3] = [
    ("ROOKERY_MATCHES__RECORD", "all"),
    ("ROOKERY_LIMITS__MODULE_VERSIONS", "100000"),
    ("ROOKERY_LIMITS__MATCH_FAILURES", "10000"),
];

/// The name of the empty configuration file that nodes get if the project has none.
const EMPTY: &str = "rookery.toml";

pub(super) struct Nodes {
    pub(super) ports: Vec<Ports>,
    /// The cache of compressed files of the project's page. It is deleted with the nodes' temporary folder.
    pub(super) copies: Arc<Copies>,
    config: Mutex<Option<PathBuf>>,
    /// The configuration's `ops.token`.
    token: Mutex<Option<String>>,
    /// The URL of the game's page, for display in match timelines.
    page: Option<String>,
    secret: String,
    log: Log,
    reports: mpsc::Sender<Report>,
    /// The running node processes by index, each with whether it is ready.
    running: Mutex<BTreeMap<u16, (NodeProcess, bool)>>,
    holds: Mutex<Vec<PlayerHold>>,
    directory: TempDir,
}

impl Nodes {
    pub(super) fn start(
        ports: Vec<Ports>,
        config: Option<PathBuf>,
        page: Option<String>,
        level: String,
        format: LogFormat,
        board: SharedBoard,
    ) -> anyhow::Result<(Self, mpsc::Receiver<Report>)> {
        let directory = tempfile::Builder::new()
            .prefix("rookery-dev-")
            .tempdir()
            .context("no temporary directory")?;
        rookery_platform::ownership::make_private(directory.path())?;
        std::fs::write(directory.path().join(EMPTY), "")?;
        let (reports, inbox) = mpsc::channel(process::REPORTS_MAX);
        let nodes = Self {
            ports,
            copies: Copies::in_folder(&directory.path().join("compressed"), Metrics::new()),
            config: Mutex::default(),
            token: Mutex::default(),
            page,
            secret: secret::fresh(),
            log: Log {
                level: format!("{level},trouble=debug"),
                format: LogFormat::Json,
                print: Arc::new(move |node, line| {
                    if format == LogFormat::Json {
                        eprintln!("{line}");
                    }
                    board.lock().hear(node, line);
                }),
            },
            reports,
            running: Mutex::default(),
            holds: Mutex::default(),
            directory,
        };
        nodes.configure(config)?;
        for index in 0..nodes.ports.len() as u16 {
            let hold = PlayerHold::new(&nodes.directory.path().join(process::name(index)))?;
            nodes.holds.lock().push(hold);
            nodes.start_one(index)?;
        }
        Ok((nodes, inbox))
    }

    /// Lets players in. Players who connect before this call are kept waiting.
    pub(super) fn admit_players(&self) {
        self.holds.lock().clear();
    }

    fn environment(&self, index: u16) -> Vec<(&'static str, String)> {
        let mut environment = local::environment(&self.ports, index, &self.secret, self.directory.path());
        environment.push(("ROOKERY_NODE__PLAYGROUND", "true".into()));
        // This process compiles the engine before it publishes, so no node has to.
        let engines = engines_dir().and_then(|dir| dir.into_os_string().into_string().ok());
        environment.extend(engines.map(|dir| ("ROOKERY_NODE__ENGINES_DIR", dir)));
        environment.extend(self.page.clone().map(|url| (PROJECT_PAGE, url)));
        environment.extend(LIMITS.map(|(key, value)| (key, value.to_owned())));
        environment
    }

    /// Checks a configuration, and takes it for the nodes that start from now on.
    fn configure(&self, file: Option<PathBuf>) -> anyhow::Result<()> {
        let environment = self
            .environment(0)
            .into_iter()
            .map(|(key, value)| (key.into(), value.into()));
        let config = Config::load(Sources {
            file: Some(self.or_empty(file.clone())),
            environment: environment.collect(),
            ..Sources::default()
        })?;
        *self.token.lock() = config.ops.token.map(|token| token.expose().into());
        *self.config.lock() = file;
        Ok(())
    }

    /// Restarts all nodes with another configuration file, unless that is invalid. Their database is kept.
    pub(super) async fn reconfigure(&self, file: Option<PathBuf>) -> anyhow::Result<()> {
        self.configure(file)?;
        let (indices, processes): (Vec<u16>, Vec<_>) = std::mem::take(&mut *self.running.lock())
            .into_iter()
            .map(|(index, (process, _))| (index, process))
            .unzip();
        process::end_all(processes).await;
        indices.into_iter().try_for_each(|index| self.start_one(index))
    }

    fn or_empty(&self, file: Option<PathBuf>) -> PathBuf {
        file.unwrap_or_else(|| self.directory.path().join(EMPTY))
    }

    fn start_one(&self, index: u16) -> anyhow::Result<()> {
        let (config, environment) = (self.or_empty(self.config.lock().clone()), self.environment(index));
        let process = NodeProcess::start(index, &config, &environment, &self.log, self.reports.clone())?;
        self.running.lock().insert(index, (process, false));
        Ok(())
    }

    /// Tracks which nodes are ready, and restarts those that exit. Returns only if a node exits before it is ready.
    pub(super) async fn supervise(&self, mut inbox: mpsc::Receiver<Report>) -> anyhow::Result<()> {
        let mut resting = JoinSet::new();
        loop {
            tokio::select! {
                Some(index) = resting.join_next() => self.start_one(index?)?,
                Some(report) = inbox.recv() => match report {
                    Report::Ready { index } => drop(self.running.lock().entry(index).and_modify(|(_, is_ready)| *is_ready = true)),
                    Report::Exited { index, status } => {
                        if self.running.lock().remove(&index).is_some_and(|(_, was_ready)| !was_ready) {
                            bail!("{} does not start ({status})", process::name(index));
                        }
                        resting.spawn(async move {
                            tokio::time::sleep(RESTART_AFTER).await;
                            index
                        });
                    }
                },
            }
        }
    }

    /// Returns the indices of the nodes that are ready.
    pub(super) fn ready(&self) -> Vec<u16> {
        let running = self.running.lock();
        running
            .iter()
            .filter(|(_, (_, is_ready))| *is_ready)
            .map(|(index, _)| *index)
            .collect()
    }

    pub(super) fn ops(&self) -> anyhow::Result<OpsClient> {
        let index = *self.ready().first().context("no node is ready")?;
        Ok(self.ops_of(index))
    }

    pub(super) fn ops_of(&self, index: u16) -> OpsClient {
        self.ports[usize::from(index)].ops_client(self.token.lock().clone())
    }

    /// Waits a limited time for all worlds to come online, and returns whether they did.
    pub(super) async fn wait_for_worlds(&self) -> anyhow::Result<bool> {
        local::wait_for_worlds(self.ops()?).await
    }

    /// Kills the node with this index if it is ready, and returns whether it was.
    pub(super) fn kill(&self, index: u16) -> bool {
        let running = self.running.lock();
        running
            .get(&index)
            .filter(|(_, is_ready)| *is_ready)
            .map(|(process, _)| process.kill())
            .is_some()
    }

    pub(super) async fn end(&self) {
        let running = std::mem::take(&mut *self.running.lock());
        process::end_all(running.into_values().map(|(process, _)| process).collect()).await;
        // A build or a request that is under way can hold `self` until the process ends, and then nothing would remove it.
        let _ = std::fs::remove_dir_all(self.directory.path());
    }
}
