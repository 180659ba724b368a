//! `rookery match upgrade`: one match, or all in stages.

mod stages;

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use rookery_admin::ops::view::{UpgradeRequest, Upgraded};
use rookery_config::parse_duration;
use rookery_protocol::Digest;
use rookery_protocol::peer::{LastUpgrade, UpgradeState};
use rookery_tools::console::say;
use rookery_tools::deploy::printable;
use rookery_tools::operator::{OpsOptions, pretty, segment};

pub(crate) use self::stages::upgrade_to_release;

/// Upgrade a running match to another version of its module. The upgrade is tried on a copy first, and a match that keeps failing in the
/// next minute is rolled back.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery match upgrade village/square\n  rookery match upgrade --all --module arena"
)]
pub(super) struct Upgrade {
    /// The match's id or name.
    #[arg(value_name = "ID", required_unless_present = "all", conflicts_with = "all")]
    target: Option<String>,
    /// The version: its digest, a prefix of the digest, or the version in its manifest. By default the newest.
    #[arg(long, value_name = "DIGEST")]
    to: Option<String>,
    /// Upgrade all live matches, in stages of 1, 10, 100 and so on, and stop at failures. Those that sleep are upgraded when they wake.
    #[arg(long)]
    all: bool,
    /// With --all: only the matches of this module.
    #[arg(long, value_name = "NAME", conflicts_with = "target")]
    module: Option<String>,
    /// With --all: how long the matches are watched after each stage.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = read_time, conflicts_with = "target")]
    wait: Duration,
    /// With --all: how many matches may refuse the upgrade or fail before the command stops.
    #[arg(long, value_name = "N", default_value_t = 0, conflicts_with = "target")]
    max_failures: usize,
    /// Skip the trial on a copy, and do not roll back if the match fails.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    ops: OpsOptions,
}

pub(super) fn read_time(text: &str) -> Result<Duration, String> {
    parse_duration(text)
}

impl Upgrade {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let Some(target) = &self.target else {
            return stages::run(&self);
        };
        let path = format!("/v1/matches/{}/upgrade", segment(target));
        let (to, force) = (self.to, self.force);
        let answer: Upgraded = self.ops.client()?.post(&path, UpgradeRequest { to, force })?;
        for warning in &answer.warnings {
            warn(target, warning);
        }
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{target} runs {} {} {}", answer.module, answer.version, answer.digest)
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// Prints a warning that a match has logged during its upgrade.
fn warn(target: &str, warning: &str) {
    eprintln!("warning: match {target}: {}", printable(warning));
}

/// Returns the first 12 characters of a digest. `--to` accepts this short form.
pub(crate) fn short(digest: &Digest) -> String {
    digest.to_string()[..12].to_owned()
}

/// What became of an upgrade, in one line.
pub(super) fn describe(last: &LastUpgrade) -> String {
    let state = match last.state {
        UpgradeState::Watched => "it returns if the new version fails",
        UpgradeState::Kept => "kept",
        UpgradeState::Returned => "the new version failed, and the match has returned",
        UpgradeState::Stuck => "the new version failed, and the match could not return",
    };
    let why = last.why.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
    format!(
        "from {} to {} at {} ms; {state}{why}",
        short(&last.from),
        short(&last.to),
        last.at_ms
    )
}
