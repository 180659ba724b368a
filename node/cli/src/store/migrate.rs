//! `rookery store migrate`: applies pending migrations as a starting node would, and exits.

use std::process::ExitCode;
use std::time::Instant;

use clap::Args;
use rookery_base::log;
use rookery_config::{Config, Sources, mask};
use rookery_store::StoreOptions;
use rookery_store::migrate::{Applied, apply};
use rookery_tools::console::say;
use rookery_tools::operator::pretty;
use serde_json::json;

use crate::config::FileOption;
use crate::log_options::LogOptions;

/// Apply this version's pending migrations ahead of a deploy. Nodes may run meanwhile.
///
/// It uses the database that `rookery node` would use, and logs its progress. If it is interrupted, the next run or node continues.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery store migrate --config rookery.toml")]
pub(super) struct MigrateStore {
    #[command(flatten)]
    file: FileOption,
    /// Where the node keeps its files, `node.data_dir`.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    #[command(flatten)]
    log: LogOptions,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

impl MigrateStore {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let config = Config::load(Sources {
            flags: self.data_dir.into_iter().map(|dir| ("node.data_dir", dir)).collect(),
            ..Sources::of_process(self.file.config)
        })?;
        log::init(self.log.log_format, &self.log.level_or(log::DEFAULT_LEVEL), None)?;
        let options = StoreOptions {
            reach_within: config.store.wait,
            ..StoreOptions::default()
        };
        let (url, began) = (config.store_url(), Instant::now());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let Applied { from, to } = runtime.block_on(apply(&url, &options))?;
        let (place, took) = (mask(&url), began.elapsed().as_secs_f64());
        say(match from {
            _ if self.json => pretty(&json!({"from": from, "to": to.max(from)})),
            0 => format!("{place} was empty, and has all {to} migrations now"),
            _ if from < to => format!("migrated {place} from {from} to {to} migrations in {took:.1} s"),
            _ => format!("nothing is pending: {place} has {from} migrations, and this version needs {to}"),
        });
        Ok(ExitCode::SUCCESS)
    }
}
