//! Draining: how a node leaves its cluster without dropping players. Decides when each session is notified and closed, when the
//! remaining matches end, and when the node may stop. Pure: it is given the time and what is still on the node, and returns what to do.
//!
//! All sessions are notified at once, each with its own time to leave, so that the players do not all reconnect to the
//! other nodes at the same moment. Each session is closed when its time is over. Matches are moved to other nodes, some
//! at a time, and the node waits until it is nobody's backup. A node that parks its matches stops as soon as it is alone, and
//! otherwise early enough to park what is left. Without parking, a match that cannot be moved continues from its backup or its saved
//! state, or it runs until the deadline and then fails with the reason `draining`.
//!
//! Invariant: no session is closed without being notified, and nothing continues after the deadline.
#![deny(clippy::disallowed_methods)]

// The driver reads the clock.
#[allow(clippy::disallowed_methods)]
pub mod task;

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::{MatchId, SessionId};

/// How much of a drain's time is reserved for ending matches and stopping.
const STOP_RESERVE_MS: u64 = 2_000;

/// How many matches are moved at the same time. Each needs memory and bandwidth for a snapshot, and pauses for its players.
const MOVING_MAX: usize = 16;

/// The time allowed for notifying players that their match has ended, before the node stops.
const END_NOTICE_MS: u64 = 500;

/// How long a node must see no other node before it counts as alone, because the view of the members may be wrong for a moment.
const ALONE_AFTER_MS: u64 = 2_000;

/// The least time that a drain reserves for parking matches. It reserves a third, clamped to this and `PARKING_MAX_MS`, and at most half.
const PARKING_MIN_MS: u64 = 2_000;
const PARKING_MAX_MS: u64 = 10_000;

/// What is still on the node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts {
    pub sessions: Vec<SessionId>,
    /// Matches that end with this node, unless they are moved.
    pub matches: Vec<MatchId>,
    /// Matches that can be moved to another node.
    pub movable: Vec<MatchId>,
    /// How many matches are being moved right now.
    pub moving: usize,
    /// How many matches of other nodes have their backup here, or a replica that waits here for a node with capacity.
    pub backed_up: usize,
    /// Whether another node accepts players.
    pub has_others: bool,
}

/// What the driver has to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Sends `session.going_away`.
    Notify {
        session: SessionId,
        within_ms: u64,
    },
    Close {
        session: SessionId,
    },
    /// Moves a match to another node. This is tried once; a match that cannot be moved is handed back when the node stops.
    Move {
        match_id: MatchId,
    },
    /// Ends a match as failed, because it cannot continue without this node.
    End {
        match_id: MatchId,
    },
    /// There is nothing left to wait for, so the node may stop.
    Stop,
}

/// The state of one drain.
#[derive(Debug)]
pub struct Drain {
    deadline_ms: u64,
    /// The notified sessions, and when each is closed.
    notified: BTreeMap<SessionId, u64>,
    /// Matches for which a move was started.
    moved: BTreeSet<MatchId>,
    /// When the remaining matches were ended.
    ended_ms: Option<u64>,
    /// Since when no other node has accepted players. 0 if none ever did, `None` while one does.
    alone_since_ms: Option<u64>,
    /// Until when the node stays up so that players can fetch the final state of matches that ended on it.
    serves_views_until_ms: u64,
    /// The time that is reserved for parking; none if the node does not park.
    parking_ms: Option<u64>,
    stopped: bool,
}

impl Drain {
    /// A drain that ends at `deadline_ms`, by the clock that is passed to [`Drain::step`].
    pub(crate) fn new(deadline_ms: u64) -> Self {
        Self {
            deadline_ms,
            notified: BTreeMap::new(),
            moved: BTreeSet::new(),
            ended_ms: None,
            alone_since_ms: Some(0),
            serves_views_until_ms: 0,
            parking_ms: None,
            stopped: false,
        }
    }

    /// Makes this drain, which lasts `within_ms`, park its remaining matches instead of ending them.
    fn park(&mut self, within_ms: u64) {
        self.parking_ms = Some((within_ms / 3).clamp(PARKING_MIN_MS, PARKING_MAX_MS).min(within_ms / 2));
    }

    /// Skips the wait before this node counts as alone. Call it when no other member is suspected or dead, so the view is reliable.
    fn trust_view(&mut self) {
        self.alone_since_ms = Some(0);
    }

    /// Keeps the node up until `at_ms`, at most until its deadline, because only it has the final state of the matches that ended on it.
    fn serve_views_until(&mut self, at_ms: u64) {
        self.serves_views_until_ms = at_ms;
    }

    /// Decides what to do next, given what is still on the node.
    pub(crate) fn step(&mut self, now_ms: u64, facts: &Facts, out: &mut Vec<Effect>) {
        if self.stopped {
            return;
        }
        let left_ms = self.deadline_ms.saturating_sub(now_ms);
        if facts.has_others {
            self.alone_since_ms = None;
        }
        let is_alone = !facts.has_others
            && match *self.alone_since_ms.get_or_insert(now_ms) {
                0 => true,
                since_ms => now_ms >= since_ms + ALONE_AFTER_MS,
            };
        let has_matches = !facts.matches.is_empty() || !facts.movable.is_empty();
        if self
            .parking_ms
            .is_some_and(|parking_ms| is_alone || has_matches && left_ms <= parking_ms)
        {
            // The stop itself notifies the sessions, once their matches stand still.
            self.stopped = true;
            return out.push(Effect::Stop);
        }
        // If there is no other node, players gain nothing from more time.
        let spread_ms = if is_alone {
            0
        } else {
            left_ms.saturating_sub(STOP_RESERVE_MS).max(left_ms / 2)
        };
        let present: BTreeSet<&SessionId> = facts.sessions.iter().collect();
        self.notified.retain(|session, _| present.contains(session));
        let unnotified: Vec<SessionId> = facts
            .sessions
            .iter()
            .filter(|session| !self.notified.contains_key(session))
            .copied()
            .collect();
        let count = unnotified.len() as u64;
        for (session, place) in unnotified.into_iter().zip(1..) {
            let within_ms = spread_ms * place / count;
            self.notified.insert(session, now_ms + within_ms);
            out.push(Effect::Notify { session, within_ms });
        }
        let is_late = left_ms == 0;
        for (session, close_ms) in &self.notified {
            if *close_ms <= now_ms || is_late || is_alone {
                out.push(Effect::Close { session: *session });
            }
        }
        if !is_alone {
            let room = MOVING_MAX.saturating_sub(facts.moving);
            let next: Vec<MatchId> = facts
                .movable
                .iter()
                .filter(|match_id| !self.moved.contains(match_id))
                .take(room)
                .copied()
                .collect();
            for match_id in next {
                self.moved.insert(match_id);
                out.push(Effect::Move { match_id });
            }
        }
        let is_moved = is_alone
            || facts.moving == 0
                && facts.backed_up == 0
                && facts.movable.iter().all(|match_id| self.moved.contains(match_id));
        let has_moved_now = out.iter().any(|effect| matches!(effect, Effect::Move { .. }));
        let is_time = left_ms <= 2 * END_NOTICE_MS || is_alone;
        if self.parking_ms.is_none() && self.ended_ms.is_none() && is_time && !facts.matches.is_empty() {
            self.ended_ms = Some(now_ms);
            let ends = facts.matches.iter().map(|match_id| Effect::End { match_id: *match_id });
            out.extend(ends);
        }
        let is_done = facts.sessions.is_empty() && facts.matches.is_empty() && is_moved && !has_moved_now;
        let are_notified = self.ended_ms.is_some_and(|ended_ms| now_ms >= ended_ms + END_NOTICE_MS);
        let nobody_waits = facts.sessions.is_empty() && are_notified;
        let serves_views = !is_alone && self.ended_ms.is_none() && now_ms < self.serves_views_until_ms;
        if is_done && !serves_views || nobody_waits || is_late {
            self.stopped = true;
            out.push(Effect::Stop);
        }
    }
}

#[cfg(test)]
mod tests;
