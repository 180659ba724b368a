//! Queues the pieces of whole-match recordings until they are written to the database, and decides what each recorded match does with its
//! recording buffer.
//!
//! It does no IO. Invariants: the queue is bounded. After a piece is dropped, the next accepted piece of that match starts a new chapter,
//! with a snapshot.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use rookery_executor::executor::RecordingOrder;
use rookery_protocol::MatchId;

/// The size limit of the queue, which one piece may exceed. The queue bridges a database outage; once it is full, the recordings get gaps.
const BYTES_MAX: usize = 64 << 20;

/// The size limit of the pieces written in one transaction. The last piece may exceed it.
const BATCH_BYTES: usize = 1 << 20;
const BATCH_LEN_MAX: usize = 500;

#[derive(Debug, Clone)]
pub(super) struct Entry<P> {
    pub(super) match_id: MatchId,
    pub(super) epoch: u64,
    pub(super) bytes: usize,
    pub(super) has_base: bool,
    pub(super) piece: P,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    Taken,
    /// A piece of the recording was dropped, so only a piece with a snapshot is accepted next.
    Broken,
    /// The database accepts no more of this recording.
    Closed,
}

#[derive(Debug)]
pub(super) struct Backlog<P> {
    flows: BTreeMap<MatchId, Flow>,
    waiting: VecDeque<Entry<P>>,
    bytes: usize,
    /// How many pieces have left the queue so far.
    done: u64,
}

impl<P: Clone> Backlog<P> {
    pub(super) fn new() -> Self {
        Self {
            flows: BTreeMap::new(),
            waiting: VecDeque::new(),
            bytes: 0,
            done: 0,
        }
    }

    /// Queues a piece, or drops it if the queue is full or its recording cannot continue with it. Returns whether a new gap starts here.
    pub(super) fn add(&mut self, entry: Entry<P>) -> bool {
        let flow = self.flows.entry(entry.match_id).or_insert(Flow::Taken);
        if *flow == Flow::Closed || *flow == Flow::Broken && !entry.has_base {
            return false;
        }
        if self.bytes >= BYTES_MAX {
            return std::mem::replace(flow, Flow::Broken) == Flow::Taken;
        }
        (*flow, self.bytes) = (Flow::Taken, self.bytes + entry.bytes);
        self.waiting.push_back(entry);
        false
    }

    /// Records that the database has permanently refused a piece of this match. Returns whether a new gap in its recording starts here.
    pub(super) fn refused(&mut self, match_id: MatchId) -> bool {
        let flow = self.flows.get_mut(&match_id).filter(|flow| **flow == Flow::Taken);
        flow.map(|flow| *flow = Flow::Broken).is_some()
    }

    pub(super) fn close(&mut self, match_id: MatchId) {
        self.flows.entry(match_id).and_modify(|flow| *flow = Flow::Closed);
    }

    /// Forgets a match that has left this node. Its queued pieces are still written.
    pub(super) fn forget(&mut self, match_id: MatchId) {
        self.flows.remove(&match_id);
    }

    pub(super) fn matches(&self) -> Vec<MatchId> {
        self.flows.keys().copied().collect()
    }

    pub(super) fn order(&self, match_id: MatchId) -> Option<RecordingOrder> {
        Some(match self.flows.get(&match_id)? {
            Flow::Taken => RecordingOrder::Cut,
            // With less room, the bases of the first matches would break the others again.
            Flow::Broken if self.bytes < BYTES_MAX / 2 => RecordingOrder::Restart,
            Flow::Broken | Flow::Closed => RecordingOrder::Drop,
        })
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the oldest pieces, for one transaction. They stay queued until they are [done](Self::finish).
    pub(super) fn batch(&self) -> Vec<Entry<P>> {
        let mut bytes = 0;
        let fits = |entry: &&Entry<P>| {
            let before = bytes;
            bytes += entry.bytes;
            before < BATCH_BYTES
        };
        self.waiting
            .iter()
            .take(BATCH_LEN_MAX)
            .take_while(fits)
            .cloned()
            .collect()
    }

    /// Removes the `count` oldest pieces from the queue. Returns how many have been removed in total.
    pub(super) fn finish(&mut self, count: usize) -> u64 {
        self.bytes -= self.waiting.drain(..count).map(|entry| entry.bytes).sum::<usize>();
        self.done += count as u64;
        self.done
    }

    /// The value that `done` will reach once all queued pieces of the matches that `is_wanted` selects have left. 0 if none is queued.
    pub(super) fn done_after(&self, is_wanted: impl Fn(MatchId) -> bool) -> u64 {
        let last = self.waiting.iter().rposition(|entry| is_wanted(entry.match_id));
        last.map_or(0, |index| self.done + index as u64 + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_is_bridged_up_to_the_bound_and_the_recording_then_resumes_with_a_base() {
        let (mut backlog, id) = (Backlog::new(), MatchId::from_u128(1));
        let entry = |piece: usize, has_base| Entry {
            match_id: id,
            epoch: 1,
            bytes: 1 << 20,
            has_base,
            piece,
        };
        let breaks: Vec<usize> = (0..100).filter(|no| backlog.add(entry(*no, *no == 0))).collect();
        assert_eq!((breaks, backlog.bytes()), (vec![64], BYTES_MAX));
        assert_eq!(backlog.order(id), Some(RecordingOrder::Drop));
        assert_eq!(backlog.done_after(|other| other == id), 64);

        let mut written = Vec::new();
        while let batch @ [_, ..] = &backlog.batch()[..] {
            written.extend(batch.iter().map(|entry| entry.piece));
            backlog.finish(batch.len());
        }
        assert_eq!(written, Vec::from_iter(0..64));
        assert_eq!(backlog.order(id), Some(RecordingOrder::Restart));
        backlog.add(entry(100, false));
        assert_eq!(backlog.bytes(), 0, "it would continue what was dropped");
        backlog.add(entry(101, true));
        assert_eq!(
            (backlog.order(id), backlog.done_after(|_| true)),
            (Some(RecordingOrder::Cut), 65)
        );

        backlog.close(id);
        backlog.add(entry(102, true));
        assert_eq!(
            (backlog.order(id), backlog.batch().len()),
            (Some(RecordingOrder::Drop), 1)
        );
        backlog.forget(id);
        assert_eq!(backlog.order(id), None);
    }
}
