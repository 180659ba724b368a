//! `rookery match …`: works with any match through any node.

pub(super) mod orders;
mod sleeping;
mod state;
mod upgrade;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use clap::{Args, Subcommand};
use rookery_admin::ops::view::{KickRequest, MatchPage, MatchView, MoveRequest, Moved};
use rookery_protocol::MatchId;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsClient, OpsError, OpsOptions, pretty, segment};
use serde_json::{Value, json};

use self::orders::{Create, Signal};
use self::upgrade::Upgrade;
pub(super) use self::upgrade::{short, upgrade_to_release};
use super::logs::{Logs, failure_lines, printable};
use super::profile::Profile;
use super::records::{shortened, time};
use super::replay::Replay;
use super::table::{list, or_dash, table};

const MATCHES: &str = "/v1/matches";

/// List, show, move and end matches.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match list")]
pub(super) struct Match {
    #[command(subcommand)]
    command: MatchCommand,
}

#[derive(Debug, Subcommand)]
enum MatchCommand {
    List(List),
    Show(Show),
    Logs(Logs),
    Profile(Profile),
    End(End),
    Move(Move),
    Upgrade(Upgrade),
    Create(Create),
    Signal(Signal),
    Sleep(sleeping::Sleep),
    Wake(sleeping::Wake),
    Kick(Kick),
    Export(Export),
    Replay(Replay),
}

impl Match {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            MatchCommand::List(command) => command.run(),
            MatchCommand::Show(command) => command.run(),
            MatchCommand::Logs(command) => command.run(),
            MatchCommand::Profile(command) => command.run(),
            MatchCommand::End(command) => command.run(),
            MatchCommand::Move(command) => command.run(),
            MatchCommand::Upgrade(command) => command.run(),
            MatchCommand::Create(command) => command.run(),
            MatchCommand::Signal(command) => command.run(),
            MatchCommand::Sleep(command) => command.run(),
            MatchCommand::Wake(command) => command.run(),
            MatchCommand::Kick(command) => command.run(),
            MatchCommand::Export(command) => command.run(),
            MatchCommand::Replay(command) => command.run(),
        }
    }
}

/// List the live matches of the cluster.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match list --module arena --limit 20")]
struct List {
    /// Only matches of this module.
    #[arg(long)]
    module: Option<String>,
    /// Leave sleeping matches out, list only them, or only those that did not wake at the last try.
    #[arg(long, value_name = "WHICH", value_parser = ["none", "only", "unwakeable"])]
    sleeping: Option<String>,
    /// The most matches to list.
    #[arg(long, default_value_t = 1_000)]
    limit: usize,
    #[command(flatten)]
    ops: OpsOptions,
}

impl List {
    fn run(self) -> anyhow::Result<ExitCode> {
        let client = self.ops.client()?;
        let list = |which, most| fetch(&client, MATCHES, (self.module.as_deref(), Some(which)), most);
        let mut page = list(self.sleeping.as_deref().unwrap_or("none"), self.limit)?;
        // Sleepers come last, or they would hide the matches that run. One that has just fallen asleep is in both lists.
        if self.sleeping.is_none() && page.cursor.is_none() {
            let mut asleep = list("only", (self.limit - page.matches.len()).max(1))?;
            asleep
                .matches
                .retain(|found| page.matches.iter().all(|awake| awake.id != found.id));
            if !asleep.matches.is_empty() {
                page.cursor = asleep
                    .cursor
                    .or((page.matches.len() >= self.limit).then(|| asleep.matches[0].id.to_string()));
                page.matches.extend(asleep.matches);
                page.matches.truncate(self.limit);
            }
        }
        crate::partial::warn_of(&page.unanswered, "matches there are shown as the database has them");
        if page.without_store {
            eprintln!(
                "warning: no answer from the database: matches that are parked, sleep or are on a silent node are missing"
            );
        }
        if self.ops.json {
            say(pretty(&page));
            return Ok(ExitCode::SUCCESS);
        }
        let row = |game_match: &MatchView| {
            vec![
                game_match.id.to_string(),
                game_match.module.clone(),
                or_dash(game_match.name.as_deref()),
                status(game_match),
                game_match.players.to_string(),
                or_dash(Some(&game_match.owner).filter(|owner| !owner.is_empty())),
                or_dash(game_match.backup.as_deref()),
                or_dash(game_match.version.as_deref()),
                short(&game_match.digest),
                age(game_match.id, SystemTime::now()),
                or_dash(label(game_match).map(|label| shortened(&label))),
            ]
        };
        let rows: Vec<_> = page.matches.iter().map(row).collect();
        say(table(
            &[
                "MATCH", "MODULE", "NAME", "STATUS", "PLAYERS", "OWNER", "BACKUP", "VERSION", "DIGEST", "AGE", "LABEL",
            ],
            &rows,
        ));
        if page.cursor.is_some() {
            eprintln!("rookery: there are more than {}; raise --limit", self.limit);
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Fetches pages until there are enough matches.
fn fetch(
    client: &OpsClient,
    route: &str,
    (module, sleeping): (Option<&str>, Option<&str>),
    most: usize,
) -> Result<MatchPage, OpsError> {
    let module = module
        .map(|module| format!("&module={}", segment(module)))
        .unwrap_or_default();
    let sleeping = sleeping.map(|which| format!("&sleeping={which}")).unwrap_or_default();
    let mut all = MatchPage::default();
    loop {
        let limit = (most - all.matches.len()).clamp(1, 1_000);
        let cursor = all
            .cursor
            .map(|cursor| format!("&cursor={}", segment(&cursor)))
            .unwrap_or_default();
        let page: MatchPage = client.get(&format!("{route}?limit={limit}{module}{sleeping}{cursor}"))?;
        all.matches.extend(page.matches);
        all.unanswered.extend(page.unanswered);
        all.unanswered.sort();
        all.unanswered.dedup();
        all.without_store |= page.without_store;
        all.cursor = page.cursor;
        if all.cursor.is_none() || all.matches.len() >= most {
            all.matches.truncate(most);
            return Ok(all);
        }
    }
}

/// The status of a match, or the reason why it is paused.
fn status(game_match: &MatchView) -> String {
    match &game_match.waits {
        Some(why) => format!("waits for {why}"),
        None => game_match.status.clone(),
    }
}

/// The time since a match was created, in its largest unit.
fn age(id: MatchId, now: SystemTime) -> String {
    let created = SystemTime::UNIX_EPOCH + Duration::from_millis(id.unix_ms());
    match now.duration_since(created).unwrap_or_default().as_secs() {
        seconds @ ..60 => format!("{seconds}s"),
        seconds @ 60..3_600 => format!("{}m", seconds / 60),
        seconds @ 3_600..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// Formats a match's label on one line. It may contain players' text, so terminal control characters are replaced.
fn label(game_match: &MatchView) -> Option<String> {
    let pairs: Vec<String> = game_match
        .label
        .iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    (!pairs.is_empty()).then(|| printable(&pairs.join(" ").replace('\t', " ")))
}

/// Show one match; also an ended, lost or failed one. For synced state it has the rows and bytes of each table.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery match show village/square\n  rookery match show village/square --state --seat 2"
)]
struct Show {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    /// Print only the match's synced state, as JSON, with all that is hidden from players.
    #[arg(long)]
    state: bool,
    /// Print only the synced state, as this seat sees it.
    #[arg(long, value_name = "N")]
    seat: Option<u32>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Show {
    fn run(self) -> anyhow::Result<ExitCode> {
        let client = self.ops.client()?;
        if self.state || self.seat.is_some() {
            let query = self.seat.map(|seat| format!("?seat={seat}")).unwrap_or_default();
            let view = state::fetch(&client, &self.target, &query)?;
            say(pretty(&if self.ops.json { json!(view) } else { json!(view.state) }));
            return Ok(ExitCode::SUCCESS);
        }
        let shown: MatchView = client.get(&format!("/v1/matches/{}", segment(&self.target)))?;
        if self.ops.json {
            say(pretty(&shown));
            return Ok(ExitCode::SUCCESS);
        }
        let (status, label) = (status(&shown), label(&shown));
        // A match without synced state refuses.
        let tables = (status == "running").then(|| state::fetch(&client, &shown.id.to_string(), "?values=false"));
        let lacks_backup = shown.status == "running" && shown.durability != "memory" && shown.backup.is_none();
        let mut entries = vec![
            ("match", shown.id.to_string()),
            ("module", shown.module),
            ("version", or_dash(shown.version)),
            ("digest", shown.digest.to_string()),
            ("name", or_dash(shown.name)),
            ("status", status),
            ("owner", or_dash(Some(shown.owner).filter(|owner| !owner.is_empty()))),
            ("backup", or_dash(shown.backup)),
            ("epoch", shown.epoch.to_string()),
            ("players", shown.players.to_string()),
            ("durability", shown.durability),
            ("state_hash", or_dash(shown.state_hash)),
        ];
        entries.extend(label.map(|label| ("label", label)));
        entries.extend((shown.unresumed).map(|why| ("warning", format!("it cannot be resumed: {}", printable(&why)))));
        entries.extend(shown.awake.map(|why| ("awake", why)));
        entries.extend(shown.sleep.into_iter().flat_map(sleeping::entries));
        entries.extend(shown.recorded.map(|recorded| {
            let stopped = recorded.stopped.map(|key| format!(", stopped at {key}"));
            (
                "recorded",
                format!("{} bytes{}", recorded.bytes, stopped.unwrap_or_default()),
            )
        }));
        entries.extend(lacks_backup.then(|| ("warning", "no other node has a copy of this match".to_owned())));
        entries.extend(shown.unsaved.map(|why| ("warning", format!("not being saved: {why}"))));
        entries.extend(shown.upgrade.map(|last| ("upgrade", upgrade::describe(&last))));
        entries.extend(shown.outcome.map(|outcome| ("outcome", outcome.to_string())));
        entries.extend(shown.reason.map(|reason| ("reason", reason)));
        let refused = shown.record.as_ref().and_then(|record| record.commit_refused.as_ref());
        entries.extend(refused.map(|error| ("warning", format!("a last commit was refused ({error}): see its log"))));
        let budgets = shown.usage.map(|usage| usage.budgets).unwrap_or_default();
        let budget = |name: &str| budgets.iter().find(|budget| budget.name == name);
        let ms = |us: u64| us as f64 / 1_000.0;
        if let (Some(tick), Some(rate)) = (budget("tick_us"), budget("ticks_per_second")) {
            let (took, rate, asked) = (ms(tick.used), rate.used, rate.limit);
            entries.push((
                "ticks",
                format!("{rate} of {asked} a second, {took:.1} ms of CPU time each"),
            ));
        }
        if let Some(call) = budget("call_us") {
            let (took, cut) = (ms(call.used), ms(call.limit));
            entries.push((
                "calls",
                format!("up to {took:.1} ms of CPU time; one is cut at {cut} ms"),
            ));
        }
        for trouble in &shown.trouble {
            let names = ["trouble"].into_iter().chain(std::iter::repeat(""));
            entries.extend(names.zip(trouble.to_string().lines().map(|line| printable(line.trim_start()))));
        }
        for failure in &shown.failures {
            entries.extend(
                ["failure"]
                    .into_iter()
                    .chain(std::iter::repeat(""))
                    .zip(failure_lines(failure)),
            );
        }
        if let Some(record) = shown.record {
            let players: Vec<_> = record.players.iter().map(ToString::to_string).collect();
            entries.push((
                "played",
                or_dash(Some(players.join(" ")).filter(|players| !players.is_empty())),
            ));
            entries.push(("created", time(record.created_at)));
            entries.push(("started", or_dash(record.started_at.map(time))));
            entries.push(("ended", time(record.ended_at)));
        }
        if let Some(saved) = shown.saved {
            let (at, by, bytes) = (time(saved.saved_at), saved.saved_by, saved.bytes);
            entries.push(("saved", format!("{at}, event {}, {bytes} bytes by {by}", saved.event)));
            entries.push(("state", or_dash(saved.state.map(|state| state.to_string()))));
        }
        say(list(&entries));
        if let Some(Ok(view)) = tables {
            say(format!("\n{}", state::sizes(&view)));
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// End a match; its players are told.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match end 01k7x0w3m5c2s8j4q6r9t1v0yz")]
struct End {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    #[command(flatten)]
    ops: OpsOptions,
}

impl End {
    fn run(self) -> anyhow::Result<ExitCode> {
        let path = format!("/v1/matches/{}/end", segment(&self.target));
        let answer: Value = self.ops.client()?.post(&path, json!({}))?;
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{} ends", self.target)
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// Move a match to another node; its players notice a short pause.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match move village/square --to rook-2")]
struct Move {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    /// The node to move the match to. By default the less loaded of two other nodes.
    #[arg(long, value_name = "NODE")]
    to: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Move {
    fn run(self) -> anyhow::Result<ExitCode> {
        let path = format!("/v1/matches/{}/move", segment(&self.target));
        let answer: Moved = self.ops.client()?.post(&path, MoveRequest { to: self.to })?;
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{} is on {}", self.target, answer.owner)
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// Write a match's recording to a file: the whole match if it is recorded whole, or else its last moments. Works for failed matches too.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match export village/square --out square.recording")]
struct Export {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    /// Where to write it.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Export {
    fn run(self) -> anyhow::Result<ExitCode> {
        let path = format!("/v1/matches/{}/recording", segment(&self.target));
        let file = self.ops.client()?.get_bytes(&path)?;
        rookery_platform::ownership::write_private(&self.out, &file)
            .with_context(|| format!("writing {}", self.out.display()))?;
        let (out, bytes) = (self.out.display().to_string(), file.len());
        say(if self.ops.json {
            pretty(&json!({"file": out, "bytes": bytes}))
        } else {
            format!("{out}: {bytes} bytes")
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// Remove a player from a match.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match kick village/square 01k7x0w3m5c2s8j4q6r9t1v0yz --reason spam")]
struct Kick {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    /// The player's id.
    player: String,
    /// What the player is told.
    #[arg(long, default_value = "")]
    reason: String,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Kick {
    fn run(self) -> anyhow::Result<ExitCode> {
        let path = format!("/v1/matches/{}/kick", segment(&self.target));
        let request = KickRequest {
            player: self.player.clone(),
            reason: self.reason,
        };
        let answer: Value = self.ops.client()?.post(&path, request)?;
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{} is out of {}", self.player, self.target)
        });
        Ok(ExitCode::SUCCESS)
    }
}
