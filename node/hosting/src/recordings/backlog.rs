//! The pieces of whole recordings that wait for the store, and what each recorded match of this node is to do with its tape.
//!
//! Pure. Invariants: what waits is bounded. After a piece was dropped, the next one of its match that is taken begins a chapter.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use rookery_executor::executor::RecordingOrder;
use rookery_protocol::MatchId;

/// What may wait, plus one piece. It bridges an outage of the store; after that the recordings get gaps.
const BYTES_MAX: usize = 64 << 20;

/// What one transaction writes, plus one piece.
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
    /// A piece was dropped.
    Broken,
    /// The store takes no more of this recording.
    Closed,
}

#[derive(Debug)]
pub(super) struct Backlog<P> {
    flows: BTreeMap<MatchId, Flow>,
    waiting: VecDeque<Entry<P>>,
    bytes: usize,
    /// How many pieces have left.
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

    /// Returns whether the recording breaks off here.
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

    /// The store will never take a piece of this match. Returns whether its recording breaks off here.
    pub(super) fn refused(&mut self, match_id: MatchId) -> bool {
        let flow = self.flows.get_mut(&match_id).filter(|flow| **flow == Flow::Taken);
        flow.map(|flow| *flow = Flow::Broken).is_some()
    }

    pub(super) fn close(&mut self, match_id: MatchId) {
        self.flows.entry(match_id).and_modify(|flow| *flow = Flow::Closed);
    }

    /// The match has left the node. Its pieces still wait.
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

    /// The oldest pieces. They stay until they are [done](Self::finish).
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

    /// Drops the oldest pieces. Returns how many have left so far.
    pub(super) fn finish(&mut self, count: usize) -> u64 {
        self.bytes -= self.waiting.drain(..count).map(|entry| entry.bytes).sum::<usize>();
        self.done += count as u64;
        self.done
    }

    /// How many pieces will have left when the last one that `is_wanted` has; 0 if none waits.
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
