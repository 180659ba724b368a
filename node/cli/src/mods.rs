//! The commands `rookery mod …`, with which operators and modders manage mods. The token determines which of the two is asking.

mod report;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::{Args, Subcommand};
use rookery_admin::ops::mods::view::{
    ApprovalRequest, ModLog, ModPublished, ModderDetail, ModdersPage, Removal, Suspended, SuspensionRequest,
    TermsRequest,
};
use rookery_protocol::MatchId;
use rookery_protocol::mods::{modder_of, prefixed};
use rookery_tools::console::say;
use rookery_tools::deploy::printable;
use rookery_tools::operator::{OpsClient, OpsOptions, inert, pretty, segment};
use serde::Serialize;
use serde_json::Value;

use super::compiling::with_progress;
use crate::partial;

/// How often a followed log is polled. Each poll overlaps the last by `OVERLAP_US`, because the nodes' clocks differ.
const FOLLOW_EVERY: Duration = Duration::from_secs(1);
const OVERLAP_US: u64 = 5_000_000;

/// Removing a mod fails after this many requests that each waited 15 s for its matches to end.
const WAITS_MAX: u32 = 4;

/// See and manage mods: all of them as an operator, or your own with a modder's token.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery mod list\n  rookery mod logs --follow")]
pub(super) struct Mod {
    #[command(subcommand)]
    command: ModCommand,
}

#[derive(Debug, Subcommand)]
enum ModCommand {
    /// List the mods.
    #[command(after_help = "Example:\n  rookery mod list")]
    List(OpsOptions),
    /// Show a modder's mods, matches, errors and warnings, grants and use of quotas.
    #[command(after_help = "Example:\n  rookery mod status")]
    Status(Whose),
    /// Print what a modder's matches and functions have logged, with their failures and the quotas that were reached.
    #[command(after_help = "Example:\n  rookery mod logs --follow")]
    Logs(Logs),
    /// For a modder: remove one of your mods. Its matches end, and its data stays for a later version.
    #[command(after_help = "Example:\n  rookery mod remove ctf")]
    Remove(Named),
    /// Remove a mod, or as an operator all mods of a modder, and delete their data for good.
    #[command(after_help = "Example:\n  rookery mod erase ana.ctf")]
    Erase(Named),
    /// For a modder with the grant `recordings`: download the recording of a match, for `rookery match replay`.
    #[command(after_help = "Example:\n  rookery mod recording 01jqz3v5y8w2k7m4n6p9r0s1t2 --out match.rec")]
    Recording(Recording),
    /// For an operator: stop a mod, or a modder with all their mods. Matches end within seconds, and jobs are deleted.
    #[command(after_help = "Example:\n  rookery mod suspend ana --reason spam")]
    Suspend(Suspend),
    /// For an operator: let a suspended mod or modder run again.
    #[command(after_help = "Example:\n  rookery mod resume ana")]
    Resume(Named),
    /// For an operator: approve a mod for the players' list, where `mods.approval` is set.
    #[command(after_help = "Example:\n  rookery mod approve ana.ctf")]
    Approve(Approve),
    /// For an operator: change a modder's grants and quotas.
    #[command(after_help = "Example:\n  rookery mod set ana --grant content,notify --quota matches=50,stored=256MiB")]
    Set(Set),
}

#[derive(Debug, Args)]
struct Whose {
    /// A modder, or one mod. With a modder's token it may be left out.
    name: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Logs {
    #[command(flatten)]
    whose: Whose,
    /// Keep printing new lines.
    #[arg(long, short)]
    follow: bool,
}

#[derive(Debug, Args)]
struct Named {
    /// MODDER.NAME or MODDER. With a modder's token, the mod's own name will do.
    name: String,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Recording {
    /// The match's id.
    id: String,
    /// Where the recording goes.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Suspend {
    #[command(flatten)]
    named: Named,
    /// The reason, which the modder is shown.
    #[arg(long)]
    reason: Option<String>,
}

#[derive(Debug, Args)]
struct Approve {
    #[command(flatten)]
    named: Named,
    /// Take the approval back.
    #[arg(long)]
    undo: bool,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("terms").required(true).multiple(true)))]
struct Set {
    #[command(flatten)]
    named: Named,
    /// Grants to give, with commas: content, chat, relations, relate, notify, mail, recordings, audience, durability.
    #[arg(long, value_name = "GRANTS", value_delimiter = ',', group = "terms")]
    grant: Vec<String>,
    /// Grants to take away.
    #[arg(long, value_name = "GRANTS", value_delimiter = ',', group = "terms")]
    revoke: Vec<String>,
    /// Quotas to set, with commas: keys of `mods.quotas` with their amounts. The amount `default` restores the configured one.
    #[arg(long, value_name = "KEY=AMOUNT", value_delimiter = ',', value_parser = key_and_amount, group = "terms")]
    quota: Vec<(String, Option<String>)>,
}

fn key_and_amount(text: &str) -> Result<(String, Option<String>), &'static str> {
    let (key, amount) = text.split_once('=').ok_or("write KEY=AMOUNT, such as matches=50")?;
    let amount = Some(amount.trim()).filter(|amount| !amount.eq_ignore_ascii_case("default"));
    Ok((key.to_owned(), amount.map(str::to_owned)))
}

impl Mod {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            ModCommand::List(ops) => list(&ops)?,
            ModCommand::Status(whose) => {
                let detail: ModderDetail = whose.ops.client()?.get(&whose.path()?)?;
                partial::warn_of(
                    &detail.unanswered,
                    "matches, trouble and use of quotas there are missing",
                );
                say(if whose.ops.json {
                    pretty(&detail)
                } else {
                    report::detail(&detail)
                });
            }
            ModCommand::Logs(logs) => logs.run()?,
            ModCommand::Remove(Named { name, ops }) => remove(&ops, &name, false)?,
            ModCommand::Erase(Named { name, ops }) => remove(&ops, &name, true)?,
            ModCommand::Recording(Recording { id, out, ops }) => {
                let file = ops
                    .client()?
                    .get_bytes(&format!("/v1/mod/matches/{}/recording", segment(&id)))?;
                rookery_platform::ownership::write_private(&out, &file)
                    .with_context(|| format!("cannot write {}", out.display()))?;
                say(out.display());
            }
            ModCommand::Suspend(Suspend { named, reason }) => {
                let request = SuspensionRequest {
                    suspended: true,
                    reason,
                };
                let Suspended { left } =
                    serde_json::from_value(named.change("suspension", request, "is suspended")?)?;
                ensure!(left.is_empty(), not_ended(&left));
            }
            ModCommand::Resume(named) => {
                let request = SuspensionRequest {
                    suspended: false,
                    reason: None,
                };
                named.change("suspension", request, "is no longer suspended")?;
            }
            ModCommand::Approve(Approve { named, undo }) => {
                named.change(
                    "approval",
                    ApprovalRequest { approved: !undo },
                    if undo { "is not approved" } else { "is approved" },
                )?;
            }
            ModCommand::Set(Set {
                named,
                grant,
                revoke,
                quota,
            }) => {
                let grants = grant
                    .into_iter()
                    .map(|grant| (grant, true))
                    .chain(revoke.into_iter().map(|grant| (grant, false)));
                let terms = TermsRequest {
                    grants: grants.collect(),
                    quotas: quota.into_iter().collect(),
                };
                named.change(
                    "terms",
                    terms,
                    "has the new terms; running matches keep their memory and the limit of their calls",
                )?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Whose {
    fn path(&self) -> anyhow::Result<String> {
        match &self.name {
            _ if self.ops.client()?.is_modder() => Ok("/v1/mod".into()),
            Some(name) => Ok(format!("/v1/mods/{}", segment(name))),
            None => bail!("name a modder, or give a modder's token with --token or ROOKERY_OPS_TOKEN"),
        }
    }
}

impl Named {
    fn change(&self, what: &str, request: impl Serialize, outcome: &str) -> anyhow::Result<Value> {
        let answer: Value = self
            .ops
            .client()?
            .post(&format!("/v1/mods/{}/{what}", segment(&self.name)), request)?;
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{} {outcome}", self.name.trim())
        });
        Ok(answer)
    }
}

impl Logs {
    fn run(self) -> anyhow::Result<()> {
        let (client, path) = (self.whose.ops.client()?, self.whose.path()?);
        let name = self.whose.name.as_deref().map(|name| name.trim().to_ascii_lowercase());
        // A line without a module concerns them all.
        let is_wanted = |module: &str| match (modder_of(module), &name) {
            (Some(modder), Some(name)) => name == modder || prefixed(modder, name) == module,
            (None, _) | (_, None) => true,
        };
        let (mut after_us, mut printed) = (0, VecDeque::new());
        let mut unanswered = Vec::new();
        loop {
            let lines = match client.get::<ModLog>(&format!("{path}/log?after_us={after_us}")) {
                Ok(log) => {
                    if std::mem::replace(&mut unanswered, log.unanswered) != unanswered {
                        partial::warn_of(&unanswered, "lines that were logged there are missing");
                    }
                    log.lines
                }
                Err(error) if self.follow && after_us > 0 && error.is_temporary() => {
                    eprintln!("warning: {error}");
                    Vec::new()
                }
                Err(error) => return Err(error.into()),
            };
            if lines.is_empty() && unanswered.is_empty() && !self.follow && !self.whose.ops.json {
                eprintln!("nothing was logged since the nodes started");
            }
            for line in lines.into_iter().filter(|line| is_wanted(&line.module)) {
                if !printed.contains(&line) {
                    say(if self.whose.ops.json {
                        inert(&serde_json::to_string(&line)?)
                    } else {
                        report::line(&line)
                    });
                    after_us = after_us.max(line.at_us.saturating_sub(OVERLAP_US));
                    printed.push_back(line);
                }
            }
            if !self.follow {
                return Ok(());
            }
            printed.retain(|line| line.at_us > after_us);
            std::thread::sleep(FOLLOW_EVERY);
        }
    }
}

pub(super) fn list(ops: &OpsOptions) -> anyhow::Result<()> {
    let client = ops.client()?;
    let all = match client.is_modder() {
        true => client.get("/v1/mod").map(|own: ModderDetail| ModdersPage {
            modders: vec![own.view],
            needs_approval: own.needs_approval,
            cursor: None,
        })?,
        false => {
            let mut all: ModdersPage = client.get("/v1/mods")?;
            while let Some(cursor) = all.cursor.take() {
                let page: ModdersPage = client.get(&format!("/v1/mods?cursor={}", segment(&cursor)))?;
                all.modders.extend(page.modders);
                all.cursor = page.cursor;
            }
            all
        }
    };
    say(if ops.json {
        pretty(&all)
    } else {
        report::mods(&all.modders, all.needs_approval)
    });
    Ok(())
}

pub(super) fn remove(ops: &OpsOptions, name: &str, erases: bool) -> anyhow::Result<()> {
    let client = ops.client()?;
    let path = match client.is_modder() {
        true => format!("/v1/mod/modules/{}?erase={erases}", segment(name)),
        false if erases => format!("/v1/mods/{}", segment(name)),
        false => bail!(
            "only its modder removes a mod and keeps its data; an operator has `rookery mod suspend` and `rookery mod erase`"
        ),
    };
    let mut waits = 0;
    loop {
        let removal: Removal = client.delete(&path)?;
        waits += u32::from(!removal.left.is_empty());
        ensure!(waits < WAITS_MAX, not_ended(&removal.left));
        if !removal.more {
            let data = if erases { "deleted" } else { "kept" };
            say(if ops.json {
                pretty(&removal)
            } else {
                format!("{} is removed, and its data is {data}", name.trim())
            });
            return Ok(());
        }
        eprintln!("still waiting for its matches to end, or deleting its data…");
    }
}

fn not_ended(left: &[MatchId]) -> String {
    format!(
        "no new match starts, but these have not ended: {}. They end when their nodes answer or count as dead, or by an operator's \
         `rookery match end`; then run this again",
        partial::named(left)
    )
}

/// Publishes a component with a modder's token, and prints the warnings.
pub(super) fn publish(client: &OpsClient, component: &[u8], upgrades: bool) -> anyhow::Result<ModPublished> {
    let path = format!("/v1/mod/modules?upgrade={upgrades}");
    let published: ModPublished = with_progress(component, || client.put_bytes(&path, component))?;
    for warning in published
        .warnings
        .iter()
        .chain(published.not_upgraded.iter().take(partial::NAMED_MAX))
    {
        eprintln!("warning: {}", printable(warning));
    }
    Ok(published)
}
