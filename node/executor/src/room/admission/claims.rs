//! Decides which of a player's connections gets their seat: the one whose client asked last.
//!
//! Pure. Requests are ordered by this room's time: a join states how long ago its client asked, so the clocks of two nodes are never
//! compared. A join does not replace a live connection on its first arrival, because it may have been delayed and its socket closed
//! meanwhile. Its gateway is told who has the seat, and asks again if its client still wants it.

#![deny(clippy::disallowed_methods)]

use std::cmp::Ordering;

use rookery_protocol::output::Attachment;
use rookery_protocol::peer::JoinRequest;
use rookery_protocol::{NodeLife, PlayerId, Seat, SessionId};
use rookery_runtime::matches::part::HostPart;

/// The connection that has a seat, or had it last.
#[derive(Debug, Clone, Copy)]
pub(super) struct Holder<'a> {
    pub attachment: &'a Attachment,
    /// Whether the connection that held the seat is gone.
    pub is_away: bool,
    /// When the holder's client asked for the seat. `None` if it did not ask this room.
    pub asked_ms: Option<u64>,
    /// Whether the holder has already won against a duplicate of this join. A delayed duplicate looks newer, but its client has given up,
    /// so granting it would leave both connections without the seat.
    pub has_won: bool,
}

/// The decision about a join of a player who has a seat already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Claim {
    /// The connection gets the seat, under this attachment number.
    Granted { number: u64 },
    /// Another connection is present. The gateway must confirm that its client still wants the seat.
    Contested { held: u64 },
    /// Another connection is present, and its client asked later.
    Replaced,
}

/// When the client of a join asked, in the time of this room. A connection that follows a transfer asked for a seat
/// in an earlier match, so every join of this one counts as newer.
pub(in crate::room) fn asked_ms(now_ms: u64, request: &JoinRequest) -> u64 {
    if request.is_following {
        return 0;
    }
    now_ms.saturating_sub(request.asked.ago_ms)
}

/// Whether a join resumes the session of the connection that has the seat, or had it last.
pub(super) fn is_successor(request: &JoinRequest, held: &Attachment) -> bool {
    request.returning.and_then(|returning| returning.session) == Some(held.session)
}

/// Decides about a join of a player who has a seat already.
pub(super) fn judge(now_ms: u64, holder: Holder<'_>, request: &JoinRequest) -> Claim {
    let (own, held) = (request.attachment.number, holder.attachment.number);
    let above = own.max(held.saturating_add(1));
    if request.attachment.session == holder.attachment.session {
        return Claim::Granted { number: own.max(held) };
    }
    if holder.is_away || is_successor(request, holder.attachment) {
        return Claim::Granted { number: above };
    }
    if request.is_following {
        // No client asked: the connection follows a player who was transferred, and keeps the number that it had.
        return match own < held {
            true => Claim::Replaced,
            false => Claim::Granted { number: above },
        };
    }
    let is_older = holder
        .asked_ms
        .is_some_and(|held_ms| asked_ms(now_ms, request) < held_ms);
    match request.asked.over {
        _ if is_older || holder.has_won => Claim::Replaced,
        Some(over) if over >= held => Claim::Granted { number: above },
        Some(_) | None => Claim::Contested { held },
    }
}

/// Whether the connection with this attachment number may act for the seat.
pub(in crate::room) fn holds_seat(part: &HostPart, seat: Seat, attachment: u64) -> bool {
    let held = part.seat(seat).and_then(|seated| seated.attachment.as_ref());
    held.is_some_and(|held| held.number == attachment)
}

/// Whether a connection still holds the seat that its gateway reports for it.
pub(in crate::room) enum Reclaim {
    /// The connection holds the seat, under this attachment.
    Holds(Attachment),
    /// A newer connection holds the seat.
    Replaced,
    /// There is no such seat, or another player has it.
    Unknown,
}

/// Decides whether a connection that a gateway reports still holds its seat. `has_asked_here` is whether the seat's current connection
/// asked this room for the seat.
pub(in crate::room) fn judge_reclaim(
    part: &HostPart,
    (seat, attachment): (Seat, u64),
    who: Option<&(PlayerId, SessionId)>,
    from: &NodeLife,
    has_asked_here: bool,
) -> Reclaim {
    let Some(seated) = part.seat(seat) else {
        return Reclaim::Unknown;
    };
    if who.is_some_and(|(player, _)| seated.player != Some(*player)) {
        return Reclaim::Unknown;
    }
    let Some(held) = &seated.attachment else {
        return Reclaim::Unknown;
    };
    let is_another = who.is_some_and(|(_, session)| *session != held.session);
    match (attachment.cmp(&held.number), who) {
        (Ordering::Less, _) => Reclaim::Replaced,
        // The current connection asked this room for the seat, so the previous one was replaced then.
        _ if is_another && has_asked_here => Reclaim::Replaced,
        (Ordering::Equal, _) if is_another => Reclaim::Replaced,
        (Ordering::Equal, _) => Reclaim::Holds(held.clone()),
        // The connection took the seat after the state was saved from which the match resumed.
        (Ordering::Greater, Some((_, session))) => Reclaim::Holds(Attachment {
            number: attachment,
            session: *session,
            node: from.name.clone(),
            generation: from.generation,
        }),
        (Ordering::Greater, None) => Reclaim::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use rookery_protocol::client::JoinRole;
    use rookery_protocol::peer::admission::{GateVerdict, PlaceTicket};
    use rookery_protocol::peer::{Asked, Returning, WirePayload};

    use super::*;
    use crate::room::tests::terms;

    fn attachment(number: u64, session: u128) -> Attachment {
        Attachment {
            number,
            session: SessionId::from_u128(session),
            node: "a".parse().unwrap(),
            generation: 1,
        }
    }

    fn request(number: u64, session: u128, asked: Asked) -> JoinRequest {
        JoinRequest {
            req: 1,
            player: PlayerId::from_u128(1),
            name: "ana".into(),
            role: JoinRole::Player,
            ctx: WirePayload::Absent,
            attachment: attachment(number, session),
            is_following: false,
            asked,
            returning: None,
            gate: GateVerdict::NotAsked,
            terms: terms(PlaceTicket::Waived),
        }
    }

    fn after(ago_ms: u64, over: Option<u64>) -> Asked {
        Asked { ago_ms, over }
    }

    /// Judges `request` at time 10,000 against a fixed holder: session 1, with attachment number 1,000, which asked for the seat at 5,000.
    fn judged(is_away: bool, request: &JoinRequest) -> Claim {
        let attachment = attachment(1_000, 1);
        let holder = Holder {
            attachment: &attachment,
            is_away,
            asked_ms: Some(5_000),
            has_won: false,
        };
        judge(10_000, holder, request)
    }

    #[test]
    fn who_asked_last_gets_the_seat_whatever_number_its_nodes_clock_gave_it() {
        for number in [1, 999, 1_000, 1_001, 9_000] {
            let granted = Claim::Granted {
                number: number.max(1_001),
            };
            let first = judged(false, &request(number, 2, after(0, None)));
            assert_eq!(first, Claim::Contested { held: 1_000 }, "{number}");
            assert_eq!(judged(false, &request(number, 2, after(3, Some(1_000)))), granted);
            // The seat has changed hands since the gateway was told of its holder.
            let late = judged(false, &request(number, 2, after(3, Some(900))));
            assert_eq!(late, Claim::Contested { held: 1_000 });
            // This client asked before the holder did: its socket is dead, as its gateway will find out.
            assert_eq!(
                judged(false, &request(number, 2, after(6_000, Some(1_000)))),
                Claim::Replaced
            );
        }
    }

    #[test]
    fn nobody_is_refused_a_seat_that_nobody_holds() {
        for asked in [after(0, None), after(9_000, None)] {
            for number in [1, 1_000, 9_000] {
                let claim = judged(true, &request(number, 2, asked));
                assert!(matches!(claim, Claim::Granted { .. }), "{number} {asked:?}: {claim:?}");
            }
        }
    }

    #[test]
    fn a_client_that_comes_back_gets_its_seat_from_its_own_dead_connection_at_once() {
        let back = |session| JoinRequest {
            returning: Some(Returning {
                seq: 7,
                session: Some(SessionId::from_u128(session)),
                keeps_seat: true,
            }),
            ..request(1_001, 2, after(0, None))
        };
        assert_eq!(judged(false, &back(1)), Claim::Granted { number: 1_001 });
        // Another connection has taken the seat since: its client is asked first, like everybody's.
        assert_eq!(judged(false, &back(3)), Claim::Contested { held: 1_000 });
    }

    #[test]
    fn a_session_that_has_the_seat_is_told_the_number_that_it_has() {
        let again = judged(false, &request(7, 1, after(0, None)));
        assert_eq!(again, Claim::Granted { number: 1_000 });
    }
}
