//! Lets the connections of transferred players follow them, into this match and out of it. The players themselves are transferred by
//! `mail`.
//!
//! Pure. Nothing here is part of the match's state, so all of it may be lost with the room.
//!
//! In a transfer, the player leaves with `Transferred`, and is sent as a mail message. Their gateway gives up the seat and asks the old
//! owner where the player is. The target seats the player with an event that records the message's number, so a duplicate message gets the
//! same answer. Once the old owner has the receipt, it tells the gateway, which asks the target in the same way. The target's first answer
//! includes the outputs that the seat missed.
//!
//! If no connection follows within 10 s, the seat is marked away. After the first second the target also notifies the connection itself,
//! because the old owner may have died. A refused player gets their seat back, whatever the match logic says. The old owner remembers for
//! two minutes where players went, and a finishing match waits for players who may come back.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::peer::{Item, JoinRequest};
use rookery_protocol::{MatchId, NodeLife, PlayerId, Seat};
use rookery_runtime::matches::part::HostPart;

use super::effect::RoomEffect;

/// How long a player who has arrived by transfer may be without a connection before they count as away. The connection follows as soon as
/// the match that they left has the receipt.
const CLAIMED_WITHIN_MS: u64 = 10_000;

/// If a player's connection has not followed within this time, its node is told where the player is, and again after
/// each such interval: the match that the player left may be gone.
const NOTIFY_ARRIVAL_EVERY_MS: u64 = 1_000;

/// The most target matches of transfers whose owners are cached. The cache is cleared when it is full. A connection that follows a player
/// then looks the match up itself.
const ROUTES_MAX: usize = 1_024;

/// The transfers of one match whose connections have not followed yet.
#[derive(Debug, Default)]
pub(super) struct Transfers {
    /// The seats of players who arrived by transfer, each with its connection's deadline. Seat numbers rise, so the first is due first.
    expected: BTreeMap<Seat, u64>,
    /// Players who have arrived from another match and whose connection has not followed yet. `notify_at_ms` is when
    /// their nodes are told next.
    incoming: BTreeMap<Seat, Incoming>,
    notify_at_ms: Option<u64>,
    /// The owners of the matches that players were transferred to, as of the receipt.
    routes: BTreeMap<MatchId, (NodeLife, u64)>,
    /// Connections that wait to be told where their player is.
    waiting: BTreeMap<PlayerId, WaitingConnection>,
    /// Why the transfers of players were refused, until their connections are told.
    refusals: BTreeMap<PlayerId, String>,
}

/// An incoming transfer whose player is seated, but whose connection has not followed yet.
#[derive(Debug, Clone, Copy)]
struct Incoming {
    /// The match that the player came from.
    from: MatchId,
    at_ms: u64,
}

/// A connection that waits to be told where its player is.
#[derive(Debug, Clone)]
pub(super) struct WaitingConnection {
    pub(super) gateway: NodeLife,
    pub(super) stream: u64,
    pub(super) request: JoinRequest,
}

impl Transfers {
    /// Starts the deadline for a player's connection to follow them, after they came `from` another match or back from a refused transfer.
    pub(super) fn expect_connection(&mut self, now_ms: u64, part: &HostPart, player: PlayerId, from: Option<MatchId>) {
        let seat = part.seat_of(player);
        if let Some(seat) = seat.filter(|seat| part.seat(*seat).is_some_and(|seated| seated.is_unclaimed)) {
            self.expected.insert(seat, now_ms + CLAIMED_WITHIN_MS);
            if let Some(from) = from {
                self.incoming.insert(seat, Incoming { from, at_ms: now_ms });
                self.notify_at_ms.get_or_insert(now_ms + NOTIFY_ARRIVAL_EVERY_MS);
            }
        }
    }

    /// Clears a seat's transfer state once the player's connection has followed.
    pub(super) fn claimed(&mut self, seat: Seat, player: PlayerId) {
        self.expected.remove(&seat);
        self.incoming.remove(&seat);
        self.waiting.remove(&player);
        self.refusals.remove(&player);
    }

    /// Keeps a connection whose player is on the way, until [`Transfers::take_waiting`].
    pub(super) fn keep_waiting(&mut self, waiting: WaitingConnection) {
        self.waiting.insert(waiting.request.player, waiting);
    }

    pub(super) fn take_waiting(&mut self, player: PlayerId) -> Option<WaitingConnection> {
        self.waiting.remove(&player)
    }

    /// Stores why a player's transfer was refused, until their connection asks. It may never ask, so all are dropped if there are too many.
    pub(super) fn note_refusal(&mut self, player: PlayerId, reason: String) {
        if self.refusals.len() >= ROUTES_MAX {
            self.refusals.clear();
        }
        self.refusals.insert(player, reason);
    }

    pub(super) fn take_refusal(&mut self, player: PlayerId) -> Option<String> {
        self.refusals.remove(&player)
    }

    /// Notes the owner and the epoch of a match that has taken a player from here.
    pub(super) fn note_route(&mut self, to: MatchId, owner: &NodeLife, epoch: u64) {
        if self.routes.len() >= ROUTES_MAX {
            self.routes.clear();
        }
        self.routes.insert(to, (owner.clone(), epoch));
    }

    /// The answer to a connection whose player has gone to another match.
    pub(super) fn moved(&self, gateway: &NodeLife, req: u64, to: MatchId) -> Item {
        // The owner may be unknown: this match has moved since. The gateway is given itself as the owner then. It gets
        // the same answer as from any wrong owner, and looks the match up.
        let (owner, epoch) = self.routes.get(&to).cloned().unwrap_or_else(|| (gateway.clone(), 0));
        Item::Moved { req, to, owner, epoch }
    }

    pub(super) fn due_ms(&self) -> Option<u64> {
        let claimed_ms = self.expected.values().next().copied();
        self.notify_at_ms.into_iter().chain(claimed_ms).min()
    }

    /// Takes the next seat whose connection has not followed in time.
    pub(super) fn take_unclaimed(&mut self, now_ms: u64, part: &HostPart) -> Option<Seat> {
        loop {
            let entry = self.expected.first_entry().filter(|entry| now_ms >= *entry.get())?;
            let (seat, _) = entry.remove_entry();
            if part.seat(seat).is_some_and(|seated| seated.is_unclaimed) {
                return Some(seat);
            }
        }
    }

    /// Tells the nodes of players who have arrived where they are, if that is due. A match that is over tells nobody.
    pub(super) fn notify(&mut self, now_ms: u64, part: &HostPart, is_running: bool, out: &mut Vec<RoomEffect>) {
        if self.notify_at_ms.is_none_or(|at_ms| now_ms < at_ms) {
            return;
        }
        self.incoming.retain(|seat, Incoming { from, at_ms }| {
            let seated = part.seat(*seat).filter(|seated| seated.is_unclaimed && is_running);
            let Some(attachment) = seated.and_then(|seated| seated.attachment.as_ref()) else {
                return false;
            };
            if now_ms >= *at_ms + NOTIFY_ARRIVAL_EVERY_MS {
                out.push(RoomEffect::Arrived {
                    to: NodeLife {
                        name: attachment.node.clone(),
                        generation: attachment.generation,
                    },
                    from: *from,
                    session: attachment.session,
                });
            }
            true
        });
        self.notify_at_ms = (!self.incoming.is_empty()).then_some(now_ms + NOTIFY_ARRIVAL_EVERY_MS);
    }
}
