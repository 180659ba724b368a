//! `rookery leaderboard …`: lists and reads leaderboards, removes an owner's scores, and deletes a board, through any node.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_admin::ops::leaderboards::BoardsView;
use rookery_backend::leaderboards::{BoardSummary, Removed};
use rookery_protocol::client::{LeaderboardEntry, LeaderboardPage};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};

use super::logs::printable;
use super::records::time;
use super::table::{or_dash, table};

/// List and read leaderboards, and remove scores.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery leaderboard show cards wins")]
pub(super) struct Leaderboard {
    #[command(subcommand)]
    command: LeaderboardCommand,
}

#[derive(Debug, Subcommand)]
enum LeaderboardCommand {
    List(List),
    Show(Show),
    Remove(Remove),
    Delete(Delete),
}

impl Leaderboard {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            LeaderboardCommand::List(command) => command.run(),
            LeaderboardCommand::Show(command) => command.run(),
            LeaderboardCommand::Remove(command) => command.run(),
            LeaderboardCommand::Delete(command) => command.run(),
        }?;
        Ok(ExitCode::SUCCESS)
    }
}

#[derive(Debug, Args)]
struct Named {
    /// The board's namespace: the name of its module, unless the configuration gives the module another namespace.
    namespace: String,
    /// The board's name.
    board: String,
}

impl Named {
    fn path(&self) -> String {
        format!("/v1/leaderboards/{}/{}", segment(&self.namespace), segment(&self.board))
    }
}

/// List the boards of all namespaces, with their rules and their number of scores.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery leaderboard list")]
struct List {
    #[command(flatten)]
    ops: OpsOptions,
}

impl List {
    fn run(self) -> anyhow::Result<()> {
        let view: BoardsView = self.ops.client()?.get("/v1/leaderboards")?;
        if self.ops.json {
            say(pretty(&view));
            return Ok(());
        }
        let row = |board: &BoardSummary| {
            vec![
                board.namespace.clone(),
                board.board.clone(),
                board.definition.keep.as_str().into(),
                board.definition.order.as_str().into(),
                or_dash(board.definition.period.map(|period| period.as_str())),
                or_dash(board.definition.initial),
                board.scores.to_string(),
                or_dash(Some(board.modules.join(",")).filter(|modules| !modules.is_empty())),
            ]
        };
        let header = [
            "NAMESPACE",
            "BOARD",
            "KEEP",
            "ORDER",
            "PERIOD",
            "INITIAL",
            "SCORES",
            "MODULES",
        ];
        say(table(&header, &view.leaderboards.iter().map(row).collect::<Vec<_>>()));
        Ok(())
    }
}

/// Print the best entries of a board, or those around an owner. A rank with `~` is an estimate.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery leaderboard show cards wins --period -1 --limit 3")]
struct Show {
    #[command(flatten)]
    named: Named,
    /// The bucket; without it, the scores that have none.
    #[arg(long)]
    bucket: Option<String>,
    /// 0 is the current period, -1 the one before.
    #[arg(long, allow_negative_numbers = true)]
    period: Option<i64>,
    /// Show the entries around this owner's entry, at most 100.
    #[arg(long, value_name = "OWNER")]
    around: Option<String>,
    /// The most entries to list.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Show {
    fn run(self) -> anyhow::Result<()> {
        let (client, mut all) = (self.ops.client()?, LeaderboardPage::default());
        loop {
            let query = query([
                ("bucket", self.bucket.clone()),
                ("period", self.period.map(|period| period.to_string())),
                ("around", self.around.clone()),
                ("limit", Some((self.limit - all.entries.len() as u32).to_string())),
                ("cursor", all.cursor.take()),
            ]);
            let page: LeaderboardPage = client.get(&format!("{}{query}", self.named.path()))?;
            (all.from, all.until, all.cursor) = (page.from, page.until, page.cursor);
            all.entries.extend(page.entries);
            if all.cursor.is_none() || all.entries.len() >= self.limit as usize {
                break;
            }
        }
        if self.ops.json {
            say(pretty(&all));
            return Ok(());
        }
        if let Some((from, until)) = all.from.zip(all.until) {
            say(format!("from {} until {}", time(from), time(until)));
        }
        let rows: Vec<_> = all.entries.iter().map(entry_row).collect();
        say(table(&["RANK", "OWNER", "NAME", "SCORE", "AT", "DATA"], &rows));
        if all.cursor.is_some() {
            eprintln!("rookery: there are more than {}; raise --limit", self.limit);
        }
        Ok(())
    }
}

fn entry_row(entry: &LeaderboardEntry) -> Vec<String> {
    vec![
        format!("{}{}", if entry.estimated { "~" } else { "" }, entry.rank),
        entry.owner.clone(),
        or_dash(entry.name.as_deref().map(printable)),
        entry.score.to_string(),
        time(entry.at),
        or_dash(entry.data.as_ref().map(|data| printable(data.as_str()))),
    ]
}

/// Remove the scores of one owner from a board, such as a cheater's.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery leaderboard remove cards wins 01k7x0w3m5c2s8j4q6r9t1v0yz")]
struct Remove {
    #[command(flatten)]
    named: Named,
    /// A player's id, or the text that the module has submitted the score under.
    owner: String,
    /// Only in this bucket; without it, in all.
    #[arg(long)]
    bucket: Option<String>,
    /// Only in this period: 0 is the current one, -1 the one before. Without it, in all.
    #[arg(long, allow_negative_numbers = true)]
    period: Option<i64>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Remove {
    fn run(self) -> anyhow::Result<()> {
        let query = query([
            ("bucket", self.bucket),
            ("period", self.period.map(|period| period.to_string())),
        ]);
        let path = format!("{}/{}{query}", self.named.path(), segment(&self.owner));
        let removed = remove_all(&self.ops, &path)?;
        say(match self.ops.json {
            true => pretty(&removed),
            false => format!("{} of {} removed", scores(&removed), self.owner),
        });
        Ok(())
    }
}

/// Delete a board with all its scores, in all periods and buckets. This cannot be undone.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery leaderboard delete cards wins")]
struct Delete {
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Delete {
    fn run(self) -> anyhow::Result<()> {
        let removed = remove_all(&self.ops, &self.named.path())?;
        let scores = scores(&removed);
        say(match (self.ops.json, removed.declared_by.len()) {
            (true, _) => pretty(&removed),
            (false, 0) => format!("{scores} removed, and the board deleted"),
            (false, _) => {
                format!("{scores} removed; the board stays, empty, because a stored version of a module declares it")
            }
        });
        Ok(())
    }
}

/// Repeats a removal until nothing is left.
fn remove_all(ops: &OpsOptions, path: &str) -> anyhow::Result<Removed> {
    let (client, mut before) = (ops.client()?, 0);
    loop {
        let mut removed: Removed = client.delete(path)?;
        removed.removed += before;
        if !removed.more {
            return Ok(removed);
        }
        eprintln!("rookery: {} removed so far", scores(&removed));
        before = removed.removed;
    }
}

fn scores(removed: &Removed) -> String {
    format!(
        "{} score{}",
        removed.removed,
        if removed.removed == 1 { "" } else { "s" }
    )
}

/// Builds a URL query string from the parameters that have a value.
fn query<const N: usize>(parameters: [(&str, Option<String>); N]) -> String {
    let given = parameters
        .iter()
        .filter_map(|(name, value)| Some(format!("{name}={}", segment(value.as_ref()?))));
    format!("?{}", given.collect::<Vec<_>>().join("&"))
}
