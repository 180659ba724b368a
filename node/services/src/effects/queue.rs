//! Queues the effects of a node's matches until they have a definite answer. It decides which are batched into one attempt, and when a
//! failed attempt is retried. It does no IO: the driver performs the effects.
//!
//! Invariants:
//! - A match has at most one attempt in progress, which holds its oldest effects. So its effects happen, and are answered, in order.
//! - An effect is removed only when it is answered or its match's epoch ends.
//! - Nothing waits for a batch to fill. An attempt starts as soon as a slot is free, with whatever has arrived by then.
//! - If the database rejects an attempt, its matches are retried separately, in slots of their own. So a stuck match costs the others one
//!   attempt, not one per retry.
//!
//! The queue refuses nothing: a match has no more effects here than its outbox holds.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rookery_base::backoff::{self, Backoff};
use rookery_protocol::MatchId;
use rookery_runtime::matches::effect::EffectId;

/// The most writes in one batch. On SQLite other writers wait while it runs.
const WRITES_MAX: usize = 256;
const BYTES_MAX: usize = 1 << 20;

/// The most reads in one batch. The size of their values is not known in advance.
const READS_MAX: usize = 64;

/// How an effect is performed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// Performed in one transaction with other writes.
    Write,
    /// Performed in one transaction with other backend commits.
    Commit,
    /// Performed in one statement with other reads.
    Read,
    /// Performed by its own database request, without batching.
    Single,
    /// Performed without the database. It overtakes its match's earlier effects while those are being retried.
    Local,
}

/// The concurrency classes for batches of effects. A batch waits only for others of its own class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Local,
    Writes,
    Commits,
    Reads,
    Singles,
    /// The class for matches whose last batch the database rejected. They are retried one match at a time.
    Suspects,
}

impl Place {
    const ALL: [Self; 6] = [
        Self::Local,
        Self::Writes,
        Self::Commits,
        Self::Reads,
        Self::Singles,
        Self::Suspects,
    ];

    /// How many batches of this class may be in progress at once.
    fn attempts_max(self) -> usize {
        match self {
            Self::Local => usize::MAX,
            Self::Reads => 1,
            // Two, so that one that waits for a lock does not stop the rest.
            Self::Writes | Self::Commits | Self::Singles | Self::Suspects => 2,
        }
    }
}

/// An effect, with what the driver needs to perform it.
#[derive(Debug)]
pub(super) struct Item<T> {
    pub(super) id: EffectId,
    pub(super) way: Way,
    pub(super) bytes: usize,
    pub(super) work: T,
}

/// Consecutive effects of one match.
#[derive(Debug)]
pub(super) struct Run<T> {
    pub(super) match_id: MatchId,
    pub(super) epoch: u64,
    pub(super) items: Vec<Item<T>>,
}

/// A batch of effects of the same `Way`, to be performed together. It must be passed back to [`Queue::succeeded`] or [`Queue::failed`].
#[derive(Debug)]
pub(super) struct Attempt<T> {
    pub(super) way: Way,
    pub(super) runs: Vec<Run<T>>,
    /// The concurrency class that this batch occupies. `None` for effects without the database that overtake others.
    place: Option<Place>,
}

/// Why a batch of effects failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure {
    /// The database did not answer. The effects may have happened.
    Outage,
    /// The database rejected something in the batch, but may accept it later.
    Objection,
    /// The database rejected something in the batch, and will never accept it.
    Lasting,
}

/// The effects of one match.
#[derive(Debug)]
struct Lane<T> {
    epoch: u64,
    /// The match's queued effects, excluding those in the batch that is in progress.
    items: VecDeque<Item<T>>,
    is_suspect: bool,
    /// How many of the next effects must be attempted one at a time, to find the one that the database rejects.
    one_by_one: usize,
    /// The retry backoff. Set after a failed attempt, until one succeeds.
    backoff: Option<Backoff>,
}

#[derive(Debug)]
pub(super) struct Queue<T> {
    /// The queue of each match that has effects. Each such match is in `ready` or in `paused`, or has an attempt in progress.
    lanes: BTreeMap<MatchId, Lane<T>>,
    ready: BTreeMap<Place, VecDeque<MatchId>>,
    paused: BTreeSet<(u64, MatchId)>,
    under_way: BTreeMap<Place, usize>,
    passing: Vec<Run<T>>,
    len: usize,
}

impl<T> Queue<T> {
    pub(super) fn new() -> Self {
        Self {
            lanes: BTreeMap::new(),
            ready: BTreeMap::new(),
            paused: BTreeSet::new(),
            under_way: BTreeMap::new(),
            passing: Vec::new(),
            len: 0,
        }
    }

    /// How many effects wait, or are being attempted.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Queues a match's next effect. A later epoch discards the match's earlier effects, since it reissues those it still needs.
    pub(super) fn push(&mut self, match_id: MatchId, epoch: u64, item: Item<T>) {
        match self.lanes.get_mut(&match_id) {
            Some(lane) if lane.epoch > epoch => return,
            Some(lane) if lane.epoch == epoch => {
                if item.way == Way::Local && lane.backoff.is_some() {
                    let items = vec![item];
                    self.passing.push(Run { match_id, epoch, items });
                } else {
                    lane.items.push_back(item);
                }
                self.len += 1;
                return;
            }
            Some(_) => {
                self.remove(match_id);
                self.ready
                    .values_mut()
                    .for_each(|ready| ready.retain(|id| *id != match_id));
                self.paused.retain(|(_, id)| *id != match_id);
            }
            None => {}
        }
        let lane = Lane {
            epoch,
            items: VecDeque::from([item]),
            is_suspect: false,
            one_by_one: 0,
            backoff: None,
        };
        self.lanes.insert(match_id, lane);
        self.len += 1;
        self.go_on(match_id);
    }

    /// The next attempt that may begin now.
    pub(super) fn next_attempt(&mut self, now_ms: u64) -> Option<Attempt<T>> {
        if !self.passing.is_empty() {
            return Some(Attempt {
                way: Way::Local,
                runs: std::mem::take(&mut self.passing),
                place: None,
            });
        }
        while let Some(&(_, match_id)) = self.paused.first().filter(|(due_ms, _)| *due_ms <= now_ms) {
            self.paused.pop_first();
            self.go_on(match_id);
        }
        let place = Place::ALL.into_iter().find(|place| {
            self.ready.get(place).is_some_and(|ready| !ready.is_empty())
                && self.under_way.get(place).copied().unwrap_or(0) < place.attempts_max()
        })?;
        *self.under_way.entry(place).or_default() += 1;
        Some(self.gather(place))
    }

    /// When the earliest retry is due, so that [`Queue::next_attempt`] should be called again.
    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        self.paused.first().map(|(due_ms, _)| *due_ms)
    }

    /// Reports that a batch succeeded and its effects are answered. The `fenced` matches, whose epoch has ended, get no answers and lose
    /// all their queued effects.
    pub(super) fn succeeded(&mut self, attempt: Attempt<T>, fenced: &BTreeSet<MatchId>) {
        self.len -= attempt.runs.iter().map(|run| run.items.len()).sum::<usize>();
        let Some(place) = attempt.place else { return };
        *self.under_way.entry(place).or_default() -= 1;
        for run in attempt.runs {
            let Some(lane) = self.lane_of(&run) else { continue };
            if fenced.contains(&run.match_id) {
                self.remove(run.match_id);
            } else {
                lane.answered(run.items.len());
                self.go_on(run.match_id);
            }
        }
    }

    /// Reports that a batch failed, and requeues its effects for a retry. Returns an effect that the database will never accept, which the
    /// caller must answer. `chance` is a random number from 0 to 1, for the backoff's jitter.
    pub(super) fn failed(&mut self, now_ms: u64, chance: f64, attempt: Attempt<T>, failure: Failure) -> Option<Run<T>> {
        if let Some(place) = attempt.place {
            *self.under_way.entry(place).or_default() -= 1;
        }
        let is_shared = attempt.runs.len() > 1;
        for run in attempt.runs {
            let (match_id, epoch, len) = (run.match_id, run.epoch, run.items.len());
            let Some(lane) = self.lane_of(&run) else {
                self.len -= len;
                continue;
            };
            let may_be_others = is_shared || len > 1;
            if failure == Failure::Lasting && !may_be_others {
                lane.answered(len);
                self.len -= len;
                self.go_on(match_id);
                return Some(run);
            }
            let all = run.items.into_iter().chain(std::mem::take(&mut lane.items));
            lane.items = all.collect();
            if failure != Failure::Outage {
                lane.is_suspect = true;
                if !is_shared {
                    lane.one_by_one = lane.one_by_one.max(len);
                }
                if may_be_others {
                    self.go_on(match_id);
                    continue;
                }
            }
            let pause = lane.backoff.get_or_insert(backoff::STORE).next(chance);
            let (items, others): (Vec<_>, Vec<_>) = lane.items.drain(..).partition(|item| item.way == Way::Local);
            lane.items = others.into();
            if !items.is_empty() {
                self.passing.push(Run { match_id, epoch, items });
            }
            self.paused.insert((now_ms + pause.as_millis() as u64, match_id));
        }
        None
    }

    /// The match's queue from which `run` was taken. `None` if a later epoch has replaced it.
    fn lane_of(&mut self, run: &Run<T>) -> Option<&mut Lane<T>> {
        self.lanes.get_mut(&run.match_id).filter(|lane| lane.epoch == run.epoch)
    }

    /// Appends a match to the ready list for its next effect's concurrency class, or removes the match if it has no effects left.
    fn go_on(&mut self, match_id: MatchId) {
        match self.lanes.get(&match_id).and_then(Lane::place) {
            Some(place) => self.ready.entry(place).or_default().push_back(match_id),
            None => self.remove(match_id),
        }
    }

    fn remove(&mut self, match_id: MatchId) {
        self.len -= self.lanes.remove(&match_id).map_or(0, |lane| lane.items.len());
    }

    /// Builds a batch from the oldest effects of the matches that have waited longest in this concurrency class.
    fn gather(&mut self, place: Place) -> Attempt<T> {
        let ready = self.ready.entry(place).or_default();
        let (mut way, mut runs, mut len, mut bytes) = (Way::Local, Vec::new(), 0, 0);
        while let Some(&match_id) = ready.front() {
            let lane = self.lanes.get_mut(&match_id).expect("a match that is ready has a lane");
            way = lane.items.front().expect("a match that is ready has effects").way;
            let len_max = match way {
                _ if lane.one_by_one > 0 && way != Way::Local => 1,
                Way::Write | Way::Commit => WRITES_MAX,
                Way::Read => READS_MAX,
                Way::Single => 1,
                Way::Local => usize::MAX,
            };
            let mut items: Vec<Item<T>> = Vec::new();
            while let Some(item) = lane.items.pop_front_if(|item| {
                // The store takes an id once in a transaction.
                let follows = items.last().is_none_or(|last| last.id < item.id);
                item.way == way && follows && len < len_max && (len == 0 || bytes + item.bytes <= BYTES_MAX)
            }) {
                (len, bytes) = (len + 1, bytes + item.bytes);
                items.push(item);
            }
            if items.is_empty() {
                break;
            }
            ready.pop_front();
            let epoch = lane.epoch;
            runs.push(Run { match_id, epoch, items });
            if place == Place::Suspects {
                break;
            }
        }
        let place = Some(place);
        Attempt { way, runs, place }
    }
}

impl<T> Lane<T> {
    /// The concurrency class of this match's next effect. `None` if it has no effects.
    fn place(&self) -> Option<Place> {
        Some(match self.items.front()?.way {
            Way::Local => Place::Local,
            Way::Write | Way::Commit | Way::Read | Way::Single if self.is_suspect => Place::Suspects,
            Way::Write => Place::Writes,
            Way::Commit => Place::Commits,
            Way::Read => Place::Reads,
            Way::Single => Place::Singles,
        })
    }

    fn answered(&mut self, count: usize) {
        self.one_by_one = self.one_by_one.saturating_sub(count);
        self.is_suspect = self.one_by_one > 0;
        self.backoff = None;
    }
}

#[cfg(test)]
mod tests;
