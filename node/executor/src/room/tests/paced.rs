//! Tests of a room whose module paces its inputs: when they are applied and acknowledged, and what happens to buffered inputs.

use super::*;

/// Builds a test module that traps on an input beginning with `!`. `paced_hz` turns on input pacing at that rate.
fn module(paced_hz: Option<&'static str>, version: &str) -> Module {
    let mut guest = Guest::new("paced").ticking(20).on("load", "(call $ok)").on(
        "message",
        "(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 33)) (then unreachable))",
    );
    guest.version = version.into();
    if let Some(hz) = paced_hz {
        guest = guest.extra("paced-hz", hz);
    }
    let engine = Engine::new(EngineConfig::default()).unwrap();
    engine.compile(&guest.component()).unwrap()
}

/// Returns a room with paced inputs and one player, with these inputs buffered for that player.
fn waiting(inputs: &[&'static str]) -> (Room, Seat) {
    static PACED: OnceLock<Module> = OnceLock::new();
    let mut room = room_of(PACED.get_or_init(|| module(Some("20"), "1")));
    let seat = join(&mut room, "a", 1);
    frames(&mut room);
    for (n, data) in (1..).zip(inputs) {
        send(&mut room, seat, (1, n), data);
    }
    (room, seat)
}

fn send(room: &mut Room, seat: Seat, (attachment, n): (u64, u64), data: &'static str) {
    let body = UpBody::Input {
        seat,
        attachment,
        n,
        id: None,
        data: data.into(),
    };
    say(room, 1, "a", body);
}

/// Wakes the room at `now_ms`, and returns the items that it sends to the gateway, except for outputs.
fn tick(room: &mut Room, now_ms: u64) -> Vec<Item> {
    room.wake(now_ms, || true, &mut Vec::new());
    let items = frames(room).into_iter().flat_map(|(_, frame)| frame.items);
    items.filter(|item| !matches!(item, Item::Output(_))).collect()
}

fn applied(room: &Room, seat: Seat) -> u64 {
    room.game().part().seat(seat).unwrap().last_n
}

#[test]
fn an_input_is_acknowledged_only_with_its_tick_and_a_failed_one_uses_up_its_step() {
    let (mut room, seat) = waiting(&["a", "!", "c"]);
    send(&mut room, seat, (1, 2), "!");
    assert_eq!(tick(&mut room, 49), []);
    assert!(matches!(tick(&mut room, 50)[..], [Item::Ack { n: 1, .. }]));
    assert!(matches!(
        tick(&mut room, 100)[..],
        [Item::Failed { n: 2, .. }, Item::Ack { n: 2, .. }]
    ));
    // Ticks that were left out bring no steps.
    send(&mut room, seat, (1, 4), "d");
    assert!(matches!(tick(&mut room, 1_000)[..], [Item::Ack { n: 3, .. }]));
    send(&mut room, seat, (1, 6), "f");
    assert_eq!(tick(&mut room, 1_001), [Item::Resend { seat, n: 5 }]);
}

#[test]
fn a_late_tick_and_its_steps_have_the_time_at_which_it_was_due() {
    let (mut room, seat) = waiting(&["a", "b", "c"]);
    // The first save is an event too.
    tick(&mut room, 2);
    for (n, (now_ms, due_ms)) in (1..).zip([(67, 50), (101, 100), (249, 200)]) {
        tick(&mut room, now_ms);
        assert_eq!((applied(&room, seat), room.game().part().now_ms()), (n, due_ms));
    }
}

#[test]
fn a_tick_that_runs_out_of_time_goes_on_without_further_steps() {
    let (mut room, seat) = waiting(&["a", "b"]);
    for _ in 0..5 {
        room.wake(50, || false, &mut Vec::new());
    }
    assert_eq!(applied(&room, seat), 1);
    assert_eq!(room.game().part().next_tick_ms(), Some(100));
}

#[test]
fn a_leave_waits_for_the_inputs_before_it_unless_the_player_joins_again() {
    let leave = |seat| UpBody::Leave {
        req: 7,
        seat,
        attachment: 1,
    };
    let (mut room, seat) = waiting(&["a", "b"]);
    say(&mut room, 2, "a", leave(seat));
    assert!(matches!(tick(&mut room, 50)[..], [Item::Ack { n: 1, .. }]));
    assert!(matches!(
        tick(&mut room, 100)[..],
        [Item::Ack { n: 2, .. }, Item::Left { req: 7, .. }]
    ));
    assert!(room.game().part().seat(seat).is_none());

    let (mut room, seat) = waiting(&["a", "b"]);
    say(&mut room, 2, "a", leave(seat));
    assert_ne!(join(&mut room, "a", 1), seat);
    assert_eq!(tick(&mut room, 50), [Item::Left { req: 7, seat }]);
}

#[test]
fn a_client_that_joins_again_may_give_the_open_numbers_to_other_inputs() {
    let (mut room, seat) = waiting(&["!", "!"]);
    let body = UpBody::Detach {
        req: 7,
        seat,
        attachment: 1,
    };
    say(&mut room, 2, "a", body);
    assert_eq!(join(&mut room, "a", 1), seat);
    frames(&mut room);
    let attachment = room.game().part().seat(seat).unwrap().attachment.as_ref().unwrap();
    let attachment = attachment.number;
    send(&mut room, seat, (attachment, 1), "a");
    assert!(matches!(tick(&mut room, 50)[..], [Item::Ack { n: 1, .. }]));
    assert_eq!(tick(&mut room, 100), []);
}

#[test]
fn inputs_wait_on_through_an_upgrade_and_are_asked_for_again_if_the_pace_ends() {
    let (mut room, seat) = waiting(&["a", "b"]);
    let same_pace = module(Some("20"), "2");
    room.upgrade(10, &same_pace, &mut Vec::new()).unwrap();
    assert!(matches!(tick(&mut room, 50)[..], [Item::Ack { n: 1, .. }]));
    room.upgrade(60, &module(None, "3"), &mut Vec::new()).unwrap();
    assert_eq!(tick(&mut room, 60), [Item::Resend { seat, n: 2 }]);
    send(&mut room, seat, (1, 2), "b");
    assert_eq!(applied(&room, seat), 2);
}

#[test]
fn an_input_without_a_number_is_answered_when_it_is_dropped() {
    let dropped = |seat| Item::Failed {
        seat,
        n: 0,
        id: Some(7),
        reason: "dropped".into(),
    };
    let asking = |before: &[&'static str]| {
        let (mut room, seat) = waiting(before);
        input(&mut room, "a", seat, 0, Some(7), b"a");
        (room, seat)
    };
    let (mut room, seat) = asking(&["a"; 30]);
    assert_eq!(tick(&mut room, 2), [dropped(seat)]);

    let (mut room, seat) = asking(&[]);
    room.upgrade(1, &module(None, "2"), &mut Vec::new()).unwrap();
    assert!(tick(&mut room, 2).contains(&dropped(seat)));

    let (mut room, seat) = asking(&[]);
    let again = JoinRequest {
        req: 9,
        ..join_request("a", 1)
    };
    say(&mut room, 1, "a", UpBody::Join(Box::new(again)));
    assert_eq!(tick(&mut room, 2), [dropped(seat)]);
}
