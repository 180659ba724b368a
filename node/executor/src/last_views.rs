//! Keeps the host's part of matches that have ended, for players who were away then. A player whose connection is dead may still count
//! as present, so it is kept whoever seems to be there.
//!
//! Pure. It is a cache: with the node, or beyond [`BYTES_MAX`], a returning player gets only the result.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use bytes::Bytes;
use rookery_protocol::peer::MatchHead;
use rookery_protocol::peer::last_view::LastView;
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::matches::part::HostPart;

/// A client needs up to 12.5 s to find its connection dead, and some more for the next.
const KEPT_MS_MIN: u64 = 30_000;

/// Some thousands of small matches. Those whose time ends first are dropped first.
const BYTES_MAX: usize = 16 << 20;

/// The cost of an entry beside its bytes.
const OVERHEAD: usize = 256;

/// A match at its end.
#[derive(Debug, Clone)]
pub struct EndedMatch {
    pub head: MatchHead,
    /// An encoded [`HostPart`].
    pub part: Bytes,
    pub grace_ms: u64,
}

/// The matches that have lately ended on a node.
#[derive(Debug, Default)]
pub struct LastViews {
    matches: BTreeMap<(u64, MatchId), EndedMatch>,
    until_ms: BTreeMap<MatchId, u64>,
    bytes: usize,
    last_kept_ms: Option<u64>,
}

impl LastViews {
    /// Keeps a match for its grace period.
    pub fn keep(&mut self, now_ms: u64, match_id: MatchId, ended: EndedMatch) {
        if self.until_ms.contains_key(&match_id) || ended.part.len() > BYTES_MAX / 2 {
            return;
        }
        self.last_kept_ms = Some(now_ms);
        let until_ms = now_ms + ended.grace_ms.max(KEPT_MS_MIN);
        self.bytes += ended.part.len() + OVERHEAD;
        self.until_ms.insert(match_id, until_ms);
        self.matches.insert((until_ms, match_id), ended);
        while let Some(first) = self.matches.first_entry()
            && (first.key().0 <= now_ms || self.bytes > BYTES_MAX)
        {
            let ((_, match_id), dropped) = first.remove_entry();
            self.until_ms.remove(&match_id);
            self.bytes -= dropped.part.len() + OVERHEAD;
        }
    }

    /// Has a match's time begin again. Returns false if the match has been dropped.
    pub fn renew(&mut self, now_ms: u64, match_id: MatchId) -> bool {
        let until_ms = self.until_ms.remove(&match_id);
        let Some(ended) = until_ms.and_then(|until_ms| self.matches.remove(&(until_ms, match_id))) else {
            return false;
        };
        self.bytes -= ended.part.len() + OVERHEAD;
        self.keep(now_ms, match_id, ended);
        true
    }

    /// When the newest match was kept.
    pub fn last_kept_ms(&self) -> Option<u64> {
        self.last_kept_ms
    }

    pub fn get(&self, now_ms: u64, match_id: MatchId) -> Option<EndedMatch> {
        let until_ms = *self.until_ms.get(&match_id).filter(|until_ms| now_ms < **until_ms)?;
        self.matches.get(&(until_ms, match_id)).cloned()
    }
}

impl EndedMatch {
    /// What a player has missed after the output `since`. None if they had no seat at the end.
    pub fn view_of(self, player: PlayerId, since: u64) -> Option<LastView> {
        let part = HostPart::decode(&self.part).ok()?;
        let seat = part.seat_of(player).filter(|seat| !part.is_kicked(*seat))?;
        Some(LastView {
            head: self.head,
            seat,
            n: part.seat(seat)?.last_n,
            seq: part.last_seq(),
            players: part.players(),
            missed: part.missed_since(seat, since, u64::MAX),
            values: part.visible_values(seat),
            snapshot: part.state().map(|state| state.snapshot().into()),
        })
    }
}

#[cfg(test)]
mod tests {
    use rookery_protocol::client::PayloadCodec;

    use super::*;

    #[test]
    fn a_match_is_kept_for_its_grace_period_and_within_the_bound() {
        let id = |number| MatchId::from_parts(1, number);
        let ended = |bytes, grace_ms| EndedMatch {
            head: MatchHead {
                module: "duel".into(),
                codec: PayloadCodec::Json,
                tick_hz: 0,
                synced: false,
                public: false,
            },
            part: vec![0; bytes].into(),
            grace_ms,
        };
        let mut views = LastViews::default();
        views.keep(0, id(0), ended(10, 600_000));
        for number in 1..=5 {
            views.keep(number as u64, id(number), ended(BYTES_MAX / 4, 0));
        }
        let kept = |now_ms| Vec::from_iter((0..=5).filter(|number| views.get(now_ms, id(*number)).is_some()));
        assert_eq!((kept(KEPT_MS_MIN), kept(KEPT_MS_MIN + 5)), (vec![0, 3, 4, 5], vec![0]));
        views.keep(600_000, id(6), ended(10, 0));
        assert_eq!((views.until_ms.len(), views.bytes), (1, 10 + OVERHEAD));

        assert_eq!([5, 6].map(|number| views.renew(700_000, id(number))), [false, true]);
        assert!(views.get(700_000 + KEPT_MS_MIN - 1, id(6)).is_some());
        assert_eq!((views.last_kept_ms(), views.bytes), (Some(700_000), 10 + OVERHEAD));
    }
}
