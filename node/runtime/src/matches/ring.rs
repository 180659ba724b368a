//! The ring of a match's recent outputs, for streams that missed some. It is bounded in number, in bytes and in time,
//! and knows which outputs it has dropped.
//!
//! A published value is removed when a newer one of its key follows: nobody needs the older one, and a match that
//! publishes its world 20 times a second would fill the ring with old worlds. Outputs of an empty match are not kept: a
//! player who joins later gets the current state.
//!
//! Invariant: if `since(seq)` returns outputs, they are all outputs above `seq`, except superseded published values and
//! outputs of the time when the match was empty.

use std::collections::VecDeque;
use std::sync::Arc;

use rookery_protocol::output::{Body, Output};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

mod packed;

/// The most outputs that the ring keeps.
pub const OUTPUTS_MAX: usize = 4_096;

/// The most bytes that the ring keeps, counting payloads and the host's overhead.
pub const BYTES_MAX: usize = 1 << 20;

/// The approximate size of an output without its payload.
const OUTPUT_OVERHEAD_BYTES: usize = 128;

/// How long outputs are kept, also after the last player left. A gateway that reconnects must still learn that its
/// player was kicked, or that the match is over.
const KEPT_MS: u64 = 60_000;

/// Outputs do not expire by age while the ring is at most this large. A client resumes from the last output that it received, which in a
/// quiet match is old.
const QUIET_BYTES: usize = 8 << 10;

/// The minimum number of recent outputs that are kept after every gateway has confirmed them. More are kept while they are small and
/// recent. A client whose socket died a while ago may still lack them, and a recording shows them beside the outputs of its replay.
pub(crate) const CONFIRMED_MAX: usize = 256;
const CONFIRMED_BYTES_MAX: usize = 128 << 10;
const CONFIRMED_MS: u64 = 30_000;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Ring {
    outputs: VecDeque<Arc<Output>>,
    /// The highest sequence number that was dropped from the ring. Initially, the number before the first output.
    dropped_to: u64,
    bytes: usize,
}

impl Ring {
    /// An empty ring whose first output will have a number above `seq`.
    pub(crate) fn starting_after(seq: u64) -> Ring {
        Ring {
            dropped_to: seq,
            ..Ring::default()
        }
    }

    pub(crate) fn push(&mut self, output: Arc<Output>) {
        self.bytes += size_of_output(&output);
        self.outputs.push_back(output);
        while self.outputs.len() > OUTPUTS_MAX || self.bytes > BYTES_MAX {
            self.drop_oldest();
        }
        // After a burst, the memory is given back.
        if self.outputs.capacity() > 64 && self.outputs.len() < self.outputs.capacity() / 4 {
            self.outputs.shrink_to(self.outputs.len() * 2);
        }
    }

    fn drop_oldest(&mut self) {
        if let Some(oldest) = self.outputs.pop_front() {
            self.bytes -= size_of_output(&oldest);
            self.dropped_to = oldest.seq;
        }
    }

    /// Drops outputs up to `seq` that are too old for any gateway to ask for them.
    pub(crate) fn expire(&mut self, now_ms: u64, seq: u64) {
        let is_expired = |output: &Arc<Output>| output.seq <= seq && now_ms.saturating_sub(output.at_ms) > KEPT_MS;
        while self.bytes > QUIET_BYTES && self.outputs.front().is_some_and(is_expired) {
            self.drop_oldest();
        }
    }

    /// Drops outputs up to `seq` because every gateway has them.
    pub(crate) fn confirm(&mut self, now_ms: u64, seq: u64) {
        while self.outputs.len() > CONFIRMED_MAX
            && let Some(oldest) = self.outputs.front()
            && oldest.seq <= seq
            && (self.bytes > CONFIRMED_BYTES_MAX || now_ms.saturating_sub(oldest.at_ms) > CONFIRMED_MS)
        {
            self.drop_oldest();
        }
    }

    /// Called instead of storing an output at `at_ms` when the match is empty. Earlier outputs stay for a while, for players who have just
    /// left, and are then cleared.
    pub(crate) fn skip(&mut self, at_ms: u64) {
        let Some(last) = self.outputs.back() else { return };
        if at_ms.saturating_sub(last.at_ms) > KEPT_MS {
            *self = Self::starting_after(last.seq);
        }
    }

    /// Removes a published value because a newer one follows.
    pub(crate) fn supersede(&mut self, seq: u64) {
        if let Ok(index) = self.outputs.binary_search_by_key(&seq, |output| output.seq)
            && let Some(output) = self.outputs.remove(index)
        {
            self.bytes -= size_of_output(&output);
        }
    }

    /// The outputs with a sequence number above `seq`, oldest first. `None` if some of them have been dropped.
    pub(crate) fn since(&self, seq: u64) -> Option<impl Iterator<Item = &Arc<Output>>> {
        if seq < self.dropped_to {
            return None;
        }
        let start = self.outputs.partition_point(|output| output.seq <= seq);
        Some(self.outputs.range(start..))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Output>> {
        self.outputs.iter()
    }

    /// Whether the outputs are sorted by sequence number, as the ring's binary searches require.
    pub(crate) fn is_ordered(&self) -> bool {
        self.outputs.iter().is_sorted_by_key(|output| output.seq)
    }

    /// The approximate size of the outputs.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn len(&self) -> usize {
        self.outputs.len()
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.outputs.is_empty()
    }
}

fn size_of_output(output: &Output) -> usize {
    let payload = match &output.body {
        Body::Data { data } => data.len(),
        Body::Published { key, data } => key.len() + data.as_ref().map_or(0, |data| data.len()),
        Body::Players {
            joined,
            left,
            away,
            back,
        } => {
            joined
                .iter()
                .map(|player| 64 + player.name.len() + player.player.len())
                .sum::<usize>()
                + 8 * (left.len() + away.len() + back.len())
        }
        Body::Kicked { reason } => reason.len(),
        Body::Transferring => 0,
        // The values are shared with the published state; the players are not.
        Body::Joined(joined) => 256 + joined.players.len() * 128 + joined.values.len() * 64,
    };
    OUTPUT_OVERHEAD_BYTES + payload
}

impl Serialize for Ring {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.dropped_to, &self.outputs).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Ring {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (dropped_to, outputs): (u64, VecDeque<Arc<Output>>) = Deserialize::deserialize(deserializer)?;
        let bytes = outputs.iter().map(|output| size_of_output(output)).sum();
        Ok(Self {
            outputs,
            dropped_to,
            bytes,
        })
    }
}
