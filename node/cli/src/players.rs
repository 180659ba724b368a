//! `rookery player …`: finds, shows, moderates, exports and erases players through any node. `data` has the commands for what is stored.

mod data;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use rookery_admin::ops::players::view::{
    DisconnectRequest, Disconnected, Erased, Imposed, IssuedCode, Moment, PlayerPage, PlayerSummary, PlayerView,
    SanctionRequest, SanctionView,
};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, segment};
use serde::Serialize;
use serde_json::Value;

use super::records::time;
use super::table::{list, or_dash, table};
use crate::partial;

const UNCONFIRMED: &str = "the change is stored, but sessions there go on until it is read";

/// Find, ban, mute, export and erase players.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery player list ana")]
pub(super) struct Player {
    #[command(subcommand)]
    command: PlayerCommand,
}

/// One player, and the node to ask.
#[derive(Debug, Args)]
struct Who {
    /// The player's id; `rookery player list NAME` finds it.
    player: String,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Imposing {
    #[command(flatten)]
    who: Who,
    /// The reason, which the player is shown.
    #[arg(long)]
    reason: String,
    /// How long the ban or mute lasts, such as 7d or 12h. Without this or --until it is permanent.
    #[arg(long = "for", value_name = "DURATION", value_parser = humantime::parse_duration)]
    lasts: Option<Duration>,
    /// When the ban or mute ends, such as 2030-01-31T12:00:00Z.
    #[arg(long, value_name = "TIME", conflicts_with = "lasts")]
    until: Option<String>,
}

#[derive(Debug, Subcommand)]
enum PlayerCommand {
    /// Find players by id or by the beginning of their name; without either, the newest.
    #[command(after_help = "Example:\n  rookery player list ana")]
    List {
        /// An id, or the beginning of a name in any case.
        query: Option<String>,
        /// Only players under this sanction.
        #[arg(long, value_parser = ["banned", "muted"], conflicts_with = "query")]
        only: Option<String>,
        /// The most players to list.
        #[arg(long, default_value = "100", value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
        #[command(flatten)]
        ops: OpsOptions,
    },
    /// Show a player's account, sessions and live matches.
    #[command(after_help = "Example:\n  rookery player show 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Show(Who),
    #[command(flatten)]
    Data(data::DataCommand),
    /// End a player's sessions, and refuse their tokens and sign-ins.
    #[command(after_help = "Example:\n  rookery player ban 01k6e4v7q2x9c8d3f5g0h1j2m4 --reason cheating --for 7d")]
    Ban(Imposing),
    /// Lift a player's ban.
    #[command(after_help = "Example:\n  rookery player unban 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Unban(Who),
    /// Refuse a player's chat lines in all channels.
    #[command(after_help = "Example:\n  rookery player mute 01k6e4v7q2x9c8d3f5g0h1j2m4 --reason spam --for 1h")]
    Mute(Imposing),
    /// Lift a player's mute.
    #[command(after_help = "Example:\n  rookery player unmute 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Unmute(Who),
    /// End a player's sessions. They lose their seats, and may come back at once.
    #[command(after_help = "Example:\n  rookery player disconnect 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Disconnect {
        #[command(flatten)]
        who: Who,
        /// The reason, which the player is shown.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Issue a one-time code with which a player sets a new password. Anyone who has the code can take over the account.
    #[command(after_help = "Example:\n  rookery player reset-code 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    ResetCode(Who),
    /// Write all that is stored of a player as one JSON document.
    #[command(after_help = "Example:\n  rookery player export 01k6e4v7q2x9c8d3f5g0h1j2m4 --out ana.json")]
    Export {
        #[command(flatten)]
        who: Who,
        /// The file to write. Without it the document is printed.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Delete a player's account and all their data, for good.
    #[command(after_help = "Example:\n  rookery player erase 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Erase(Who),
}

impl Player {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            PlayerCommand::List {
                query,
                only,
                limit,
                ops,
            } => find(&ops, &query.unwrap_or_default(), only, limit as usize),
            PlayerCommand::Show(who) => show(&who),
            PlayerCommand::Data(command) => command.run(),
            PlayerCommand::Ban(imposing) => impose(imposing, "/ban", "banned"),
            PlayerCommand::Mute(imposing) => impose(imposing, "/mute", "muted"),
            PlayerCommand::Unban(who) => lift(&who, "/ban", "banned"),
            PlayerCommand::Unmute(who) => lift(&who, "/mute", "muted"),
            PlayerCommand::Disconnect { who, reason } => {
                let request = DisconnectRequest { reason };
                let ended: Disconnected = who.ops.client()?.post(&who.path("/disconnect"), request)?;
                let code = print(&who.ops, &ended, format!("sessions ended: {}", ended.sessions))?;
                partial::confirmed(&ended.unanswered, "sessions there may go on").map(|()| code)
            }
            PlayerCommand::ResetCode(who) => {
                let issued: IssuedCode = who
                    .ops
                    .client()?
                    .post(&who.path("/password-reset"), serde_json::json!({}))?;
                eprintln!("this code works once, until {}", time(issued.expires_at));
                print(&who.ops, &issued, issued.code.clone())
            }
            PlayerCommand::Export { who, out } => export(&who, out.as_deref()),
            PlayerCommand::Erase(who) => erase(&who),
        }
    }
}

impl Who {
    fn path(&self, rest: &str) -> String {
        format!("/v1/players/{}{rest}", segment(self.player.trim()))
    }
}

fn find(ops: &OpsOptions, query: &str, only: Option<String>, limit: usize) -> anyhow::Result<ExitCode> {
    let only = only.map(|only| format!("&only={only}")).unwrap_or_default();
    let (client, mut all) = (ops.client()?, PlayerPage::default());
    loop {
        let (left, cursor) = (limit - all.players.len(), all.cursor.unwrap_or_default());
        let path = format!(
            "/v1/players?query={}{only}&limit={left}&cursor={cursor}",
            segment(query)
        );
        let page: PlayerPage = client.get(&path)?;
        all.players.extend(page.players);
        all.cursor = page.cursor;
        if all.cursor.is_none() || all.players.len() >= limit {
            break;
        }
    }
    if all.cursor.is_some() {
        eprintln!("there may be more than {limit}: narrow the search, or raise --limit");
    }
    let row = |one: &PlayerSummary| {
        let state = (one.ban.as_ref().map(|_| "banned")).or(one.mute.as_ref().map(|_| "muted"));
        let (created, seen) = (time(one.created_at), or_dash(one.seen_at.map(time)));
        vec![one.player.to_string(), created, seen, or_dash(state), plain(&one.name)]
    };
    let rows: Vec<_> = all.players.iter().map(row).collect();
    print(ops, &all, table(&["PLAYER", "CREATED", "SEEN", "STATE", "NAME"], &rows))
}

fn show(who: &Who) -> anyhow::Result<ExitCode> {
    let view: PlayerView = who.ops.client()?.get(&who.path(""))?;
    partial::warn_of(&view.unanswered, "sessions there are not shown");
    let player = &view.summary;
    let mut lines = vec![
        ("player", player.player.to_string()),
        ("name", plain(&player.name)),
        ("created", time(player.created_at)),
        ("seen", or_dash(player.seen_at.map(time))),
    ];
    lines.extend(player.ban.iter().map(|ban| ("banned", worded(ban))));
    lines.extend(player.mute.iter().map(|mute| ("muted", worded(mute))));
    for credential in &view.credentials {
        let kind = credential.provider.as_ref().unwrap_or(&credential.kind);
        let words = format!("{kind} {}", credential.subject.as_deref().unwrap_or_default());
        lines.push(("credential", plain(words.trim_end())));
    }
    for sign_in in &view.sign_ins {
        let (since, refreshed) = (time(sign_in.created_at), time(sign_in.refreshed_at));
        lines.push(("sign-in", format!("since {since}, refreshed {refreshed}")));
    }
    for one in &view.password_events {
        let by = if one.event == "reset" {
            ", with a code from"
        } else {
            " by"
        };
        let author = one.author.as_ref().map(|author| format!("{by} {author}"));
        let (event, at) = (one.event.replace('_', " "), time(one.at));
        lines.push((
            "password",
            plain(&format!("{event} at {at}{}", author.unwrap_or_default())),
        ));
    }
    for open in &view.sessions {
        let since = time(open.opened_at);
        lines.push(("session", format!("{} on {} since {since}", open.session, open.node)));
    }
    for place in &view.places {
        let words = format!("{}/{}, match {}", place.world, place.zone, place.id);
        lines.push(("zone", plain(&words)));
    }
    for live in &view.matches {
        let name = live.name.as_ref().map(|name| format!(", named {}", plain(name)));
        let (id, module, owner) = (live.id, &live.module, &live.owner);
        lines.push((
            "match",
            format!("{id} of {module} on {owner}{}", name.unwrap_or_default()),
        ));
    }
    print(&who.ops, &view, list(&lines))
}

fn impose(imposing: Imposing, route: &str, state: &str) -> anyhow::Result<ExitCode> {
    let Imposing {
        who,
        reason,
        lasts,
        until,
    } = imposing;
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let after = |lasts| Moment::UnixMs(now.saturating_add(lasts).as_millis().try_into().unwrap_or(u64::MAX));
    let at = |text: String| text.parse().map_or(Moment::Text(text), Moment::UnixMs);
    let until = lasts.map(after).or(until.map(at));
    let body = serde_json::to_vec(&SanctionRequest { reason, until })?;
    let imposed: Imposed = who.ops.client()?.put_bytes(&who.path(route), &body)?;
    let text = format!("{} is {state} {}", imposed.player, worded(&imposed.sanction));
    let code = print(&who.ops, &imposed, text)?;
    partial::confirmed(&imposed.unanswered, UNCONFIRMED).map(|()| code)
}

fn lift(who: &Who, route: &str, state: &str) -> anyhow::Result<ExitCode> {
    let answer: Value = who.ops.client()?.delete(&who.path(route))?;
    let code = print(&who.ops, &answer, format!("{} is not {state} now", who.player))?;
    partial::applied(&answer, "the player may be refused").map(|()| code)
}

fn export(who: &Who, out: Option<&Path>) -> anyhow::Result<ExitCode> {
    let document = who.ops.client()?.get_bytes(&who.path("/export"))?;
    match out {
        Some(file) => {
            rookery_platform::ownership::write_private(file, &document)
                .with_context(|| format!("cannot write {}", file.display()))?;
            say(format!("{} bytes written to {}", document.len(), file.display()));
        }
        None => std::io::stdout().write_all(&document)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn erase(who: &Who) -> anyhow::Result<ExitCode> {
    let (client, mut removed) = (who.ops.client()?, 0);
    loop {
        let erased: Erased = client.delete(&who.path(""))?;
        removed += erased.removed;
        if erased.done {
            let text = format!("{} is erased", erased.player);
            let erased = Erased { removed, ..erased };
            let code = print(&who.ops, &erased, text)?;
            return partial::confirmed(&erased.unanswered, UNCONFIRMED).map(|()| code);
        }
        eprintln!("the account is gone, and {removed} rows so far");
    }
}

fn worded(sanction: &SanctionView) -> String {
    let end = sanction.until.map(|until| format!("until {}", time(until)));
    let end = end.as_deref().unwrap_or("without an end");
    plain(&format!("{end}, by {}: {}", sanction.author, sanction.reason))
}

/// Makes a player's text safe to print on one line, by replacing control characters and bidirectional overrides with spaces.
fn plain(text: &str) -> String {
    let steers = |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.replace(steers, " ")
}

/// Prints `answer` if `--json` was given, or else `text`. Stored JSON is printed as it was written, with all digits of its numbers.
fn print(ops: &OpsOptions, answer: &impl Serialize, text: String) -> anyhow::Result<ExitCode> {
    say(if ops.json {
        rookery_tools::operator::inert(&serde_json::to_string_pretty(answer)?)
    } else {
        text
    });
    Ok(ExitCode::SUCCESS)
}
