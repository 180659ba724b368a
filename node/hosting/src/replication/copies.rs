//! Holds this node's backup copies of other nodes' matches, each with its state machine (`rookery_ownership::backup`). A copy is only
//! bytes: nothing is decoded or executed while its owner is alive.
//!
//! It does no IO. A copy is removed when it becomes a running match. Later messages from its previous owner create a new state machine,
//! which reads the match's row and refuses them.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use crate::capacity::Reserve;
use rookery_executor::fence::Holds;
use rookery_executor::room::CapturedRoom;
use rookery_ownership::backup::{Backup, Effect, Input, Promoted};
use rookery_ownership::message::{Body, ToBackup, ToOwner};
use rookery_ownership::row::Swap;
use rookery_protocol::peer::MoveCause;
use rookery_protocol::peer::replication::Changes;
use rookery_protocol::{Digest, MatchId, NodeLife};
use rookery_runtime::wasm::Module;
use rookery_store::MatchRow;

use super::ahead::ReplayAhead;
use super::image::CopyImage;
use super::rows::ownership_of;

/// The maximum number of backup copies on a node: four times as many matches as a process has address space for. Further ones get no
/// answer, so their owner chooses another node.
const COPIES_MAX: usize = 1 << 17;

/// The maximum number of one owner's copies that are replayed speculatively, before that owner is declared dead.
const AHEAD_MAX: usize = 1_024;

/// How long a speculative replay is kept. If the owner has not been declared dead by then, it is alive.
const AHEAD_FOR_MS: u64 = 10_000;

type BackupInput = Input<NodeLife, Changes, CopyImage>;

/// What the driver must do for a copy.
#[derive(Debug)]
pub(super) enum CopyEffect {
    Answer(NodeLife, ToOwner),
    /// Perform the compare-and-swap, if any, then read the match's row and pass it to [`Copies::row`].
    AskRow(Option<Swap<NodeLife>>),
    /// Compile the module, and pass the result to [`Copies::compiled`].
    Compile(Digest),
    /// Add `by` (1 or -1) to the metric that counts this module's backup copies.
    Count {
        module: String,
        by: i64,
    },
}

/// A backup copy that is to become a running match, because the match's row now names this node as the owner.
pub struct Promotion {
    pub row: MatchRow,
    /// When the row was asked for. Times are those of [`boot_ms`](rookery_base::clock::boot_ms).
    pub asked_ms: u64,
    pub copy: Promoted<NodeLife, Changes, CopyImage>,
    pub module: Option<Module>,
    /// Why the previous owner handed the match over; none if it died.
    pub cause: Option<MoveCause>,
    /// The time on this node's boot clock at which the match's clock was 0.
    pub origin_ms: i64,
    /// When this node last received events or a snapshot from the previous owner.
    pub heard_ms: u64,
    /// A decaying count of the match's events in the last few seconds. Busier matches are promoted first.
    pub activity: u64,
    pub ahead: Option<Arc<ReplayAhead>>,
}

struct KeptCopy {
    machine: Backup<NodeLife, Changes, CopyImage>,
    /// The module version whose compilation was last requested for this copy.
    digest: Option<Digest>,
    /// The match's module, held so that it stays compiled.
    module: Option<Module>,
    is_leased: bool,
    /// Whether the match's row names this node as its backup, as far as is known.
    is_named: bool,
    cause: Option<MoveCause>,
    origin_ms: i64,
    heard_ms: u64,
    activity: u64,
    /// The speculative replay of this copy, and the time at which it is discarded.
    ahead: Option<(Arc<ReplayAhead>, u64)>,
}

impl KeptCopy {
    fn new(machine: Backup<NodeLife, Changes, CopyImage>) -> Self {
        Self {
            machine,
            digest: None,
            module: None,
            is_leased: true,
            is_named: true,
            cause: None,
            origin_ms: 0,
            heard_ms: 0,
            activity: 0,
            ahead: None,
        }
    }
}

/// All backup copies on this node.
pub(super) struct Copies {
    me: NodeLife,
    by_id: BTreeMap<MatchId, KeptCopy>,
    now_ms: u64,
    lease: Holds,
    is_stopping: bool,
    /// A reusable buffer for the effects of one state machine's step.
    stepped: Vec<Effect<NodeLife, Changes, CopyImage>>,
    effects: Vec<(MatchId, CopyEffect)>,
}

impl Copies {
    pub(super) fn new(me: NodeLife) -> Self {
        Self {
            me,
            by_id: BTreeMap::new(),
            now_ms: 0,
            lease: Holds::ForNone,
            is_stopping: false,
            stepped: Vec::new(),
            effects: Vec::new(),
        }
    }

    /// Sets the time and the state of the lease for the next steps. A stopping node takes over no matches.
    pub(super) fn set_time(&mut self, now_ms: u64, lease: Holds, is_stopping: bool) {
        (self.now_ms, self.lease, self.is_stopping) = (now_ms, lease, is_stopping);
    }

    /// Drains the effects that the last steps have produced.
    pub(super) fn effects(&mut self) -> impl Iterator<Item = (MatchId, CopyEffect)> {
        self.effects.drain(..)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub(super) fn contains(&self, match_id: MatchId) -> bool {
        self.by_id.contains_key(&match_id)
    }

    /// The encoded memory snapshot of a match's backup copy, as its owner sent it.
    pub(super) fn encoded_image(&self, match_id: MatchId) -> Option<bytes::Bytes> {
        match self.by_id.get(&match_id)?.machine.contents()?.0 {
            CopyImage::Received(snapshot) => Some(snapshot.image.clone()),
            CopyImage::Kept(_) => None,
        }
    }

    /// The memory that all backup copies use, and the most that running the copies of any one owner would add.
    pub(super) fn reserve(&self) -> Reserve {
        let (mut reserve, mut by_owner) = (Reserve::default(), BTreeMap::<&NodeLife, (u64, u64)>::new());
        for KeptCopy { machine, .. } in self.by_id.values() {
            let Some((image, _)) = machine.contents() else { continue };
            let (bytes, matches) = by_owner.entry(machine.owner()).or_default();
            (*bytes, *matches) = (*bytes + image.running_bytes(), *matches + 1);
            reserve = Reserve {
                held_bytes: reserve.held_bytes + image.bytes(),
                bytes: reserve.bytes.max(*bytes),
                matches: reserve.matches.max(*matches),
            };
        }
        reserve
    }

    /// Keeps the captured state of a match being handed to `next` as its backup copy. The new owner's log starts from this state.
    pub(super) fn keep(&mut self, match_id: MatchId, next: NodeLife, epoch: u64, room: CapturedRoom) {
        let (digest, origin_ms) = (
            room.digest(),
            (self.now_ms as i64).saturating_sub_unsigned(room.now_ms()),
        );
        let machine = Backup::for_exchange(
            self.now_ms,
            self.me.clone(),
            next,
            epoch,
            0,
            CopyImage::Kept(Box::new(room)),
        );
        self.remove(match_id);
        self.by_id.insert(
            match_id,
            KeptCopy {
                digest: Some(digest),
                origin_ms,
                heard_ms: self.now_ms,
                ..KeptCopy::new(machine)
            },
        );
        self.effects.push((match_id, CopyEffect::Compile(digest)));
    }

    /// How many of the copies belong to matches whose rows, as far as is known, name this node as the backup.
    pub(super) fn named(&self) -> usize {
        self.by_id.values().filter(|copy| copy.is_named).count()
    }

    /// When each owner last sent events.
    pub(super) fn last_heard(&self) -> BTreeMap<&NodeLife, u64> {
        let mut heard = BTreeMap::new();
        for copy in self.by_id.values() {
            let last_ms = heard.entry(copy.machine.owner()).or_default();
            *last_ms = copy.heard_ms.max(*last_ms);
        }
        heard
    }

    /// Handles a replication message from a match's owner. `cause` is set if the message asks this node to take over.
    pub(super) fn receive(
        &mut self,
        match_id: MatchId,
        from: NodeLife,
        message: ToBackup<Changes, CopyImage>,
        cause: Option<MoveCause>,
    ) {
        if self.by_id.len() >= COPIES_MAX && !self.by_id.contains_key(&match_id) {
            return;
        }
        let new = || KeptCopy::new(Backup::new(self.now_ms, self.me.clone(), from.clone(), message.epoch));
        let copy = self.by_id.entry(match_id).or_insert_with(new);
        copy.ahead = None;
        let changes = match &message.body {
            Body::Image {
                image: CopyImage::Received(image),
                ..
            } => Some((&image.since, 0)),
            Body::Append(batch) => Some((&batch.records, batch.up_to.saturating_sub(batch.after))),
            Body::Image { .. } | Body::Yield { .. } | Body::Exchange { .. } => None,
        };
        if message.epoch >= copy.machine.epoch() {
            copy.cause = cause.or(copy.cause.filter(|_| message.epoch == copy.machine.epoch()));
            if let Some((changes, events)) = changes {
                copy.origin_ms = (self.now_ms as i64).saturating_sub_unsigned(changes.now_ms);
                (copy.heard_ms, copy.activity) = (self.now_ms, copy.activity.saturating_add(events));
                if let Some(room) = &changes.room
                    && copy.digest.replace(room.digest) != Some(room.digest)
                {
                    self.effects.push((match_id, CopyEffect::Compile(room.digest)));
                }
            }
        }
        self.step(match_id, Input::Message { from, message });
    }

    /// Records the result of compiling a copy's module. After a failure (`None`), the next snapshot triggers another attempt.
    pub(super) fn compiled(&mut self, match_id: MatchId, module: Option<Module>) {
        let Some(copy) = self.by_id.get_mut(&match_id) else {
            return;
        };
        let Some(module) = module else {
            copy.digest = None;
            return;
        };
        let counted = count(&module, 1);
        if copy.module.replace(module).is_none() {
            self.effects.push((match_id, counted));
            self.step(match_id, Input::Ready);
        }
    }

    /// Passes a match's row, requested at `asked_ms`, to its backup copy. Returns a promotion if this node now owns the match.
    pub(super) fn row(&mut self, match_id: MatchId, asked_ms: u64, row: Option<MatchRow>) -> Option<Promotion> {
        self.by_id.get_mut(&match_id)?.is_leased = row.as_ref().is_none_or(MatchRow::is_leased);
        let input = Input::Row {
            asked_ms,
            row: row.as_ref().map(ownership_of),
        };
        let copy = self.step(match_id, input)?;
        let KeptCopy {
            module,
            cause,
            origin_ms,
            heard_ms,
            activity,
            ahead,
            ..
        } = self.remove(match_id)?;
        Some(Promotion {
            row: row?,
            asked_ms,
            copy,
            module,
            cause,
            origin_ms,
            heard_ms,
            activity,
            ahead: ahead.map(|(replay, _)| replay),
        })
    }

    /// Prepares speculative replays of the matches of an owner that has most likely crashed. Returns them, the busiest match first.
    pub(super) fn expect_take_over(&mut self, owner: &NodeLife) -> Vec<Weak<ReplayAhead>> {
        let mut copies: Vec<&mut KeptCopy> = self.by_id.values_mut().collect();
        copies.retain(|copy| copy.machine.owner() == owner && copy.is_named);
        copies.sort_by_key(|copy| std::cmp::Reverse(copy.activity));
        let until_ms = self.now_ms + AHEAD_FOR_MS;
        let begin = |copy: &mut KeptCopy| {
            let (snapshot, since) = copy.machine.contents().filter(|_| copy.ahead.is_none())?;
            let replay = ReplayAhead::of(snapshot.clone(), since.cloned().collect(), copy.module.clone()?);
            Some(Arc::downgrade(&copy.ahead.insert((replay, until_ms)).0))
        };
        copies.into_iter().take(AHEAD_MAX).filter_map(begin).collect()
    }

    /// Runs the copies' due timers, and starts to take over the matches of owners that are gone, the busiest first.
    pub(super) fn wake(&mut self, is_gone: impl Fn(&NodeLife) -> bool) {
        let mut due = Vec::new();
        for (match_id, KeptCopy { machine, activity, .. }) in &self.by_id {
            if is_gone(machine.owner()) {
                due.push((*activity, *match_id, Input::Gone(machine.owner().clone())));
            } else if machine.next_wake_ms().is_some_and(|wake_ms| self.now_ms >= wake_ms) {
                due.push((*activity, *match_id, Input::Wake));
            }
        }
        due.sort_by_key(|(activity, ..)| std::cmp::Reverse(*activity));
        for (_, match_id, input) in due {
            self.step(match_id, input);
        }
    }

    /// Compares the copies with `named`: the matches whose rows name this node as backup, with their epochs. Requests other copies' rows.
    pub(super) fn compare(&mut self, named: &BTreeMap<MatchId, u64>) {
        for (match_id, copy) in &mut self.by_id {
            copy.activity /= 2;
            copy.ahead.take_if(|(_, until_ms)| self.now_ms >= *until_ms);
            copy.is_named = named.get(match_id) == Some(&copy.machine.epoch());
            if !copy.is_named {
                self.effects.push((*match_id, CopyEffect::AskRow(None)));
            }
        }
    }

    /// Feeds one input to a copy's state machine. Returns the match if this node now owns it, which only a database row as input can cause.
    fn step(&mut self, match_id: MatchId, input: BackupInput) -> Option<Promoted<NodeLife, Changes, CopyImage>> {
        let copy = self.by_id.get_mut(&match_id)?;
        let lease = if copy.is_leased || self.is_stopping {
            self.lease
        } else {
            Holds::ForAll
        };
        copy.machine.step(lease.at(self.now_ms), input, &mut self.stepped);
        let mut is_dropped = false;
        for effect in self.stepped.drain(..) {
            let effect = match effect {
                Effect::Answer { to, answer } => CopyEffect::Answer(to, answer),
                Effect::ReadRow => CopyEffect::AskRow(None),
                Effect::Swap(swap) => CopyEffect::AskRow(Some(swap)),
                // The previous owner learns it with all gateways, once the match runs here.
                Effect::Own(promoted) => return Some(promoted),
                Effect::Drop => {
                    is_dropped = true;
                    break;
                }
            };
            self.effects.push((match_id, effect));
        }
        if is_dropped {
            self.remove(match_id);
        }
        None
    }

    fn remove(&mut self, match_id: MatchId) -> Option<KeptCopy> {
        let copy = self.by_id.remove(&match_id)?;
        self.effects
            .extend(copy.module.as_ref().map(|module| (match_id, count(module, -1))));
        Some(copy)
    }
}

fn count(module: &Module, by: i64) -> CopyEffect {
    let module = module.manifest().name.clone();
    CopyEffect::Count { module, by }
}

#[cfg(test)]
mod tests;
