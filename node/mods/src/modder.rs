//! The state of one modder on this node: a cache of their database rows, and the accounting of what their mods use here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::{Mutex, MutexGuard};
use rookery_base::clock::boot_ms;
use rookery_base::metrics::Metrics;
use rookery_config::{Config, Quota};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::{ModLine, ModderReport};
use rookery_store::{ModRow, ModState, ModderRow, Rejection};
use tokio::sync::Semaphore;

use crate::log::Log;
use crate::meters::{Meter, Rate};
use crate::reach::Grant;

/// The quotas that also have a node-wide total, which all mods share.
pub(crate) const SHARED: [Quota; 3] = [Quota::Cpu, Quota::Traffic, Quota::Operations];

/// The minimum time between two log lines about reaching the same quota.
const TOLD_EVERY_MS: u64 = 10_000;

/// How many function calls of a modder may run at once on a node, each in its own instance. `CALLS_MAX` also counts waiting calls.
const RUNS_MAX: usize = 4;
const CALLS_MAX: usize = 256;

/// The configuration, metrics and fair-share limits that all modders on a node share.
pub(crate) struct Common {
    pub(crate) config: Arc<Config>,
    pub(crate) metrics: Arc<Metrics>,
    /// The current fair-share limit of one modder, for each quota in [`SHARED`].
    pub(crate) levels: [AtomicU64; 3],
}

/// The error for a modder who has reached a quota.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reached {
    pub quota: Quota,
    pub message: String,
}

impl Reached {
    /// Converts this into a refusal with the given error code, and with the quota in its details.
    pub fn refusal(&self, code: ErrorCode) -> Refusal {
        let refusal = Refusal::new(code, self.message.as_str());
        refusal
            .with("reason", self.message.as_str())
            .with("quota", self.quota.as_str())
    }
}

impl From<Reached> for Rejection {
    fn from(reached: Reached) -> Self {
        Self::new("quota", reached.message)
    }
}

pub struct Modder {
    pub(crate) name: String,
    pub(crate) common: Arc<Common>,
    state: Mutex<State>,
    pub runs: Semaphore,
    pub calls: Semaphore,
    /// Held while one of this modder's mods waits for the compiler, so that modders take turns.
    pub compiling: tokio::sync::Mutex<()>,
    /// Held while this modder publishes a mod, since a publication keeps the whole mod in memory.
    pub publishing: tokio::sync::Mutex<()>,
    /// Held while a look-up of a name waits for this modder's quota, so that only one does at a time.
    pub finding: tokio::sync::Mutex<()>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The modder's database row. `None` while this node has not read it.
    pub(crate) row: Option<ModderRow>,
    pub(crate) mods: BTreeMap<String, ModRow>,
    meters: BTreeMap<Quota, Meter>,
    /// The modder's use of each quota in [`SHARED`] during the last second.
    recent: [u64; 3],
    pub(crate) matches: u64,
    pub(crate) memory: u64,
    /// The bytes this node has let each mod write since its storage was last measured. Overwrites can make this an overestimate.
    pub(crate) written: BTreeMap<String, u64>,
    pub(crate) measured_ms: u64,
    /// Whether to remeasure the modder's storage soon, because a write was refused or data was deleted since the last measurement.
    pub(crate) wants_measure: bool,
    /// The number of the modder's queued jobs at the last count, plus those that this node has admitted since.
    pub(crate) jobs: u64,
    pub(crate) jobs_counted_ms: Option<u64>,
    /// How often each quota was reached, and when that was last logged.
    reached: BTreeMap<Quota, (u64, Option<u64>)>,
    pub(crate) log: Log,
}

impl State {
    pub(crate) fn stored(&self) -> u64 {
        self.mods.values().map(|row| row.bytes.stored).sum::<u64>() + self.written.values().sum::<u64>()
    }

    fn recorded(&self) -> u64 {
        self.mods.values().map(|row| row.bytes.recorded).sum()
    }
}

impl Modder {
    pub(crate) fn new(name: &str, common: &Arc<Common>) -> Arc<Self> {
        Arc::new(Self {
            name: name.to_owned(),
            common: Arc::clone(common),
            state: Mutex::default(),
            runs: Semaphore::new(RUNS_MAX),
            calls: Semaphore::new(CALLS_MAX),
            compiling: tokio::sync::Mutex::default(),
            publishing: tokio::sync::Mutex::default(),
            finding: tokio::sync::Mutex::default(),
        })
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn row(&self) -> ModderRow {
        self.state().row.clone().unwrap_or_default()
    }

    /// The rows of this modder's mods. An erased mod is included only if it is suspended.
    pub fn mods(&self) -> Vec<ModRow> {
        self.state().mods.values().cloned().collect()
    }

    pub fn has(&self, grant: Grant) -> bool {
        let state = self.state();
        state
            .row
            .iter()
            .flat_map(|row| &row.grants)
            .any(|given| given == grant.as_str())
    }

    pub fn limit(&self, quota: Quota) -> u64 {
        self.limit_in(&self.state(), quota)
    }

    pub(crate) fn limit_in(&self, state: &State, quota: Quota) -> u64 {
        let own = state.row.as_ref().and_then(|row| row.quotas.get(quota.as_str()));
        own.copied()
            .unwrap_or_else(|| self.common.config.mods.quotas.amount(quota))
    }

    fn rate(&self, state: &State, quota: Quota) -> Rate {
        let shared = SHARED.iter().position(|shared| *shared == quota);
        let level = shared.map_or(u64::MAX, |index| self.common.levels[index].load(Ordering::Relaxed));
        let (period_ms, periods) = match quota {
            Quota::Publishes | Quota::CompileTime => (3_600_000, 1),
            // The end of a match writes for all its players at once, and its start logs.
            Quota::Operations | Quota::LogLines => (1_000, 5),
            _ => (1_000, 1),
        };
        Rate {
            amount: self.limit_in(state, quota).min(level),
            period_ms,
            periods,
        }
    }

    /// Charges `amount` to one of the modder's refilling quotas.
    pub fn charge(&self, quota: Quota, amount: u64) {
        let mut state = self.state();
        let rate = self.rate(&state, quota);
        state.meters.entry(quota).or_default().charge(boot_ms(), rate, amount);
    }

    /// How long the modder's mods must wait until none of `quotas` is overdrawn, and which takes longest. `None` if there is no wait.
    pub fn rest(&self, quotas: &[Quota]) -> Option<(Duration, Reached)> {
        let mut state = self.state();
        let waits = quotas.iter().map(|quota| (self.wait_ms(&mut state, *quota, 0), *quota));
        let (wait_ms, quota) = waits.max().filter(|(wait_ms, _)| *wait_ms > 0)?;
        Some((Duration::from_millis(wait_ms), self.reach_in(&mut state, quota)))
    }

    /// Takes one unit of a refilling quota.
    ///
    /// # Errors
    /// The quota is used up.
    pub fn take(&self, quota: Quota) -> Result<(), Reached> {
        self.take_in(&mut self.state(), quota)
    }

    fn take_in(&self, state: &mut State, quota: Quota) -> Result<(), Reached> {
        if self.wait_ms(state, quota, 1) > 0 {
            return Err(self.reach_in(state, quota));
        }
        let rate = self.rate(state, quota);
        state.meters.entry(quota).or_default().charge(boot_ms(), rate, 1);
        Ok(())
    }

    fn wait_ms(&self, state: &mut State, quota: Quota, amount: u64) -> u64 {
        let rate = self.rate(state, quota);
        state.meters.entry(quota).or_default().wait_ms(boot_ms(), rate, amount)
    }

    /// Records that the modder has reached a quota, writes that to their log, and returns the error.
    pub fn reach(&self, quota: Quota) -> Reached {
        self.reach_in(&mut self.state(), quota)
    }

    pub(crate) fn reach_in(&self, state: &mut State, quota: Quota) -> Reached {
        let (limit, share) = (self.limit_in(state, quota), self.rate(state, quota).amount);
        let unit = match quota {
            Quota::Publishes | Quota::CompileTime => " an hour",
            Quota::Cpu | Quota::Traffic | Quota::Operations | Quota::LogLines => " a second",
            Quota::Matches => " on a node",
            _ => "",
        };
        let mut message = format!(
            "{} has reached the quota `{quota}`: {}{unit}",
            self.name,
            quota.show(limit)
        );
        if share < limit {
            message += &format!(", and {} while other mods are busy", quota.show(share));
        }
        self.tell(state, Reached { quota, message })
    }

    pub(crate) fn tell(&self, state: &mut State, reached: Reached) -> Reached {
        self.common.metrics.mod_quota_reached(reached.quota);
        let (now_ms, (count, told_ms)) = (boot_ms(), state.reached.entry(reached.quota).or_default());
        *count += 1;
        if told_ms.is_none_or(|told_ms| now_ms >= told_ms + TOLD_EVERY_MS) {
            *told_ms = Some(now_ms);
            state.log.add(line("", "", "warn", reached.message.clone()));
        }
        reached
    }

    /// Adds a line that a mod has logged, unless it logs too much.
    pub(crate) fn log(&self, module: &str, source: &str, level: &str, text: String) {
        let mut state = self.state();
        if self.take_in(&mut state, Quota::LogLines).is_ok() {
            state.log.add(line(module, source, level, text));
        }
    }

    /// Counts an error or warning of a mod, and logs it when its text is new or its count has doubled.
    pub(crate) fn trouble(&self, (module, source): (&str, &str), kind: &'static str, count: u64, example: &str) {
        if self.state().log.count(module, kind, count, example) {
            self.log(module, source, "error", format!("{kind}: {example}"));
        }
    }

    /// Whether the modder's quota of recordings has room for another one.
    pub(crate) fn may_record(&self) -> bool {
        let mut state = self.state();
        let has_room = state.recorded() < self.limit_in(&state, Quota::Recordings);
        if !has_room {
            state.wants_measure = true;
            self.reach_in(&mut state, Quota::Recordings);
        }
        has_room
    }

    /// Returns and resets the modder's demand per second for each quota in [`SHARED`], over the elapsed time `within`. A modder who had to
    /// wait counts as demanding their whole quota.
    pub(crate) fn take_demands(&self, within: Duration) -> [u64; 3] {
        let mut state = self.state();
        std::array::from_fn(|index| {
            let quota = SHARED[index];
            let (used, has_waited) = state.meters.get_mut(&quota).map(Meter::take_demand).unwrap_or_default();
            state.recent[index] = (used as f64 / within.as_secs_f64().max(0.1)).ceil() as u64;
            let limit = self.limit_in(&state, quota);
            if has_waited {
                limit
            } else {
                state.recent[index].min(limit)
            }
        })
    }

    /// Reports the modder's use of quotas and their mods' errors, but not their matches. With `after_us`, it instead returns only the log
    /// lines after that time.
    pub fn report(&self, after_us: Option<u64>) -> ModderReport {
        let mut state = self.state();
        if let Some(after_us) = after_us {
            return ModderReport {
                lines: state.log.after(after_us).cloned().collect(),
                ..ModderReport::default()
            };
        }
        let counted: BTreeSet<_> = state
            .mods
            .values()
            .filter(|row| row.state != ModState::Erased)
            .map(|row| &row.name)
            .collect();
        let mut used = vec![
            (Quota::Mods, counted.len() as u64),
            (Quota::Matches, state.matches),
            (Quota::Stored, state.stored()),
            (Quota::Recordings, state.recorded()),
        ];
        used.extend(SHARED.into_iter().zip(state.recent));
        for quota in [Quota::Publishes, Quota::CompileTime] {
            let rate = self.rate(&state, quota);
            used.push((quota, state.meters.entry(quota).or_default().spent(boot_ms(), rate)));
        }
        let reached = state
            .reached
            .iter()
            .map(|(quota, (count, _))| (quota.to_string(), *count));
        ModderReport {
            used: used
                .into_iter()
                .map(|(quota, amount)| (quota.to_string(), amount))
                .collect(),
            reached: reached.collect(),
            trouble: state.log.trouble(),
            ..ModderReport::default()
        }
    }
}

fn line(module: &str, source: &str, level: &str, text: String) -> ModLine {
    ModLine {
        at_us: UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64,
        module: module.to_owned(),
        source: source.to_owned(),
        level: level.to_owned(),
        text,
    }
}
