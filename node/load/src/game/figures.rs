//! Computes a trial's results from two readings of the nodes, the bots and the generator's machine. It does no IO.
//!
//! The fields are those of `--json`. CPU time is measured in processors: 1 means one processor that is always busy. Shares range from 0 to
//! 1.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use serde::Serialize;

use super::crowd::{Errors, Tally};
use super::machine::Machine;
use super::requests::Requests;
use super::samples::{Histogram, Samples};
use super::seats::Seats;
use super::trouble::Trouble;

/// All counters at one moment.
#[derive(Debug, Clone)]
pub(super) struct Reading {
    pub(super) at_s: f64,
    /// Each node's name and metric samples.
    pub(super) nodes: Vec<(String, Samples)>,
    pub(super) bots: Vec<Tally>,
    pub(super) machine: Machine,
    pub(super) database_cpu_s: Option<f64>,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Figures {
    pub(super) seconds: f64,
    /// The average number of bots that were online. `seated` is the number that had a seat at the end.
    pub(super) online: f64,
    pub(super) seated: u32,
    pub(super) seats: Seats,
    /// The nodes' CPU microseconds per second and player. Other generators' sessions are assumed to be seated in the same ratio as ours.
    pub(super) cpu_us_per_player: Option<f64>,
    /// The bytes per second that the bots received, per player. `bytes_up_per_player` is what they sent.
    pub(super) bytes_down_per_player: f64,
    pub(super) bytes_up_per_player: f64,
    /// The 99th percentile of the time until an input or a ping was answered. For inputs, one tick is subtracted.
    pub(super) answer_p99_ms: Option<f64>,
    /// The requests that the cluster or the module could not serve, by error code. Those that the game refused are in `refusals`.
    pub(super) failures: Errors,
    pub(super) refusals: Errors,
    pub(super) requests: Requests,
    /// The errors and warnings of the modules that the bots played. `unchecked` says why the list may be incomplete.
    pub(super) trouble: Vec<Trouble>,
    pub(super) unchecked: Option<String>,
    /// Whether bots got synced state as published values, because they do not call `sync`.
    pub(super) is_unsynced: bool,
    pub(super) nodes: Vec<NodeFigures>,
    pub(super) database: DatabaseFigures,
    pub(super) generator: GeneratorFigures,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct NodeFigures {
    pub(super) name: String,
    pub(super) sessions: u64,
    pub(super) cpu: f64,
    pub(super) processors: u64,
    /// The node's memory use, including its reserve for a take-over. `memory_limit_bytes` is 0 if no limit is known.
    pub(super) memory_bytes: u64,
    pub(super) memory_limit_bytes: u64,
    /// The number of matches that the node owns. `matches_max` is 0 if no limit is known.
    pub(super) matches: u64,
    pub(super) matches_max: u64,
    pub(super) connections_max: u64,
    pub(super) connections_configured: u64,
    pub(super) connections_refused: u64,
    pub(super) ticks: u64,
    pub(super) ticks_skipped: u64,
    pub(super) tick_late_p99_ms: Option<f64>,
    /// The number of calls of match logic that were aborted. `matches_failed` counts the matches that failed or were lost.
    pub(super) calls_failed: u64,
    pub(super) matches_failed: u64,
    /// The requests that a rate limit refused, by class. Sign-ins are not counted, since bots wait and retry those.
    pub(super) rate_limited: BTreeMap<String, f64>,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct DatabaseFigures {
    pub(super) operations_per_s: f64,
    pub(super) p99_ms: Option<f64>,
    /// The average number of database operations that were running or waiting.
    pub(super) under_way: f64,
    /// The share of `under_way` for each kind of database operation.
    pub(super) by_operation: BTreeMap<String, f64>,
    /// PostgreSQL's processor time, with `--database-pid`.
    pub(super) cpu: Option<f64>,
    /// The database's share of the CPU time of database and nodes. Without `cpu` it is estimated from `under_way`, which includes waiting.
    pub(super) share: f64,
    /// The number of database operations that were refused because a node's queue was full.
    pub(super) refused: u64,
    pub(super) is_down: bool,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct GeneratorFigures {
    pub(super) processes: usize,
    pub(super) cpu: f64,
    /// The generator's CPU microseconds per second and online bot.
    pub(super) cpu_us_per_bot: f64,
    /// The share of the time in which the busiest process worked or waited for a processor.
    pub(super) busy: f64,
    /// The 99th percentile of how late the slowest bot process ran its timers.
    pub(super) lag_p99_ms: f64,
    /// The share of the generator's CPU that all programs together used. `machine_memory` is the share of its machine's memory in use.
    pub(super) machine_busy: f64,
    pub(super) machine_memory: f64,
    /// The sockets that could not be opened because the generator's machine ran out of file descriptors or ports, by error code.
    pub(super) shortages: Errors,
}

impl Figures {
    /// Computes a trial's figures from the readings before and after it. `seats` is the average between the two.
    pub(super) fn between(before: &Reading, after: &Reading, seats: Seats) -> Self {
        let seconds = after.at_s - before.at_s;
        let bots = || before.bots.iter().zip(&after.bots);
        let rates = |count: fn(&Tally) -> f64| bots().map(move |(then, now)| (count(now) - count(then)) / seconds);
        let errors = |of: fn(&Tally) -> &Errors| new_errors(bots().map(|(then, now)| (of(then), of(now))));
        let (mut answers, mut lag_p99_ms) = (Histogram::default(), 0_f64);
        let mut requests = Requests::default();
        for (then, now) in bots() {
            let mut lag = Histogram::default();
            lag.add_gain(&then.lag, &now.lag);
            lag_p99_ms = lag_p99_ms.max(lag.p99_ms().unwrap_or(0.0));
            answers.add_gain(&then.answers, &now.answers);
            requests.add_gain(&then.requests, &now.requests, &now.unanswered);
        }
        let failures = if requests.add_broken(&after.bots) {
            let none = Errors::new();
            new_errors(after.bots.iter().map(|tally| (&none, &tally.failures)))
        } else {
            errors(|tally| &tally.failures)
        };
        let (mut nodes, mut all) = (Vec::new(), Samples::default());
        for ((_, then), (name, now)) in before.nodes.iter().zip(&after.nodes) {
            let grown = now.since(then);
            nodes.push(NodeFigures::of(name, now, &grown, seconds));
            all.add(&grown);
        }
        let cpu = all.sum("cpu_seconds_total") / seconds;
        let sessions: u64 = nodes.iter().map(|node| node.sessions).sum();
        let all_players = sessions as f64 * seats.players() / seats.online.max(f64::EPSILON);
        let database_cpu = before.database_cpu_s.zip(after.database_cpu_s);
        let database_cpu = database_cpu.map(|(then, now)| (now - then).max(0.0) / seconds);
        let generator_cpu: f64 = rates(|tally| tally.cpu_s).sum();
        let (machine, machine_then) = (after.machine, before.machine);
        Self {
            seconds,
            online: seats.online,
            seats,
            seated: after.bots.iter().map(|tally| tally.seated).sum(),
            cpu_us_per_player: (all_players > 0.0).then(|| 1e6 * cpu / all_players),
            bytes_down_per_player: rates(|tally| tally.bytes_in).sum::<f64>() / seats.players().max(1.0),
            bytes_up_per_player: rates(|tally| tally.bytes_out).sum::<f64>() / seats.players().max(1.0),
            answer_p99_ms: answers.p99_ms(),
            failures,
            refusals: errors(|tally| &tally.refusals),
            requests,
            trouble: Vec::new(),
            unchecked: None,
            is_unsynced: after.bots.iter().any(|tally| tally.is_unsynced),
            nodes,
            database: DatabaseFigures {
                is_down: after.nodes.iter().any(|(_, now)| now.sum("store_up") == 0.0),
                ..DatabaseFigures::of(all, seconds, database_cpu)
            },
            generator: GeneratorFigures {
                processes: after.bots.len(),
                cpu: generator_cpu,
                cpu_us_per_bot: 1e6 * generator_cpu / seats.online.max(1.0),
                busy: rates(|tally| tally.busy_s).fold(0.0, f64::max),
                lag_p99_ms,
                machine_busy: (machine.busy_ticks - machine_then.busy_ticks)
                    / (machine.all_ticks - machine_then.all_ticks).max(1.0),
                machine_memory: machine.memory_used,
                shortages: errors(|tally| &tally.shortages),
            },
        }
    }
}

impl NodeFigures {
    fn of(name: &str, now: &Samples, grown: &Samples, seconds: f64) -> Self {
        let (gauge, count) = (|name| now.sum(name) as u64, |name| grown.sum(name) as u64);
        let late = grown.histogram("match_tick_late_seconds");
        let mut rate_limited = grown.by("rate_limited_total", "class");
        rate_limited.retain(|class, count| class != "accounts" && *count > 0.0);
        Self {
            name: name.into(),
            sessions: gauge("sessions"),
            cpu: grown.sum("cpu_seconds_total") / seconds,
            processors: gauge("processors"),
            memory_bytes: gauge("memory_planned_bytes"),
            memory_limit_bytes: gauge("memory_limit_bytes"),
            matches: owned_matches(now) as u64,
            matches_max: gauge("matches_max"),
            connections_max: gauge("connections_max"),
            connections_configured: gauge("connections_configured"),
            connections_refused: count("connections_refused_total"),
            ticks: late.count as u64,
            ticks_skipped: count("match_ticks_skipped_total"),
            tick_late_p99_ms: late.p99_ms(),
            calls_failed: count("match_traps_total"),
            matches_failed: count("matches_failed_total") + count("matches_lost_total"),
            rate_limited,
        }
    }
}

impl DatabaseFigures {
    fn of(grown: Samples, seconds: f64, cpu: Option<f64>) -> Self {
        // The writes of a batch are counted under their own names too.
        let grown = grown.without("operation=\"batch\"");
        let (times, took_s) = (grown.histogram("store_seconds"), grown.sum("store_seconds_sum"));
        let mut by_operation = grown.by("store_seconds_sum", "operation");
        by_operation.retain(|_, took_s| *took_s > 0.0);
        by_operation.values_mut().for_each(|share| *share /= took_s);
        let own = cpu.unwrap_or(took_s / seconds);
        Self {
            operations_per_s: times.count / seconds,
            p99_ms: times.p99_ms(),
            under_way: took_s / seconds,
            by_operation,
            cpu,
            share: own / (own + grown.sum("cpu_seconds_total") / seconds).max(f64::EPSILON),
            refused: grown.sum("store_refused_total") as u64,
            is_down: false,
        }
    }
}

pub(super) fn owned_matches(samples: &Samples) -> f64 {
    samples.by("matches", "role").get("owner").copied().unwrap_or(0.0)
}

/// Sums the errors that occurred between the earlier and the later count of each pair.
fn new_errors<'e>(pairs: impl Iterator<Item = (&'e Errors, &'e Errors)>) -> Errors {
    let mut errors = Errors::new();
    for (then, now) in pairs {
        for (code, counted) in now {
            let more = counted.count - then.get(code).map_or(0, |counted| counted.count);
            if more > 0 {
                let sum = errors.entry(code.clone()).or_default();
                sum.count += more;
                sum.message.clone_from(&counted.message);
            }
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOBBY: Seats = Seats {
        online: 50.0,
        wanted: 0.0,
        taken: 0.0,
        overdue: 0.0,
        remainder: 0.0,
    };

    fn reading(at_s: f64, database_cpu_s: Option<f64>) -> Reading {
        let store = |operation, took: f64| {
            let series = |part| format!("rookery_store_seconds_{part}{{operation=\"{operation}\"}}");
            format!(
                "{} {}\n{} {}\n",
                series("sum"),
                took * at_s,
                series("count"),
                5.0 * at_s
            )
        };
        let text = format!(
            "rookery_cpu_seconds_total {}\nrookery_sessions 100\nrookery_store_up 1\n{}{}{}",
            0.3 * at_s,
            store("commit", 0.075),
            store("read", 0.025),
            store("batch", 0.07)
        );
        Reading {
            at_s,
            nodes: ["a", "b"].map(|name| (name.to_owned(), Samples::parse(&text))).into(),
            bots: Vec::new(),
            machine: Machine::default(),
            database_cpu_s,
        }
    }

    #[test]
    fn a_bot_costs_its_share_of_all_processes() {
        let [before, after] = [100.0, 110.0].map(|at_s| {
            let process = Tally {
                cpu_s: at_s / 8.0,
                ..Tally::default()
            };
            Reading {
                bots: vec![process; 2],
                ..reading(at_s, None)
            }
        });
        let generator = Figures::between(&before, &after, LOBBY).generator;
        assert_eq!((generator.processes, generator.cpu_us_per_bot), (2, 5_000.0));
    }

    #[test]
    fn costs_are_of_all_nodes_and_a_batch_is_not_counted_beside_its_writes() {
        let round = |value: f64| (1e3 * value).round() / 1e3;
        let figures = Figures::between(&reading(100.0, None), &reading(110.0, None), LOBBY);
        assert_eq!(figures.cpu_us_per_player.map(round), Some(3_000.0));
        let database = figures.database;
        let commits = database.by_operation["commit"];
        let found = [database.operations_per_s, database.under_way, database.share, commits];
        assert_eq!(found.map(round), [20.0, 0.2, 0.25, 0.75]);
        let measured = Figures::between(&reading(100.0, Some(7.0)), &reading(110.0, Some(8.5)), LOBBY);
        assert_eq!(round(measured.database.share), 0.2);
    }
}
