//! The command `rookery module rollback`, which makes an earlier version of a module the current one.

use std::process::ExitCode;

use clap::Args;
use rookery_admin::ops::view::{RollbackRequest, RolledBack};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};

/// Make the previously published version of a module the current one again. New matches use it; running ones keep their version.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module rollback duel\n  rookery match upgrade --all --module duel")]
pub(super) struct Rollback {
    /// The module's name.
    name: String,
    /// Roll back to this version instead of the previous one: its digest, a prefix of the digest, or the version in its manifest.
    #[arg(long, value_name = "DIGEST")]
    to: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Rollback {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let path = format!("/v1/modules/{}/rollback", segment(&self.name));
        let answer: RolledBack = self.ops.client()?.post(&path, RollbackRequest { to: self.to })?;
        let (name, matches) = (&answer.name, answer.matches);
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{name} {} {}", answer.version, answer.digest)
        });
        if matches > 0 {
            let version = &answer.from_version;
            eprintln!(
                "rookery: {matches} live matches still run {version}; `rookery match upgrade --all --module {name}` takes them back"
            );
        }
        Ok(ExitCode::SUCCESS)
    }
}
