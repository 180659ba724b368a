//! `rookery match upgrade --all` and `rookery deploy --upgrade`: upgrades one match, then ten times as many in each stage, and looks
//! at all of them after each. A module has stages of its own. The command keeps no state, so it can be run again for the rest.
//!
//! Invariant: it succeeds only if the database has no live match of another version, except sleepers that get this one when they wake.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::bail;
use rookery_admin::ops::view::{LeftMatch, UpgradeSleepingRequest, UpgradingSleeping};
use rookery_admin::ops::view::{MatchView, ModuleView, ModulesView, UpgradeRequest, Upgraded};
use rookery_protocol::peer::UpgradeState;
use rookery_protocol::{Digest, ErrorCode, MatchId};
use rookery_releases::wire::ModuleChange;
use rookery_tools::console::say;
use rookery_tools::deploy::{printable, retried};
use rookery_tools::operator::{OpsClient, OpsError, pretty};
use serde::Serialize;
use serde_json::{Value, json};

use super::{Upgrade, describe, short, warn};
use crate::matches::{MATCHES, fetch};
use crate::partial::NAMED_MAX;

/// Matches that are upgraded at the same time. So many may fail before the first failure is known.
const AT_ONCE: usize = 8;

/// A match that is starting or being moved is asked so often, with this pause.
const TRIES: u32 = 10;
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// The pause between two lines of progress within a stage.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// How long matches are waited for that cannot be asked. A node that stands still counts as dead before, and its matches move on.
const REACHED_WITHIN: Duration = Duration::from_secs(15);

/// How often further matches are upgraded that have appeared meanwhile. Some setting may go on starting them under another version.
const ROUNDS_MAX: u32 = 5;

/// The different warnings that are printed. The answer of `--json` has all.
const WARNINGS_PRINTED_MAX: usize = 20;

/// The options of a deploy: the defaults of `rookery match upgrade`, on the routes that the public port has too.
const OF_RELEASES: Options = Options {
    route: "/v1/releases/matches",
    sleeping_route: "/v1/releases/sleeping/upgrade",
    wait: Duration::from_secs(5),
    max_failures: 0,
    force: false,
};

struct Options {
    route: &'static str,
    sleeping_route: &'static str,
    wait: Duration,
    max_failures: usize,
    force: bool,
}

/// The version that the matches of a module are to run.
struct Target {
    name: String,
    digest: Digest,
    title: String,
}

/// What became of the matches.
#[derive(Serialize)]
pub(crate) struct Outcome {
    upgraded: Vec<MatchId>,
    failed: Vec<Value>,
    ended: usize,
    left: usize,
    /// The matches that are still on an older version and could not be asked to upgrade, up to 1,000 of each module.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unreached: Vec<LeftMatch>,
    /// How many are upgraded when they wake.
    sleeping: u64,
    /// The matches that logged warnings during their upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warned: Vec<Value>,
}

impl Outcome {
    pub(crate) fn is_ok(&self) -> bool {
        self.failed.is_empty() && self.left == 0
    }

    pub(crate) fn has_failures(&self) -> bool {
        !self.failed.is_empty()
    }

    /// Whether the matches that are left would be left by another run, too.
    pub(crate) fn is_stuck(&self) -> bool {
        !self.unreached.is_empty() && self.unreached.iter().all(|left| left.stuck)
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (upgraded, failed, ended, left) = (self.upgraded.len(), self.failed.len(), self.ended, self.left);
        write!(
            f,
            "{upgraded} matches upgraded, {failed} failed, {ended} over before their turn, {left} left as they are"
        )?;
        if self.sleeping > 0 {
            write!(f, "; {} sleep, and are upgraded when they wake", self.sleeping)?;
        }
        match self.warned.len() {
            0 => Ok(()),
            warned => write!(f, "; {warned} with warnings"),
        }
    }
}

/// One run of the command.
struct Rollout<'a> {
    options: Options,
    client: &'a OpsClient,
    /// Matches that got their new version, and have not failed since.
    upgraded: Vec<MatchId>,
    /// Matches that were over before their turn.
    ended: BTreeSet<MatchId>,
    left: usize,
    unreached: Vec<LeftMatch>,
    /// Why matches that run nowhere were not upgraded. That says nothing about the version, so it stops no other match.
    refused_at_rest: BTreeMap<MatchId, String>,
    sleeping: u64,
    failed: BTreeMap<MatchId, String>,
    warned: Vec<Value>,
    /// The warnings that were printed. Most matches of a module have the same ones.
    printed: BTreeSet<String>,
}

pub(super) fn run(command: &Upgrade) -> anyhow::Result<ExitCode> {
    let client = command.ops.client()?;
    let ModulesView { modules, .. } = client.get("/v1/modules")?;
    let targets = targets(&modules, command.module.as_deref(), command.to.as_deref())?;
    let targets = targets.into_iter().map(|module| Target {
        name: module.name.clone(),
        digest: module.digest,
        title: format!("{} {} {}", module.name, module.version, short(&module.digest)),
    });
    let options = Options {
        route: MATCHES,
        sleeping_route: "/v1/sleeping/upgrade",
        wait: command.wait,
        max_failures: command.max_failures,
        force: command.force,
    };
    let outcome = roll_out(&client, options, targets)?;
    say(if command.ops.json {
        pretty(&outcome)
    } else {
        outcome.to_string()
    });
    if outcome.failed.len() > command.max_failures {
        eprintln!(
            "rookery: stopped at a failure. Publish a mended version, or go back with `rookery module rollback NAME`, and run this \
             again; --max-failures passes over some"
        );
    } else if outcome.is_stuck() {
        eprintln!("rookery: not all matches are upgraded; the lines above say what they need, and then run this again");
    } else if outcome.left > 0 {
        eprintln!("rookery: not all matches are upgraded; run this again for the rest");
    }
    Ok(if outcome.is_ok() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Upgrades the matches of the active release's modules.
pub(crate) fn upgrade_to_release(client: &OpsClient, modules: &[ModuleChange]) -> anyhow::Result<Outcome> {
    let targets = modules.iter().map(|module| Target {
        name: module.name.clone(),
        digest: module.digest,
        title: format!("{} {}", module.name, short(&module.digest)),
    });
    roll_out(client, OF_RELEASES, targets)
}

fn roll_out(client: &OpsClient, options: Options, targets: impl Iterator<Item = Target>) -> anyhow::Result<Outcome> {
    let mut rollout = Rollout {
        options,
        client,
        upgraded: Vec::new(),
        ended: BTreeSet::new(),
        left: 0,
        unreached: Vec::new(),
        refused_at_rest: BTreeMap::new(),
        sleeping: 0,
        failed: BTreeMap::new(),
        warned: Vec::new(),
        printed: BTreeSet::new(),
    };
    for target in targets {
        rollout.finish_module(&target)?;
    }
    for LeftMatch { id, why, .. } in rollout.unreached.iter().take(NAMED_MAX) {
        eprintln!(
            "match {id} keeps its version: {}",
            printable(why.as_deref().unwrap_or_default())
        );
    }
    let failed = rollout.failed.iter().map(|(id, why)| json!({"match": id, "why": why}));
    Ok(Outcome {
        upgraded: rollout.upgraded,
        failed: failed.collect(),
        ended: rollout.ended.len(),
        left: rollout.left,
        unreached: rollout.unreached,
        sleeping: rollout.sleeping,
        warned: rollout.warned,
    })
}

/// The version that the matches of each module are to run. It is fixed here, whatever is published meanwhile.
fn targets<'a>(modules: &'a [ModuleView], name: Option<&str>, to: Option<&str>) -> anyhow::Result<Vec<&'a ModuleView>> {
    let is_meant = |module: &&ModuleView| {
        let is_version = to.map(str::trim).map_or(module.newest, |to| {
            module.version == to || to.len() >= 6 && module.digest.to_string().starts_with(&to.to_ascii_lowercase())
        });
        is_version && name.is_none_or(|name| name == module.name)
    };
    let targets: Vec<&ModuleView> = modules.iter().filter(is_meant).collect();
    match (targets.len(), to, name) {
        (0, Some(to), _) => bail!("no such version is published: {to}; see `rookery module list`"),
        (0, None, Some(name)) => bail!("no module {name} is published; see `rookery module list`"),
        (count @ 2.., Some(to), _) => bail!("{count} versions fit {to}: name one by its digest"),
        _ => Ok(targets),
    }
}

impl Rollout<'_> {
    fn has_stopped(&self) -> bool {
        self.failed.len() > self.options.max_failures
    }

    /// Upgrades a module's matches in rounds, until the rows have none that can be asked. Sleepers get the order once the others have
    /// shown the version to work.
    fn finish_module(&mut self, target: &Target) -> anyhow::Result<()> {
        let (mut asked, mut rounds, mut since) = (BTreeSet::<MatchId>::new(), 0, Instant::now());
        let mut rows: Option<UpgradingSleeping> = None;
        loop {
            let mut live = self.live(target)?;
            live.retain(|view| view.digest != target.digest && !asked.contains(&view.id));
            // A sleeper that is waking is listed with its old version for a moment. The rows leave it out.
            if let Some(rows) = rows.as_ref().filter(|rows| rows.behind == rows.left.len() as u64) {
                live.retain(|view| rows.left.iter().any(|left| left.id == view.id));
            }
            // No node lists a match that is starting or moving, or has fallen asleep since.
            let listed = BTreeSet::from_iter(live.iter().map(|view| view.id));
            let askable = rows
                .iter()
                .flat_map(|rows| &rows.left)
                .filter(|left| left.why.is_none());
            let askable = BTreeSet::from_iter(askable.map(|left| left.id));
            for id in askable
                .iter()
                .filter(|id| !listed.contains(*id) && !asked.contains(*id))
            {
                live.push(self.view(*id)?);
            }
            let is_due = |view: &&MatchView| match &*view.status {
                "parked" => askable.contains(&view.id),
                _ => view.waits.as_deref() != Some("owner"),
            };
            let (mut behind, unreached): (Vec<&MatchView>, Vec<&MatchView>) = live.iter().partition(is_due);
            // The first stages risk the fewest players, but need some: a match without any shows little.
            behind.sort_by_key(|view| (view.players == 0, view.players));
            asked.extend(behind.iter().map(|view| view.id));
            let unasked = self.upgrade_module(target, &behind)?;
            if self.has_stopped() {
                self.left += unasked + unreached.len();
                return Ok(());
            }
            if !behind.is_empty() {
                (rounds, since) = (rounds + 1, Instant::now());
            }
            let is_first = rows.is_none();
            let now = rows.insert(self.order_sleeping(target)?);
            let mut left = now.left.clone();
            left.retain(|left| !self.failed.contains_key(&left.id) && !self.ended.contains(&left.id));
            for left in &mut left {
                if let Some(why) = self.refused_at_rest.get(&left.id) {
                    (left.why, left.stuck) = (Some(why.clone()), true);
                }
            }
            let unlisted = (now.behind as usize).saturating_sub(now.left.len());
            let is_done = left.iter().all(|left| left.stuck) && (unlisted == 0 || behind.is_empty());
            if is_done || rounds >= ROUNDS_MAX || since.elapsed() >= REACHED_WITHIN {
                self.sleeping += now.matches;
                self.left += left.len() + unlisted;
                self.note_left(left, &asked, &unreached);
                return Ok(());
            }
            if behind.is_empty() {
                if is_first {
                    eprintln!(
                        "{}: waiting for {} matches that cannot be asked now",
                        target.title,
                        left.len() + unlisted
                    );
                }
                std::thread::sleep(AGAIN_AFTER);
            }
        }
    }

    /// Notes why each of these matches still has another version.
    fn note_left(&mut self, left: Vec<LeftMatch>, asked: &BTreeSet<MatchId>, unreached: &[&MatchView]) {
        for LeftMatch { id, why, stuck } in left {
            self.upgraded.retain(|upgraded| *upgraded != id);
            let why = why.unwrap_or_else(|| match unreached.iter().find(|view| view.id == id) {
                Some(view) => format!("its node {} does not answer; see `rookery status`", view.owner),
                None if asked.contains(&id) => "it was upgraded, and has returned; see `rookery match show`".into(),
                None => "it has started meanwhile; a queue, a zone or a client may name its version".into(),
            });
            self.unreached.push(LeftMatch {
                id,
                why: Some(why),
                stuck,
            });
        }
    }

    /// Returns how many matches were not asked.
    fn upgrade_module(&mut self, target: &Target, matches: &[&MatchView]) -> anyhow::Result<usize> {
        let (mut asked, mut stage_len, total) = (0, 1_usize, matches.len());
        let mut watched = Vec::new();
        let title = &target.title;
        while asked < total && !self.has_stopped() {
            let mut told = Instant::now();
            for group in matches[asked..total.min(asked + stage_len)].chunks(AT_ONCE) {
                if self.has_stopped() {
                    break;
                }
                watched.extend(self.upgrade_group(group, target.digest)?);
                asked += group.len();
                if told.elapsed() >= PROGRESS_EVERY {
                    eprintln!("{title}: {asked} of {total} matches");
                    told = Instant::now();
                }
            }
            if !self.has_stopped() {
                let wait = humantime::format_duration(self.options.wait);
                eprintln!("{title}: {asked} of {total} matches; watching them for {wait}");
                std::thread::sleep(self.options.wait);
            }
            self.check(target, &mut watched)?;
            stage_len = stage_len.saturating_mul(10);
        }
        self.upgraded.extend(
            watched
                .iter()
                .map(|(id, _)| *id)
                .filter(|id| !self.failed.contains_key(id)),
        );
        Ok(total - asked)
    }

    /// Returns the matches that were upgraded, each with an event that came before that; none once it is over.
    fn upgrade_group(&mut self, group: &[&MatchView], to: Digest) -> anyhow::Result<Vec<(MatchId, Option<u64>)>> {
        let answers: Vec<_> = std::thread::scope(|scope| {
            let asking = group.iter().map(|view| scope.spawn(|| self.upgrade_one(view.id, to)));
            let asking: Vec<_> = asking.collect();
            asking
                .into_iter()
                .map(|thread| thread.join().expect("a request does not panic"))
                .collect()
        });
        let mut upgraded = Vec::new();
        for (view, answer) in group.iter().zip(answers) {
            match answer {
                Ok(answer) => {
                    self.note_warnings(view, &answer.warnings);
                    upgraded.push((view.id, Some(view.usage.as_ref().map_or(0, |usage| usage.events))));
                }
                Err(OpsError::Refused(refusal)) if refusal.code == ErrorCode::MatchClosed => {
                    if let Ok(now) = self.view(view.id) {
                        warn_if_lost(&now);
                    }
                    self.ended.insert(view.id);
                }
                Err(OpsError::Refused(_)) if self.view(view.id)?.status == "ended" => _ = self.ended.insert(view.id),
                Err(error @ OpsError::Refused(_)) if ["parked", "sleeping"].contains(&&*view.status) => {
                    self.refused_at_rest
                        .insert(view.id, error.to_string().replace("\n ", ""));
                }
                Err(error @ OpsError::Refused(_)) => self.fail(view.id, error.to_string()),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(upgraded)
    }

    fn upgrade_one(&self, id: MatchId, to: Digest) -> Result<Upgraded, OpsError> {
        let request = UpgradeRequest {
            to: Some(to.to_string()),
            force: self.options.force,
        };
        let ask = || {
            self.client
                .post(&format!("{}/{id}/upgrade", self.options.route), &request)
        };
        for _ in 1..TRIES {
            match ask() {
                Err(OpsError::Refused(refusal)) if refusal.code == ErrorCode::Unavailable => {
                    std::thread::sleep(AGAIN_AFTER)
                }
                answer => return answer,
            }
        }
        ask()
    }

    /// Has the sleepers upgraded when they wake. The answer has what the rows say of the other matches.
    fn order_sleeping(&self, target: &Target) -> Result<UpgradingSleeping, OpsError> {
        let request = UpgradeSleepingRequest {
            module: target.name.clone(),
            to: target.digest,
            force: self.options.force,
        };
        retried(|| self.client.upgrade_sleeping(self.options.sleeping_route, &request))
    }

    fn live(&self, target: &Target) -> Result<Vec<MatchView>, OpsError> {
        Ok(retried(|| {
            fetch(
                self.client,
                self.options.route,
                (Some(&target.name), Some("none")),
                usize::MAX,
            )
        })?
        .matches)
    }

    fn view(&self, id: MatchId) -> Result<MatchView, OpsError> {
        retried(|| self.client.get(&format!("{}/{id}", self.options.route)))
    }

    /// Finds the matches that have failed since their upgrade.
    fn check(&mut self, target: &Target, watched: &mut [(MatchId, Option<u64>)]) -> anyhow::Result<()> {
        let live = self.live(target)?;
        let mut live: BTreeMap<MatchId, MatchView> = live.into_iter().map(|view| (view.id, view)).collect();
        for (id, since) in watched {
            let Some(event) = *since else { continue };
            let view = live.remove(id).map_or_else(|| self.view(*id), Ok)?;
            warn_if_lost(&view);
            let fault = fault(&view, target.digest, event);
            if fault.is_some() || view.record.is_some() {
                *since = None;
            }
            if let Some(why) = fault {
                self.fail(*id, why);
            }
        }
        Ok(())
    }

    fn note_warnings(&mut self, view: &MatchView, warnings: &[String]) {
        for warning in warnings {
            if self.printed.len() < WARNINGS_PRINTED_MAX && self.printed.insert(warning.clone()) {
                warn(&view.name.clone().unwrap_or_else(|| view.id.to_string()), warning);
            }
        }
        if !warnings.is_empty() {
            self.warned.push(json!({"match": view.id, "warnings": warnings}));
        }
    }

    fn fail(&mut self, id: MatchId, why: String) {
        eprintln!("match {id}: {why}");
        self.failed.insert(id, why);
    }
}

fn warn_if_lost(view: &MatchView) {
    if view.status == "lost" {
        eprintln!("warning: match {} was lost with its node {}", view.id, view.owner);
    }
}

/// What has gone wrong with a match under this version, after this event.
fn fault(view: &MatchView, version: Digest, after_event: u64) -> Option<String> {
    let mut failures = view.failures.iter().rev();
    let failure = failures.find(|failure| failure.digest == version && failure.event > after_event);
    let failure = failure.map(|failure| format!("{} failed: {}, {}", failure.call, failure.kind, failure.message));
    let upgrade = view.upgrade.as_ref();
    let upgrade = upgrade.filter(|last| matches!(last.state, UpgradeState::Returned | UpgradeState::Stuck));
    let end =
        (view.status == "failed").then(|| format!("it has failed for good: {}", view.reason.as_deref().unwrap_or("?")));
    let faults: Vec<String> = [failure, upgrade.map(|last| format!("upgrade {}", describe(last))), end]
        .into_iter()
        .flatten()
        .collect();
    (!faults.is_empty()).then(|| faults.join("; "))
}
