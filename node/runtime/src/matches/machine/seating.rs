//! Events that seat players: joins, transfers from other matches, and returns.

use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::output::{Audience, Body, Joined, Output};
use rookery_protocol::peer::TransferredPlayer;
use rookery_protocol::{MatchId, PlayerId, Seat};

use super::Match;
use super::events::CallResult;
use crate::matches::effect::Effect;
use crate::matches::event::{Event, Occupant, Stamp, Topic};
use crate::matches::part::{Admission, player_info, player_text};
use crate::matches::seats::SeatState;
use crate::matches::sender;
use crate::wasm::host::{HostState, bindings};

impl Match {
    pub(super) fn join(&mut self, seat: Seat, occupant: &Occupant, ctx: &[u8]) -> CallResult {
        let host = self.host();
        if seat < host.part.next_seat {
            return CallResult::Stale;
        }
        let state = SeatState {
            player: Some(occupant.player),
            name: occupant.name.clone(),
            role: occupant.role,
            team: occupant.team,
            attachment: Some(occupant.attachment.clone()),
            last_n: 0,
            away_since_ms: None,
            joined_seq: 0,
            is_unclaimed: false,
            via: occupant.via.clone(),
        };
        let previous = occupant
            .previous_seat
            .map(|seat| ("previous-seat".to_owned(), seat.to_string()));
        let call_result = self.seat_player(seat, state, ctx, Vec::from_iter(previous));
        match &call_result {
            CallResult::Done => self.take_reservation(occupant.player),
            CallResult::Refused(_) => self.host().discard_refused(seat),
            CallResult::Failed(_) | CallResult::Stale | CallResult::Ended(_) | CallResult::Saved(_) => {}
        }
        call_result
    }

    /// Seats a player who was transferred from another match.
    pub(super) fn arrive(&mut self, stamp: &Stamp, traveller: &TransferredPlayer, module: Option<&str>) -> CallResult {
        if !self.host().part.note_mail(stamp) {
            return CallResult::Stale;
        }
        let module = module.filter(|_| sender::is_asked_for(self.module.manifest()));
        let part = self.part();
        let call_result = match part.admit(traveller.player, traveller.role) {
            _ if part.is_finishing() => CallResult::Refused("the match is ending".into()),
            _ if part.start.is_locked => CallResult::Refused("the match has a password".into()),
            Admission::Seated { .. } => CallResult::Refused("the player sits here already".into()),
            Admission::Full => CallResult::Refused("no seat is free".into()),
            Admission::Closed => CallResult::Refused("the match takes no more players".into()),
            Admission::Free { seat, team } => {
                match self.seat_player(
                    seat,
                    transferred_seat(traveller, team),
                    &traveller.ctx,
                    origin(stamp.from, module),
                ) {
                    CallResult::Done => {
                        self.take_reservation(traveller.player);
                        self.signal_if_away(seat, traveller)
                    }
                    refused @ CallResult::Refused(_) => {
                        self.host().discard_refused(seat);
                        refused
                    }
                    other => other,
                }
            }
        };
        // A player who was not seated because the guest failed goes back too.
        match &call_result {
            CallResult::Refused(reason) => self.host().part.note_refusal(stamp, Some(reason)),
            CallResult::Failed(_) => self.host().part.note_refusal(stamp, Some("the target's `join` failed")),
            CallResult::Done | CallResult::Stale | CallResult::Ended(_) | CallResult::Saved(_) => {}
        }
        call_result
    }

    /// Seats a player whose transfer to another match was refused, and gives them the `messages` about it.
    pub(super) fn take_back(&mut self, traveller: &TransferredPlayer, messages: &[Bytes]) -> CallResult {
        let seat = self.part().next_seat;
        let (team, own) = (traveller.team, self.part().start().match_id);
        let state = transferred_seat(traveller, team);
        match self.seat_player(seat, state.clone(), &traveller.ctx, origin(own, None)) {
            CallResult::Done | CallResult::Refused(_) => {
                let to_seat = |data: &Bytes| (Audience::One(seat), Body::Data { data: data.clone() });
                self.host().call.outputs.extend(messages.iter().map(to_seat));
                self.signal_if_away(seat, traveller)
            }
            // No other match has this player, so they are seated here although the match logic does not know it.
            CallResult::Failed(failure) => {
                self.give_seat(seat, state);
                self.signal_if_away(seat, traveller);
                let call = &mut self.host().call;
                call.host_outputs = call.outputs.len();
                call.host_follow_ups = call.follow_ups.len();
                CallResult::Failed(failure)
            }
            other => other,
        }
    }

    /// Assigns a seat and calls the guest's `join`. The caller handles a refusal. For a transferred player, `extra` has their [`origin`],
    /// and `ctx` was written by that match. Otherwise `ctx` comes from the client.
    fn seat_player(&mut self, seat: Seat, state: SeatState, ctx: &[u8], extra: Vec<(String, String)>) -> CallResult {
        let next_seat_was = self.part().next_seat;
        let role = state.role;
        let (player_id, name, team) = (player_text(seat, state.player), state.name.clone(), state.team);
        // The request counts down before the call, in which the match logic may make a new one.
        let part = &mut self.host().part;
        let asked = part.backfill;
        if role != Role::Spectator && state.player.is_some_and(|player| part.awaits_backfilled(player)) {
            part.backfill = asked.map(|seats| seats.saturating_sub(1));
        }
        let left = part.backfill;
        self.give_seat(seat, state);
        let player = bindings::Player {
            seat,
            player_id,
            display_name: name,
            role: match role {
                Role::Player => bindings::Role::Player,
                Role::Spectator => bindings::Role::Spectator,
                Role::Bot => bindings::Role::Bot,
            },
            team,
            extra,
        };
        let call_result: CallResult = self
            .call_guest(|guest, store| guest.call_join(store, &player, ctx))
            .into();
        match &call_result {
            CallResult::Done => {
                let part = &mut self.host().part;
                if let Some(player) = part.seats.get(seat).and_then(|state| state.player) {
                    part.forwards.remove(&player);
                    if role == Role::Player {
                        part.forget_lapse(player);
                    }
                }
            }
            // The rest of the guest's share is undone when the event is committed.
            CallResult::Failed(_) => {
                let host = self.host();
                host.roll_back();
                host.part.seats.remove(seat);
                host.part.next_seat = next_seat_was;
            }
            CallResult::Refused(_) | CallResult::Stale | CallResult::Ended(_) | CallResult::Saved(_) => {}
        }
        if !matches!(call_result, CallResult::Done) && self.part().backfill == left {
            self.host().part.backfill = asked;
        }
        call_result
    }

    /// Assigns a seat and notifies the others.
    fn give_seat(&mut self, seat: Seat, state: SeatState) {
        let host = self.host();
        host.part.next_seat = seat + 1;
        let is_unclaimed = state.is_unclaimed;
        host.part.seats.insert(seat, state);
        if !is_unclaimed {
            host.send_joined(seat, None);
        }
        let joined = vec![player_info(seat, host.part.seats.get(seat).expect("seated above"))];
        host.call.outputs.push((
            Audience::Except(seat),
            Body::Players {
                joined,
                left: Vec::new(),
                away: Vec::new(),
                back: Vec::new(),
            },
        ));
    }

    /// Queues the signal `seat.away` for a transferred player who is away or arrives without a connection.
    fn signal_if_away(&mut self, seat: Seat, traveller: &TransferredPlayer) -> CallResult {
        if traveller.is_away || traveller.attachment.is_none() {
            let topic = Topic::SeatAway { seat };
            self.host().call.follow_ups.push(Event::Signal { topic });
        }
        CallResult::Done
    }

    fn take_reservation(&mut self, player: PlayerId) {
        self.host().part.reservations.retain(|invitee| invitee.player != player);
    }
}

/// Outputs about seats that the host itself sends.
impl HostState {
    /// Sends a seat's connection the `Joined` output, with its seat and the state that it may see. `missed` is `None` for a new seat.
    pub(super) fn send_joined(&mut self, seat: Seat, missed: Option<Vec<Arc<Output>>>) {
        let Some(state) = self.part.seats.get(seat) else { return };
        let Some(attachment) = state.attachment.clone() else {
            return;
        };
        let joined = Joined {
            seat,
            attachment,
            role: state.role,
            n: state.last_n,
            players: self.part.players(),
            values: self.part.visible_values(seat),
            rejoined: missed.is_some(),
            missed: missed.unwrap_or_default(),
            since: None,
            req: None,
        };
        self.call
            .outputs
            .push((Audience::One(seat), Body::Joined(Arc::new(joined))));
    }

    pub(super) fn send_to_others(&mut self, seat: Seat, body: Body) {
        self.call.outputs.push((Audience::Except(seat), body));
        self.call.host_outputs = self.call.outputs.len();
    }

    pub(super) fn mark_back(&mut self, seat: Seat) -> bool {
        let was_away = self.part.seats.mark_back(seat);
        if was_away {
            let back = vec![seat];
            self.send_to_others(
                seat,
                Body::Players {
                    joined: Vec::new(),
                    left: Vec::new(),
                    away: Vec::new(),
                    back,
                },
            );
        }
        was_away
    }

    /// Removes a player whom the guest refused. The guest has run, so its outputs to others remain; everything about
    /// this seat is discarded.
    fn discard_refused(&mut self, seat: Seat) {
        self.part.seats.remove(seat);
        self.part.published.remove_seat(seat);
        let call = &mut self.call;
        call.outputs.retain(|(audience, body)| match (audience, body) {
            (Audience::One(to), _) => *to != seat,
            (_, Body::Players { joined, .. }) => joined.iter().all(|player| player.seat != seat),
            _ => true,
        });
        call.follow_ups
            .retain(|event| !matches!(event, Event::Leave { seat: leaving, .. } if *leaving == seat));
        call.effects
            .retain(|effect| !matches!(effect, Effect::Transfer { seat: leaving, .. } if *leaving == seat));
    }
}

/// The extra properties that tell `join` which match a player was transferred from. For a player who returns, that is this match itself.
fn origin(from: MatchId, module: Option<&str>) -> Vec<(String, String)> {
    let mut extra = vec![("from".to_owned(), from.to_string())];
    extra.extend(module.map(|module| (sender::FROM_MODULE.to_owned(), module.to_owned())));
    extra
}

/// The seat of a player who was transferred. Their connection follows later.
fn transferred_seat(traveller: &TransferredPlayer, team: Option<u32>) -> SeatState {
    SeatState {
        player: Some(traveller.player),
        name: traveller.name.clone(),
        role: traveller.role,
        team,
        attachment: traveller.attachment.clone(),
        last_n: 0,
        away_since_ms: None,
        joined_seq: 0,
        is_unclaimed: true,
        via: None,
    }
}
