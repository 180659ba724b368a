//! A node as a child process: starts it, waits for its ready line, passes on its log lines, and ends it.

use std::env;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use rookery_base::log::LogFormat;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// The capacity of the queue of node state reports. Each run of a node sends two reports. If the queue is full, senders wait.
pub(crate) const REPORTS_MAX: usize = 64;

/// The time between the order to stop and the kill. The demo promises to end within 5 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// A change of a node's state.
#[derive(Debug)]
pub(crate) enum Report {
    Ready {
        index: u16,
    },
    /// The node ended without being told to.
    Exited {
        index: u16,
        status: ExitStatus,
    },
}

/// A callback that receives a node's name and a line of its log.
type Print = Arc<dyn Fn(&str, &str) + Send + Sync>;

/// What nodes log, and where that goes.
pub(crate) struct Log {
    pub(crate) level: String,
    pub(crate) format: LogFormat,
    pub(crate) print: Print,
}

/// A running node. Dropping it kills the process.
pub(crate) struct NodeProcess {
    /// The node's standard input, which is never written to. The node stops when this pipe closes.
    stdin: Option<ChildStdin>,
    stopping: CancellationToken,
    killing: CancellationToken,
    /// Waits for the process, and kills it if it does not end.
    waiter: JoinHandle<()>,
}

/// Returns the name of the node with this index. Names count from 1, so index 0 is `node-1`.
pub(crate) fn name(index: u16) -> String {
    format!("node-{}", index + 1)
}

impl NodeProcess {
    pub(crate) fn start(
        index: u16,
        config: &Path,
        environment: &[(&'static str, String)],
        log: &Log,
        reports: mpsc::Sender<Report>,
    ) -> anyhow::Result<Self> {
        let name = name(index);
        let binary = env::current_exe().context("this binary's path is not known")?;
        let mut command = Command::new(binary);
        command.args(["node", "--exit-with-stdin", "--log-level", &log.level, "--config"]);
        command.arg(config);
        if log.format == LogFormat::Json {
            command.args(["--log-format", "json"]);
        }
        // The operator's own configuration must not apply to these nodes.
        let inherited = env::vars_os().map(|(key, _)| key);
        let is_configuration = |key: &str| key.starts_with("ROOKERY_") && key != rookery_platform::VARIABLE;
        for key in inherited.filter(|key| key.to_str().is_some_and(is_configuration)) {
            command.env_remove(key);
        }
        command.envs(environment.iter().map(|(key, value)| (key, value)));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        rookery_platform::process::shield_from_ctrl_c(command.kill_on_drop(true).as_std_mut());
        let mut child = command
            .spawn()
            .with_context(|| format!("{name} could not be started"))?;
        if let Some(stderr) = child.stderr.take() {
            tokio::spawn(print_lines(name, stderr, Arc::clone(&log.print)));
        }
        if let Some(stdout) = child.stdout.take() {
            tokio::spawn(watch_stdout(index, stdout, reports.clone()));
        }
        let (stopping, killing) = (CancellationToken::new(), CancellationToken::new());
        Ok(Self {
            stdin: child.stdin.take(),
            waiter: tokio::spawn(wait(index, child, stopping.clone(), killing.clone(), reports)),
            stopping,
            killing,
        })
    }

    /// Kills the node's process, as in a crash. Its exit is reported like any unexpected one.
    pub(crate) fn kill(&self) {
        self.killing.cancel();
    }

    fn stop(&mut self) {
        self.stopping.cancel();
        self.stdin = None;
    }
}

/// Ends all nodes, and kills those that do not stop in time. Returns when no process is left.
pub(crate) async fn end_all(mut nodes: Vec<NodeProcess>) {
    nodes.iter_mut().for_each(NodeProcess::stop);
    for node in nodes {
        // The task ends by itself. If it panicked, dropping the child has killed the process.
        let _ = node.waiter.await;
    }
}

async fn wait(
    index: u16,
    mut child: Child,
    stopping: CancellationToken,
    killing: CancellationToken,
    reports: mpsc::Sender<Report>,
) {
    let exited = tokio::select! {
        exited = child.wait() => exited,
        () = killing.cancelled() => {
            let _ = child.start_kill();
            child.wait().await
        }
        () = stopping.cancelled() => {
            if tokio::time::timeout(STOP_TIMEOUT, child.wait()).await.is_err() {
                eprintln!("rookery: {} does not end, killing it", name(index));
                let _ = child.kill().await;
            }
            return;
        }
    };
    if let Ok(status) = exited {
        // If the command is ending already there is no receiver.
        let _ = reports.send(Report::Exited { index, status }).await;
    }
}

async fn watch_stdout(index: u16, stdout: impl AsyncRead + Unpin, reports: mpsc::Sender<Report>) {
    let mut lines = BufReader::new(stdout).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if line.starts_with("rookery ready ") {
            let _ = reports.send(Report::Ready { index }).await;
        } else {
            eprintln!("{} | {line}", name(index));
        }
    }
}

async fn print_lines(name: String, stderr: impl AsyncRead + Unpin, print: Print) {
    let mut lines = BufReader::new(stderr).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        print(&name, &line);
    }
}
