//! The commands `rookery counter list`, `ledger` and `add`, which read and change counters.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_admin::ops::counters::{CommitRequest, CommitView, CountersPage, LedgerPage, owner_of};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};
use serde_json::json;
use serde_json::value::to_raw_value;

use super::records::time;
use super::table::{or_dash, table};

/// The most lines that one request returns.
const PAGE_LEN_MAX: usize = 1_000;

/// Read and change counters, such as a player's gold.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery counter list shop --owner 01k7x0w3m5c2s8j4q6r9t1v0yz")]
pub(super) struct Counter {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the counters of an owner.
    #[command(after_help = "Example:\n  rookery counter list shop --owner 01k7x0w3m5c2s8j4q6r9t1v0yz")]
    List(Whose),
    /// List the changes of a counter, the newest first.
    #[command(after_help = "Example:\n  rookery counter ledger shop gold --owner 01k7x0w3m5c2s8j4q6r9t1v0yz")]
    Ledger {
        #[command(flatten)]
        whose: Whose,
        /// The counter's name.
        name: String,
        /// The most changes to list.
        #[arg(long, default_value_t = 100)]
        limit: usize,
    },
    /// Add to a counter, and print its new value. It does not go below 0.
    #[command(
        after_help = "Example:\n  rookery counter add shop gold 50 --owner 01k7x0w3m5c2s8j4q6r9t1v0yz --reason refund"
    )]
    Add {
        #[command(flatten)]
        whose: Whose,
        /// The counter's name.
        name: String,
        /// A whole number; a negative one subtracts.
        #[arg(allow_negative_numbers = true)]
        amount: i64,
        /// The reason, for the ledger.
        #[arg(long)]
        reason: Option<String>,
        /// An idempotency key: a repeated command with the same key is applied once.
        #[arg(long)]
        key: Option<String>,
    },
}

#[derive(Debug, Args)]
struct Whose {
    /// The module, or a namespace that modules share.
    module: String,
    /// A player's id, or another owner that the module has chosen. Without it, the namespace's own counters.
    #[arg(long)]
    owner: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Whose {
    fn path(&self, subject: &str) -> String {
        let owner = segment(self.owner.as_deref().unwrap_or_default());
        format!("/v1/{subject}/{}?owner={owner}", segment(&self.module))
    }
}

impl Counter {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        say(match self.action {
            Action::List(whose) => list(&whose)?,
            Action::Ledger { whose, name, limit } => ledger(&whose, &name, limit)?,
            Action::Add {
                whose,
                name,
                amount,
                reason,
                key,
            } => {
                let owner = whose.owner.as_deref().map(owner_of);
                let add = json!({ "op": "add", "owner": owner, "name": name, "amount": amount, "reason": reason });
                let (path, ops) = (
                    format!("/v1/commits/{}", segment(&whose.module)),
                    vec![to_raw_value(&add)?],
                );
                let done: CommitView = whose.ops.client()?.post(&path, CommitRequest { key, ops })?;
                match done.results.first().filter(|_| !done.repeat) {
                    _ if whose.ops.json => pretty(&done),
                    Some(result) => result["value"].to_string(),
                    None => "the key was used before: nothing has changed".into(),
                }
            }
        });
        Ok(ExitCode::SUCCESS)
    }
}

fn list(whose: &Whose) -> anyhow::Result<String> {
    let (client, mut all) = (whose.ops.client()?, CountersPage::default());
    loop {
        let cursor = segment(&all.cursor.unwrap_or_default());
        let page: CountersPage = client.get(&format!("{}&cursor={cursor}", whose.path("counters")))?;
        all.counters.extend(page.counters);
        all.cursor = page.cursor;
        if all.cursor.is_none() {
            break;
        }
    }
    let rows: Vec<_> = all
        .counters
        .iter()
        .map(|(name, value)| vec![name.clone(), value.to_string()])
        .collect();
    Ok(if whose.ops.json {
        pretty(&all)
    } else {
        table(&["COUNTER", "VALUE"], &rows)
    })
}

fn ledger(whose: &Whose, name: &str, limit: usize) -> anyhow::Result<String> {
    let (client, mut all) = (whose.ops.client()?, LedgerPage::default());
    while all.lines.len() < limit {
        let wanted = (limit - all.lines.len()).min(PAGE_LEN_MAX);
        let before = all
            .lines
            .last()
            .map(|last| format!("&before={}", last.number))
            .unwrap_or_default();
        let path = format!("{}&name={}&limit={wanted}{before}", whose.path("ledger"), segment(name));
        let page: LedgerPage = client.get(&path)?;
        let is_last = page.lines.len() < wanted;
        all.lines.extend(page.lines);
        if is_last {
            break;
        }
    }
    let rows = all.lines.iter().map(|line| {
        vec![
            line.number.to_string(),
            time(line.at),
            format!("{:+}", line.amount),
            line.value.to_string(),
            line.source.clone(),
            or_dash(line.reason.as_deref()),
        ]
    });
    let head = ["LINE", "TIME", "AMOUNT", "VALUE", "SOURCE", "REASON"];
    Ok(if whose.ops.json {
        pretty(&all)
    } else {
        table(&head, &rows.collect::<Vec<_>>())
    })
}
