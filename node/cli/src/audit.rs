//! `rookery audit`: the changes that operators have made or tried.

use std::process::ExitCode;

use clap::Args;
use rookery_admin::ops::audit::{AuditEntry, AuditPage};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};
use serde_json::Value;

use super::logs::printable;
use super::records::time;
use super::table::{or_dash, table};

/// List the changes that operators have made or tried, the newest first.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery audit --operator ana --limit 20")]
pub(super) struct Audit {
    /// Only requests with the token of this name.
    #[arg(long, value_name = "NAME")]
    operator: Option<String>,
    /// Only requests that name this player.
    #[arg(long, value_name = "ID")]
    player: Option<String>,
    /// The most entries to list.
    #[arg(long, default_value_t = 100)]
    limit: usize,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Audit {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let client = self.ops.client()?;
        let [operator, player] = [self.operator, self.player].map(|text| segment(&text.unwrap_or_default()));
        let mut all = AuditPage::default();
        while all.entries.len() < self.limit {
            let limit = (self.limit - all.entries.len()).min(1_000);
            let cursor = segment(&all.cursor.unwrap_or_default());
            let page: AuditPage = client.get(&format!(
                "/v1/audit?operator={operator}&player={player}&cursor={cursor}&limit={limit}"
            ))?;
            all.entries.extend(page.entries);
            all.cursor = page.cursor;
            if all.cursor.is_none() {
                break;
            }
        }
        if self.ops.json {
            say(pretty(&all));
            return Ok(ExitCode::SUCCESS);
        }
        let rows: Vec<_> = all.entries.into_iter().map(row).collect();
        say(table(
            &["TIME", "OPERATOR", "STATUS", "REQUEST", "PLAYER", "DETAIL"],
            &rows,
        ));
        if all.cursor.is_some() {
            eprintln!("rookery: there are more than {}; raise --limit", self.limit);
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn row(entry: AuditEntry) -> Vec<String> {
    vec![
        time(entry.at),
        entry.operator,
        or_dash(entry.status),
        printable(&format!("{} {}", entry.method, entry.path)),
        or_dash(entry.player),
        or_dash(entry.detail.map(|detail| printable(&Value::Object(detail).to_string()))),
    ]
}
