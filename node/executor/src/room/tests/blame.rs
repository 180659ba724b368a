//! Tests of how a room treats players whose inputs keep making the guest fail, while other players are silent or cause failures too.

use rookery_protocol::output::Body;

use super::versions::{Played, compiled};
use super::*;

/// A test guest that traps on the input `!` and on every answer to an effect. For any other input it requests an effect.
fn guest() -> Guest {
    let message = "(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 33)) (then unreachable))
        (call $claim (i32.const 3) @'throne')";
    Guest::new("touchy")
        .on("message", message)
        .on("answer", "unreachable")
        .on("load", "(call $ok)")
}

fn removing() -> Guest {
    guest().extra("failing-players", "remove")
}

/// Returns a room with two players. Tests send from seat 1 and keep seat 2 silent.
fn pair(guest: &Guest) -> Played {
    let mut played = Played::of(&compiled(guest));
    join(&mut played.room, "b", 2);
    frames(&mut played.room);
    played
}

fn reasons(room: &mut Room) -> Vec<String> {
    let reason = |item| match item {
        Item::Failed { reason, .. } => Some(reason),
        _ => None,
    };
    items(&frames(room), "a").into_iter().filter_map(reason).collect()
}

/// Sends a join request for player 1. Returns the error code if it is refused.
fn ask(room: &mut Room, now_ms: u64, req: u64, ctx: &'static str) -> Option<ErrorCode> {
    let request = JoinRequest {
        req,
        ctx: WirePayload::Raw(ctx.into()),
        ..join_request("a", 1)
    };
    say(room, now_ms, "a", UpBody::Join(Box::new(request)));
    items(&frames(room), "a").into_iter().find_map(|item| match item {
        Item::Refused { refusal, .. } => Some(refusal.code),
        _ => None,
    })
}

#[test]
fn a_sender_of_failing_inputs_is_slowed_down_and_each_input_is_answered_at_once() {
    let mut played = pair(&guest());
    played.send(&"!".repeat(100));
    let answers = [vec!["trap"; 11], vec!["slowed"; 89]].concat();
    assert_eq!(reasons(&mut played.room), answers);
    assert!(played.has_logged("seat 1 is slowed down for 3000 ms: 11 of their calls have failed"));
    assert_eq!(played.room.take_counts().players_slowed, 1);
    assert_eq!(played.copy().0.inputs.failed().items(1).count(), 100);
    for n in 1..=100 {
        input(&mut played.room, "a", 1, n, None, b"!");
    }
    assert_eq!(reasons(&mut played.room), answers, "resent inputs are answered once");
    input(&mut played.room, "a", 1, 0, Some(7), b".");
    assert_eq!(reasons(&mut played.room), ["slowed"]);
    assert_eq!(ask(&mut played.room, 0, 9, ""), None, "the seat stays theirs");
    played.advance(3_000);
    played.send(".");
    assert_eq!(played.room.game().part().outbox().len(), 1);
}

#[test]
fn failures_after_a_request_are_those_of_the_input_that_made_it() {
    let mut played = pair(&guest());
    // More than the outbox holds.
    for _ in 0..400 {
        played.send(".");
        played.room.finish_busy(0, &mut played.out);
    }
    for effect in std::mem::take(&mut played.out) {
        if let RoomEffect::Perform { id, .. } = effect {
            played.room.answer(0, id, Some((3, Ok(Vec::new()))), &mut played.out);
        }
    }
    assert_eq!((played.room.match_end(), failures(&played.out).len()), (None, 256));
    assert!(played.copy().0.game().is_running());
}

#[test]
fn calls_that_run_out_of_time_are_paid_for_by_their_time() {
    let mut played = pair(&guest().on("message", "(loop $again (br $again))"));
    played.send("....");
    assert_eq!(reasons(&mut played.room)[2..], ["slowed", "slowed"]);
}

#[test]
fn a_player_whose_coming_or_going_fails_has_to_wait() {
    for (call, body) in [
        ("join", "(if (local.get $len) (then unreachable)) (call $ok)"),
        ("leave", "unreachable"),
        ("resync", "unreachable"),
    ] {
        let mut room = room_of(&compiled(&guest().on(call, body)));
        join(&mut room, "b", 2);
        for req in 10..70 {
            ask(&mut room, 0, req, "x");
            if let Some(seat) = room.game().part().seat_of(player(1)).filter(|_| call == "leave") {
                say(
                    &mut room,
                    0,
                    "a",
                    UpBody::Leave {
                        req,
                        seat,
                        attachment: 1,
                    },
                );
            }
        }
        assert_eq!(ask(&mut room, 0, 70, ""), Some(ErrorCode::RateLimited), "{call}");
        assert_eq!(ask(&mut room, 3_000, 71, ""), None, "{call}");
        assert_eq!(room.match_end(), None, "{call}");
    }
}

#[test]
fn a_match_in_which_everybody_fails_ends_and_removes_nobody() {
    let mut room = pair(&removing()).room;
    for n in 1..=26 {
        input(&mut room, "a", 1, n, None, b"!");
        input(&mut room, "b", 2, n, None, b"!");
    }
    assert!(matches!(room.match_end(), Some(MatchEnd::Failed { .. })));
    assert_eq!(room.game().part().human_count(), 2);
}

#[test]
fn a_lone_visitor_neither_ends_a_room_that_stays_nor_is_removed() {
    let mut played = Played::of(&compiled(&removing().extra("empty-ms", "3600000")));
    played.send(&"!".repeat(100));
    played.advance(10);
    assert_eq!(
        (played.room.match_end(), played.room.game().part().human_count()),
        (None, 1)
    );
}

#[test]
fn a_player_who_is_away_is_no_proof_that_the_module_works() {
    let mut played = pair(&removing());
    played.room.mark_away(0, 2, &mut played.out);
    played.send(&"!".repeat(11));
    assert_eq!(played.room.take_counts().players_removed, 0);
}

#[test]
fn a_last_view_names_the_inputs_that_failed() {
    let mut played = pair(&guest());
    played.send(".!.");
    let view = played
        .room
        .for_returning_players()
        .unwrap()
        .view_of(player(1), 0)
        .unwrap();
    assert_eq!((view.n, view.failed), (3, vec![(2, "trap".to_owned())]));
}

#[test]
fn a_manifest_has_the_sender_removed_for_a_minute() {
    let mut played = pair(&removing());
    played.send(&"!".repeat(11));
    played.advance(10);
    let kicked = Body::Kicked {
        reason: "failing_inputs".into(),
    };
    let told = items(&frames(&mut played.room), "a");
    assert!(
        told.iter()
            .any(|item| matches!(item, Item::Output(output) if output.body == kicked))
    );
    assert_eq!(played.room.take_counts().players_removed, 1);
    assert_eq!(ask(&mut played.room, 59_999, 8, ""), Some(ErrorCode::RateLimited));
    assert_eq!(ask(&mut played.room, 60_000, 9, ""), None);
    played.copy();
}

#[test]
fn a_bad_upgrade_is_rolled_back_and_nobody_pays_for_it() {
    let mut played = pair(&removing());
    let mut broken = removing().on("message", "unreachable");
    broken.version = "2".into();
    played.upgrade(&compiled(&broken));
    played.send(&".".repeat(12));
    assert!(played.advance(0));
    played.roll_back().unwrap();
    played.send(".");
    assert_eq!(played.room.game().part().outbox().len(), 1);
    played.copy();
}
