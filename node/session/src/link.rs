//! A gateway's end of one match: which sessions of this node have a seat in it, which outputs have arrived, and which
//! requests the owner has not answered yet.
//!
//! A pure state machine, without a task, clock or transport of its own. It is called under a lock, and sends to the
//! owner through [`Uplink`]. Invariants:
//! - A session gets each output once and in the order of `seq`, or it is sent a reset.
//! - A frame that does not follow the last one that arrived is dropped, and the missing outputs are requested again.
//! - A client's request is kept until it is answered or times out.
//!
//! By file: `requests` has joins, leaves and detaches, which wait for an answer; `inputs` and `input_queue` have the
//! players' inputs and their acknowledgements; `frames` handles the owner's frames; `delivery` encodes outputs for the
//! sessions; `seats` has what is known of each seat; `owner` resends when the owner or the connection to it changes;
//! `state` has the match's synced state and each seat's frames; `confirmation` says when outputs are confirmed; `ending`
//! closes the link when the match is over; `admission` has the joins that wait for a gate.
#![deny(clippy::disallowed_methods)]

mod admission;
mod confirmation;
mod delivery;
mod ending;
mod frames;
mod input_queue;
mod inputs;
pub(crate) mod last_view;
mod owner;
pub(crate) mod refusals;
mod requests;
mod seats;
mod state;

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_protocol::client::ServerMessage;
use rookery_protocol::peer::{MatchHead, UpBody};
use rookery_protocol::{MatchId, NodeLife, NodeName, Seat};

use self::confirmation::Confirmation;
use self::input_queue::Pace;
pub(crate) use self::inputs::ClientInput;
use self::refusals::outcome_unknown;
pub use self::refusals::over;
use self::requests::{Detaching, Pending};
use self::seats::LocalSeat;
use self::state::LinkState;
use super::listener::Listener;
pub use crate::seat_request::{JoinOptions, SeatRequest};

/// How long joins, leaves and unnumbered inputs wait for an answer while the owner is unreachable: 10 s for a takeover to finish, plus 5 s.
pub(crate) const HOLD_MS: u64 = 15_000;

/// The time within which a client gets an input's acknowledgement. It is held back for up to half of this, so that it can be sent with the
/// next output.
const ACK_WITHIN_MS: u64 = 80;

/// How long `match.ack` is held back for a client that gets synced-state frames. It is sent only if no frame acknowledged the input.
const ACK_WITHOUT_FRAME_MS: u64 = 500;

/// Requests without an answer are resent after this time: the frame with the answer may have been dropped because a
/// queue was full.
const RESEND_AFTER_MS: u64 = 2_000;

/// How a link reaches the owner of its match.
pub trait Uplink {
    /// Sends a message to the owner. If it cannot be sent now it is dropped, and the link resends it later.
    fn send(&self, owner: &NodeLife, match_id: MatchId, stream: u64, body: UpBody);
    /// Starts a lookup of the match's owner. It ends with a call of [`MatchLink::located`], or with the end of the link.
    fn locate(&self, match_id: MatchId);
}

/// Where the owner is, as far as this gateway knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Route {
    Known {
        owner: NodeLife,
        epoch: u64,
    },
    /// A lookup of the match's owner is in progress. `epoch` is the last known epoch.
    Locating {
        epoch: u64,
    },
}

impl Route {
    /// The newest epoch that is known.
    pub(crate) fn epoch(&self) -> u64 {
        match self {
            Self::Known { epoch, .. } | Self::Locating { epoch } => *epoch,
        }
    }
}

/// One match, as this gateway knows it.
pub(crate) struct MatchLink<L> {
    match_id: MatchId,
    stream: u64,
    route: Route,
    head: Option<Arc<MatchHead>>,
    /// The highest output sequence number (`seq`) received from the owner.
    last: u64,
    confirmation: Confirmation,
    /// When the outputs missing after `last` were last requested, if any. Until they arrive, frames not following `last` are dropped.
    resuming_since_ms: Option<u64>,
    seats: BTreeMap<Seat, LocalSeat<L>>,
    /// How many players the match had at the last join through this gateway.
    players_at_join: usize,
    state: LinkState,
    pending: BTreeMap<u64, Pending<L>>,
    detaching: BTreeMap<u64, Detaching>,
    next_req: u64,
    /// Why the match is paused, as its players were told. None while it runs.
    paused_for: Option<String>,
    /// Whether the owner was presumed dead or could not be found, and has sent nothing since.
    is_in_doubt: bool,
    /// When this link began waiting for a message from the owner, or last resent its list of seats. `None` if it expects nothing.
    silent_since_ms: Option<u64>,
    /// How the match ended, once it has. From then on only connections that follow a transferred player still wait for
    /// an answer.
    ending: Option<ServerMessage>,
    over: bool,
    retired: bool,
}

impl<L: Listener> MatchLink<L> {
    /// Creates a link to a match, with no sessions yet. `stream` must be higher than that of every earlier link of this gateway.
    pub(crate) fn new(match_id: MatchId, stream: u64, route: Route) -> Self {
        Self {
            match_id,
            stream,
            route,
            head: None,
            last: 0,
            confirmation: Confirmation::default(),
            resuming_since_ms: None,
            seats: BTreeMap::new(),
            players_at_join: 0,
            state: LinkState::default(),
            pending: BTreeMap::new(),
            detaching: BTreeMap::new(),
            next_req: 1,
            paused_for: None,
            is_in_doubt: false,
            silent_since_ms: None,
            ending: None,
            over: false,
            retired: false,
        }
    }

    pub(crate) fn match_id(&self) -> MatchId {
        self.match_id
    }

    pub(crate) fn route(&self) -> &Route {
        &self.route
    }

    /// How many players the match has, as far as this gateway can tell without counting every change.
    pub(crate) fn crowd(&self) -> usize {
        self.players_at_join.max(self.seats.len())
    }

    /// Marks the link as removed from the hub. A caller that still holds it must get another one.
    pub(crate) fn retire(&mut self) {
        self.retired = true;
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.retired
    }

    /// Whether the match's module, codec and tick rate are known.
    pub(crate) fn is_known(&self) -> bool {
        self.head.is_some()
    }

    /// Sets the match's module, codec and tick rate from a source other than its owner, unless they are already known.
    pub(crate) fn describe(&mut self, head: MatchHead) {
        self.head.get_or_insert(Arc::new(head));
    }

    /// Whether a seat in this match outlives its player's session.
    pub(crate) fn keeps_seats(&self) -> bool {
        self.head.as_ref().is_some_and(|head| head.keeps_seats)
    }

    /// Whether no session here needs the link.
    pub(crate) fn is_idle(&self) -> bool {
        self.seats.is_empty() && self.pending.is_empty() && self.detaching.is_empty()
    }

    /// Whether the match is over for this gateway. A session that joins again needs a new link.
    pub(crate) fn is_over(&self) -> bool {
        self.over
    }

    /// Whether the match's owner is `node`, with this generation or an earlier one.
    pub(crate) fn is_owned_by(&self, node: &NodeName, generation: u64) -> bool {
        matches!(&self.route, Route::Known { owner, .. } if owner.name == *node && owner.generation <= generation)
    }

    /// Whether [`MatchLink::wake`] has anything to do.
    pub(crate) fn needs_wake(&self) -> bool {
        self.confirmation.is_behind(self.last)
            || self.is_in_doubt
            || !self.pending.is_empty()
            || !self.detaching.is_empty()
            || self.resuming_since_ms.is_some()
            || self.seats.values().any(|local| {
                local.ack.is_some()
                    || local.is_unserved
                    || local.feed.as_ref().is_some_and(|feed| feed.needs_wake())
                    || local.resend_at_ms.is_some()
                    || !local.unnumbered.is_empty()
                    || local.inputs.unacked().next().is_some()
            })
    }

    /// The number of joins, leaves and inputs that the owner has not answered.
    pub(crate) fn unanswered(&self) -> usize {
        let seats = self.seats.values();
        let inputs = seats.map(|local| local.inputs.unacked().count() + local.unnumbered.len());
        self.pending.len() + inputs.sum::<usize>()
    }

    /// Does what is due: sends acknowledgements that were held for an output, refuses requests that timed out, resends
    /// the others, and confirms outputs to the owner. Called every 50 ms.
    pub(crate) fn wake(&mut self, now_ms: u64, uplink: &impl Uplink) {
        let match_id = self.match_id;
        let owner = match &self.route {
            Route::Known { owner, .. } => Some(owner.clone()),
            Route::Locating { .. } => None,
        };
        if let Some(owner) = &owner {
            self.remind_silent_owner(now_ms, owner, uplink);
        }
        self.feed_waiting(now_ms);
        for (number, local) in &mut self.seats {
            let held_ms = match local.has_frames() {
                true => ACK_WITHOUT_FRAME_MS,
                false => ACK_WITHIN_MS / 2,
            };
            if local.ack.is_some_and(|(_, _, since_ms)| now_ms >= since_ms + held_ms) {
                local.flush_ack(match_id);
            }
            if local.resend_at_ms.is_some_and(|at_ms| now_ms >= at_ms) && local.inputs.has_room() {
                local.resend_at_ms = None;
                let n = local.inputs.expected();
                local
                    .session
                    .send(None, &ServerMessage::MatchResend { target: match_id, n });
            }
            let session = &local.session;
            local.unnumbered.retain(|input| {
                let is_in_time = now_ms < input.until_ms;
                if !is_in_time {
                    session.refuse(Some(input.id), outcome_unknown());
                }
                is_in_time
            });
            if let Some(owner) = &owner
                && now_ms >= local.sent_at_ms + RESEND_AFTER_MS
                && local.inputs.unacked().next().is_some()
            {
                local.resend_inputs(now_ms, Pace::All, *number, (match_id, self.stream), owner, uplink);
            }
        }
        self.resend_pending(now_ms, uplink);
        if let Some(owner) = owner {
            if self
                .resuming_since_ms
                .is_some_and(|since_ms| now_ms >= since_ms + RESEND_AFTER_MS)
            {
                self.resuming_since_ms = Some(now_ms);
                uplink.send(&owner, match_id, self.stream, UpBody::Resume { last: self.last });
            }
            // An owner may forget a match once its end is confirmed, but here a connection still waits for its answer.
            if self.ending.is_none() && self.confirmation.take_due(now_ms, self.last) {
                uplink.send(&owner, match_id, self.stream, UpBody::Confirm { last: self.last });
            }
        }
    }
}
