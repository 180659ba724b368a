//! `rookery match sleep` and `rookery match wake`, and what other commands say of sleeping matches.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use rookery_admin::ops::view::{SleepRequest, SleepView};
use serde_json::{Value, json};

use super::upgrade::read_time;
use super::{OpsOptions, pretty, printable, say, segment, short, time};

/// Put a match to sleep at once. Connected players wake it again, which tests its `save` and `load`.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery match sleep village/square\n  rookery match sleep 01k7x0w3m5c2s8j4q6r9t1v0yz --skip 3d"
)]
pub(super) struct Sleep {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    /// Advance the match's clock by this much, to test its timers and grace periods.
    #[arg(long, value_name = "TIME", value_parser = read_time)]
    skip: Option<Duration>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Sleep {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let skip_ms = u64::try_from(self.skip.unwrap_or_default().as_millis()).unwrap_or(u64::MAX);
        let path = format!("/v1/matches/{}/sleep", segment(&self.target));
        let answer: Value = self.ops.client()?.post(&path, SleepRequest { skip_ms })?;
        say(if self.ops.json {
            pretty(&answer)
        } else if skip_ms > 0 {
            format!(
                "{} sleeps, and the time has passed for it; what is due by then wakes it now",
                self.target
            )
        } else {
            format!("{} sleeps", self.target)
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// Wake a match that sleeps. If that fails, it says why.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match wake village/square")]
pub(super) struct Wake {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Wake {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let path = format!("/v1/matches/{}/wake", segment(&self.target));
        let answer: Value = self.ops.client()?.post(&path, json!({}))?;
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{} is awake", self.target)
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// The lines of `match show` about a match's sleep.
pub(super) fn entries(sleep: SleepView) -> Vec<(&'static str, String)> {
    let wakes = sleep.wakes_at.map_or_else(
        || "when it is needed".to_owned(),
        |at| format!("{}, or when it is needed", time(at)),
    );
    let mut entries = vec![("asleep", format!("since {}", time(sleep.since))), ("wakes", wakes)];
    entries.extend((sleep.upgrades_to).map(|to| ("upgrade", format!("to {} when it wakes", short(&to)))));
    entries.extend((sleep.trouble).map(|why| ("warning", format!("it cannot be woken: {}", printable(&why)))));
    entries
}
