//! Tests of module upgrades that are tried, monitored and rolled back, and of timers whose calls fail. Each match is replicated to a
//! backup.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rookery_protocol::Digest;
use rookery_protocol::peer::UpgradeState;
use rookery_protocol::peer::replication::{Changes, Snapshot};
use rookery_test_guest::{TAPE_APPEND, breaking_tape, tape};

use super::*;
use crate::room::upgrade_watch::{FAILURES_MAX, WATCHED_FOR_MS};

fn engine() -> &'static Engine {
    static ENGINE: OnceLock<Engine> = OnceLock::new();
    ENGINE.get_or_init(|| Engine::new(EngineConfig::default()).unwrap())
}

pub(super) fn compiled(guest: &Guest) -> Module {
    engine().compile(&guest.component()).unwrap()
}

/// A room with one player, and the data that was replicated to its backup.
pub(super) struct Played {
    pub(super) room: Room,
    pub(super) out: Vec<RoomEffect>,
    pub(super) now_ms: u64,
    n: u64,
    snapshot: Snapshot,
    changes: Vec<Changes>,
    modules: BTreeMap<Digest, Module>,
}

impl Played {
    pub(super) fn of(module: &Module) -> Self {
        let mut room = room_of(module);
        room.config.version = module.manifest().version.as_str().into();
        room.begin_copying();
        let snapshot = room.capture_room(0).unwrap().encode();
        join(&mut room, "a", 1);
        let mut played = Self {
            room,
            out: Vec::new(),
            now_ms: 0,
            n: 0,
            snapshot,
            changes: Vec::new(),
            modules: BTreeMap::from([(module.digest(), module.clone())]),
        };
        played.replicate();
        played
    }

    fn replicate(&mut self) {
        self.changes
            .extend(self.room.take_changes(self.now_ms).map(|(_, changes)| changes));
    }

    pub(super) fn send(&mut self, inputs: &str) {
        for input in inputs.bytes() {
            self.n += 1;
            let body = UpBody::Input {
                seat: 1,
                attachment: 1,
                n: self.n,
                id: None,
                data: vec![input].into(),
            };
            self.out.extend(say(&mut self.room, self.now_ms, "a", body));
        }
    }

    /// Advances time by `ms`, stopping early if the room requests a rollback. Returns whether it did.
    pub(super) fn advance(&mut self, ms: u64) -> bool {
        let until_ms = self.now_ms + ms;
        loop {
            if self
                .out
                .extract_if(.., |effect| matches!(effect, RoomEffect::RollBack))
                .count()
                > 0
            {
                return true;
            }
            let Some(due_ms) = self.room.next_wake_ms().filter(|due_ms| *due_ms <= until_ms) else {
                self.now_ms = until_ms;
                return false;
            };
            self.now_ms = self.now_ms.max(due_ms);
            self.room.wake(self.now_ms, || true, &mut self.out);
            if self.room.match_end().is_some() && !self.room.is_busy() {
                return false;
            }
        }
    }

    pub(super) fn upgrade(&mut self, module: &Module) {
        self.replicate();
        self.modules.insert(module.digest(), module.clone());
        self.room.upgrade(self.now_ms, module, &mut self.out).unwrap();
        self.replicate();
    }

    /// Rolls the room back to its previous module, as the node does. Returns the room's description of the rollback, or why it could not be
    /// done.
    pub(super) fn roll_back(&mut self) -> Result<String, String> {
        let rollback = self.room.rollback(self.now_ms, &mut self.out).expect("it has asked");
        self.replicate();
        let old = self.modules[&rollback.to].clone();
        let plan = rollback.plan(&old, || true);
        let plan = plan.inspect_err(|why| self.room.stay(self.now_ms, why.clone(), &mut self.out))?;
        assert!(self.room.fits(&plan));
        self.room.roll_back(self.now_ms, &old, plan, &mut self.out)?;
        assert_eq!(self.room.view().digest, old.digest());
        assert!(!self.room.is_throttled(self.now_ms));
        Ok(self.room.view().upgrade.unwrap().why.unwrap())
    }

    pub(super) fn tape(&mut self) -> String {
        let module = self.room.game().module().clone();
        let portable = self.room.save_for(self.now_ms, &module, &mut self.out).unwrap();
        String::from_utf8(portable.saved.state.to_vec()).unwrap()
    }

    fn state(&mut self) -> UpgradeState {
        self.room.view().upgrade.unwrap().state
    }

    /// Rebuilds the room from the backup's data, and asserts that it has the same state. Returns it with its effects.
    pub(super) fn copy(&mut self) -> (Room, Vec<RoomEffect>) {
        self.replicate();
        let rebuilt = Rebuilt::new(&self.snapshot, &self.changes, &self.modules).unwrap();
        let mut out = Vec::new();
        let mut next = Room::rebuilt(
            self.now_ms,
            rebuilt,
            RoomConfig::of_tests(life("next").name, 2),
            &mut out,
        );
        assert_eq!(next.view().state_hash.unwrap(), self.room.view().state_hash.unwrap());
        next.open(self.now_ms, &mut out);
        (next, out)
    }

    pub(super) fn has_logged(&self, words: &str) -> bool {
        let says = |effect: &RoomEffect| matches!(effect, RoomEffect::Log { line, .. } if line.contains(words));
        self.out.iter().any(says)
    }
}

const SAVES_ANOTHER_FORMAT: &str = "(call $bytes @'#')";

fn claiming(guest: Guest) -> Guest {
    guest.on(
        "message",
        format!("{TAPE_APPEND} (call $claim (i32.const 3) @'throne')"),
    )
}

#[test]
fn a_trial_finds_the_call_that_fails_and_leaves_no_trace() {
    let old = tape("1").on("join", "(call $set_timer (i32.const 7) (i32.const 30000)) (call $ok)");
    let mut played = Played::of(&compiled(&old));
    played.send("12");
    let mut tried = |new: Guest| {
        let new = compiled(&new);
        let portable = played.room.save_for(0, &new, &mut played.out).unwrap();
        portable.try_out(&new, || true)
    };
    let failed = "the new version failed on a copy of the match, in";
    for (new, why) in [
        (breaking_tape("2", 2), format!("{failed} tick after 20 ms: trap")),
        (
            tape("2").on("timer", "unreachable"),
            format!("{failed} timer after 30000 ms: trap"),
        ),
        (
            tape("2").on("save", "unreachable"),
            format!("{failed} save after 30000 ms: trap"),
        ),
        (
            tape("2").on("load", "unreachable"),
            "the new version failed: trap".into(),
        ),
    ] {
        let said = tried(new).unwrap_err();
        assert!(said.starts_with(&why), "{said}");
    }
    // More requests than an outbox holds, and none of them is answered `busy`.
    let busy = tape("2").ticking(50).on(
        "tick",
        "(call $claim (i32.const 3) @'a') (call $claim (i32.const 4) @'b')",
    );
    assert_eq!(tried(busy.on("answer", "unreachable")), Ok(()));
    assert!(played.out.is_empty(), "{:?}", played.out);
    assert_eq!(played.tape(), "12");
}

#[test]
fn a_match_returns_with_the_timers_and_values_of_its_old_version_whatever_the_new_one_saves() {
    let shown = |value: &str| format!("{TAPE_APPEND} (call $publish_all @'by' @'{value}')");
    let old = tape("1").on(
        "message",
        shown("1") + "(call $set_timer (i32.const 7) (i32.const 9000))",
    );
    let new = breaking_tape("2", 5).on("save", SAVES_ANOTHER_FORMAT);
    let new = new.on(
        "message",
        shown("2") + "(call $cancel_timer (i32.const 7)) (call $publish_all @'new' @'0')",
    );
    let mut played = Played::of(&compiled(&old));
    played.send("12");
    played.upgrade(&compiled(&new));
    played.send("345");
    assert!(played.advance(1_000));
    assert_eq!(played.room.game().part().recent_traps(), FAILURES_MAX as usize);
    assert!(played.room.is_throttled(played.now_ms + 1_000), "its inputs wait");
    let how = played.roll_back().unwrap();
    assert!(how.starts_with("the old version has repeated the"), "{how}");
    let part = played.room.game().part();
    assert_eq!(part.published(None, "by").unwrap().data, "1");
    assert_eq!((part.published(None, "new"), part.due_timer(9_000)), (None, Some(7)));
    played.send("6");
    assert!(!played.advance(WATCHED_FOR_MS));
    assert_eq!(
        (played.tape().as_str(), played.state()),
        ("123456", UpgradeState::Returned)
    );
    played.copy();
}

#[test]
fn a_match_whose_new_version_made_other_requests_returns_by_its_saved_state() {
    let mut played = Played::of(&compiled(&tape("1")));
    played.upgrade(&compiled(&claiming(breaking_tape("2", 3))));
    played.send("123");
    assert!(played.advance(1_000));
    let how = played.roll_back().unwrap();
    assert!(
        how.contains("different requests") && how.ends_with("has loaded the new one's state"),
        "{how}"
    );
    assert_eq!(played.tape(), "123");
    let performed = played
        .out
        .iter()
        .filter(|effect| matches!(effect, RoomEffect::Perform { .. }));
    assert_eq!(performed.count(), 3, "no request is made again");
    played.copy();
}

#[test]
fn a_match_that_cannot_return_says_why_and_so_does_its_last_failure() {
    let mut played = Played::of(&compiled(&tape("1")));
    played.upgrade(&compiled(
        &claiming(breaking_tape("2", 1)).on("save", SAVES_ANOTHER_FORMAT),
    ));
    played.send("1");
    assert!(played.advance(1_000));
    let why = played.roll_back().unwrap_err();
    assert!(
        why.contains("different requests") && why.contains("another format"),
        "{why}"
    );
    assert_eq!(played.state(), UpgradeState::Stuck);
    assert!(played.has_logged("cannot return"));
    assert!(!played.advance(5_000));
    let view = played.room.view();
    assert_eq!(view.status, "failed");
    assert!(view.failures.last().unwrap().why_over.as_ref().unwrap().ends_with(&why));
}

#[test]
fn the_next_owner_of_a_watched_match_rolls_it_back() {
    let (old, new) = (compiled(&tape("1")), compiled(&breaking_tape("2", 3)));
    let mut played = Played::of(&old);
    played.upgrade(&new);
    played.send("123");
    played.room = played.copy().0;
    assert!(played.advance(1_000));
    let how = played.roll_back().unwrap();
    assert!(how.contains("changed its node"), "{how}");
    assert_eq!(played.tape(), "123");
}

#[test]
fn a_version_is_kept_after_a_few_failures_and_after_a_minute() {
    let mut played = Played::of(&compiled(&tape("1")));
    let picky = format!("(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 57)) (then unreachable)) {TAPE_APPEND}");
    played.upgrade(&compiled(&tape("2").on("message", picky)));
    played.send("19992");
    assert!(!played.advance(WATCHED_FOR_MS - 1));
    assert_eq!(played.state(), UpgradeState::Watched);
    assert!(!played.advance(1));
    played.send(&"9".repeat(2 * FAILURES_MAX as usize));
    assert!(!played.advance(1));
    assert_eq!((played.tape().as_str(), played.state()), ("12", UpgradeState::Kept));
}

/// A test module with a 50 ms timer that counts its runs, and traps during `fails_ms`. `is_set_first` tells whether the timer re-arms
/// itself before the trap.
fn metronome(fails_ms: std::ops::Range<u32>, is_set_first: bool) -> Module {
    let set = "(call $set_timer (i32.const 7) (i32.const 50))";
    let fail = format!(
        "(if (i32.and (f64.ge (call $now) (f64.const {})) (f64.lt (call $now) (f64.const {}))) (then unreachable))",
        fails_ms.start, fails_ms.end
    );
    let count = "(i32.store (i32.const 768) (i32.add (i32.load (i32.const 768)) (i32.const 1)))";
    let timer = if is_set_first {
        [set, &fail, count]
    } else {
        [&fail, set, count]
    };
    compiled(
        &tape("1")
            .on("join", format!("{set} (call $ok)"))
            .on("timer", timer.join(" ")),
    )
}

#[test]
fn a_repeating_timer_that_failed_once_goes_on() {
    for is_set_first in [true, false] {
        let mut played = Played::of(&metronome(200..201, is_set_first));
        played.advance(1_000);
        assert_eq!(played.tape().len(), 18, "all but those at 200 and 250 ms");
        played.copy();
    }
}

#[test]
fn a_timer_that_always_fails_ends_no_match_and_is_dropped_unless_it_sets_itself() {
    for is_set_first in [true, false] {
        let mut played = Played::of(&metronome(0..u32::MAX, is_set_first));
        played.advance(3_600_000);
        assert!(played.room.match_end().is_none());
        assert_eq!(played.room.game().part().due_timer(u64::MAX).is_some(), is_set_first);
        assert_eq!(played.has_logged("timer 7 failed and is not set again"), !is_set_first);
    }
}

/// A guest function body that appends a random digit to the test guest's tape. It traps once in forty calls, at random.
const DRAW: &str = "
    (if (i32.eqz (call $below (i32.const 40))) (then unreachable))
    (i32.store8 offset=8193 (i32.load (i32.const 768)) (i32.add (i32.const 48) (call $below (i32.const 10))))
    (i32.store (i32.const 768) (i32.add (i32.load (i32.const 768)) (i32.const 1)))";

#[test]
fn a_timer_or_a_tick_that_failed_on_a_random_number_draws_another() {
    let set = "(call $set_timer (i32.const 7) (i32.const 50))";
    let timed = tape("1")
        .on("join", format!("{set} (call $ok)"))
        .on("timer", format!("{set} {DRAW}"));
    for guest in [timed, tape("1").ticking(20).on("tick", DRAW)] {
        let mut played = Played::of(&compiled(&guest));
        played.advance(20_000);
        let failures = played.room.game().part().recent_traps();
        assert!((1..30).contains(&failures), "{failures} of 400 calls have failed");
        assert!(played.tape().len() > 340);
        played.copy();
    }
}

#[test]
fn a_rollback_draws_the_numbers_that_were_drawn_after_a_failed_call() {
    let picky = "(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 57)) (then (drop (call $bits)) unreachable))";
    let [old, new] =
        [tape("1"), breaking_tape("2", 6)].map(|guest| compiled(&guest.on("message", format!("{picky} {DRAW}"))));
    let mut played = Played::of(&old);
    played.upgrade(&new);
    played.send("191111111");
    let drawn = played.tape();
    assert!(played.advance(1_000));
    assert!(played.roll_back().unwrap().contains("has repeated"));
    assert_eq!(played.tape(), drawn);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Upgrades to a version that traps on the input `9`, and whose ticks begin to fail, which causes a rollback.
    #[test]
    fn no_applied_input_is_lost_or_doubled_by_a_rollback(
        before in "[0-9]{0,3}",
        steps in prop::collection::vec(("[0-9]{0,3}", 0u64..70), 1..30),
    ) {
        static VERSIONS: OnceLock<[Module; 2]> = OnceLock::new();
        let [old, new] = VERSIONS.get_or_init(|| {
            let picky = "(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 57)) (then unreachable))";
            let message = format!("{picky} {TAPE_APPEND} (call $set_timer (i32.const 1) (i32.const 30))");
            [tape("1"), breaking_tape("2", 8).on("message", message)].map(|guest| compiled(&guest))
        });
        let mut played = Played::of(old);
        played.send(&before);
        played.upgrade(new);
        let mut expected = before;
        for (inputs, pause_ms) in steps {
            let is_new = played.room.game().module().digest() == new.digest();
            played.send(&inputs);
            expected.extend(inputs.chars().filter(|input| !is_new || *input != '9'));
            if played.advance(pause_ms) {
                played.roll_back().unwrap();
            }
        }
        prop_assert_eq!(played.tape(), expected);
        played.copy();
    }
}
