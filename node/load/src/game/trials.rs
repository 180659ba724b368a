//! Runs the trials of a load test. Each ramps the bots to a number, warms up, reads the counters before and after the measurement, and
//! prints the outcome on stderr.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde::Serialize;

use super::crowd::{Crowd, Tally};
use super::figures::{Figures, Reading, owned_matches};
use super::machine::{Machine, family_cpu_s};
use super::plan::{Plan, Watched};
use super::ramp::{Arrivals, EMPTYING_MAX, Occupancy, Progress, Ramp, has_leftovers};
use super::samples::Samples;
use super::search::Outcome;
use super::seats::{Seats, arriving};
use super::trouble::{self, TroubleReading};
use super::verdict::{Resource, Shortage, cpu_share, fullness, judge, percent};

/// How often the bot processes' counters are polled. Nodes are scraped only a few times per trial, since that costs them time.
const ASK_EVERY: Duration = Duration::from_millis(250);

/// How often a long wait is reported.
const SAY_EVERY: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Serialize)]
pub(super) struct Trial {
    pub(super) players: u32,
    /// The kind of trial: `step`, `confirm` or `steady`.
    pub(super) kind: &'static str,
    /// The resource that ran out. `None` if the trial passed.
    pub(super) shortage: Option<Shortage>,
    pub(super) figures: Figures,
}

pub(super) struct Trials<'p> {
    plan: &'p Plan,
    crowd: Crowd<'p>,
    began: Instant,
    /// The number of bots that the processes are currently told to run.
    players: u32,
    /// The number of matches before the run. `peak` is the largest occupancy since the match count last fitted the player count.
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
            // Inputs that do not fit would not fit with fewer players either.
            Some(shortage) if shortage.is_hard && shortage.ran_out == Resource::Inputs => {
                Outcome::Refused { admitted: 0 }
            }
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
        let first_trouble = (self.plan.trouble)();
        let occupancy = self.occupancy(&before_ramp);
        if occupancy.players >= self.peak.players {
            self.peak = occupancy;
        }
        self.players = players;
        if self.ramp()? == Progress::Stalled {
            // What has kept the others out lies in this time.
            let after = self.read()?;
            return self.compare(&before_ramp, &after, Seats::of(&after.bots), [&first_trouble; 2]);
        }
        self.await_seats()?;
        self.await_emptying(&before_ramp)?;
        self.watch(self.plan.warmup)?;
        let trouble_before = (self.plan.trouble)();
        let before = self.read()?;
        let seats = self.watch(measure)?;
        let after = self.close()?;
        self.compare(&before, &after, seats, [&first_trouble, &trouble_before])
    }

    /// Ends the measurement, and waits for the answers to the requests that were sent during it.
    fn close(&mut self) -> anyhow::Result<Reading> {
        let mut bots = self.crowd.close(self.players)?;
        let mut reading = self.read_with(bots.clone())?;
        while bots.iter().any(|tally| tally.awaited > 0) {
            std::thread::sleep(ASK_EVERY);
            bots = self.crowd.close(self.players)?;
        }
        for (tally, later) in reading.bots.iter_mut().zip(bots) {
            tally.take_answers(later);
        }
        Ok(reading)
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

    /// Waits until each new bot has had a seat, or has waited for as long as it may.
    fn await_seats(&mut self) -> anyhow::Result<()> {
        let mut said = Instant::now();
        while let waiting @ 1.. = arriving(&self.crowd.order(self.players)?) {
            if said.elapsed() >= SAY_EVERY {
                eprintln!("        {waiting:>6} of {} bots wait for a seat", self.players);
                said = Instant::now();
            }
            std::thread::sleep(ASK_EVERY);
        }
        Ok(())
    }

    /// Waits for the empty matches of an earlier, larger trial to end, if they would distort this one. A match that its players have left
    /// keeps its memory and its ticks for a while.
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

    /// Lets the bots play, and returns how many were online and seated on average.
    fn watch(&mut self, time: Duration) -> anyhow::Result<Seats> {
        let (began, mut moments) = (Instant::now(), Vec::new());
        loop {
            std::thread::sleep(ASK_EVERY.min(time.saturating_sub(began.elapsed())));
            moments.push(Seats::of(&self.crowd.order(self.players)?));
            if began.elapsed() >= time {
                return Ok(Seats::average(&moments));
            }
        }
    }

    fn read(&mut self) -> anyhow::Result<Reading> {
        let bots = self.crowd.order(self.players)?;
        self.read_with(bots)
    }

    fn read_with(&self, bots: Vec<Tally>) -> anyhow::Result<Reading> {
        let (at_s, machine) = (self.began.elapsed().as_secs_f64(), Machine::read());
        let scrape = |node: &Watched| {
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

    /// Computes a trial's figures from two readings. `earlier` has the cluster's error counts before ramp-up and before measuring.
    fn compare(
        &self,
        before: &Reading,
        after: &Reading,
        seats: Seats,
        earlier: [&TroubleReading; 2],
    ) -> anyhow::Result<Figures> {
        for ((name, then), (_, now)) in before.nodes.iter().zip(&after.nodes) {
            let is_same = now.sum("cpu_seconds_total") >= then.sum("cpu_seconds_total");
            ensure!(is_same, "{name} has started again with {} bots", self.players);
        }
        let sees_all = self.plan.watched.len() >= self.plan.nodes;
        ensure!(
            !sees_all || online(&after.bots) == 0 || sum(after, |samples| samples.sum("sessions")) > 0.0,
            "the bots are online, and the nodes of --ops have no session: --url leads to another cluster"
        );
        let played = after.bots.iter().flat_map(|tally| &tally.modules);
        let modules: Vec<_> = played.chain([&self.plan.module]).collect();
        let (trouble, unchecked) = trouble::of_trial([earlier[0], earlier[1], &(self.plan.trouble)()], &modules);
        Ok(Figures {
            trouble,
            unchecked,
            ..Figures::between(before, after, seats)
        })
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
