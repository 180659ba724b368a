//! Tracks which inbox entries each session on this node has been sent, and decides what to read next. It does no IO.
//!
//! It knows only the entries' numbers, not their contents. A read has three steps: [`Deliveries::searches`] with the inboxes,
//! [`Deliveries::plan`] with what the searches found, and then the plan's ranges one by one. Invariants: a session gets each notification
//! that is unread when it opens, and each later one, once and in order, as long as it is still stored. A read that fails or is repeated
//! changes nothing.
#![deny(clippy::disallowed_methods)]

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Bound;

use rookery_protocol::{PlayerId, SessionId};
use rookery_store::{Inbox, Inboxes, Unsent};

/// The most notifications read for one player at a time. That is at most 128 KiB of data, an eighth of what a socket's outbox holds.
const NOTIFICATIONS_MAX: u64 = 32;

/// The most relation changes read for one player at a time.
const CHANGES_MAX: u64 = 200;

/// The most notifications and relation changes read at a time, across all players.
const ROWS_MAX: u64 = 2_000;

/// How long before a player's first session opened their relation changes are still sent. The margin is needed because a change is
/// timestamped with the start of its transaction.
const BEFORE_OPENING_MS: u64 = 100;

/// Tracks what has been sent from the inbox of each player who has a session on this node.
#[derive(Debug, Default)]
pub(super) struct Deliveries {
    players: BTreeMap<PlayerId, Recipient>,
    last_stamp: u64,
}

#[derive(Debug)]
struct Recipient {
    /// The player's sessions, each with the number of its last notification. The number is `None` before the inbox is first read.
    sessions: Vec<(SessionId, Option<u64>)>,
    opened_ms: u64,
    /// The number of the last relation change that was sent. `None` before the inbox is first read.
    changes: Option<u64>,
    /// The inbox's `access` counter when the player's blocks were last read. `None` if they must be read again.
    access: Option<u64>,
    /// A version that changes whenever a read of the player's blocks that is in progress may have become stale.
    stamp: u64,
}

/// The players for whom the database must be searched for the first inbox entry to send.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Searches {
    /// Players with many unsent notifications, of which the first may have been deleted.
    pub(super) notifications: Vec<PlayerId>,
    /// Newly connected players, each with the database time from which their relation changes are sent.
    pub(super) changes: Vec<(PlayerId, u64)>,
}

/// The answer to [`Searches`]: for each player searched for, the last number that is skipped.
#[derive(Debug, Default)]
pub(super) struct Skipped {
    pub(super) notifications: BTreeMap<PlayerId, u64>,
    pub(super) changes: BTreeMap<PlayerId, u64>,
}

/// The database reads needed to deliver what is new in a batch of inboxes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) notifications: Vec<Unsent>,
    pub(super) changes: Vec<Unsent>,
    pub(super) access: Vec<AccessCheck>,
    /// The players who have more unsent entries than this read covers, and must be read again.
    pub(super) again: Vec<PlayerId>,
}

/// A player whose blocks and memberships are to be checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct AccessCheck {
    pub(super) player: PlayerId,
    /// The inbox's `access` counter. If it is 0, the player has never had a block or lost a group membership.
    pub(super) access: u64,
    stamp: u64,
}

impl Skipped {
    /// Computes how far to skip for each searched player, from the first entry numbers that the database found. Where it found none, all
    /// entries so far are skipped.
    pub(super) fn of(
        searches: &Searches,
        inboxes: &Inboxes,
        notifications: &BTreeMap<PlayerId, u64>,
        changes: &BTreeMap<PlayerId, u64>,
    ) -> Self {
        let before = |firsts: &BTreeMap<PlayerId, u64>, player: PlayerId, last: u64| {
            (player, firsts.get(&player).map_or(last, |first| last.min(first - 1)))
        };
        let of_notifications = |player: &PlayerId| before(notifications, *player, inbox_of(inboxes, *player).last);
        let of_changes = |(player, _): &(PlayerId, u64)| before(changes, *player, inbox_of(inboxes, *player).changes);
        Self {
            notifications: searches.notifications.iter().map(of_notifications).collect(),
            changes: searches.changes.iter().map(of_changes).collect(),
        }
    }
}

impl Deliveries {
    pub(super) fn opened(&mut self, now_ms: u64, player: PlayerId, session: SessionId) {
        self.last_stamp += 1;
        let recipient = self.players.entry(player).or_insert_with(|| Recipient {
            sessions: Vec::with_capacity(1),
            opened_ms: now_ms,
            changes: None,
            access: None,
            stamp: self.last_stamp,
        });
        recipient.sessions.push((session, None));
        // Presence may have seen the last session close before this one opened, and then waits for the blocks again.
        recipient.access = None;
    }

    pub(super) fn closed(&mut self, player: PlayerId, session: SessionId) {
        if let Some(recipient) = self.players.get_mut(&player) {
            recipient.sessions.retain(|(other, _)| *other != session);
            if recipient.sessions.is_empty() {
                self.players.remove(&player);
            }
        }
    }

    pub(super) fn is_here(&self, player: PlayerId) -> bool {
        self.players.contains_key(&player)
    }

    /// The first `count` connected players whose ids come after `after`, for paging through all of them.
    pub(super) fn players_after(&self, after: Option<PlayerId>, count: usize) -> Vec<PlayerId> {
        let players = self
            .players
            .range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        players.take(count).map(|(player, _)| *player).collect()
    }

    /// Invalidates a player's cached blocks, because a new block was announced. Returns whether they have a session on this node.
    pub(super) fn doubt_access(&mut self, player: PlayerId) -> bool {
        self.last_stamp += 1;
        let Some(recipient) = self.players.get_mut(&player) else {
            return false;
        };
        (recipient.access, recipient.stamp) = (None, self.last_stamp);
        true
    }

    /// Invalidates all players' blocks after the database lost writes. Returns the highest inbox numbers sent to each player, if any.
    pub(super) fn doubt_all(&mut self) -> Vec<(PlayerId, Inbox)> {
        self.last_stamp += 1;
        let mut sent = Vec::new();
        for (player, recipient) in &mut self.players {
            (recipient.access, recipient.stamp) = (None, self.last_stamp);
            let last = recipient.sessions.iter().filter_map(|(_, sent)| *sent).max();
            let inbox = Inbox {
                last: last.unwrap_or(0),
                changes: recipient.changes.unwrap_or(0),
                ..Inbox::default()
            };
            sent.extend((inbox != Inbox::default()).then_some((*player, inbox)));
        }
        sent
    }

    /// Takes these players' freshly read inboxes, and returns what must be looked up before [`Deliveries::plan`].
    pub(super) fn searches(&mut self, now_ms: u64, players: &[PlayerId], inboxes: &Inboxes) -> Searches {
        let mut searches = Searches::default();
        for &player in players {
            let Some(recipient) = self.players.get_mut(&player) else {
                continue;
            };
            let inbox = inbox_of(inboxes, player);
            let mut is_far_behind = false;
            for (_, sent) in &mut recipient.sessions {
                is_far_behind |= *sent.get_or_insert(inbox.read) + NOTIFICATIONS_MAX < inbox.last;
            }
            searches.notifications.extend(is_far_behind.then_some(player));
            match (recipient.changes, inbox.changes) {
                (Some(_), _) => {}
                (None, 0) => recipient.changes = Some(0),
                (None, _) => {
                    let age_ms = now_ms - recipient.opened_ms + BEFORE_OPENING_MS;
                    searches.changes.push((player, inboxes.now_ms.saturating_sub(age_ms)));
                }
            }
        }
        searches
    }

    /// Decides which notifications, relation changes and blocks to read for these players. No notification is read for a session that
    /// `is_busy`; a later read catches up.
    pub(super) fn plan(
        &mut self,
        players: &[PlayerId],
        inboxes: &Inboxes,
        skipped: &Skipped,
        is_busy: impl Fn(SessionId) -> bool,
    ) -> Plan {
        let (mut plan, mut rows_left) = (Plan::default(), ROWS_MAX);
        for &player in players {
            let Some(recipient) = self.players.get_mut(&player) else {
                continue;
            };
            let inbox = inbox_of(inboxes, player);
            if recipient.access != Some(inbox.access) {
                let (access, stamp) = (inbox.access, recipient.stamp);
                plan.access.push(AccessCheck { player, access, stamp });
            }
            recipient.changes = recipient.changes.or(skipped.changes.get(&player).copied());
            let deleted = skipped.notifications.get(&player).copied().unwrap_or(0);
            for (_, sent) in &mut recipient.sessions {
                *sent = sent.map(|sent| sent.max(deleted));
            }
            let behind = recipient
                .sessions
                .iter()
                .filter_map(|(session, sent)| sent.filter(|sent| *sent < inbox.last && !is_busy(*session)));
            let streams = [
                (behind.min(), inbox.last, NOTIFICATIONS_MAX, &mut plan.notifications),
                (recipient.changes, inbox.changes, CHANGES_MAX, &mut plan.changes),
            ];
            for (after, last, most, ranges) in streams {
                let Some(after) = after.filter(|after| *after < last) else {
                    continue;
                };
                let through = last.min(after + most.min(rows_left));
                rows_left -= through - after;
                ranges.extend((through > after).then_some(Unsent { player, after, through }));
                plan.again.extend((through < last).then_some(player));
            }
        }
        plan
    }

    /// Marks a range of notifications as sent. Returns the sessions to send them to, each with the number above which it lacks them.
    pub(super) fn take_notifications(
        &mut self,
        range: Unsent,
        is_busy: impl Fn(SessionId) -> bool,
    ) -> Vec<(SessionId, u64)> {
        let sessions = self
            .players
            .get_mut(&range.player)
            .into_iter()
            .flat_map(|recipient| &mut recipient.sessions);
        let mut due = Vec::new();
        for (session, sent) in sessions {
            if let Some(above) = sent.filter(|sent| (range.after..range.through).contains(sent) && !is_busy(*session)) {
                due.push((*session, above));
                *sent = Some(range.through);
            }
        }
        due
    }

    /// Marks a range of relation changes as sent, and returns the sessions to send them to.
    pub(super) fn take_changes(&mut self, range: Unsent) -> Vec<SessionId> {
        let recipient = self.players.get_mut(&range.player);
        let Some(recipient) = recipient.filter(|recipient| recipient.changes == Some(range.after)) else {
            return Vec::new();
        };
        recipient.changes = Some(range.through);
        recipient.sessions.iter().map(|(session, _)| *session).collect()
    }

    /// Records that a player's blocks were read. Returns false if the result has become stale and must be ignored.
    pub(super) fn take_access(&mut self, check: AccessCheck) -> bool {
        let recipient = self.players.get_mut(&check.player);
        let current = recipient.filter(|recipient| recipient.stamp == check.stamp);
        current.map(|recipient| recipient.access = Some(check.access)).is_some()
    }
}

fn inbox_of(inboxes: &Inboxes, player: PlayerId) -> Inbox {
    inboxes.by_player.get(&player).copied().unwrap_or_default()
}
