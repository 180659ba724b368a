//! Judges the figures of a trial: whether the players were served, and if not, which resource ran out.
//!
//! It does no IO. An overload has many symptoms at once, so causes are checked in order: first those that are certain, then an overloaded
//! generator, and last the symptoms that an overloaded generator or machine could have caused.

#![deny(clippy::disallowed_methods)]

#[cfg(test)]
mod tests;

use std::time::Duration;

use serde::Serialize;

use super::crowd::{Errors, printable};
use super::figures::{Figures, NodeFigures};
use super::requests::Outcomes;
use super::trouble::Trouble;

/// A node counts as full at this CPU utilization. Above it, the node constantly pauses between reads and has no reserve.
const CPU_FULL: f64 = 0.9;

/// The node's own rule (`node/hosting/src/capacity.rs`): it takes no new matches above a share of what it plans with.
const MEMORY_FULL: f64 = 0.8;
const UNPLANNED_BYTES: u64 = 32 << 20;

/// The CPU load at which the generator's machine counts as full and slows all its programs. `MACHINE_MEMORY_FULL` is for memory.
const MACHINE_FULL: f64 = 0.85;
const MACHINE_MEMORY_FULL: f64 = 0.95;

/// The share of players who may be offline or have a request fail in a passing trial. `SKIPPED_MAX` is that of skipped ticks.
const FAILED_MAX: f64 = 0.01;
const SKIPPED_MAX: f64 = 0.02;

/// The share of the requests of each kind that may fail, and that may be slow: `--slow` bounds the 99th percentile.
const MISSED_MAX: f64 = 0.01;

/// The share of their time for which bots must have the seats that they ask for. The rest allows for the pauses between matches.
const SEATED_MIN: f64 = 2.0 / 3.0;

/// The share of the bots' inputs that nodes may drop in a passing trial.
const DROPPED_MAX: f64 = 0.001;

/// The error codes that indicate a limit in the configuration or the manifest, each with the name of that limit.
const LIMITS: [(&str, &str); 4] = [
    ("match.full", "the manifest's maxPlayers"),
    (
        "match.too_many",
        "limits.matches_per_session or limits.created_per_player",
    ),
    ("queue.full", "the queue's max_waiting"),
    ("rate_limited", "a rate in [limits]"),
];

/// The time limits that the 99th percentiles of a trial must stay within.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// The limit on how late ticks and the bots' timers may run.
    pub late: Duration,
    /// The limit on the latency of answers to bots, and of database operations.
    pub slow: Duration,
    /// The limit on how long a bot waits for a seat.
    pub wait: Duration,
}

/// The resource or tolerance that ran out in a failed trial.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Resource {
    Processors,
    Ticks,
    Memory,
    Database,
    Limit,
    OpenFiles,
    Seats,
    Inputs,
    Answers,
    Failures,
    Generator,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Shortage {
    pub(super) ran_out: Resource,
    /// The evidence that the resource ran out, and advice on what to do.
    pub(super) why: String,
    /// Whether players or their inputs were turned away for a reason that another trial would meet again.
    #[serde(skip)]
    pub(super) is_hard: bool,
}

impl Resource {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Processors => "a node's processors",
            Self::Ticks => "time for ticks",
            Self::Memory => "a node's memory",
            Self::Database => "the database",
            Self::Limit => "a configured limit",
            Self::OpenFiles => "a node's open files",
            Self::Seats => "seats",
            Self::Inputs => "the tolerance for dropped inputs",
            Self::Answers => "time for answers",
            Self::Failures => "the tolerance for failures",
            Self::Generator => "the load generator",
        }
    }

    fn because(self, why: String) -> Shortage {
        Shortage {
            ran_out: self,
            why,
            is_hard: false,
        }
    }
}

/// Returns the resource that ran out in a trial with this many players, or `None` if they were all served.
pub(super) fn judge(players: u32, figures: &Figures, bounds: Bounds) -> Option<Shortage> {
    let tolerated = FAILED_MAX * f64::from(players);
    let are_missing = f64::from(players) - figures.online > tolerated;
    let turned_away = turned_away(figures, tolerated, are_missing).map(|shortage| Shortage {
        is_hard: are_missing,
        ..shortage
    });
    misfits(figures)
        .or(turned_away)
        .or_else(|| exceptions(figures, tolerated))
        .or_else(|| full_node(figures))
        .or_else(|| starved_generator(figures, bounds))
        .or_else(|| rate_limit(figures, tolerated))
        .or_else(|| {
            let symptom = slow_database(figures, bounds)
                .or_else(|| late_ticks(figures, bounds))
                .or_else(|| slow_answers(figures, bounds))
                .or_else(|| failures(players, figures, tolerated, are_missing))
                .or_else(|| dropped_inputs(figures))
                .or_else(|| no_seats(figures, bounds, tolerated))?;
            Some(on_full_machine(figures, &symptom).unwrap_or(symptom))
        })
}

/// The utilization of the most used resource, among those whose use grows with the players. At 1 a trial fails.
pub(super) fn fullness(figures: &Figures) -> f64 {
    let nodes = figures.nodes.iter();
    let shares = nodes.flat_map(|node| [cpu_share(node) / CPU_FULL, memory_fullness(node)]);
    shares.fold(figures.generator.busy, f64::max)
}

pub(super) fn cpu_share(node: &NodeFigures) -> f64 {
    node.cpu / node.processors.max(1) as f64
}

fn memory_fullness(node: &NodeFigures) -> f64 {
    match node.memory_limit_bytes {
        0 => 0.0,
        limit => node.memory_bytes as f64 / (MEMORY_FULL * (limit - UNPLANNED_BYTES.min(limit / 5)) as f64),
    }
}

fn turned_away(figures: &Figures, tolerated: f64, are_missing: bool) -> Option<Shortage> {
    if let Some(code) = figures.generator.shortages.keys().next() {
        let lack = match code.as_str() {
            "EADDRNOTAVAIL" => "its machine has no more ports: widen net.ipv4.ip_local_port_range",
            _ => "it may open no more files: raise `ulimit -Hn`, or --processes",
        };
        return Some(Resource::Generator.because(format!("{lack} ({code})")));
    }
    let has_failed = are_missing || count(&figures.failures) > tolerated;
    let of_node = |node: &NodeFigures| {
        let (name, max) = (&node.name, node.connections_max);
        if node.connections_refused > 0 && max < node.connections_configured {
            let why =
                format!("{name} has files for {max} connections: raise its hard limit (`ulimit -Hn`, LimitNOFILE)");
            Some(Resource::OpenFiles.because(why))
        } else if node.connections_refused > 0 {
            Some(Resource::Limit.because(format!("{name} takes {max} connections (limits.connections)")))
        } else if node.matches_max > 0 && node.matches >= node.matches_max {
            let max = node.matches_max;
            Some(Resource::Limit.because(format!(
                "{name} takes {max} matches (limits.matches, or vm.max_map_count)"
            )))
        } else {
            None
        }
    };
    let of_bots = || {
        let mut limits = LIMITS.iter();
        let (code, limit, counted) =
            limits.find_map(|(code, limit)| Some((code, limit, figures.failures.get(*code)?)))?;
        let message = printable(&counted.message);
        Some(Resource::Limit.because(format!("bots were refused with {code} ({message}): see {limit}")))
    };
    has_failed.then(|| figures.nodes.iter().find_map(of_node).or_else(of_bots))?
}

fn full_node(figures: &Figures) -> Option<Shortage> {
    figures.nodes.iter().find_map(|node| {
        let name = &node.name;
        if memory_fullness(node) >= 1.0 {
            let (used, limit) = (node.memory_bytes >> 20, node.memory_limit_bytes >> 20);
            let why = format!("{name} planned with {used} of {limit} MiB, and took no new matches (limits.memory)");
            return Some(Resource::Memory.because(why));
        }
        let (share, all) = (cpu_share(node), node.processors);
        let why = format!("{name} used {} of its {all}", percent(share));
        (share >= CPU_FULL).then(|| Resource::Processors.because(why))
    })
}

fn starved_generator(figures: &Figures, bounds: Bounds) -> Option<Shortage> {
    let generator = &figures.generator;
    let why = if generator.lag_p99_ms > millis(bounds.late) {
        let (lag, cpu, busy) = (generator.lag_p99_ms, generator.cpu, percent(generator.machine_busy));
        format!(
            "its bots acted {lag:.0} ms late; it used {cpu:.2} processors, and all programs {busy} of those it may use"
        )
    } else if generator.machine_memory >= MACHINE_MEMORY_FULL {
        format!(
            "{} of its machine's memory was in use",
            percent(generator.machine_memory)
        )
    } else {
        return None;
    };
    Some(Resource::Generator.because(why))
}

fn rate_limit(figures: &Figures, tolerated: f64) -> Option<Shortage> {
    figures.nodes.iter().find_map(|node| {
        let (class, count) = node.rate_limited.iter().find(|(_, count)| **count > tolerated)?;
        let why = format!("{} refused {count} requests for their rate (limits.{class})", node.name);
        Some(Resource::Limit.because(why))
    })
}

fn slow_database(figures: &Figures, bounds: Bounds) -> Option<Shortage> {
    let database = &figures.database;
    let why = match database.p99_ms {
        _ if database.is_down => "it did not answer".to_owned(),
        _ if database.refused > 0 => format!("the nodes' queues for it refused {} operations", database.refused),
        Some(ms) if ms > millis(bounds.slow) => {
            format!(
                "its operations took {ms:.0} ms at the 99th percentile; if it has time to spare, raise store.connections"
            )
        }
        Some(_) | None => return None,
    };
    Some(Resource::Database.because(why))
}

fn late_ticks(figures: &Figures, bounds: Bounds) -> Option<Shortage> {
    figures.nodes.iter().find_map(|node| {
        let skipped = node.ticks_skipped as f64 / (node.ticks + node.ticks_skipped).max(1) as f64;
        let what = match node.tick_late_p99_ms {
            Some(ms) if ms > millis(bounds.late) => format!("began ticks {ms:.0} ms late at the 99th percentile"),
            _ if skipped > SKIPPED_MAX => format!("left out {} of its ticks", percent(skipped)),
            Some(_) | None => return None,
        };
        let why = format!(
            "{} {what}, at {} of its processors",
            node.name,
            percent(cpu_share(node))
        );
        Some(Resource::Ticks.because(why))
    })
}

fn slow_answers(figures: &Figures, bounds: Bounds) -> Option<Shortage> {
    let unanswered = figures.requests.above(0.0, |all| all.unanswered);
    let slow = figures.requests.above(MISSED_MAX, Outcomes::often_slow);
    let why = unanswered
        .map(|kinds| format!("{kinds} got no answer"))
        .or_else(|| Some(format!("{} took longer than {:?} (--slow)", slow?, bounds.slow)))?;
    Some(Resource::Answers.because(why))
}

/// Fails a trial if the match rejected any input as not fitting (`input_misfit`), even before the measurement. The bot is then not playing
/// the game that its author intends.
fn misfits(figures: &Figures) -> Option<Shortage> {
    let misfit = figures.trouble.iter().find(|trouble| trouble.kind == "input_misfit")?;
    Some(Shortage {
        ran_out: Resource::Inputs,
        why: format!("the bot sends inputs that the match does not take: {misfit}"),
        is_hard: true,
    })
}

/// Fails a trial if more calls of match logic threw than is tolerated. Bots may not notice those: such a call is undone along with its
/// input, and a predicted input gets no answer that could report it.
fn exceptions(figures: &Figures, tolerated: f64) -> Option<Shortage> {
    let thrown = worst_trouble(figures, "exception", tolerated)?;
    Some(Resource::Failures.because(thrown.to_string()))
}

fn dropped_inputs(figures: &Figures) -> Option<Shortage> {
    let dropped = worst_trouble(figures, "input_dropped", DROPPED_MAX * figures.requests.inputs() as f64)?;
    Some(Resource::Inputs.because(dropped.to_string()))
}

/// The most frequent error or warning of this kind, if the measurement had more of the kind in total than `tolerated`.
fn worst_trouble<'f>(figures: &'f Figures, kind: &str, tolerated: f64) -> Option<&'f Trouble> {
    let all = figures.trouble.iter().filter(|trouble| trouble.kind == kind);
    let count: u64 = all.clone().map(|trouble| trouble.measured).sum();
    all.max_by_key(|trouble| trouble.measured)
        .filter(|_| count as f64 > tolerated)
}

fn no_seats(figures: &Figures, bounds: Bounds, tolerated: f64) -> Option<Shortage> {
    let seats = figures.seats;
    let others = if seats.overdue > tolerated {
        format!(
            "others waited for over {:?} (--wait): check the queue's rules",
            bounds.wait
        )
    } else if seats.taken < SEATED_MIN * (seats.wanted - seats.remainder) {
        "the others were between matches".to_owned()
    } else {
        return None;
    };
    Some(Resource::Seats.because(format!(
        "{:.0} of {:.0} bots had a seat, and {others}",
        seats.taken, seats.wanted
    )))
}

fn failures(players: u32, figures: &Figures, tolerated: f64, are_missing: bool) -> Option<Shortage> {
    let mut what = Vec::new();
    if are_missing {
        what.push(format!("{:.1} of {players} bots were online", figures.online));
    }
    if let Some(kinds) = figures.requests.above(MISSED_MAX, |all| all.failed) {
        what.push(format!("{kinds} failed: {}", listed(&figures.failures)));
    } else if count(&figures.failures) > tolerated {
        what.push(format!("requests failed: {}", listed(&figures.failures)));
    }
    what.extend(worst_trouble(figures, "budget", tolerated).map(Trouble::to_string));
    match figures.nodes.iter().map(|node| node.matches_failed).sum() {
        0_u64 => {}
        failed => what.push(format!("{failed} matches failed or were lost (`rookery records`)")),
    }
    (!what.is_empty()).then(|| Resource::Failures.because(what.join("; ")))
}

/// Blames a symptom of slowness on the generator if its machine was overloaded. A node or a database on that machine may be slow only
/// because the bots use its processors.
fn on_full_machine(figures: &Figures, symptom: &Shortage) -> Option<Shortage> {
    let generator = &figures.generator;
    let (busy, cpu) = (percent(generator.machine_busy), generator.cpu);
    let (what, why) = (symptom.ran_out.name(), &symptom.why);
    let why = format!(
        "all programs used {busy} of its processors, it alone {cpu:.2}. That may be why {what} ran out too: {why}"
    );
    let is_timing = !matches!(symptom.ran_out, Resource::Failures | Resource::Seats);
    (is_timing && generator.machine_busy >= MACHINE_FULL).then(|| Resource::Generator.because(why))
}

fn count(errors: &Errors) -> f64 {
    errors.values().map(|counted| counted.count).sum::<u64>() as f64
}

fn millis(time: Duration) -> f64 {
    1e3 * time.as_secs_f64()
}

pub(super) fn percent(share: f64) -> String {
    format!("{:.0} %", 100.0 * share)
}

pub(super) fn listed(errors: &Errors) -> String {
    let each = errors
        .iter()
        .map(|(code, counted)| format!("{} × {code} ({})", counted.count, counted.message));
    printable(&each.collect::<Vec<_>>().join(", "))
}
