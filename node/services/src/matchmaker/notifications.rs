//! Decides which ticket notifications each session on this node is sent, and tracks what it has been sent already.
//!
//! It does no IO: it takes the tickets' database rows, and returns what to push. Invariants: a session is notified only once that a ticket
//! was matched with a match, however often the row is read, unless it asks to resume the ticket. Nothing is sent about a ticket before the
//! answer to `queue.join`, or after `queue.left`. An expired ticket is deleted from the database only after its player was notified.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::client::{MatchedPlayer, QueueMessage, TicketState};
use rookery_protocol::{MatchId, PlayerId, SessionId, TicketId};
use rookery_store::{MatchStatus, TicketRow, TicketStatus};

/// The most tickets that are remembered for one session. Beyond that, tickets that have no database row any more are forgotten.
const TICKETS_MAX: usize = 64;

/// What the driver must do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Send a message to a session.
    Push {
        player: PlayerId,
        session: SessionId,
        message: QueueMessage,
    },
    /// Delete an expired ticket from the store: its player was notified.
    Forget { ticket: TicketId },
}

/// The notifications about tickets on this node.
#[derive(Debug, Default)]
pub struct Notifications {
    players: BTreeMap<PlayerId, Player>,
}

#[derive(Debug, Default)]
struct Player {
    sessions: BTreeMap<SessionId, Connection>,
    /// The player's tickets from the last database read, plus those created on this node since. Each has its match, if it is matched.
    tickets: BTreeMap<TicketId, Option<MatchId>>,
    /// The ticket with which the player most recently took a seat.
    used: Option<TicketId>,
}

#[derive(Debug, Default)]
struct Connection {
    /// The number of the session's `queue.join` requests that are not answered yet.
    joining: usize,
    notified: BTreeMap<TicketId, Notified>,
}

/// What a session was last sent about a ticket.
#[derive(Debug, Default)]
struct Notified {
    last: Option<Last>,
    /// Whether the database has lost writes, and the ticket's row has not been re-read since.
    is_doubted: bool,
    /// Whether the last database read found no row for the ticket. That read may have begun before the row was written.
    is_missed: bool,
    /// The matches that the session was notified of, each with the ticket's waiting time. The time is included because a ticket may be sent
    /// to the same running match twice.
    matches: BTreeSet<(MatchId, u64)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Last {
    Waiting,
    Matched,
    Expired,
    Left,
}

impl Notifications {
    pub(crate) fn opened(&mut self, player: PlayerId, session: SessionId) {
        self.players
            .entry(player)
            .or_default()
            .sessions
            .entry(session)
            .or_default();
    }

    pub(crate) fn closed(&mut self, player: PlayerId, session: SessionId) {
        if let Some(known) = self.players.get_mut(&player) {
            known.sessions.remove(&session);
            if known.sessions.is_empty() {
                self.players.remove(&player);
            }
        }
    }

    pub(crate) fn has(&self, player: PlayerId) -> bool {
        self.players.contains_key(&player)
    }

    /// Records that a session has sent `queue.join`. It gets no ticket notifications until that is answered.
    pub(crate) fn joining(&mut self, player: PlayerId, session: SessionId) {
        if let Some(connection) = self.connection(player, session) {
            connection.joining += 1;
        }
    }

    /// Records that a session's `queue.join` was answered. `ticket` is `None` if it was refused.
    pub(crate) fn answered(&mut self, player: PlayerId, session: SessionId, ticket: Option<TicketId>) {
        let Some(connection) = self.connection(player, session) else {
            return;
        };
        connection.joining = connection.joining.saturating_sub(1);
        if let Some(ticket) = ticket {
            connection
                .notified
                .entry(ticket)
                .or_default()
                .last
                .get_or_insert(Last::Waiting);
            if let Some(known) = self.players.get_mut(&player) {
                known.tickets.entry(ticket).or_default();
            }
        }
    }

    /// Records that a session's `queue.join` got the player's existing ticket. The session is then notified of it as if it were new.
    pub(super) fn resumed(&mut self, player: PlayerId, session: SessionId, ticket: TicketId) {
        if let Some(connection) = self.connection(player, session) {
            connection.notified.remove(&ticket);
        }
        self.answered(player, session, Some(ticket));
    }

    pub(super) fn has_used(&self, player: PlayerId, ticket: TicketId) -> bool {
        self.players
            .get(&player)
            .is_some_and(|known| known.used == Some(ticket))
    }

    /// Records that the player left the queue. Apart from the answer to that request, nothing more is sent about the ticket.
    pub(crate) fn left(&mut self, player: PlayerId, ticket: TicketId) {
        if let Some(known) = self.players.get_mut(&player) {
            known.tickets.remove(&ticket);
            for connection in known.sessions.values_mut() {
                connection.notified.entry(ticket).or_default().last = Some(Last::Left);
            }
        }
    }

    /// Records that a player took a seat in a match. Returns whether the match was formed with a ticket of theirs, now used up.
    pub(crate) fn seated(&mut self, player: PlayerId, match_id: MatchId) -> bool {
        let Some(known) = self.players.get_mut(&player) else {
            return false;
        };
        let used = known
            .tickets
            .extract_if(.., |_, matched| *matched == Some(match_id))
            .last();
        used.inspect(|(ticket, _)| known.used = Some(*ticket)).is_some()
    }

    /// The players with known tickets. Their rows are read periodically.
    pub(crate) fn with_tickets(&self) -> Vec<PlayerId> {
        let misses = |connection: &Connection| connection.notified.values().any(|notified| notified.is_missed);
        let known = self
            .players
            .iter()
            .filter(|(_, known)| !known.tickets.is_empty() || known.sessions.values().any(misses));
        known.map(|(player, _)| *player).collect()
    }

    /// Marks all tickets for rechecking after the database has lost writes. Returns the players whose rows must be re-read, each with their
    /// left or used tickets, which must not return to waiting. A waiting ticket whose row is gone is then reported as expired.
    pub(super) fn doubt_all(&mut self) -> Vec<(PlayerId, BTreeSet<TicketId>)> {
        let doubt = |(player, known): (&PlayerId, &mut Player)| {
            let mut spent = BTreeSet::new();
            for (ticket, notified) in known
                .sessions
                .values_mut()
                .flat_map(|connection| &mut connection.notified)
            {
                notified.is_doubted = known.tickets.contains_key(ticket);
                spent.extend((!notified.is_doubted).then_some(*ticket));
            }
            (*player, spent)
        };
        self.players.iter_mut().map(doubt).collect()
    }

    /// Updates these players' tickets from `rows`, all their rows as just read. Appends the notifications and deletions to `out`.
    pub(crate) fn update(&mut self, players: &[PlayerId], rows: &[TicketRow], out: &mut Vec<Effect>) {
        let mut of: BTreeMap<PlayerId, Vec<&TicketRow>> = BTreeMap::new();
        for row in rows {
            of.entry(row.player).or_default().push(row);
        }
        for player in players {
            let rows = of.remove(player).unwrap_or_default();
            let Some(known) = self.players.get_mut(player) else {
                continue;
            };
            known.tickets = rows
                .iter()
                .filter_map(|row| match &row.standing {
                    TicketStatus::Waiting => Some((row.id, None)),
                    TicketStatus::Matched { match_id, .. } => Some((row.id, Some(*match_id))),
                    TicketStatus::Expired => None,
                })
                .collect();
            for (session, connection) in &mut known.sessions {
                // The answer is not sent yet. The rows are read again after it.
                if connection.joining > 0 {
                    continue;
                }
                let mut messages = connection.expire_lost(&rows);
                connection.drop_deleted(&rows);
                messages.extend(rows.iter().filter_map(|row| connection.next_message(row)));
                out.extend(messages.into_iter().map(|message| Effect::Push {
                    player: *player,
                    session: *session,
                    message,
                }));
            }
            let was_notified = |row: &&&TicketRow| {
                let mut sessions = known.sessions.values();
                row.standing == TicketStatus::Expired
                    && sessions.any(|connection| {
                        let last = connection.notified.get(&row.id).and_then(|notified| notified.last);
                        matches!(last, Some(Last::Expired | Last::Left))
                    })
            };
            out.extend(
                rows.iter()
                    .filter(was_notified)
                    .map(|row| Effect::Forget { ticket: row.id }),
            );
        }
    }

    fn connection(&mut self, player: PlayerId, session: SessionId) -> Option<&mut Connection> {
        self.players.get_mut(&player)?.sessions.get_mut(&session)
    }
}

impl Connection {
    /// The notification about this ticket that the session has not been sent yet.
    fn next_message(&mut self, row: &TicketRow) -> Option<QueueMessage> {
        let notified = self.notified.entry(row.id).or_default();
        if notified.last == Some(Last::Left) {
            return None;
        }
        let ticket = row.id;
        match &row.standing {
            TicketStatus::Waiting if notified.last != Some(Last::Waiting) => {
                notified.last = Some(Last::Waiting);
                Some(state_of(row))
            }
            TicketStatus::Matched {
                match_id,
                team,
                players,
                status: Some(MatchStatus::Running),
            } if notified.matches.insert((*match_id, row.waited_ms)) => {
                notified.last = Some(Last::Matched);
                let players = players.iter().map(|player| MatchedPlayer {
                    player: player.player,
                    name: player.name.clone(),
                    team: player.team,
                });
                Some(QueueMessage::Matched {
                    ticket,
                    target: *match_id,
                    team: *team,
                    players: players.collect(),
                })
            }
            TicketStatus::Expired if notified.last != Some(Last::Expired) => {
                notified.last = Some(Last::Expired);
                Some(QueueMessage::Expired { ticket })
            }
            // The session knows, or the match does not run yet: it will, or its tickets wait again.
            TicketStatus::Waiting | TicketStatus::Matched { .. } | TicketStatus::Expired => None,
        }
    }

    /// Reports waiting tickets as expired if their rows are gone: lost by the database, or used or left through another node.
    fn expire_lost(&mut self, rows: &[&TicketRow]) -> Vec<QueueMessage> {
        let mut expired = Vec::new();
        for (&ticket, notified) in &mut self.notified {
            let is_gone = notified.last == Some(Last::Waiting) && rows.iter().all(|row| row.id != ticket);
            let is_certain = std::mem::take(&mut notified.is_doubted) || notified.is_missed;
            notified.is_missed = is_gone && !is_certain;
            if is_gone && is_certain {
                notified.last = Some(Last::Expired);
                expired.push(QueueMessage::Expired { ticket });
            }
        }
        expired
    }

    /// Drops tickets that the store has no row of any more.
    fn drop_deleted(&mut self, rows: &[&TicketRow]) {
        if self.notified.len() > TICKETS_MAX {
            self.notified
                .retain(|ticket, _| rows.iter().any(|row| row.id == *ticket));
        }
    }
}

/// A ticket as the message `queue.state`.
pub(crate) fn state_of(row: &TicketRow) -> QueueMessage {
    let state = match row.standing {
        TicketStatus::Waiting => TicketState::Waiting,
        TicketStatus::Matched { .. } => TicketState::Matched,
        TicketStatus::Expired => TicketState::Expired,
    };
    QueueMessage::State {
        ticket: row.id,
        queue: row.queue.clone(),
        state,
        waited_ms: row.waited_ms,
        estimate_ms: row
            .estimate_ms
            .filter(|_| state == TicketState::Waiting)
            .map(|estimate_ms| estimate_ms.saturating_sub(row.waited_ms)),
    }
}

#[cfg(test)]
mod tests;
