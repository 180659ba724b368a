//! Tests when a room stores a memory snapshot (an image) instead of a saved state, and how it resumes from one.

use super::*;

/// Sends an input, wakes the room so that it saves, and confirms that the save was written.
fn save_after_input(room: &mut Room, now_ms: u64) -> Vec<RoomEffect> {
    let n = room.game().part().seat(1).expect("somebody sits there").last_n + 1;
    input(room, "a", 1, n, None, b".");
    let mut out = Vec::new();
    room.wake(now_ms, || true, &mut out);
    room.saved(true);
    out
}

fn image(out: &[RoomEffect]) -> Option<&SavedImage> {
    out.iter().find_map(|effect| match effect {
        RoomEffect::SaveImage(saved) => Some(&**saved),
        _ => None,
    })
}

fn played(module: &Module) -> Room {
    let mut room = room_of(module);
    join(&mut room, "a", 1);
    room
}

fn compiled(guest: &Guest) -> Module {
    let engine = Engine::new(EngineConfig::default()).unwrap();
    engine.compile(&guest.component()).unwrap()
}

#[test]
fn a_room_whose_save_fails_stores_images_and_asks_again_ever_less_often() {
    let mut room = played(fragile());
    let mut asked_s = Vec::new();
    for second in 1..=400 {
        let out = save_after_input(&mut room, second * 1_000);
        assert!(image(&out).is_some() && saved(&out).is_none());
        asked_s.extend(failures(&out).iter().map(|_| second));
    }
    assert_eq!(asked_s, [1, 61, 301]);
    let health = room.save_health();
    assert!(health.unsaved.is_none() && health.as_images.unwrap().starts_with("its `save` fails: "));
}

#[test]
fn a_room_goes_on_from_its_image_as_a_new_incarnation() {
    let out = save_after_input(&mut played(fragile()), 0);
    let stored = image(&out).unwrap();
    let part = HostPart::decode(&stored.part).unwrap().resumed(1, 0);
    let game = Match::from_base(fragile(), part, Some(stored.image.clone())).unwrap();
    let mut next = Room::new(game, config(2));
    next.resume_from_image();
    next.open(0, &mut Vec::new());
    here(&mut next, "a", 1, 1, 1);
    // A call that fails is undone from the stored image.
    assert!(failures(&input(&mut next, "a", 1, 2, None, b"!"))[0].undone);
    input(&mut next, "a", 1, 3, None, b".");
    assert_eq!(data(&items(&frames(&mut next), "a")), [&[2][..]]);
    assert!(next.game().part().last_seq() > 1 << 40);
}

#[test]
fn images_keep_to_the_share_of_their_match() {
    let mut room = played(fragile());
    room.config.image_bytes_per_s = 10;
    let pause_ms = image(&save_after_input(&mut room, 0)).unwrap().image.bytes() as u64 * 100;
    assert!(pause_ms > 2_000);
    assert!(image(&save_after_input(&mut room, pause_ms - 1)).is_none());
    assert!(image(&save_after_input(&mut room, pause_ms)).is_some());
}

#[test]
fn a_state_is_enough_until_the_node_stops() {
    let mut room = played(keeper());
    let mut out = save_after_input(&mut room, 0);
    assert!(image(&out).is_none() && room.save_health() == SaveHealth::default());
    room.save_last_image(1, &mut out);
    assert_eq!(image(&out).unwrap().event, saved(&out).unwrap().event);
}

#[test]
fn images_replace_a_save_that_returns_nothing_or_is_slow() {
    let slow = "(i32.store (i32.const 800) (i32.const 200000000))
        (loop $again
            (i32.store (i32.const 800) (i32.sub (i32.load (i32.const 800)) (i32.const 1)))
            (br_if $again (i32.load (i32.const 800))))
        (call $bytes @'state')";
    for (guest, why) in [
        (Guest::new("empty"), "its `save` returns nothing"),
        (Guest::new("slow").on("save", slow), "its `save` takes "),
    ] {
        let module = compiled(&guest);
        let mut start = StartRecord::new(MatchId::from_u128(7), &module, 1, 0);
        start.limits.call_cpu_us = 10_000_000;
        let mut room = Room::new(Match::create(&module, start).unwrap(), config(1));
        room.start(0, &mut Vec::new()).unwrap();
        room.open(0, &mut Vec::new());
        join(&mut room, "a", 1);
        let out = save_after_input(&mut room, 0);
        let has_state = out.iter().any(|effect| matches!(effect, RoomEffect::SaveBeside(_)));
        assert!(image(&out).is_some() && has_state);
        assert!(room.save_health().as_images.unwrap().starts_with(why));
    }
}

#[test]
fn a_save_that_is_late_or_not_written_is_reported_until_one_is_in_time() {
    let mut room = played(keeper());
    save_after_input(&mut room, 0);
    for (now_ms, written, is_unsaved) in [(5, false, true), (6, true, false), (10_001, true, true)] {
        room.note_saved(now_ms, written);
        assert!(room.take_save_health_changed());
        assert_eq!(room.view().unsaved.is_some(), is_unsaved);
    }
}
