//! The effects of a node's matches that have no definite answer yet: which of them are attempted together, and when an attempt is
//! repeated. Pure: what an effect does is the driver's business.
//!
//! Invariants:
//! - A match has at most one attempt under way, with its first effects. So they happen, and are answered, in their order.
//! - An effect leaves only with an answer, or with its epoch.
//! - Nothing waits for a batch to fill. An attempt begins as soon as it has a place, with whatever has come meanwhile.
//! - If the database objects to an attempt, its matches go on separately, in places of their own. So a match that is stuck costs
//!   the others one attempt, not one for each repeat.
//!
//! The queue refuses nothing: a match has no more effects here than its outbox holds.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rookery_base::backoff::{self, Backoff};
use rookery_protocol::MatchId;
use rookery_runtime::matches::effect::EffectId;

/// The most writes in one attempt, and their bytes beyond the first. On SQLite other writers wait meanwhile.
const WRITES_MAX: usize = 256;
const BYTES_MAX: usize = 1 << 20;

/// The most reads in one attempt. How large their values are is not known before.
const READS_MAX: usize = 64;

/// How an effect is performed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// In one transaction with other writes.
    Write,
    /// In one transaction with other commits.
    Commit,
    /// In one statement with other reads.
    Read,
    /// By a request of its own.
    Single,
    /// Without the database. It passes the earlier effects of its match while these are being repeated.
    Local,
}

/// The places for attempts. An attempt waits only for those of its own place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Local,
    Writes,
    Commits,
    Reads,
    Singles,
    /// For matches of an attempt that the database has objected to.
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

    /// How many attempts may be under way there.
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

/// Effects of one way to be performed together. It must come back to [`Queue::succeeded`] or [`Queue::failed`].
#[derive(Debug)]
pub(super) struct Attempt<T> {
    pub(super) way: Way,
    pub(super) runs: Vec<Run<T>>,
    /// None for local effects that pass others.
    place: Option<Place>,
}

/// Why an attempt has no answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure {
    /// The database did not answer. The effects may have happened.
    Outage,
    /// The database objects to something in the attempt, but may take it later.
    Objection,
    /// The database will never take something in the attempt.
    Lasting,
}

/// The effects of one match.
#[derive(Debug)]
struct Lane<T> {
    epoch: u64,
    /// Without those of the attempt that is under way.
    items: VecDeque<Item<T>>,
    is_suspect: bool,
    /// So many of the first effects are attempted one by one, to find the one that is at fault.
    one_by_one: usize,
    /// Set from a failed attempt until one succeeds.
    backoff: Option<Backoff>,
}

#[derive(Debug)]
pub(super) struct Queue<T> {
    /// Each is in `ready` or in `paused`, or has an attempt under way.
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

    /// Adds a match's next effect. One under a later epoch replaces the earlier ones: the match repeats those that it still needs.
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

    /// When [`Queue::next_attempt`] has something, if nothing happens before.
    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        self.paused.first().map(|(due_ms, _)| *due_ms)
    }

    /// All effects of an attempt are answered, but for those of the `fenced` matches, whose epoch is over. These lose all theirs.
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

    /// An attempt has failed, and is repeated. Returns an effect that the database will never take: the caller answers it.
    /// `chance` is a random number from 0 to 1.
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

    /// The lane that a run was taken from; none if a later epoch has replaced it.
    fn lane_of(&mut self, run: &Run<T>) -> Option<&mut Lane<T>> {
        self.lanes.get_mut(&run.match_id).filter(|lane| lane.epoch == run.epoch)
    }

    /// Puts a match behind those that are ready for the same place, or drops it if it has no effect left.
    fn go_on(&mut self, match_id: MatchId) {
        match self.lanes.get(&match_id).and_then(Lane::place) {
            Some(place) => self.ready.entry(place).or_default().push_back(match_id),
            None => self.remove(match_id),
        }
    }

    fn remove(&mut self, match_id: MatchId) {
        self.len -= self.lanes.remove(&match_id).map_or(0, |lane| lane.items.len());
    }

    /// Takes the first effects of the matches that have waited longest for this place.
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
    /// Where its first effect is attempted; none if it has none.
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
