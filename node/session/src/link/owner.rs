//! Tracks which node owns the match, and resends what is unanswered when the owner changes or the connection to it was lost.
//!
//! Invariant: after each new connection the gateway tells the owner which seats are connected here (`UpBody::Here`). An owner that had
//! given up those seats seats their players again, and each gets `match.reset`.

use rookery_protocol::NodeLife;
use rookery_protocol::peer::UpBody;

use super::frames::incarnation_of;
use super::input_queue::Pace;
use super::seats::LocalSeat;
use super::{MatchLink, RESEND_AFTER_MS, Route, Uplink};
use crate::listener::Listener;

impl<L: Listener> MatchLink<L> {
    /// Starts a lookup if the route leads to `owner`, which is no member of the cluster any more and would never answer.
    pub(crate) fn invalidate_route(&mut self, owner: &NodeLife, uplink: &impl Uplink) {
        if let Route::Known { owner: known, epoch } = &self.route
            && known == owner
        {
            self.route = Route::Locating { epoch: *epoch };
            uplink.locate(self.match_id);
        }
    }

    /// Handles a node's answer that it does not have the match, or no longer has it, by starting a lookup of the owner.
    pub(crate) fn not_here(&mut self, from: &NodeLife, stream: u64, epoch: u64, uplink: &impl Uplink) {
        if stream != self.stream {
            return;
        }
        // Messages go to a name, so the answer may come from a later life than the route names.
        let is_asked = self.is_owned_by(&from.name, from.generation);
        if is_asked {
            // A new backup raises the epoch, which a link hears only with a frame.
            let epoch = epoch.max(self.route.epoch());
            self.route = Route::Locating { epoch };
            uplink.locate(self.match_id);
        }
    }

    /// Records that a lookup found the match parked (saved, with no owner) at this epoch, and tells its players that it is paused.
    pub(crate) fn parked(&mut self, epoch: u64) {
        if epoch >= self.route.epoch() {
            self.route = Route::Locating { epoch };
            self.notify_paused("parked");
        }
    }

    /// Records the owner that a lookup has found, and resends all unanswered requests and inputs to it in order.
    pub(crate) fn located(&mut self, now_ms: u64, owner: NodeLife, epoch: u64, incarnation: u64, uplink: &impl Uplink) {
        if epoch < self.route.epoch() {
            return;
        }
        if self.last > 0 && incarnation > incarnation_of(self.last) {
            self.begin_incarnation();
        }
        self.route = Route::Known { owner, epoch };
        self.resend_with(now_ms, Some(Pace::FirstAhead), uplink);
    }

    /// Resends everything that was not answered: the connection to the owner was lost.
    pub(crate) fn resend(&mut self, now_ms: u64, uplink: &impl Uplink) {
        self.resend_with(now_ms, Some(Pace::All), uplink);
    }

    /// Resends the unanswered requests to the owner. If `inputs` is set, also resends the unacknowledged inputs in that mode.
    pub(super) fn resend_with(&mut self, now_ms: u64, inputs: Option<Pace>, uplink: &impl Uplink) {
        let Route::Known { owner, .. } = self.route.clone() else {
            return;
        };
        let (match_id, stream) = (self.match_id, self.stream);
        self.confirmation.repeat();
        self.report_seats(&owner, uplink);
        for (req, pending) in &self.pending {
            self.send_pending(now_ms, *req, pending, uplink);
        }
        for (req, detaching) in &self.detaching {
            self.send_detaching(*req, detaching, uplink);
        }
        self.pending
            .values_mut()
            .for_each(|pending| pending.sent_at_ms = now_ms);
        self.detaching
            .values_mut()
            .for_each(|detaching| detaching.sent_at_ms = now_ms);
        let Some(pace) = inputs else { return };
        for (seat, local) in &mut self.seats {
            local.doubt_unnumbered(now_ms);
            local.resend_inputs(now_ms, pace, *seat, (match_id, stream), &owner, uplink);
        }
    }

    /// A new connection to the owner is in use. A request for missing outputs, or its answer, may have been lost with
    /// the old connection. It is repeated at once and not after the usual timeout: the owner's ring of recent outputs
    /// may not reach back that far in a busy match.
    pub(crate) fn connected(&mut self, now_ms: u64, uplink: &impl Uplink) {
        if let Route::Known { owner, .. } = &self.route {
            self.report_seats(owner, uplink);
        }
        if let (Route::Known { owner, .. }, Some(_)) = (&self.route, self.resuming_since_ms) {
            self.resuming_since_ms = Some(now_ms);
            uplink.send(owner, self.match_id, self.stream, UpBody::Resume { last: self.last });
        }
    }

    /// Resends the list of this gateway's seats to an owner that has been silent while an answer is due. An owner that presumed this node
    /// dead answers nothing until it gets that list, which can be lost like any message.
    pub(super) fn remind_silent_owner(&mut self, now_ms: u64, owner: &NodeLife, uplink: &impl Uplink) {
        let waits = |local: &LocalSeat<L>| {
            local.is_unserved || !local.unnumbered.is_empty() || local.inputs.unacked().next().is_some()
        };
        if !self.is_in_doubt && !self.seats.values().any(waits) {
            self.silent_since_ms = None;
        } else if now_ms >= *self.silent_since_ms.get_or_insert(now_ms) + RESEND_AFTER_MS {
            self.silent_since_ms = Some(now_ms);
            self.report_seats(owner, uplink);
        }
    }

    /// Tells the owner which seats are connected through this gateway. An owner that had presumed this node dead attaches them again.
    pub(super) fn report_seats(&self, owner: &NodeLife, uplink: &impl Uplink) {
        if !self.seats.is_empty() {
            let here = self.seats.iter().map(|(seat, local)| (*seat, local.number));
            let players = self
                .seats
                .values()
                .map(|local| (local.session.player(), local.session.attachment().session));
            let body = UpBody::Here {
                seats: here.collect(),
                players: players.collect(),
            };
            uplink.send(owner, self.match_id, self.stream, body);
        }
    }
}
