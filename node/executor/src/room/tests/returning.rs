//! Tests of what a room keeps for a client that reconnects.

use rookery_protocol::output::Body;
use rookery_protocol::peer::{Asked, Returning};

use super::*;

#[test]
fn a_client_whose_answer_was_lost_can_ask_again_for_what_it_missed() {
    let mut room = room_of(fragile());
    let (talker, absent) = (join(&mut room, "a", 1), join(&mut room, "b", 2));
    let seq = room.game().part().last_seq();
    room.gateway_gone(0, &life("b").name, 1, &mut Vec::new());
    for n in 1..=2_000 {
        let input = UpBody::Input {
            seat: talker,
            attachment: 1,
            n,
            id: None,
            data: Bytes::from_static(b"1"),
        };
        say(&mut room, 0, "a", input);
        frames(&mut room);
    }
    let request = JoinRequest {
        gate: GateVerdict::NotAsked,
        req: 3,
        player: player(2),
        name: "p2".into(),
        role: JoinRole::Player,
        ctx: WirePayload::Absent,
        attachment: attachment(3, "a"),
        is_following: false,
        asked: Asked::default(),
        returning: Some(Returning {
            seq,
            session: Some(SessionId::from_u128(2)),
            keeps_seat: true,
        }),
        terms: terms(PlaceTicket::Waived),
    };
    say(&mut room, 1_000, "a", UpBody::Join(Box::new(request)));
    let last = frames(&mut room).last().expect("the answer").1.last;
    for (now_ms, is_kept) in [(1_050, true), (15_999, true), (16_000, false)] {
        say(&mut room, now_ms, "a", UpBody::Confirm { last });
        let missed = room.game().part().missed_since(absent, seq, u64::MAX);
        assert_eq!(missed.is_some(), is_kept, "at {now_ms}");
    }
}

#[test]
fn a_slow_copy_of_a_refused_join_does_not_take_the_seat_from_the_newer_connection() {
    let mut room = room_of(fragile());
    // Returns the session that has the seat afterwards.
    let mut ask = |now_ms, (from, session), req, ago_ms, over| {
        let request = JoinRequest {
            req,
            attachment: attachment(session, from),
            asked: Asked { ago_ms, over },
            ..join_request(from, 1)
        };
        say(&mut room, now_ms, from, UpBody::Join(Box::new(request)));
        frames(&mut room);
        let part = room.game().part();
        let seated = part.seat(part.seat_of(player(1)).unwrap()).unwrap();
        seated.attachment.as_ref().unwrap().session
    };
    let (newer, older) = (("a", 1), ("b", 2));
    let holder = ask(1_000, newer, 1, 0, None);
    // The other client asked at 990. The copies of its join take 20, 1 and 20 ms: contested, refused, and confirmed.
    for (now_ms, ago_ms, over) in [(1_010, 0, None), (1_011, 20, None), (1_031, 21, Some(1))] {
        assert_eq!(ask(now_ms, older, 1, ago_ms, over), holder, "at {now_ms}");
    }
    assert_ne!(ask(1_100, older, 2, 1, Some(1)), holder, "its next join is the newest");
}

#[test]
fn a_join_wins_over_a_connection_that_follows_a_transfer_in_whichever_order_they_arrive() {
    for position in 0..=2 {
        let mut room = room_of(fragile());
        let seat = join(&mut room, "a", 1);
        // Another tab asks at 1,000. Its join is contested, and its gateway confirms it.
        let mut arrivals = vec![("b", 2, None), ("b", 2, Some(1))];
        arrivals.insert(position, ("a", 1, None));
        for (now_ms, (from, session, over)) in (1_000..).zip(arrivals) {
            let is_following = from == "a";
            let ago_ms = if is_following { 0 } else { now_ms - 1_000 };
            let request = JoinRequest {
                req: 7,
                attachment: attachment(session, from),
                is_following,
                asked: Asked { ago_ms, over },
                ..join_request(from, 1)
            };
            say(&mut room, now_ms, from, UpBody::Join(Box::new(request)));
            frames(&mut room);
        }
        let holder = room.game().part().seat(seat).unwrap().attachment.clone().unwrap();
        assert_eq!(holder.session, SessionId::from_u128(2), "follower at {position}");
    }
}

/// Reconnects a player through the gateway `a`. Returns whether they continue without a reset, and whether the match logic was asked for a
/// view.
fn come_back(room: &mut Room, now_ms: u64, who: u64, seq: u64) -> (bool, bool) {
    let request = JoinRequest {
        req: 100 + who,
        attachment: attachment(100 + who, "a"),
        returning: Some(Returning {
            seq,
            session: Some(SessionId::from_u128(who.into())),
            keeps_seat: true,
        }),
        ..join_request("a", who)
    };
    frames(room);
    say(room, now_ms, "a", UpBody::Join(Box::new(request)));
    let told = items(&frames(room), "a");
    let continues = |item: &Item| matches!(item, Item::Output(output) if matches!(&output.body, Body::Joined(joined) if joined.since.is_some()));
    (told.iter().any(continues), data(&told).contains(&"view".into()))
}

#[test]
fn a_client_that_comes_back_to_a_quiet_match_gets_what_it_missed_or_a_full_view() {
    let guest = Guest::new("quiet")
        .on("message", "(call $send_all @'1')")
        .on("resync", "(call $send_all @'view')");
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let module = engine.compile(&guest.component()).unwrap();
    // Outputs at first and two minutes later. In the last case the answer itself pushes a missed one out of the ring.
    for (early, late, continues) in [
        (1, 0, true),
        (1, 1, true),
        (200, 0, true),
        (200, 1, false),
        (4_096, 0, false),
    ] {
        let mut room = room_of(&module);
        let (seat, _) = (join(&mut room, "a", 1), join(&mut room, "a", 2));
        let seq = room.game().part().last_seq();
        for n in 1..=early + late {
            let input = UpBody::Input {
                seat,
                attachment: 1,
                n,
                id: None,
                data: Bytes::from_static(b"1"),
            };
            say(&mut room, if n > early { 120_000 } else { 0 }, "a", input);
            frames(&mut room);
        }
        for who in [1, 2] {
            let outcome = come_back(&mut room, 120_000, who, seq);
            assert_eq!(outcome, (continues, !continues), "{early} {late} {who}");
        }
    }
}
