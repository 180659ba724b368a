//! The result of `rookery load game`, as text and as JSON.

use std::fmt::{self, Display, Formatter};

use serde::Serialize;

use super::figures::{DatabaseFigures, Figures};
use super::plan::Plan;
use super::search::Found;
use super::trials::Trial;
use super::verdict::{Resource, cpu_share, listed, percent};

/// How many kinds of the database's operations are named.
const OPERATIONS_SHOWN: usize = 3;

const UNSYNCED: &str = "the bot does not call `sync` of @rookery/client/state, so it gets the synced state as published values. \
    That costs far more traffic and processor time than a player who calls it";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Verdict {
    /// The search found the number of players that the nodes can serve.
    Capacity,
    /// The search ended before the nodes reached their limit, so its result is a lower bound.
    AtLeast,
    Holds,
    Fails,
    /// The load generator itself was overloaded, so nothing is known about the nodes.
    Unknown,
}

#[derive(Debug, Serialize)]
pub(super) struct Report {
    module: String,
    verdict: Verdict,
    /// The number of bots in a steady run, or the number that a search has confirmed.
    players: u32,
    /// `players` less the bots that had no seat. Null unless the verdict is `capacity`.
    capacity: Option<u32>,
    capacity_per_node: Option<u32>,
    nodes: usize,
    /// The resource that ran out, if any. `ran_out_at` gives the number of players at that point, and `why` the evidence.
    ran_out: Option<Resource>,
    ran_out_at: Option<u32>,
    why: Option<String>,
    /// The figures of the last trial.
    figures: Figures,
    trials: Vec<Trial>,
}

impl Report {
    pub(super) fn steady(plan: &Plan, trials: Vec<Trial>) -> Self {
        let players = trials.last().map_or(0, |trial| trial.players);
        let mut report = Self::new(&plan.module, plan.nodes, players, Some(players), trials);
        report.verdict = match report.ran_out {
            None => Verdict::Holds,
            Some(Resource::Generator) => Verdict::Unknown,
            Some(_) => Verdict::Fails,
        };
        report
    }

    pub(super) fn searched(plan: &Plan, found: Found, trials: Vec<Trial>) -> Self {
        Self::new(&plan.module, plan.nodes, found.players, found.failed, trials)
    }

    fn new(module: &str, nodes: usize, players: u32, failed: Option<u32>, trials: Vec<Trial>) -> Self {
        let of_that_size = trials.iter().filter(|trial| Some(trial.players) == failed);
        let shortages = of_that_size.filter_map(|trial| trial.shortage.as_ref());
        // If the generator ran out in one of the trials, the nodes have not been shown to.
        let shortage = shortages.max_by_key(|shortage| shortage.ran_out == Resource::Generator);
        let ran_out = shortage.map(|shortage| shortage.ran_out);
        let verdict = match (players, ran_out) {
            (0, Some(Resource::Generator)) => Verdict::Unknown,
            (0, _) => Verdict::Fails,
            (_, None | Some(Resource::Generator)) => Verdict::AtLeast,
            (_, Some(_)) => Verdict::Capacity,
        };
        let figures = trials.last().map(|trial| trial.figures.clone()).unwrap_or_default();
        let carried = players.saturating_sub(figures.seats.unseated());
        let capacity = (verdict == Verdict::Capacity && failed != Some(players)).then_some(carried);
        Self {
            module: module.into(),
            verdict,
            players,
            capacity,
            capacity_per_node: capacity.map(|players| players / nodes.max(1) as u32),
            nodes,
            ran_out,
            ran_out_at: shortage.and(failed),
            why: shortage.map(|shortage| shortage.why.clone()),
            figures,
            trials,
        }
    }

    pub(super) fn holds(&self) -> bool {
        match self.verdict {
            Verdict::Capacity | Verdict::AtLeast | Verdict::Holds => true,
            Verdict::Fails | Verdict::Unknown => false,
        }
    }

    fn headline(&self) -> String {
        let unseated = if self.holds() { self.figures.seats.unseated() } else { 0 };
        let (players, nodes) = (self.players.saturating_sub(unseated), self.nodes);
        let (on, each) = match nodes {
            1 => ("one node".to_owned(), String::new()),
            _ => (
                format!("{nodes} nodes"),
                format!(", {} a node", players as usize / nodes.max(1)),
            ),
        };
        let verdict = match self.verdict {
            Verdict::Capacity => format!("the capacity is {players} players{each}"),
            Verdict::AtLeast => format!("at least {players} players{each}; the capacity was not reached"),
            Verdict::Holds => format!("holds {players} players{each}"),
            Verdict::Fails if players == 0 => "does not hold one player".to_owned(),
            Verdict::Fails => format!("does not hold {players} players{each}"),
            Verdict::Unknown => "no verdict".to_owned(),
        };
        let mut headline = format!("{} on {on}: {verdict}", self.module);
        if unseated > 0 {
            headline += &format!("; {unseated} more had no seat");
        }
        if self.holds() && self.figures.seats.wanted == 0.0 {
            headline += "; no bot asked for a seat";
        } else if self.holds() && self.figures.unchecked.is_some() {
            headline += "; inputs were not checked";
        }
        headline
    }

    fn notes(&self) -> Vec<String> {
        let (figures, mut notes) = (&self.figures, Vec::new());
        if self.ran_out == Some(Resource::Generator) {
            notes.push("this is not the nodes' limit. Give the generator a machine of its own, or a larger one".into());
        } else if self.verdict == Verdict::AtLeast {
            notes.push("nothing ran out up to --most".into());
        }
        if figures.nodes.len() < self.nodes {
            let (read, all) = (figures.nodes.len(), self.nodes);
            notes.push(format!(
                "only {read} of {all} nodes were watched: repeat --ops for each"
            ));
        }
        if let Some(why) = &figures.unchecked {
            notes.push(format!("whether the matches played all inputs was not checked: {why}"));
        }
        if figures.is_unsynced {
            notes.push(UNSYNCED.into());
        }
        match figures.nodes.iter().map(|node| node.calls_failed).sum() {
            0_u64 => {}
            failed => notes.push(format!("{failed} calls of match logic failed (`rookery match logs`)")),
        }
        for (what, errors) in [("failed", &figures.failures), ("were refused", &figures.refusals)] {
            notes.extend((!errors.is_empty()).then(|| format!("requests {what}: {}", listed(errors))));
        }
        notes
    }
}

impl Display for Report {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let figures = &self.figures;
        writeln!(out, "{}", self.headline())?;
        let mut line = |name: &str, text: String| writeln!(out, "  {name:<10} {text}");
        if let (Some(what), Some(players), Some(why)) = (self.ran_out, self.ran_out_at, &self.why) {
            line("ran out", format!("{}, with {players} players: {why}", what.name()))?;
        }
        let matches: u64 = figures.nodes.iter().map(|node| node.matches).sum();
        let (online, seated, answers) = (
            figures.online,
            figures.seats.taken,
            p99("answers", figures.answer_p99_ms),
        );
        line(
            "players",
            format!("{online:.0} online, {seated:.0} seated, {matches} matches{answers}"),
        )?;
        let total = |outcome| figures.requests.total(outcome);
        let (count, failed) = (total(|all| all.count), total(|all| all.failed));
        let (slow, unanswered) = (total(|all| all.slow), total(|all| all.unanswered));
        line(
            "requests",
            format!("{count}, inputs included: {failed} failed, {slow} slow, {unanswered} unanswered"),
        )?;
        for trouble in &figures.trouble {
            line("trouble", trouble.to_string())?;
        }
        if let Some(cpu_us) = figures.cpu_us_per_player {
            let (down, up) = (figures.bytes_down_per_player, figures.bytes_up_per_player);
            let cost =
                format!("{cpu_us:.0} µs of a node's processor, {down:.0} bytes down and {up:.0} up, each second");
            line("a player", cost)?;
        }
        for node in &figures.nodes {
            let (cpu, ticks) = (percent(cpu_share(node)), p99("late ticks", node.tick_late_p99_ms));
            let (name, all, mib, sessions) = (&node.name, node.processors, node.memory_bytes >> 20, node.sessions);
            line(
                "node",
                format!("{name}: {sessions} sessions, {cpu} of {all} processors, {mib} MiB{ticks}"),
            )?;
        }
        let (share, operations) = describe(&figures.database);
        line("database", share)?;
        line("", operations)?;
        let (cpu, lag) = (figures.generator.cpu, p99("lag", Some(figures.generator.lag_p99_ms)));
        let each_us = figures.generator.cpu_us_per_bot;
        line(
            "generator",
            format!("{cpu:.2} processors, {each_us:.0} µs a bot and second{lag}"),
        )?;
        self.notes().into_iter().try_for_each(|note| line("note", note))
    }
}

fn describe(database: &DatabaseFigures) -> (String, String) {
    let share = percent(database.share);
    let share = match database.cpu {
        Some(cpu) => format!("{share} of the processor time of nodes and database: {cpu:.3} processors"),
        None => format!(
            "{share} of the time of nodes and database, waiting included: {:.3} operations under way",
            database.under_way
        ),
    };
    let mut kinds: Vec<_> = database.by_operation.iter().collect();
    kinds.sort_by(|one, other| other.1.total_cmp(one.1));
    let kinds = kinds.iter().take(OPERATIONS_SHOWN);
    let kinds: String = kinds
        .map(|(name, share)| format!("; {name} {}", percent(**share)))
        .collect();
    let (rate, time) = (database.operations_per_s, p99("time", database.p99_ms));
    (share, format!("{rate:.1} operations a second{time}{kinds}"))
}

fn p99(what: &str, ms: Option<f64>) -> String {
    ms.map(|ms| format!("; p99 of {what} {ms:.1} ms")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::game::seats::Seats;
    use crate::game::verdict::Shortage;

    /// Builds the report of a two-node search that confirmed 900 bots, after trials with 1,000 exhausted the resources `ran_out`.
    fn after(ran_out: &[Resource]) -> Report {
        let trial = |players, ran_out: Option<Resource>| Trial {
            players,
            kind: "step",
            shortage: ran_out.map(|ran_out| Shortage {
                ran_out,
                why: String::new(),
                is_hard: false,
            }),
            figures: Figures {
                seats: Seats {
                    online: 900.0,
                    wanted: 900.0,
                    taken: 880.0,
                    overdue: 0.0,
                    remainder: 0.0,
                },
                ..Figures::default()
            },
        };
        let failed = ran_out.iter().map(|ran_out| trial(1_000, Some(*ran_out)));
        let trials = [trial(2_000, Some(Resource::Generator))].into_iter().chain(failed);
        let trials = trials.chain([trial(900, None)]).collect();
        Report::new("game", 2, 900, ran_out.first().map(|_| 1_000), trials)
    }

    #[test]
    fn a_number_is_a_capacity_only_if_the_nodes_ran_out_and_the_generator_did_not() {
        use Resource::{Generator, Ticks};
        let found = after(&[Ticks, Ticks]);
        assert_eq!((found.capacity, found.capacity_per_node), (Some(880), Some(440)));
        assert!(
            found
                .to_string()
                .starts_with("game on 2 nodes: the capacity is 880 players, 440 a node; 20 more had no seat\n")
        );
        for ran_out in [
            &[Generator, Generator][..],
            &[Generator, Ticks],
            &[Ticks, Generator],
            &[],
        ] {
            let report = after(ran_out);
            assert_eq!((report.verdict, report.capacity), (Verdict::AtLeast, None));
            assert!(report.holds() && report.to_string().contains("at least 880 players"));
        }
    }
}
