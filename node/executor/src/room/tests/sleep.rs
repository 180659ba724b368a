//! Simulates a room that goes to sleep whenever it can, and is woken by its alarm or by a player. A failing run prints its seed.

use std::collections::BTreeMap;
use std::time::Duration;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_test_guest::{TAPE_APPEND, tape};

use super::*;
use crate::executor::WokenRoom;

const SLEEP_AFTER_MS: u64 = 500;
const GRACE_MS: u64 = 15_000;
/// The unit of timer delays in this test. An input is a timer's id, and that timer is due after id × `STEP_MS`.
const STEP_MS: u64 = 173;

/// A test guest that appends the id of each fired timer to its tape. Its tick traps if the elapsed time includes time spent asleep.
fn guest() -> Guest {
    let id = "(i32.load8_u (local.get $ptr))";
    let append = TAPE_APPEND.replace(id, "(local.get $id)");
    (tape("1.0.0").ticking(10).extra("sleep-after-ms", "500"))
        .on(
            "message",
            format!("(call $set_timer {id} (i32.mul {id} (i32.const {STEP_MS})))"),
        )
        .on("timer", append)
        .on(
            "tick",
            "(if (i32.gt_u (local.get $elapsed) (i32.const 200)) (then unreachable))",
        )
}

fn compiled(guest: &Guest) -> Module {
    let engine = Engine::new(EngineConfig::default()).unwrap();
    engine.compile(&guest.component()).unwrap()
}

fn woken(module: &Module, sleeper: Sleeper, now_ms: u64) -> Room {
    let part = HostPart::decode(&sleeper.part.encode()).unwrap().resumed(0, now_ms);
    let mut room = WokenRoom::new(module, sleeper.content, part, saved_config(2))
        .unwrap()
        .into_room();
    room.wake_up(now_ms, Duration::ZERO, &mut Vec::new());
    room
}

/// Makes the player join, set a timer, and disconnect without giving up the seat.
fn visit(room: &mut Room, now_ms: u64, number: u64, timer: u8) {
    let request = JoinRequest {
        player: player(1),
        ..join_request("a", number)
    };
    say(room, now_ms, "a", UpBody::Join(Box::new(request)));
    room.hold(now_ms, &mut Vec::new());
    assert_eq!(room.why_awake(now_ms), Some(Awake::Connected(1)));
    let (seat, attachment, data) = (
        room.game().part().seat_of(player(1)).unwrap(),
        number,
        vec![timer].into(),
    );
    say(
        room,
        now_ms,
        "a",
        UpBody::Input {
            seat,
            attachment,
            n: 0,
            id: None,
            data,
        },
    );
    say(
        room,
        now_ms,
        "a",
        UpBody::Detach {
            req: 1,
            seat,
            attachment,
        },
    );
}

/// Runs one seed. Returns how often the room slept as a saved state, and how often as a memory snapshot.
fn play(module: &Module, seed: u64) -> [u32; 2] {
    let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
    let (mut room, mut now_ms, mut sleeps) = (saved_room_of(module), 0, [0, 0]);
    let (mut timers, mut rung, mut left_ms) = (BTreeMap::<u8, u64>::new(), Vec::new(), None);
    room.hold(0, &mut Vec::new());
    for number in 1..=12 {
        let visit_ms = now_ms + random.next_u64() % 25_000;
        while now_ms < visit_ms {
            let mut out = Vec::new();
            now_ms = room.next_wake_ms().unwrap().clamp(now_ms, visit_ms);
            room.wake(now_ms, || true, &mut out);
            room.hold(now_ms, &mut out);
            room.take_write(now_ms, Writing::All, &|_| Duration::ZERO);
            room.written(now_ms, Some(&[]));
            assert!(failures(&out).is_empty(), "seed {seed}");
            timers.retain(|id, due_ms| {
                assert!(*due_ms >= now_ms, "seed {seed}: timer {id} was slept through");
                rung.extend((*due_ms == now_ms).then_some(*id));
                *due_ms > now_ms
            });
            let has_seat = left_ms.is_some_and(|left_ms| now_ms < left_ms + GRACE_MS);
            assert_eq!(room.game().part().seat_of(player(1)).is_some(), has_seat, "seed {seed}");
            if !out.iter().any(|effect| matches!(effect, RoomEffect::Drowsy)) {
                continue;
            }
            assert!(now_ms >= left_ms.unwrap_or(0) + SLEEP_AFTER_MS, "seed {seed}");
            let bedtime = Bedtime {
                needs_image: random.next_u32() % 4 == 0,
                ..Bedtime::default()
            };
            let Ok(sleeper) = room.fall_asleep(now_ms, bedtime, &mut out) else {
                continue;
            };
            let lapse_ms = left_ms.filter(|_| has_seat).map(|left_ms| left_ms + GRACE_MS);
            let due_ms = timers.values().copied().chain(lapse_ms).min();
            assert_eq!(sleeper.wakes_in_ms.map(|ms| now_ms + ms), due_ms, "seed {seed}");
            sleeps[usize::from(matches!(sleeper.content, SleeperContent::Image(_)))] += 1;
            now_ms = due_ms.map_or(visit_ms, |due_ms| visit_ms.min(due_ms - random.next_u64() % 1_000));
            room = woken(module, sleeper, now_ms);
        }
        let timer = b'#' + 1 + (random.next_u32() % 55) as u8;
        visit(&mut room, now_ms, number, timer);
        room.hold(now_ms, &mut Vec::new());
        timers.insert(timer, now_ms + u64::from(timer) * STEP_MS);
        left_ms = Some(now_ms);
        assert_eq!(room.call_save(now_ms, &mut Vec::new()).unwrap(), rung, "seed {seed}");
    }
    sleeps
}

#[test]
fn each_timer_and_grace_period_ends_once_and_at_its_moment_however_the_room_sleeps() {
    let module = compiled(&guest());
    let sleeps = (0..100).map(|seed| play(&module, seed));
    let [states, images] = sleeps.fold([0, 0], |[a, b], [c, d]| [a + c, b + d]);
    assert!(states > 500 && images > 200, "{states} and {images}");
}

#[test]
fn an_order_waits_for_a_join_at_the_password_and_not_for_one_that_was_refused() {
    let module = compiled(&guest());
    let ordered = Bedtime {
        is_ordered: true,
        ..Bedtime::default()
    };
    for (password, awake) in [(Some("hash".into()), Some(Awake::Requests)), (None, None)] {
        let mut start = StartRecord::new(MatchId::from_u128(7), &module, 1, 0);
        start.is_locked = true;
        let mut room = opened(&module, start, saved_config(1));
        room.config.password = password;
        say(&mut room, 2_000, "a", UpBody::Join(Box::new(join_request("a", 1))));
        assert_eq!(room.fall_asleep(2_000, ordered, &mut Vec::new()).err(), awake);
    }
}

#[test]
fn a_new_match_waits_for_its_creator_from_the_end_of_its_start() {
    let guest = tape("1.0.0").extra("start-timer", "9").on("timer", "");
    let module = compiled(&guest.on("start", "(call $set_timer (i32.const 9) (i32.const 3000)) (call $ok)"));
    let mut room = saved_room_of(&module);
    room.drowsiness.after_ms = Some(SLEEP_AFTER_MS);
    room.hold(0, &mut Vec::new());
    let mut refusal_at = |now_ms| {
        room.wake(now_ms, || true, &mut Vec::new());
        room.hold(now_ms, &mut Vec::new());
        room.fall_asleep(now_ms, Bedtime::default(), &mut Vec::new()).err()
    };
    assert_eq!(refusal_at(2_999), Some(Awake::Starting));
    assert_eq!(refusal_at(3_000), Some(Awake::Requests));
    assert_eq!(refusal_at(3_999), Some(Awake::Requests));
    assert_eq!(refusal_at(4_000), None);
}

#[test]
fn a_room_says_what_keeps_it_awake() {
    let ordered = Bedtime {
        is_ordered: true,
        ..Bedtime::default()
    };
    let refusal = |room: &mut Room, bedtime| room.fall_asleep(0, bedtime, &mut Vec::new()).err();
    assert_eq!(refusal(&mut room(), ordered), Some(Awake::NeverSleeps));

    let module = compiled(&guest().on("message", "(call $claim (i32.const 3) @'throne')"));
    let start = StartRecord::new(MatchId::from_u128(7), &module, 1, 0);
    let unsaved = Room::new(
        Match::create(&module, start).unwrap(),
        RoomConfig::of_tests(life("a").name, 1),
    );
    assert_eq!(unsaved.why_awake(0), Some(Awake::NotStored));

    let mut room = saved_room_of(&module);
    assert_eq!(
        refusal(&mut room, ordered),
        Some(Awake::Requests),
        "its creator is about to join"
    );
    let seat = join(&mut room, "a", 1);
    room.hold(0, &mut Vec::new());
    assert_eq!(refusal(&mut room, Bedtime::default()), Some(Awake::Connected(1)));
    let sleeper = room.fall_asleep(0, ordered, &mut Vec::new()).unwrap();
    assert_eq!(
        sleeper.wakes_in_ms,
        Some(0),
        "it must find out whether the player is still there"
    );
    input(&mut room, "a", seat, 1, None, b".");
    assert_eq!(refusal(&mut room, ordered), Some(Awake::Requests));
}

#[test]
fn a_failing_timer_is_retried_ten_times_however_often_the_room_sleeps() {
    let module = compiled(&guest().on("timer", "unreachable"));
    let (mut room, mut now_ms, mut failed, mut sleeps) = (saved_room_of(&module), 0, 0, 0);
    visit(&mut room, 0, 1, 1);
    while now_ms < 3_600_000 {
        let mut out = Vec::new();
        now_ms = room.next_wake_ms().unwrap().max(now_ms);
        room.wake(now_ms, || true, &mut out);
        room.hold(now_ms, &mut out);
        room.take_write(now_ms, Writing::All, &|_| Duration::ZERO);
        room.written(now_ms, Some(&[]));
        failed += failures(&out).len();
        if let Ok(sleeper) = room.fall_asleep(now_ms, Bedtime::default(), &mut out) {
            let Some(wakes_in_ms) = sleeper.wakes_in_ms else { break };
            (now_ms, sleeps) = (now_ms + wakes_in_ms, sleeps + 1);
            room = woken(&module, sleeper, now_ms);
        }
    }
    assert!(failed == 1 + 10 && sleeps > 2, "{failed} tries and {sleeps} sleeps");
}
