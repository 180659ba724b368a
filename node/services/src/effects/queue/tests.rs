//! Simulates the effect queue against a database that is slow, has outages, loses answers, and refuses some effects temporarily or
//! permanently. Meanwhile matches change their epochs.

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_features::scaled;

use super::*;

const SEEDS: u64 = 300;
const MATCHES: u64 = 8;

/// The most unanswered effects that a simulated match may have.
const OUTBOX: usize = 300;

/// How the simulated database responds to an effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Taken,
    /// The database keeps refusing the effect until the simulation's faults end.
    Stuck,
    Never,
}

fn match_id(number: u64) -> MatchId {
    MatchId::from_u128(number.into())
}

fn item(event: u64, way: Way, fate: Fate) -> Item<Fate> {
    let id = EffectId {
        incarnation: 0,
        event,
        index: 0,
    };
    Item {
        id,
        way,
        bytes: 10,
        work: fate,
    }
}

fn events(attempt: &Attempt<Fate>) -> Vec<Vec<u64>> {
    let of_run = |run: &Run<Fate>| run.items.iter().map(|item| item.id.event).collect();
    attempt.runs.iter().map(of_run).collect()
}

#[derive(Debug, Default)]
struct Game {
    epoch: u64,
    made: u64,
    outbox: BTreeMap<u64, (Way, Fate)>,
    /// The effects that the database must apply, in order. `applied` lists those that it has applied, in order.
    to_apply: Vec<u64>,
    applied: Vec<u64>,
}

struct World {
    random: Xoshiro256PlusPlus,
    now_ms: u64,
    queue: Queue<Fate>,
    games: BTreeMap<MatchId, Game>,
    attempts: Vec<(u64, Attempt<Fate>)>,
    away_until_ms: u64,
    is_healed: bool,
}

impl World {
    fn new(seed: u64) -> Self {
        Self {
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            now_ms: 0,
            queue: Queue::new(),
            games: (0..MATCHES).map(|number| (match_id(number), Game::default())).collect(),
            attempts: Vec::new(),
            away_until_ms: 0,
            is_healed: false,
        }
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.random.next_u64() % bound
    }

    /// Makes match `number` queue a random effect. Only match 0 gets effects that are stuck.
    fn make_effect(&mut self, number: u64) {
        let way = [Way::Read, Way::Single, Way::Local, Way::Commit].get(self.below(12) as usize);
        let way = way.copied().unwrap_or(Way::Write);
        let fate = match self.below(60) {
            _ if way == Way::Local => Fate::Taken,
            0 => Fate::Never,
            1..4 if number == 0 => Fate::Stuck,
            _ => Fate::Taken,
        };
        let bytes = if self.below(30) == 0 { BYTES_MAX / 2 } else { 10 };
        let game = self.games.get_mut(&match_id(number)).unwrap();
        if game.outbox.len() < OUTBOX {
            game.made += 1;
            game.outbox.insert(game.made, (way, fate));
            if way != Way::Local && fate != Fate::Never {
                game.to_apply.push(game.made);
            }
            let item = item(game.made, way, fate);
            self.queue.push(match_id(number), game.epoch, Item { bytes, ..item });
        }
    }

    /// Moves match `number` to its next epoch, and queues its unanswered effects again.
    fn next_epoch(&mut self, number: u64) {
        let game = self.games.get_mut(&match_id(number)).unwrap();
        game.epoch += 1;
        for (event, (way, fate)) in &game.outbox {
            self.queue.push(match_id(number), game.epoch, item(*event, *way, *fate));
        }
    }

    fn step(&mut self) {
        let (number, dice) = (self.below(MATCHES), self.below(1_000));
        match dice {
            0..400 => self.make_effect(number),
            400..410 => (0..100).for_each(|_| self.make_effect(number)),
            410..420 => self.next_epoch(number),
            420..423 => self.away_until_ms = self.now_ms + self.below(1_000),
            _ => {}
        }
        self.now_ms += self.below(10);
        self.drive();
    }

    fn drive(&mut self) {
        let now_ms = self.now_ms;
        let due: Vec<_> = self.attempts.extract_if(.., |(due_ms, _)| *due_ms <= now_ms).collect();
        due.into_iter().for_each(|(_, attempt)| self.finish(attempt));
        while let Some(attempt) = self.queue.next_attempt(now_ms) {
            self.an_attempt_is_bounded_and_of_one_way(&attempt);
            let due_ms = now_ms + self.below(20);
            match attempt.way {
                Way::Local => self.finish(attempt),
                Way::Write | Way::Commit | Way::Read | Way::Single => self.attempts.push((due_ms, attempt)),
            }
        }
        assert!(self.queue.next_wake_ms().is_none_or(|wake_ms| wake_ms > now_ms));
        self.no_match_has_two_attempts();
    }

    fn finish(&mut self, attempt: Attempt<Fate>) {
        let has = |fate| {
            attempt
                .runs
                .iter()
                .flat_map(|run| &run.items)
                .any(|item| item.work == fate)
        };
        let failure = match attempt.way {
            Way::Local => None,
            _ if self.now_ms < self.away_until_ms => Some(Failure::Outage),
            _ if has(Fate::Never) => Some(Failure::Lasting),
            _ if has(Fate::Stuck) && !self.is_healed => Some(Failure::Objection),
            _ => {
                self.apply(&attempt);
                // The answer is lost.
                (!self.is_healed && self.below(40) == 0).then_some(Failure::Outage)
            }
        };
        let Some(failure) = failure else {
            let is_fenced = |run: &&Run<Fate>| {
                matches!(attempt.way, Way::Write | Way::Commit) && run.epoch != self.games[&run.match_id].epoch
            };
            let fenced = attempt.runs.iter().filter(is_fenced).map(|run| run.match_id).collect();
            attempt.runs.iter().for_each(|run| self.answer(run, false));
            return self.queue.succeeded(attempt, &fenced);
        };
        let chance = self.below(100) as f64 / 100.0;
        if let Some(run) = self.queue.failed(self.now_ms, chance, attempt, failure) {
            self.answer(&run, true);
        }
    }

    fn apply(&mut self, attempt: &Attempt<Fate>) {
        for run in &attempt.runs {
            let game = self.games.get_mut(&run.match_id).unwrap();
            for item in run.items.iter().filter(|_| run.epoch == game.epoch) {
                if !game.applied.contains(&item.id.event) {
                    game.applied.push(item.id.event);
                }
            }
            assert!(
                game.to_apply.starts_with(&game.applied),
                "effects happen in their order"
            );
        }
    }

    fn answer(&mut self, run: &Run<Fate>, is_refused: bool) {
        let game = self.games.get_mut(&run.match_id).unwrap();
        for item in run.items.iter().filter(|_| run.epoch == game.epoch) {
            let event = item.id.event;
            assert_eq!(
                is_refused,
                item.work == Fate::Never,
                "only the faulty effect is refused"
            );
            assert!(game.outbox.remove(&event).is_some(), "an effect is answered once");
            let mut earlier = game.outbox.range(..event);
            let is_in_order = earlier.all(|(_, (way, _))| item.way == Way::Local && *way != Way::Local);
            assert!(is_in_order, "answers come in their order");
            assert!(is_refused || item.way == Way::Local || game.applied.contains(&event));
        }
    }

    fn an_attempt_is_bounded_and_of_one_way(&self, attempt: &Attempt<Fate>) {
        let items: Vec<_> = attempt.runs.iter().flat_map(|run| &run.items).collect();
        assert!(!items.is_empty() && items.iter().all(|item| item.way == attempt.way));
        let len_max = match attempt.way {
            Way::Write | Way::Commit => WRITES_MAX,
            Way::Read => READS_MAX,
            Way::Single => 1,
            Way::Local => return,
        };
        assert!(items.len() <= len_max && items.iter().map(|item| item.bytes).sum::<usize>() <= BYTES_MAX);
        assert!(self.attempts.len() < 7);
    }

    fn no_match_has_two_attempts(&self) {
        let mut seen = BTreeSet::new();
        for run in self.attempts.iter().flat_map(|(_, attempt)| &attempt.runs) {
            assert!(seen.insert((run.match_id, run.epoch)));
        }
    }

    /// Advances time from one wake-up to the next, until all effects of these matches are answered.
    fn settle(&mut self, numbers: std::ops::Range<u64>) {
        let until_ms = self.now_ms + 120_000;
        while numbers
            .clone()
            .any(|number| !self.games[&match_id(number)].outbox.is_empty())
        {
            let due = self.attempts.iter().map(|(due_ms, _)| *due_ms);
            self.now_ms = due
                .chain(self.queue.next_wake_ms())
                .min()
                .expect("what waits has a wake-up");
            assert!(self.now_ms < until_ms, "effects are held up");
            self.drive();
        }
    }
}

#[test]
fn every_effect_happens_once_and_in_order_and_a_match_that_is_stuck_holds_up_no_other() {
    let only = std::env::var("ROOKERY_SEED").ok().map(|seed| seed.parse().unwrap());
    for seed in only.map_or(0..scaled(60, SEEDS), |seed: u64| seed..seed + 1) {
        println!("seed {seed}");
        let mut world = World::new(seed);
        (0..600).for_each(|_| world.step());
        world.settle(1..MATCHES);
        world.is_healed = true;
        world.settle(0..MATCHES);
        world.now_ms += 60_000;
        while world.queue.len() > 0 {
            world.now_ms += 20;
            world.drive();
        }
        assert!(world.games.values().all(|game| game.applied == game.to_apply));
        assert!(world.queue.lanes.is_empty(), "nothing is left behind");
    }
}

#[test]
fn a_lone_write_begins_at_once_and_what_comes_meanwhile_shares_one_attempt() {
    let mut queue = Queue::new();
    let mut begun = Vec::new();
    for number in 0..2 {
        queue.push(match_id(number), 1, item(1, Way::Write, Fate::Taken));
        begun.push(queue.next_attempt(0).unwrap());
    }
    for (number, event) in [(2, 1), (0, 2), (2, 2), (0, 3)] {
        queue.push(match_id(number), 1, item(event, Way::Write, Fate::Taken));
    }
    assert!(queue.next_attempt(0).is_none());
    queue.succeeded(begun.remove(0), &BTreeSet::new());
    assert_eq!(events(&queue.next_attempt(0).unwrap()), [[1, 2], [2, 3]]);
}

#[test]
fn a_match_that_is_stuck_shares_no_further_attempt() {
    let mut queue = Queue::new();
    queue.push(match_id(0), 1, item(1, Way::Write, Fate::Stuck));
    queue.push(match_id(1), 1, item(7, Way::Write, Fate::Taken));
    let shared = queue.next_attempt(0).unwrap();
    queue.failed(0, 0.5, shared, Failure::Objection);
    let (stuck, other) = (queue.next_attempt(0).unwrap(), queue.next_attempt(0).unwrap());
    assert_eq!((events(&stuck), events(&other)), (vec![vec![1]], vec![vec![7]]));
    queue.succeeded(other, &BTreeSet::new());
    queue.failed(0, 0.5, stuck, Failure::Objection);
    assert!(queue.next_attempt(0).is_none());

    let due_ms = queue.next_wake_ms().unwrap();
    queue.push(match_id(1), 1, item(8, Way::Write, Fate::Taken));
    assert_eq!(events(&queue.next_attempt(due_ms).unwrap()), [[8]]);
    assert_eq!(events(&queue.next_attempt(due_ms).unwrap()), [[1]]);
}

#[test]
fn an_outage_keeps_matches_together_and_holds_up_nothing_local() {
    let mut queue = Queue::new();
    queue.push(match_id(0), 1, item(1, Way::Write, Fate::Taken));
    queue.push(match_id(0), 1, item(2, Way::Local, Fate::Taken));
    queue.push(match_id(1), 1, item(7, Way::Write, Fate::Taken));
    let shared = queue.next_attempt(0).unwrap();
    assert!(queue.next_attempt(0).is_none(), "the local effect waits for its turn");
    queue.failed(0, 0.5, shared, Failure::Outage);
    queue.push(match_id(0), 1, item(3, Way::Local, Fate::Taken));
    assert_eq!(events(&queue.next_attempt(0).unwrap()), [[2], [3]]);
    let due_ms = queue.next_wake_ms().unwrap();
    assert_eq!(events(&queue.next_attempt(due_ms).unwrap()), [[1], [7]]);
}
