//! Caches the host-side state of recently ended matches, so that players who were disconnected at the end can get their final view. A match
//! is cached even if all players seem present, because a dead connection may not have been detected yet.
//!
//! Pure. It is only a cache: if the node stops, or the entry is evicted at [`BYTES_MAX`], a returning player gets only the match's result.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use bytes::Bytes;
use rookery_protocol::peer::MatchHead;
use rookery_protocol::peer::last_view::LastView;
use rookery_protocol::{MatchId, PlayerId, Seat};
use rookery_runtime::matches::part::HostPart;

/// The shortest time that an ended match is cached. A client needs up to 12.5 s to detect a dead connection, and more to reconnect.
const KEPT_MS_MIN: u64 = 30_000;

/// How long a draining node stays up after a match ends, for players who are just switching nodes. `AWAY_AWAITED_MS` applies instead if a
/// player is known to be disconnected.
const AWAITED_MS: u64 = 5_000;
const AWAY_AWAITED_MS: u64 = 15_000;

/// The size limit of the cache of ended matches, enough for a few thousand small ones. Entries that expire first are evicted first.
const BYTES_MAX: usize = 16 << 20;

/// The fixed number of bytes counted for each cache entry, in addition to its data.
const OVERHEAD: usize = 256;

/// The final state of an ended match, kept for players who reconnect afterwards.
#[derive(Debug, Clone)]
pub struct EndedMatch {
    pub head: MatchHead,
    /// An encoded [`HostPart`].
    pub part: Bytes,
    pub grace_ms: u64,
    pub has_away_seat: bool,
    /// The latest inputs that had no effect: seat, number and reason.
    pub failed: Vec<(Seat, u64, &'static str)>,
}

/// The matches that have lately ended on a node.
#[derive(Debug, Default)]
pub(crate) struct LastViews {
    matches: BTreeMap<(u64, MatchId), EndedMatch>,
    until_ms: BTreeMap<MatchId, u64>,
    bytes: usize,
    awaited_until_ms: u64,
}

impl LastViews {
    /// Caches an ended match for its grace period, but at least for `KEPT_MS_MIN`.
    pub(crate) fn keep(&mut self, now_ms: u64, match_id: MatchId, ended: EndedMatch) {
        if self.until_ms.contains_key(&match_id) || ended.part.len() > BYTES_MAX / 2 {
            return;
        }
        let awaited_ms = if ended.has_away_seat {
            AWAY_AWAITED_MS
        } else {
            AWAITED_MS
        };
        self.awaited_until_ms = self.awaited_until_ms.max(now_ms + awaited_ms);
        let until_ms = now_ms + ended.grace_ms.max(KEPT_MS_MIN);
        self.bytes += ended.bytes();
        self.until_ms.insert(match_id, until_ms);
        self.matches.insert((until_ms, match_id), ended);
        while let Some(first) = self.matches.first_entry()
            && (first.key().0 <= now_ms || self.bytes > BYTES_MAX)
        {
            let ((_, match_id), dropped) = first.remove_entry();
            self.until_ms.remove(&match_id);
            self.bytes -= dropped.bytes();
        }
    }

    /// Restarts the expiry time of a cached match. Returns false if the match is no longer cached.
    pub(crate) fn renew(&mut self, now_ms: u64, match_id: MatchId) -> bool {
        let until_ms = self.until_ms.remove(&match_id);
        let Some(ended) = until_ms.and_then(|until_ms| self.matches.remove(&(until_ms, match_id))) else {
            return false;
        };
        self.bytes -= ended.bytes();
        self.keep(now_ms, match_id, ended);
        true
    }

    /// How much longer reconnecting players are likely to ask for the final view of an ended match. A draining node waits this long.
    pub(crate) fn awaited_for_ms(&self, now_ms: u64) -> u64 {
        self.awaited_until_ms.saturating_sub(now_ms)
    }

    pub(crate) fn get(&self, now_ms: u64, match_id: MatchId) -> Option<EndedMatch> {
        let until_ms = *self.until_ms.get(&match_id).filter(|until_ms| now_ms < **until_ms)?;
        self.matches.get(&(until_ms, match_id)).cloned()
    }
}

impl EndedMatch {
    fn bytes(&self) -> usize {
        self.part.len() + size_of_val(&*self.failed) + OVERHEAD
    }

    /// Builds a player's final view of the match, with the outputs missed after sequence number `since`. `None` if unseated at the end.
    pub fn view_of(self, player: PlayerId, since: u64) -> Option<LastView> {
        let part = HostPart::decode(&self.part).ok()?;
        let seat = part.seat_of(player).filter(|seat| !part.is_kicked(*seat))?;
        let failed = self.failed.iter().filter(|(of, ..)| *of == seat);
        Some(LastView {
            head: self.head,
            seat,
            n: part.seat(seat)?.last_n,
            seq: part.last_seq(),
            players: part.players(),
            missed: part.missed_since(seat, since, u64::MAX),
            values: part.visible_values(seat),
            snapshot: part.state().map(|state| state.snapshot().into()),
            failed: failed.map(|(_, n, reason)| (*n, (*reason).to_owned())).collect(),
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
                keeps_seats: false,
                module: "duel".into(),
                codec: PayloadCodec::Json,
                tick_hz: 0,
                synced: false,
                public: false,
            },
            part: vec![0; bytes].into(),
            failed: Vec::new(),
            has_away_seat: grace_ms > 0,
            grace_ms,
        };
        let mut views = LastViews::default();
        views.keep(0, id(0), ended(10, 600_000));
        for number in 1..=5 {
            views.keep(number as u64, id(number), ended(BYTES_MAX / 4, 0));
        }
        assert_eq!(views.awaited_for_ms(0), AWAY_AWAITED_MS);
        let kept = |now_ms| Vec::from_iter((0..=5).filter(|number| views.get(now_ms, id(*number)).is_some()));
        assert_eq!((kept(KEPT_MS_MIN), kept(KEPT_MS_MIN + 5)), (vec![0, 3, 4, 5], vec![0]));
        views.keep(600_000, id(6), ended(10, 0));
        assert_eq!((views.until_ms.len(), views.bytes), (1, 10 + OVERHEAD));

        assert_eq!([5, 6].map(|number| views.renew(700_000, id(number))), [false, true]);
        assert!(views.get(700_000 + KEPT_MS_MIN - 1, id(6)).is_some());
        assert_eq!(
            (views.awaited_for_ms(700_000), views.bytes),
            (AWAITED_MS, 10 + OVERHEAD)
        );
    }
}
