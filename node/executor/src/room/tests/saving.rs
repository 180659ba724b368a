//! Tests of when a room writes to the database, what it writes, and what waits for that. A failing simulation prints its seed.

use std::collections::BTreeSet;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_protocol::client::LeaveReason;
use rookery_runtime::wasm::Durability;
use rookery_test_guest::{TAPE_APPEND, tape};

use super::versions::compiled;
use super::*;
use crate::room::write_log::RARELY_MS;

/// A test guest that appends each input to its tape. On `$` it also says the tape in a channel.
fn teller() -> Guest {
    let say = "(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 36))
                 (then (call $say @'room:hall' (i32.const 8193) (i32.load (i32.const 768)))))";
    tape("1.0.0").on("message", format!("{TAPE_APPEND} {say}"))
}

/// A room with one player, and the writes that its database has taken.
struct Saved {
    room: Room,
    now_ms: u64,
    writes: Vec<Arc<LogWrite>>,
    /// What has left the room.
    out: Vec<RoomEffect>,
    image_wait: Duration,
}

impl Saved {
    fn new(module: &Module, durability: Durability) -> Self {
        let mut start = StartRecord::new(MatchId::from_u128(7), module, 1, 0);
        start.durability = durability;
        let mut room = opened(module, start, saved_config(1));
        join(&mut room, "a", 1);
        Self {
            room,
            now_ms: 0,
            writes: Vec::new(),
            out: Vec::new(),
            image_wait: Duration::ZERO,
        }
    }

    fn step(&mut self, step: impl FnOnce(&mut Room, u64, &mut Vec<RoomEffect>)) {
        let mut out = Vec::new();
        step(&mut self.room, self.now_ms, &mut out);
        self.room.hold(self.now_ms, &mut out);
        self.out.extend(out);
    }

    fn send(&mut self, data: &'static str) {
        let (seat, n, data) = (1, 0, data.into());
        self.step(|room, now_ms, out| room.apply(now_ms, Event::Message { seat, n, data }, out));
    }

    /// Begins the write that is due.
    fn begin(&mut self) -> Option<Arc<LogWrite>> {
        self.step(|room, now_ms, out| room.wake(now_ms, || true, out));
        let made = self
            .out
            .extract_if(.., |effect| matches!(effect, RoomEffect::WriteLog(_)))
            .next();
        match made {
            Some(RoomEffect::WriteLog(write)) => Some(write),
            _ => self.room.take_write(self.now_ms, Writing::All, &|_| self.image_wait),
        }
    }

    fn answer(&mut self, is_taken: bool) {
        self.step(|room, now_ms, _| room.written(now_ms, is_taken.then_some(&[])));
    }

    /// Plays for `ms` with a database that takes every write at once. Returns the time and kind of each.
    fn play(&mut self, ms: u64) -> Vec<(u64, &'static str)> {
        let (until_ms, mut made) = (self.now_ms + ms, Vec::new());
        while let Some(due_ms) = self.room.next_wake_ms().filter(|due_ms| *due_ms <= until_ms) {
            self.now_ms = self.now_ms.max(due_ms);
            let Some(write) = self.begin() else { continue };
            let kind = match write.journal.as_ref().unwrap() {
                JournalWrite::Base { room, .. } if room.has_image() => "image",
                JournalWrite::Base { .. } => "start",
                JournalWrite::Records { .. } => "records",
                JournalWrite::State(_) => "state",
            };
            made.push((self.now_ms, kind));
            self.writes.push(write);
            self.answer(true);
        }
        self.now_ms = until_ms;
        made
    }

    /// The lines that have left, with their ids.
    fn said(&self) -> Vec<(EffectId, String)> {
        let said = self.out.iter().filter_map(|effect| match effect {
            RoomEffect::Perform {
                id,
                effect: Effect::Say { text, .. },
            } => Some((*id, text.clone())),
            _ => None,
        });
        said.collect()
    }
}

#[test]
fn whatever_has_left_a_room_is_in_what_it_is_restored_from() {
    let (module, mut lines) = (compiled(&teller()), 0);
    for seed in 0..200 {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let (mut saved, mut under_way) = (Saved::new(&module, Durability::Replicated), None);
        for _ in 0..random.next_u32() % 120 {
            saved.now_ms += random.next_u64() % 300;
            match random.next_u32() % 10 {
                0..=2 => saved.send("."),
                3 | 4 => saved.send("$"),
                5 if random.next_u32() % 4 == 0 => saved.room.doubt_saves(),
                5 | 6 => under_way = under_way.or_else(|| saved.begin()),
                luck => {
                    // The write is lost, or its answer is, or neither.
                    let Some(write) = under_way.take() else { continue };
                    if luck > 7 && saved.writes.last().is_none_or(|last| !Arc::ptr_eq(last, &write)) {
                        saved.writes.push(write);
                    }
                    saved.answer(luck > 8);
                }
            }
        }
        let said = saved.said();
        let Some((_, last)) = said.last() else { continue };
        let (mut next, _) = restored_from(&module, &saved.writes);
        let tape = next.call_save(saved.now_ms, &mut Vec::new()).unwrap();
        assert!(tape.starts_with(last.as_bytes()), "seed {seed}: {tape:?} lacks {last}");
        assert!(
            said.is_sorted() && BTreeSet::from_iter(&said).len() == said.len(),
            "seed {seed}"
        );
        lines += said.len();
    }
    assert!(lines > 500, "{lines}");
}

#[test]
fn a_new_room_needs_no_image_and_an_idle_one_no_write() {
    let mut saved = Saved::new(&compiled(&teller()), Durability::Replicated);
    assert_eq!(saved.play(5_000), [(1_000, "start")]);
    saved.send(".");
    assert_eq!(saved.play(10), [(5_000, "records")]);
    saved.send(".");
    assert_eq!(saved.play(5_000), [(6_000, "records")]);
    saved.send("$");
    assert_eq!(
        (saved.said().len(), saved.play(0), saved.said().len()),
        (0, vec![(10_010, "records")], 1)
    );
}

#[test]
fn only_a_replicated_room_with_ticks_and_a_backup_is_written_rarely() {
    let writes = |tick_hz, durability, has_backup| {
        let mut saved = Saved::new(&compiled(&teller().ticking(tick_hz)), durability);
        saved.room.set_backup(has_backup);
        Vec::from_iter(saved.play(2 * RARELY_MS).into_iter().map(|(at_ms, _)| at_ms))
    };
    assert_eq!(writes(2, Durability::Replicated, true), [RARELY_MS, 2 * RARELY_MS]);
    assert_eq!(writes(2, Durability::Replicated, false).len(), 220);
    assert_eq!(writes(2, Durability::Stored, true).len(), 220);
    assert_eq!(writes(0, Durability::Replicated, true), [1_000]);
}

#[test]
fn an_image_waits_for_its_turn_unless_an_output_waits_for_it() {
    let mut saved = Saved::new(&compiled(&teller()), Durability::Stored);
    saved.play(1_000);
    saved.image_wait = Duration::from_secs(30);
    saved.room.doubt_saves();
    assert_eq!(saved.play(20_000), []);
    assert!(saved.room.save_health().unsaved.unwrap().contains("image_rate"));
    saved.send("$");
    assert_eq!(
        (saved.play(0), saved.room.save_health().unsaved),
        (vec![(21_000, "image")], None)
    );
}

#[test]
fn a_write_that_is_late_or_keeps_failing_is_reported_until_one_is_taken() {
    for (failures, why) in [(0, "does not keep up"), (6, "did not take")] {
        let mut saved = Saved::new(&compiled(&teller()), Durability::Stored);
        saved.send("$");
        saved.begin().unwrap();
        for _ in 0..failures {
            saved.answer(false);
            saved.now_ms += 500;
            saved.begin().expect("it is repeated");
        }
        saved.play(if failures == 0 { 10_000 } else { 0 });
        assert!(saved.room.save_health().unsaved.unwrap().contains(why));
        saved.answer(true);
        assert_eq!((saved.room.save_health().unsaved, saved.said().len()), (None, 1));
    }
}

#[test]
fn an_image_replaces_the_events_of_an_erased_player_once_they_have_left() {
    let mut saved = Saved::new(&compiled(&teller()), Durability::Replicated);
    saved.step(|room, _, _| [1, 2].into_iter().for_each(|who| room.erase(player(who))));
    assert_eq!(saved.play(2_000), [(1_000, "start")]);
    let (seat, reason) = (1, LeaveReason::Left);
    saved.step(|room, now_ms, out| room.apply(now_ms, Event::Leave { seat, reason }, out));
    assert_eq!(saved.play(2_000), [(2_000, "image")]);
    saved.step(|room, _, _| room.erase(player(1)));
    assert_eq!(saved.play(2_000), []);
}

#[test]
fn a_stop_leaves_nothing_to_replay() {
    let mut saved = Saved::new(&compiled(&teller()), Durability::Replicated);
    saved.play(2_000);
    for images in [1, 0] {
        saved.step(|room, now_ms, out| room.save_last_image(now_ms, Writing::All, out));
        assert_eq!(
            saved.begin().iter().filter(|write| pieces::has_image(write)).count(),
            images
        );
        saved.answer(true);
    }
}

#[test]
fn a_room_without_images_is_written_as_its_save() {
    let mut saved = Saved::new(&compiled(&teller().declining_images()), Durability::Replicated);
    assert_eq!(saved.play(3_000), [(1_000, "state")]);
    saved.send("$");
    assert_eq!(
        (saved.said().len(), saved.play(3_000), saved.said().len()),
        (0, vec![(3_000, "state")], 1)
    );
    assert!(matches!(&saved.writes[1].journal, Some(JournalWrite::State(saved)) if saved.state == "$"));
}

#[test]
fn only_a_stored_match_ends_with_its_state_and_none_needs_a_write_for_that() {
    for (durability, states) in [(Durability::Stored, 1), (Durability::Replicated, 0)] {
        let mut saved = Saved::new(&compiled(&teller()), durability);
        saved.step(|room, now_ms, out| room.end(now_ms, EndReason::Operator, out));
        let before = saved
            .out
            .iter()
            .take_while(|effect| !matches!(effect, RoomEffect::Over(_)));
        let finals = before.filter(|effect| matches!(effect, RoomEffect::FinalState(_)));
        assert_eq!(finals.count(), states);
        assert!(matches!(saved.out.last(), Some(RoomEffect::Over(_))) && saved.begin().is_none());
    }
}
