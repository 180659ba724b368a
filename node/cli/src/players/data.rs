//! The commands that read a player's chat lines, values, counters and scores, and that edit their values.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_admin::ops::players::view::{
    ChannelLines, PlayerCounters, PlayerLines, PlayerScores, PlayerValueDeleted, PlayerValueStored, PlayerValues,
    PutPlayerValue,
};
use rookery_protocol::client::JsonText;
use rookery_tools::operator::{OpsOptions, segment};
use serde::de::DeserializeOwned;

use super::{Who, plain, print};
use crate::records::time;
use crate::social::json_text;
use crate::table::{or_dash, table};

/// The most characters of a value in a table.
const SHOWN_CHARS_MAX: usize = 80;

/// The arguments of the commands that list one page of a player's data.
#[derive(Debug, Args)]
pub(super) struct Listed {
    #[command(flatten)]
    who: Who,
    /// The most rows to list.
    #[arg(long, default_value = "100", value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
}

/// The arguments that identify one stored value of a player.
#[derive(Debug, Args)]
pub(super) struct Named {
    #[command(flatten)]
    who: Who,
    /// The value's collection.
    collection: String,
    /// The value's key.
    key: String,
    /// The module that keeps the value. Without it the value is the player's own.
    #[arg(long)]
    module: Option<String>,
    /// Only if the value has this version; with '' only if it is absent.
    #[arg(long, value_name = "VERSION")]
    if_version: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(super) enum DataCommand {
    /// List a player's own chat lines, the newest first.
    #[command(after_help = "Example:\n  rookery player chat 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Chat(Listed),
    /// Show the lines of a channel around one of a player's lines.
    #[command(after_help = "Example:\n  rookery player context room:lobby 1207")]
    Context {
        /// The channel, as `rookery player chat` names it.
        channel: String,
        /// The number of the line. Without it the last lines are shown.
        number: Option<u64>,
        /// The most lines to show.
        #[arg(long, default_value = "20")]
        limit: u32,
        #[command(flatten)]
        ops: OpsOptions,
    },
    /// List a player's own values, and those that modules keep for them. --json shows them whole.
    #[command(after_help = "Example:\n  rookery player storage 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Storage(Listed),
    /// Store a value of a player.
    #[command(after_help = "Example:\n  rookery player put 01k6e4v7q2x9c8d3f5g0h1j2m4 bag gems 12 --module shop")]
    Put {
        #[command(flatten)]
        named: Named,
        /// The value to store, as JSON.
        #[arg(value_parser = json_text, allow_negative_numbers = true)]
        value: JsonText,
    },
    /// Delete a value of a player.
    #[command(after_help = "Example:\n  rookery player unset 01k6e4v7q2x9c8d3f5g0h1j2m4 bag gems --module shop")]
    Unset(Named),
    /// List a player's counters in all namespaces. `rookery counter ledger` shows the changes of one.
    #[command(after_help = "Example:\n  rookery player counters 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Counters(Listed),
    /// List a player's scores on all leaderboards.
    #[command(after_help = "Example:\n  rookery player scores 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    Scores(Listed),
}

impl DataCommand {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self {
            Self::Chat(listed) => chat(&listed),
            Self::Context {
                channel,
                number,
                limit,
                ops,
            } => {
                let around = number.map(|number| format!("&around={number}")).unwrap_or_default();
                context(
                    &ops,
                    &format!("/v1/chat?channel={}&limit={limit}{around}", segment(&channel)),
                )
            }
            Self::Storage(listed) => storage(&listed),
            Self::Put { named, value } => put(named, value),
            Self::Unset(named) => unset(&named),
            Self::Counters(listed) => counters(&listed),
            Self::Scores(listed) => scores(&listed),
        }
    }
}

impl Listed {
    /// Fetches pages up to the limit. Returns their rows, and the cursor after them.
    fn fetch<P: DeserializeOwned, T>(
        &self,
        route: &str,
        split: impl Fn(P) -> (Vec<T>, Option<String>),
    ) -> anyhow::Result<(Vec<T>, Option<String>)> {
        let (client, limit) = (self.who.ops.client()?, self.limit as usize);
        let (mut rows, mut cursor) = (Vec::new(), Some(String::new()));
        while let Some(after) = cursor.as_ref().filter(|_| rows.len() < limit) {
            let path = self
                .who
                .path(&format!("/{route}?limit={}&cursor={after}", limit - rows.len()));
            let (page, next) = split(client.get(&path)?);
            rows.extend(page);
            cursor = next;
        }
        if cursor.is_some() {
            eprintln!("there may be more than {limit}: raise --limit");
        }
        Ok((rows, cursor))
    }
}

fn chat(listed: &Listed) -> anyhow::Result<ExitCode> {
    let (lines, cursor) = listed.fetch("chat", |page: PlayerLines| (page.lines, page.cursor))?;
    let rows: Vec<_> = (lines.iter())
        .map(|line| {
            vec![
                time(line.at),
                plain(&line.channel),
                line.message.to_string(),
                plain(&line.text),
            ]
        })
        .collect();
    let text = table(&["AT", "CHANNEL", "NUMBER", "TEXT"], &rows);
    print(&listed.who.ops, &PlayerLines { lines, cursor }, text)
}

fn context(ops: &OpsOptions, path: &str) -> anyhow::Result<ExitCode> {
    let page: ChannelLines = ops.client()?.get(path)?;
    let mut rows = Vec::new();
    for line in &page.lines {
        let (from, name) = (plain(&line.from), or_dash(line.name.as_deref().map(plain)));
        rows.push(vec![
            line.message.to_string(),
            time(line.at),
            from,
            name,
            plain(&line.text),
        ]);
    }
    print(ops, &page, table(&["NUMBER", "AT", "FROM", "NAME", "TEXT"], &rows))
}

fn storage(listed: &Listed) -> anyhow::Result<ExitCode> {
    let (values, cursor) = listed.fetch("storage", |page: PlayerValues| (page.values, page.cursor))?;
    let mut rows = Vec::new();
    for one in &values {
        let module = or_dash(Some(&one.module).filter(|module| !module.is_empty()));
        let value = one.value.as_ref().map_or_else(|| "(bytes)".into(), shortened);
        rows.push(vec![
            module,
            plain(&one.collection),
            plain(&one.key),
            one.version.clone(),
            value,
        ]);
    }
    let text = table(&["MODULE", "COLLECTION", "KEY", "VERSION", "VALUE"], &rows);
    print(&listed.who.ops, &PlayerValues { values, cursor }, text)
}

fn put(named: Named, value: JsonText) -> anyhow::Result<ExitCode> {
    let who = named.who;
    let body = serde_json::to_vec(&PutPlayerValue {
        module: named.module.unwrap_or_default(),
        collection: named.collection,
        key: named.key,
        value: Some(value),
        value_base64: None,
        version: named.if_version,
    })?;
    let stored: PlayerValueStored = who.ops.client()?.put_bytes(&who.path("/storage"), &body)?;
    warn(&stored.warnings);
    print(&who.ops, &stored, format!("stored as version {}", stored.version))
}

fn unset(named: &Named) -> anyhow::Result<ExitCode> {
    let (collection, key) = (segment(&named.collection), segment(&named.key));
    let mut path = named.who.path(&format!("/storage?collection={collection}&key={key}"));
    for (name, value) in [("module", &named.module), ("version", &named.if_version)] {
        path.extend(value.as_ref().map(|value| format!("&{name}={}", segment(value))));
    }
    let deleted: PlayerValueDeleted = named.who.ops.client()?.delete(&path)?;
    warn(&deleted.warnings);
    print(&named.who.ops, &deleted, "the value is deleted".into())
}

fn warn(warnings: &[String]) {
    for warning in warnings {
        eprintln!("warning: {}", plain(warning));
    }
}

fn counters(listed: &Listed) -> anyhow::Result<ExitCode> {
    let (counters, cursor) = listed.fetch("counters", |page: PlayerCounters| (page.counters, page.cursor))?;
    let rows: Vec<_> = (counters.iter())
        .map(|counter| {
            vec![
                counter.namespace.clone(),
                plain(&counter.name),
                counter.value.to_string(),
            ]
        })
        .collect();
    let text = table(&["NAMESPACE", "NAME", "VALUE"], &rows);
    print(&listed.who.ops, &PlayerCounters { counters, cursor }, text)
}

fn scores(listed: &Listed) -> anyhow::Result<ExitCode> {
    let (scores, cursor) = listed.fetch("scores", |page: PlayerScores| (page.scores, page.cursor))?;
    let mut rows = Vec::new();
    for one in &scores {
        rows.push(vec![
            format!("{}/{}", one.namespace, one.board),
            or_dash((one.period > 0).then(|| time(one.period as u64))),
            or_dash((!one.bucket.is_empty()).then(|| plain(&one.bucket))),
            one.score.to_string(),
            or_dash(one.data.as_ref().map(shortened)),
        ]);
    }
    let text = table(&["BOARD", "PERIOD", "BUCKET", "SCORE", "DATA"], &rows);
    print(&listed.who.ops, &PlayerScores { scores, cursor }, text)
}

fn shortened(json: &JsonText) -> String {
    match json.as_str().char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", plain(&json.as_str()[..end])),
        None => plain(json.as_str()),
    }
}
