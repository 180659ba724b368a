//! `rookery store choose`: marks one PostgreSQL database as the one to which the nodes write.

use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::Args;
use rookery_config::{PostgresHosts, mask, parse_store_url};
use rookery_store::{Store, StoreOptions, migrate};
use rookery_tools::console::say;

use super::BadUrl;

/// Choose the PostgreSQL server to which all nodes write, when two accept writes or after a restore.
///
/// Nodes stop using every other server. Writes that only those have are lost, and `rookery status` shows the affected time span.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery store choose --store postgres://rookery@db2.example.net/rookery")]
pub(super) struct ChooseStore {
    /// The database, written like `store.url` with one host.
    #[arg(long, value_name = "URL")]
    store: String,
    /// The database was restored on purpose. Nodes that reach it restart from its contents, and write nothing back.
    #[arg(long)]
    restored: bool,
}

impl ChooseStore {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let bad = |problem| BadUrl {
            option: "--store",
            problem,
        };
        let url = parse_store_url(&self.store).map_err(bad)?;
        if !url.starts_with("postgres") || PostgresHosts::of(&url).map_err(bad)?.urls.len() > 1 {
            return Err(bad("must name exactly one PostgreSQL server".into()).into());
        }
        let (place, options) = (mask(&url), StoreOptions::default());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            ensure!(
                migrate::has_schema(&url, &options).await?,
                "{place} is no database of Rookery"
            );
            let chosen = Store::open(&url, options).await?.choose(self.restored).await;
            chosen
                .with_context(|| format!("{place} has not confirmed the choice; if it is a standby, promote it first"))
        })?;
        let next = if self.restored {
            "start again from it"
        } else {
            "write to it"
        };
        say(format!(
            "{place} is chosen: within 10 s, the nodes whose store.url leads there {next}"
        ));
        Ok(ExitCode::SUCCESS)
    }
}
