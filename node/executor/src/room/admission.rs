//! Decides which joins get a seat: a new player must pass the match's password and the module's `join` gate, and a seated player's latest
//! connection wins.
//!
//! Pure. It decides, and the room applies the event. Invariants: in a match with a gate, no client gets a new seat unless the running
//! version's gate has let it pass. A player who is kicked within `join` is in no output stream when that call's outputs are collected. The
//! event and its outputs are the same as for any other player, so that every version replays them alike.

#![deny(clippy::disallowed_methods)]

mod claims;
mod coming_back;
mod starting;

use bytes::Bytes;
use rookery_protocol::client::{JoinRole, Payload, Role};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::{Audience, Body};
use rookery_protocol::peer::admission::{Dismissal, GateVerdict, GatedMatch, aborted};
use rookery_protocol::peer::seats::Hold;
use rookery_protocol::peer::{Item, JoinRequest, WirePayload};
use rookery_protocol::{NodeLife, PlayerId, Seat};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::{Admission, HostPart};

use self::claims::{Claim, Holder};
pub(super) use self::claims::{Reclaim, asked_ms, holds_seat, judge_reclaim};
pub use self::coming_back::holds;
pub(super) use self::coming_back::{awaited, is_matched, newest_players, occupant};
pub use self::starting::refusal_in;
pub(super) use self::starting::{fail_with_start, failed_to_start, is_starting};
use super::config::RoomConfig;
use super::effect::MatchEnd;
use super::mail::RESEND_AFTER_MS;
use super::streams::Streams;
use crate::stream::Stream;

/// How long a join waits for the guest's `start` before it is refused. Its gateway would time out after 15 s, unable to name the cause.
const WAIT_MAX_MS: u64 = 10_000;

/// The most joins that a room remembers as waiting for `start`. Further ones are handled when their gateways resend them, every 2 s.
const WAITING_MAX: usize = 1_024;

/// How many joins a room remembers as having lost to a newer connection. Duplicates arrive only until the gateway gets the refusal.
const OVERTAKEN_MAX: usize = 64;

/// A join, named by its gateway, its stream and its number.
type JoinId = (NodeLife, u64, u64);

/// The part of a room that decides joins, with the state that it keeps between them.
#[derive(Debug, Default)]
pub(super) struct Admissions {
    /// The joins that wait for `start`.
    waiting: Vec<JoinId>,
    /// The most recent joins that lost their seat to a newer connection. Their streams may be closed by now.
    overtaken: Vec<JoinId>,
    /// What [`Admissions::take_holds`] saw at its last call, to detect changes: the next seat number, the number of seated people, and
    /// whether the match was over.
    holds_mark: Option<(Seat, u32, bool)>,
}

/// The seat that a join is for.
#[derive(Debug, PartialEq)]
pub(super) enum Seating {
    /// The player already has this seat. [`Admissions::claim`] decides which of their connections gets it.
    Held(Seat),
    /// The player gets a free seat, and the match logic's `join` is called with `ctx`.
    New { seat: Seat, role: Role, ctx: Bytes },
}

impl Admissions {
    /// Decides which seat a join gets, or refuses it. `Ok(None)` means undecided: the gateway was asked to check the password or the gate,
    /// or the join waits for `start`.
    pub(super) fn admit(
        &mut self,
        game: &Match,
        config: &RoomConfig,
        request: &JoinRequest,
        stream: &mut Stream,
    ) -> Result<Option<Seating>, Refusal> {
        let part = game.part();
        if part.transfer_of(request.player).is_some() {
            // If the player were admitted now, they would be in two matches.
            let refusal = Refusal::new(ErrorCode::Unavailable, "the player is on the way to another match");
            return Err(refusal.with("retry_ms", RESEND_AFTER_MS));
        }
        let decode = |ctx: &WirePayload| {
            let decoded = Payload::from(ctx.clone()).into_bytes(part.start().codec);
            decoded.map_err(|error| Refusal::new(ErrorCode::BadMessage, format!("ctx: {error}")))
        };
        decode(&request.ctx)?;
        let role = match request.role {
            JoinRole::Player => Role::Player,
            JoinRole::Spectator => Role::Spectator,
        };
        let admission = coming_back::admit(game, config, request.player, role);
        let is_answered = matches!(admission, Admission::Seated { seat } if stream.has_join(seat, request.req));
        if !is_answered && request.terms.is_aborted {
            return Err(aborted());
        }
        match admission {
            Admission::Seated { seat } => Ok(Some(Seating::Held(seat))),
            _ if request.returning.is_some_and(|returning| returning.keeps_seat) => Err(not_here()),
            _ if is_starting(game) => self.await_start(stream, request).map(|()| None),
            Admission::Full => Err(Refusal::new(ErrorCode::MatchFull, "no seat is free")),
            Admission::Closed if coming_back::is_stranger(part, config, request.player) => {
                let message = "the match seats only the players that the matchmaker has sent, unless its queue has `open = true` \
                               (upgrade step \"matched games\")";
                Err(Refusal::new(ErrorCode::MatchClosed, message))
            }
            Admission::Closed => Err(Refusal::new(ErrorCode::MatchClosed, "the match takes no more players")),
            Admission::Free { .. }
                if role == Role::Spectator && part.spectator_count() >= config.spectators_max as usize =>
            {
                let message = "no seat is free (matches.spectators_max): with the gate `watch`, an audience needs none";
                Err(Refusal::new(ErrorCode::MatchFull, message))
            }
            Admission::Free { .. } if !passes_lock(part, request) => {
                let unknown = || Refusal::new(ErrorCode::Unavailable, "the match's password cannot be checked");
                let (req, hash) = (request.req, config.password.as_deref().ok_or_else(unknown)?.into());
                Ok(answer(stream, Item::AskPassword { req, hash }))
            }
            Admission::Free { seat, .. } => match data_behind_gate(game, request) {
                Some(data) => decode(data).map(|ctx| Some(Seating::New { seat, role, ctx })),
                None => Ok(answer(stream, asking_gate(game, request))),
            },
        }
    }

    /// Decides whether a join through the stream at `index` takes over the seat that its player already has. If so, sets the attachment
    /// number in `request`. Otherwise answers the join and returns `None`.
    pub(super) fn claim(
        &mut self,
        now_ms: u64,
        part: &HostPart,
        (index, seat): (usize, Seat),
        request: &mut JoinRequest,
        streams: &mut Streams,
    ) -> Option<Takeover> {
        let (current, req) = (part.seat(seat)?, request.req);
        if part.is_kicked(seat) {
            return answer(&mut streams[index], refusing(request, not_here()));
        }
        let held = current.attachment.as_ref()?;
        if streams[index].has_join(seat, req) {
            // The answer is in this stream already, or will come from the ring.
            return None;
        }
        let join = id_of(&streams[index], request);
        let holder = Holder {
            attachment: held,
            is_away: current.away_since_ms.is_some(),
            asked_ms: streams.asked_ms(seat),
            has_won: self.overtaken.contains(&join),
        };
        match claims::judge(now_ms, holder, request) {
            Claim::Granted { number } => request.attachment.number = number,
            Claim::Contested { held } => return answer(&mut streams[index], Item::Contested { req, held }),
            Claim::Replaced => {
                self.overtaken.truncate(OVERTAKEN_MAX - 1);
                self.overtaken.insert(0, join);
                let refusal = Refusal::new(ErrorCode::Forbidden, "a newer connection of this player holds the seat");
                return answer(&mut streams[index], refusing(request, refusal));
            }
        }
        let notice = (request.attachment.session != held.session).then(|| Item::Replaced {
            seat,
            attachment: held.number,
            is_resumed: claims::is_successor(request, held),
        });
        let role = current.role;
        Some(Takeover { role, notice })
    }

    /// Queues a join until the guest's `start` has finished, or refuses it if it has already waited too long.
    fn await_start(&mut self, stream: &Stream, request: &JoinRequest) -> Result<(), Refusal> {
        if request.asked.ago_ms >= WAIT_MAX_MS {
            let message = "the match's `start` has not finished yet";
            return Err(Refusal::new(ErrorCode::Unavailable, message));
        }
        let join = id_of(stream, request);
        if self.waiting.len() < WAITING_MAX && !self.waiting.contains(&join) {
            self.waiting.push(join);
        }
        Ok(())
    }

    /// Answers the waiting joins once the guest's `start` has finished or the match has ended. `end` is the match's end, if it has ended.
    pub(super) fn answer_waiting(&mut self, game: &Match, end: Option<&MatchEnd>, streams: &mut Streams) {
        if self.waiting.is_empty() || end.is_none() && is_starting(game) {
            return;
        }
        let refusal = end.and_then(|end| match end {
            MatchEnd::Failed { reason } => Some(failed_to_start(reason)),
            MatchEnd::Ended { outcome } => starting::late_refusal(outcome, game.part().start().codec).map(refused),
        });
        for (gateway, stream, req) in std::mem::take(&mut self.waiting) {
            let item = match refusal.clone() {
                Some(refusal) => Item::Refused { req, refusal },
                None => Item::Contested { req, held: 0 },
            };
            streams.send(&gateway, stream, item);
        }
    }

    /// The players who have a seat or may come back to one, if that has changed since the last call.
    pub(super) fn take_holds(&mut self, game: &Match, end: Option<&MatchEnd>) -> Option<Vec<(PlayerId, Hold)>> {
        let mark = (game.part().next_seat(), game.part().human_count() as u32, end.is_some());
        (self.holds_mark.replace(mark) != Some(mark)).then(|| match end {
            Some(_) => Vec::new(),
            None => holds(game.part(), game.module().manifest()),
        })
    }

    /// Makes the next `take_holds` list the seat holders again, since another module version may keep seats differently.
    pub(super) fn renew_holds(&mut self) {
        self.holds_mark = None;
    }
}

/// The result of a connection taking over a seat that its player already has.
pub(super) struct Takeover {
    pub(super) role: Role,
    /// The notice for the connection that has lost this seat, if there is one.
    pub(super) notice: Option<Item>,
}

fn id_of(stream: &Stream, request: &JoinRequest) -> JoinId {
    (stream.gateway().clone(), stream.number(), request.req)
}

/// Answers a join that gets no seat.
fn answer<T>(stream: &mut Stream, item: Item) -> Option<T> {
    stream.item(item);
    None
}

pub(super) fn refusing(request: &JoinRequest, refusal: Refusal) -> Item {
    let req = request.req;
    Item::Refused { req, refusal }
}

/// Whether a join passes the password check: the match has no password, or the join has supplied it. A player whose seat has expired passes
/// too, having supplied it before.
fn passes_lock(part: &HostPart, request: &JoinRequest) -> bool {
    !part.start().is_locked || request.terms.is_unlocked || coming_back::lapse_of(part, request.player).is_some()
}

/// The data that a join for a new seat passes to the guest's `join`. `None` if it has not passed the running version's gate. After an
/// upgrade the new version's gate is asked again, because its `join` may expect other data.
fn data_behind_gate<'a>(game: &Match, request: &'a JoinRequest) -> Option<&'a WirePayload> {
    match &request.gate {
        _ if !game.module().has_join_gate() => Some(&request.ctx),
        GateVerdict::Passed { digest, data } if *digest == game.module().digest() => {
            Some(data.as_ref().unwrap_or(&request.ctx))
        }
        GateVerdict::NotAsked | GateVerdict::Passed { .. } | GateVerdict::Refused { .. } => None,
    }
}

fn asking_gate(game: &Match, request: &JoinRequest) -> Item {
    let start = game.part().start();
    Item::AskGate {
        req: request.req,
        gated: Box::new(GatedMatch {
            module: start.module.clone(),
            digest: game.module().digest(),
            codec: start.codec,
            label: game.part().label().to_vec(),
        }),
    }
}

/// Takes the seat out of its stream if the join that was just applied has kicked its own player, and answers that join.
pub(super) fn dismiss_if_kicked(applied: &Applied, seat: Seat, request: &JoinRequest, stream: &mut Stream) {
    if let Some(dismissal) = dismissal_of(applied, seat).map(Box::new) {
        let req = request.req;
        stream.remove(seat);
        stream.item(Item::Dismissed { req, dismissal });
    }
}

/// The refusal for a connection that expects its player to be in this match, when the player is not.
pub(super) fn not_here() -> Refusal {
    Refusal::new(ErrorCode::MatchNotJoined, "the player is not here any more")
}

/// The answer to a player whom the gate or the match logic has refused.
pub(super) fn refused(reason: String) -> Refusal {
    Refusal::new(ErrorCode::MatchRefused, "the match refused the player").with("reason", reason)
}

/// If a `join` call kicked the joining player, collects what they are sent: the call's messages for them, and the kick's reason.
fn dismissal_of(applied: &Applied, seat: Seat) -> Option<Dismissal> {
    let mut own = (applied.outputs.iter()).filter(|output| output.audience == Audience::One(seat));
    let seating = own.next()?;
    let Body::Joined(joined) = &seating.body else {
        return None;
    };
    let (kicked_seq, reason) = own.clone().find_map(|output| match &output.body {
        Body::Kicked { reason } => Some((output.seq, reason.clone())),
        Body::Data { .. } | Body::Published { .. } | Body::Players { .. } | Body::Transferring | Body::Joined(_) => {
            None
        }
    })?;
    let messages = own.filter(|output| output.seq < kicked_seq && matches!(output.body, Body::Data { .. }));
    Some(Dismissal {
        player: joined.players.iter().find(|player| player.seat == seat)?.clone(),
        seq: seating.seq,
        at_ms: seating.at_ms,
        messages: messages.cloned().collect(),
        kicked_seq,
        reason,
    })
}
