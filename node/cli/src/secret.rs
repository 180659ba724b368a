//! The command `rookery secret`, which prints a new cluster secret.

use std::process::ExitCode;

use rookery_tools::console::say;
use rookery_tools::secret::fresh;

/// Print a new cluster secret.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  rookery secret > cluster.secret
  ROOKERY_CLUSTER__SECRET_FILE=cluster.secret rookery node")]
pub(super) struct Secret {}

impl Secret {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        say(fresh());
        Ok(ExitCode::SUCCESS)
    }
}
