//! `rookery rebalance`: evens out matches, backups and sessions, round by round.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use rookery_admin::ops::view::Rebalanced;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty};
use serde_json::json;

/// The pause between two rounds of rebalancing. Redirected sessions have reconnected by then.
const ROUND_EVERY: Duration = Duration::from_secs(2);

/// The most rounds before the command ends. Without a limit, new players could keep the nodes uneven for ever.
const ROUNDS_MAX: u32 = 150;

/// Even out matches, backups and sessions between the nodes now, a few at a time, and wait until that is done.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery rebalance --ops http://127.0.0.1:7702")]
pub(super) struct Rebalance {
    #[command(flatten)]
    ops: OpsOptions,
}

impl Rebalance {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let (client, mut total) = (self.ops.client()?, Rebalanced::default());
        for _ in 0..ROUNDS_MAX {
            let round: Rebalanced = client.post("/v1/cluster/rebalance", json!({}))?;
            total += round;
            if round.matches + round.backups + round.sessions == 0 {
                say(match self.ops.json {
                    true => pretty(&total),
                    false if round.abroad > 0 => format!(
                        "nothing more to move, but {} matches stay outside their regions until a node there is ready and has room",
                        round.abroad
                    ),
                    false => "nothing more to move; `rookery status` shows what each node has".into(),
                });
                return Ok(ExitCode::SUCCESS);
            }
            if !self.ops.json {
                let Rebalanced {
                    matches,
                    backups,
                    sessions,
                    ..
                } = total;
                say(format!(
                    "so far: {matches} matches and {backups} backups moved, {sessions} sessions asked to move"
                ));
            }
            std::thread::sleep(ROUND_EVERY);
        }
        anyhow::bail!("the nodes are still uneven after {ROUNDS_MAX} rounds; run the command again to go on")
    }
}
