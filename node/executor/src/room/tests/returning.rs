//! What a room keeps for a client that comes back.

use rookery_protocol::peer::Returning;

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
        syncs: true,
        gate: None,
        req: 3,
        player: player(2),
        name: "p2".into(),
        role: JoinRole::Player,
        ctx: WirePayload::Absent,
        attachment: attachment(3, "a"),
        is_following: false,
        asked: None,
        returning: Some(Returning {
            seq,
            session: Some(SessionId::from_u128(2)),
            keeps_seat: true,
        }),
        terms: None,
    };
    say(&mut room, 1_000, "a", UpBody::Join(Box::new(request)));
    let last = frames(&mut room).last().expect("the answer").1.last;
    for (now_ms, is_kept) in [(1_050, true), (15_999, true), (16_000, false)] {
        say(&mut room, now_ms, "a", UpBody::Confirm { last });
        let missed = room.game().part().missed_since(absent, seq, u64::MAX);
        assert_eq!(missed.is_some(), is_kept, "at {now_ms}");
    }
}
