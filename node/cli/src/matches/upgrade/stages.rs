//! Upgrades matches in stages, for `rookery match upgrade --all` and `rookery deploy --upgrade`. It starts with one match, takes ten times
//! as many in each stage, and checks all upgraded matches after each. Each module has its own stages. The command keeps no state, so it can
//! be run again for the rest.
//!
//! Invariant: it succeeds only if the database has no live match of another version, except sleeping matches that will be upgraded when
//! they wake.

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

/// How many matches are upgraded concurrently. That many may fail before the first failure is known.
const AT_ONCE: usize = 8;

/// How often the upgrade of a match that is starting or moving is attempted, with `AGAIN_AFTER` between attempts.
const TRIES: u32 = 10;
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// The pause between two lines of progress within a stage.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// How long to wait for unreachable matches. A frozen node is declared dead within this time, and its matches move to other nodes.
const REACHED_WITHIN: Duration = Duration::from_secs(15);

/// The most rounds of upgrading matches that appeared meanwhile, since a setting may keep starting matches with another version.
const ROUNDS_MAX: u32 = 5;

/// The most distinct warnings that are printed. The `--json` output has all of them.
const WARNINGS_PRINTED_MAX: usize = 20;

/// The upgrade options of `rookery deploy`: the defaults of `rookery match upgrade`, with the routes that the public port also serves.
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

/// The result of a staged upgrade: which matches were upgraded, failed or left as they were.
#[derive(Serialize)]
pub(crate) struct Outcome {
    upgraded: Vec<MatchId>,
    failed: Vec<Value>,
    ended: usize,
    left: usize,
    /// The matches that are still on an older version and could not be asked to upgrade, up to 1,000 of each module.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unreached: Vec<LeftMatch>,
    /// The number of sleeping matches that will be upgraded when they wake.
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

    /// Whether all matches that could not be upgraded are stuck, so that running the command again would not help.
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

/// The state of one staged upgrade of many matches.
struct Rollout<'a> {
    options: Options,
    client: &'a OpsClient,
    /// Matches that got their new version, and have not failed since.
    upgraded: Vec<MatchId>,
    /// Matches that ended before they could be upgraded.
    ended: BTreeSet<MatchId>,
    left: usize,
    unreached: Vec<LeftMatch>,
    /// The error of each parked or sleeping match that refused the upgrade. It shows no fault in the new version, so the rollout goes on.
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

/// Selects the target version for each module's matches. The choice is fixed here, even if more is published during the upgrade.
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

    /// Upgrades a module's matches in rounds, until the database lists no more that can be upgraded. Sleeping matches are marked for an
    /// upgrade once the running ones have shown that the version works.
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

    /// Upgrades `matches` in growing stages, and stops after too many failures. Returns how many were not attempted.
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

    /// Upgrades a group of matches concurrently. Returns those that were upgraded, each with the number of an event from before the
    /// upgrade. `check` sets that number to `None` once the match is over or has failed.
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

    /// Marks the module's sleeping matches to be upgraded when they wake. The response also lists the other matches that the database still
    /// shows on another version.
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

/// Describes any failure of the match under `version` after the event `after_event`. `None` if there was none.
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
