//! `rookery drain`: drains a node, waits until it is gone, and says whether it has lost matches.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::bail;
use clap::Args;
use rookery_admin::ops::view::{ClusterView, DrainOrdered, DrainRequest, StopView};
use rookery_config::parse_duration;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsError, OpsOptions, pretty, segment};
use serde_json::json;

use crate::exit::EXIT_MATCHES_LOST;

/// The pause between two checks of the progress.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// How much longer than its deadline a node may take until it is gone: it must stop, and the other nodes must notice.
const GRACE: Duration = Duration::from_secs(15);

/// Drain a node: its players are sent to the others, its matches end or are handed over, and it stops.
///
/// It exits with 74 if the node loses matches that their settings should have preserved, and with 1 if the node ends without saying whether
/// it does.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery drain node-2 --deadline 60s")]
pub(super) struct Drain {
    /// The node to drain; by default the one that the command connects to.
    #[arg(value_name = "NODE")]
    node: Option<String>,
    /// How long the drain may take, such as 25s or 5m; by default the node's `drain.deadline`.
    #[arg(long, value_parser = read_deadline)]
    deadline: Option<Duration>,
    #[command(flatten)]
    ops: OpsOptions,
}

fn read_deadline(text: &str) -> Result<Duration, String> {
    parse_duration(text)
}

impl Drain {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let client = self.ops.client()?;
        let path = format!("/v1/nodes/{}/drain", segment(self.node.as_deref().unwrap_or("*")));
        let request = DrainRequest {
            deadline_ms: self.deadline.map(|deadline| deadline.as_millis() as u64),
            waits: true,
        };
        let DrainOrdered {
            node,
            deadline_ms,
            generation,
            told_by,
        } = client.post(&path, request)?;
        if !self.ops.json {
            say(format!("{node} drains, within {} s", deadline_ms.div_ceil(1_000)));
        }
        let began = Instant::now();
        let (mut shown, mut stop) = (None, None);
        loop {
            match client.get::<ClusterView>("/v1/cluster") {
                Ok(cluster) => {
                    let here = cluster
                        .nodes
                        .iter()
                        .find(|seen| seen.name == node && seen.generation == generation);
                    stop = here.and_then(|seen| seen.stop.clone()).or(stop);
                    // A node in the state `leaving` has announced its end but still runs. Whoever restarts it needs its ports.
                    let Some(here) = here.filter(|seen| seen.state != "dead") else {
                        break;
                    };
                    let progress = (here.state.clone(), here.sessions, here.matches);
                    if shown.as_ref() != Some(&progress) && !self.ops.json {
                        say(format!(
                            "{node}: {}, {} sessions, {} matches",
                            progress.0, progress.1, progress.2
                        ));
                    }
                    shown = Some(progress);
                }
                Err(OpsError::Unreachable { .. }) if told_by == node => break,
                Err(error) => return Err(error.into()),
            }
            if began.elapsed() > Duration::from_millis(deadline_ms) + GRACE {
                bail!("{node} is still there after its deadline; `rookery status` shows what it says");
            }
            std::thread::sleep(CHECK_EVERY);
        }
        let lost = match stop {
            Some(StopView { done: false, .. }) => bail!(
                "{node} has ended without saying what became of its matches: it was killed, or got a second signal. \
                 Its log and its exit code say more, and `rookery records` lists the matches that are lost"
            ),
            stop => stop.and_then(|stop| stop.lost),
        };
        if self.ops.json {
            let took_ms = began.elapsed().as_millis() as u64;
            let mut answer: BTreeMap<_, _> = [
                ("node", json!(node)),
                ("drained", json!(lost.is_none())),
                ("took_ms", json!(took_ms)),
            ]
            .into();
            answer.extend(lost.as_ref().map(|lost| ("lost", json!(lost))));
            say(pretty(&answer));
        } else {
            say(format!("{node} is gone"));
        }
        let Some(lost) = lost else { return Ok(ExitCode::SUCCESS) };
        eprintln!("rookery: {node}: {lost}");
        Ok(ExitCode::from(EXIT_MATCHES_LOST))
    }
}
