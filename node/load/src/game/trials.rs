//! Plays trials: brings the bots to a number, waits, reads the counters twice, and says on stderr what came of it.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde::Serialize;

use super::Plan;
use super::crowd::{Crowd, Tally};
use super::figures::{Figures, Reading, owned_matches};
use super::machine::{Machine, family_cpu_s};
use super::ramp::{Arrivals, EMPTYING_MAX, Occupancy, Progress, Ramp, has_leftovers};
use super::samples::Samples;
use super::search::Outcome;
use super::verdict::{Resource, Shortage, cpu_share, fullness, judge, percent};

/// How often the bots are asked. The nodes are asked only a few times in a trial, since that costs them time.
const ASK_EVERY: Duration = Duration::from_millis(250);

/// How often a long wait is reported.
const SAY_EVERY: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Serialize)]
pub(super) struct Trial {
    pub(super) players: u32,
    /// `step`, `confirm` or `steady`.
    pub(super) kind: &'static str,
    /// None if it held.
    pub(super) shortage: Option<Shortage>,
    pub(super) figures: Figures,
}

pub(super) struct Trials<'p> {
    plan: &'p Plan,
    crowd: Crowd<'p>,
    began: Instant,
    /// The number of bots that is ordered.
    players: u32,
    /// The matches from before the run, and the largest crowd since the matches last fitted the players.
    matches_before: f64,
    peak: Occupancy,
    was_throttled: bool,
    played: Vec<Trial>,
}

impl Trial {
    pub(super) fn outcome(&self) -> Outcome {
        match &self.shortage {
            None => Outcome::Held {
                fullness: fullness(&self.figures),
            },
            Some(shortage) if shortage.is_hard => Outcome::Refused {
                admitted: self.figures.online as u32,
            },
            Some(_) => Outcome::Failed,
        }
    }
}

impl<'p> Trials<'p> {
    pub(super) fn start(plan: &'p Plan) -> anyhow::Result<Self> {
        let mut trials = Self {
            plan,
            crowd: Crowd::start(plan)?,
            began: Instant::now(),
            players: 0,
            matches_before: 0.0,
            peak: Occupancy {
                players: 0,
                matches: 0.0,
            },
            was_throttled: false,
            played: Vec::new(),
        };
        let first = trials.read()?;
        for (name, samples) in &first.nodes {
            ensure!(
                samples.sum("processors") > 0.0,
                "{name} runs an earlier version, whose metrics lack its processor time: upgrade it"
            );
        }
        trials.matches_before = trials.occupancy(&first).matches;
        eprintln!("playing {} at {}", plan.module, plan.urls.join(", "));
        Ok(trials)
    }

    pub(super) fn play(&mut self, players: u32, measure: Duration, kind: &'static str) -> anyhow::Result<&Trial> {
        let figures = self.measure(players, measure)?;
        let shortage = judge(players, &figures, self.plan.bounds);
        let cpu = figures.nodes.iter().map(cpu_share).fold(0.0, f64::max);
        let (cpu, generator) = (percent(cpu), percent(figures.generator.busy));
        let verdict = shortage.as_ref().map_or("holds".into(), |shortage| {
            format!("{} ran out: {}", shortage.ran_out.name(), shortage.why)
        });
        eprintln!("{kind:>7} {players:>6} players  node {cpu:>5}  generator {generator:>5}  {verdict}");
        self.played.push(Trial {
            players,
            kind,
            shortage,
            figures,
        });
        Ok(self.played.last().expect("it was just added"))
    }

    /// Lets the bots leave, and returns all trials.
    pub(super) fn finish(self) -> Vec<Trial> {
        self.played
    }

    fn measure(&mut self, players: u32, measure: Duration) -> anyhow::Result<Figures> {
        let before_ramp = self.read()?;
        let occupancy = self.occupancy(&before_ramp);
        if occupancy.players >= self.peak.players {
            self.peak = occupancy;
        }
        self.players = players;
        if self.ramp()? == Progress::Stalled {
            // What has kept the others out lies in this time.
            let after = self.read()?;
            return self.compare(&before_ramp, &after, online(&after.bots).into());
        }
        self.await_emptying(&before_ramp)?;
        self.watch(self.plan.warmup)?;
        let before = self.read()?;
        let online = self.watch(measure)?;
        let after = self.read()?;
        self.compare(&before, &after, online)
    }

    fn ramp(&mut self) -> anyhow::Result<Progress> {
        let (mut ramp, mut said) = (Ramp::new(self.players), Instant::now());
        loop {
            let bots = self.crowd.order(self.players)?;
            let errors = bots.iter().flat_map(|tally| tally.failures.values());
            let arrivals = Arrivals {
                online: online(&bots),
                setbacks: errors
                    .map(|counted| counted.count)
                    .chain(bots.iter().map(|tally| tally.closed))
                    .sum(),
                throttled: bots.iter().map(|tally| tally.throttled).sum(),
            };
            if arrivals.throttled > 0 && !std::mem::replace(&mut self.was_throttled, true) {
                eprintln!(
                    "        sign-ins from this address wait for the nodes' limits.accounts: raise it for a faster ramp"
                );
            }
            match ramp.step(self.began.elapsed(), arrivals) {
                Progress::Rising => std::thread::sleep(ASK_EVERY),
                ended @ (Progress::Reached | Progress::Stalled) => return Ok(ended),
            }
            if said.elapsed() >= SAY_EVERY {
                eprintln!("        {:>6} of {} bots are online", arrivals.online, self.players);
                said = Instant::now();
            }
        }
    }

    /// A match that its players have left keeps its memory for a while, and goes on ticking.
    fn await_emptying(&mut self, before: &Reading) -> anyhow::Result<()> {
        let began = Instant::now();
        let ticks = |reading: &Reading| sum(reading, |samples| samples.sum("match_tick_late_seconds_count"));
        let mut now = self.read()?;
        let mut shortages = self.played.iter().filter_map(|trial| trial.shortage.as_ref());
        let would_distort = ticks(before) > 0.0 || shortages.any(|shortage| shortage.ran_out == Resource::Memory);
        if !would_distort || !has_leftovers(self.peak, self.occupancy(&now)) {
            return Ok(());
        }
        eprintln!("        waiting for the matches that bots have left to end (matches.empty_after)");
        while began.elapsed() < EMPTYING_MAX && has_leftovers(self.peak, self.occupancy(&now)) {
            self.watch(4 * ASK_EVERY)?;
            now = self.read()?;
        }
        self.peak = self.occupancy(&now);
        Ok(())
    }

    /// Lets the bots play, and returns how many were online on average.
    fn watch(&mut self, time: Duration) -> anyhow::Result<f64> {
        let (began, mut total, mut asked) = (Instant::now(), 0.0, 0.0);
        loop {
            std::thread::sleep(ASK_EVERY.min(time.saturating_sub(began.elapsed())));
            total += f64::from(online(&self.crowd.order(self.players)?));
            asked += 1.0;
            if began.elapsed() >= time {
                return Ok(total / asked);
            }
        }
    }

    fn read(&mut self) -> anyhow::Result<Reading> {
        let bots = self.crowd.order(self.players)?;
        let (at_s, machine) = (self.began.elapsed().as_secs_f64(), Machine::read());
        let scrape = |node: &super::Watched| {
            let text = (node.scrape)().with_context(|| format!("{} with {} bots", node.name, self.players))?;
            anyhow::Ok((node.name.clone(), Samples::parse(&text)))
        };
        Ok(Reading {
            at_s,
            nodes: self.plan.watched.iter().map(scrape).collect::<Result<_, _>>()?,
            bots,
            machine,
            database_cpu_s: self.plan.database_pid.map(family_cpu_s).transpose()?,
        })
    }

    fn compare(&self, before: &Reading, after: &Reading, online: f64) -> anyhow::Result<Figures> {
        for ((name, then), (_, now)) in before.nodes.iter().zip(&after.nodes) {
            let is_same = now.sum("cpu_seconds_total") >= then.sum("cpu_seconds_total");
            ensure!(is_same, "{name} has started again with {} bots", self.players);
        }
        let sees_all = self.plan.watched.len() >= self.plan.nodes;
        ensure!(
            !sees_all || self::online(&after.bots) == 0 || sum(after, |samples| samples.sum("sessions")) > 0.0,
            "the bots are online, and the nodes of --ops have no session: --url leads to another cluster"
        );
        Ok(Figures::between(before, after, online))
    }

    fn occupancy(&self, reading: &Reading) -> Occupancy {
        Occupancy {
            players: self.players,
            matches: sum(reading, owned_matches) - self.matches_before,
        }
    }
}

fn online(bots: &[Tally]) -> u32 {
    bots.iter().map(|tally| tally.online).sum()
}

fn sum(reading: &Reading, of_node: impl Fn(&Samples) -> f64) -> f64 {
    reading.nodes.iter().map(|(_, samples)| of_node(samples)).sum()
}
