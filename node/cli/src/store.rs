//! `rookery store`, and its command `copy`: copies the database to another one. It opens both itself, and asks no node.

mod choose;
mod migrate;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use bytesize::ByteSize;
use clap::{Args, Subcommand};
use rookery_config::{Config, Sources, mask, parse_store_url};
use rookery_store::copy::{Copied, CopiedTable, CopyError, Progress, copy};
use rookery_tools::console::say;
use rookery_tools::operator::pretty;
use serde_json::{Value, json};

use super::config::FileOption;
use super::table::table;

/// The pause between two lines of progress.
const SHOW_EVERY: Duration = Duration::from_secs(1);

/// Work on the database itself, without a node.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery store copy --to postgres://rookery@db.example.net/rookery")]
pub(super) struct Store {
    #[command(subcommand)]
    command: StoreCommand,
}

#[derive(Debug, Subcommand)]
enum StoreCommand {
    Choose(choose::ChooseStore),
    Copy(CopyStore),
    Migrate(migrate::MigrateStore),
}

/// Copy the database into an empty one, as from SQLite to PostgreSQL, and compare the two. Stop all nodes first.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery store copy --config rookery.toml --to postgres://rookery@db.example.net/rookery"
)]
struct CopyStore {
    /// The target, written like `store.url`: a database without tables. It gets everything or nothing.
    #[arg(long, value_name = "URL")]
    to: String,
    /// The source database, which is only read. By default the one that `rookery node` would use.
    #[arg(long, value_name = "URL")]
    from: Option<String>,
    #[command(flatten)]
    file: FileOption,
    /// Where the node keeps its files, `node.data_dir`.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// The error for an option whose value is not a database URL. It is not left to clap, which would print the value with its password.
#[derive(Debug, thiserror::Error)]
#[error("{option} {problem}")]
pub(super) struct BadUrl {
    option: &'static str,
    problem: String,
}

impl Store {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            StoreCommand::Choose(command) => command.run(),
            StoreCommand::Copy(command) => command.run(),
            StoreCommand::Migrate(command) => command.run(),
        }
    }
}

impl CopyStore {
    fn run(self) -> anyhow::Result<ExitCode> {
        let parse = |option, url: &str| parse_store_url(url).map_err(|problem| BadUrl { option, problem });
        let to = parse("--to", &self.to)?;
        let from = match &self.from {
            Some(from) => parse("--from", from)?,
            None => self.configured_url()?,
        };
        eprintln!("copying {} to {}", mask(&from), mask(&to));
        let (began, mut shown) = (Instant::now(), Instant::now());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let copied = runtime.block_on(copy(&from, &to, |progress| show(progress, &mut shown)));
        let copied = copied.map_err(|error| self.explained(error))?;
        warn(&copied);
        say(match self.json {
            true => pretty(&as_json(&copied)),
            false => summary(&copied, began.elapsed()),
        });
        Ok(ExitCode::SUCCESS)
    }

    fn configured_url(&self) -> anyhow::Result<String> {
        let sources = Sources {
            flags: self.data_dir.iter().map(|dir| ("node.data_dir", dir.clone())).collect(),
            ..Sources::of_process(self.file.config.clone())
        };
        Ok(Config::load(sources)?.store_url())
    }

    /// Turns a copy error into a message for the user. It replaces `store.url` with the option that supplied the URL, and removes the
    /// causes that the driver's errors repeat.
    fn explained(&self, error: CopyError) -> anyhow::Error {
        let option = match (matches!(error, CopyError::Target(_)), &self.from) {
            (true, _) => "--to",
            (false, Some(_)) => "--from",
            (false, None) => "store.url",
        };
        let mut causes: Vec<String> = anyhow::Error::new(error).chain().map(ToString::to_string).collect();
        causes.dedup_by(|cause, before| before.ends_with(cause.as_str()));
        anyhow!(causes.join(": ").replace("store.url", option))
    }
}

fn show(progress: Progress<'_>, shown: &mut Instant) {
    let (doing, table, rows, of) = match progress {
        Progress::Waiting { nodes } => {
            let nodes = nodes.join(", ");
            return eprintln!("waiting some seconds to see whether these nodes still run: {nodes}");
        }
        Progress::Copying { table, rows, of } => ("copying", table, rows, of),
        Progress::Comparing { table, rows, of } => ("comparing", table, rows, of),
    };
    if shown.elapsed() >= SHOW_EVERY {
        *shown = Instant::now();
        eprintln!("{doing} {table}: {rows} of {of} rows");
    }
}

fn warn(copied: &Copied) {
    for name in &copied.left_out {
        eprintln!("rookery: warning: the table {name} is not Rookery's, and was not copied");
    }
    for CopiedTable { name, replaced, .. } in copied.tables.iter().filter(|table| table.replaced > 0) {
        eprintln!(
            "rookery: warning: PostgreSQL cannot store U+0000, which is now ␀ in {replaced} texts of the table {name}"
        );
    }
}

fn summary(copied: &Copied, took: Duration) -> String {
    let line = |table: &CopiedTable| {
        vec![
            table.name.clone(),
            table.rows.to_string(),
            ByteSize(table.bytes).to_string(),
        ]
    };
    let lines: Vec<_> = copied.tables.iter().map(line).collect();
    let rows: u64 = copied.tables.iter().map(|table| table.rows).sum();
    format!(
        "{}\n\ncopied {rows} rows in {:.1} s and compared them: every table of the target equals the source's\n\
         next: set store.url of every node to the target, and start none on the source again",
        table(&["TABLE", "ROWS", "SIZE"], &lines),
        took.as_secs_f64(),
    )
}

fn as_json(copied: &Copied) -> Value {
    let entry = |table: &CopiedTable| {
        let checksum = format!("{:032x}", table.checksum);
        json!({"table": table.name, "rows": table.rows, "bytes": table.bytes, "checksum": checksum, "replaced": table.replaced})
    };
    json!({"tables": copied.tables.iter().map(entry).collect::<Vec<_>>(), "left_out": copied.left_out})
}
