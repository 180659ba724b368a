//! Tests of a room with a backup: what is held until the backup acknowledges it, and what the backup's replica contains.

use std::cell::RefCell;
use std::collections::BTreeMap;

use rookery_ownership::lease::Moment;
use rookery_ownership::message::{Answer, ToOwner};
use rookery_ownership::row::{Row, Swap};
use rookery_protocol::peer::replication::{Replication, ReplicationBody};

use super::*;
use crate::primary::{BackupChoice, KnownPages, OwnerInput, Pass, Primary, PrimaryIo};

/// A mock `PrimaryIo` that records the last position sent to the backup, and the requested compare-and-swap of the match's row.
#[derive(Default)]
struct Asked(RefCell<(u64, Option<Swap<NodeLife>>)>);

impl PrimaryIo for Asked {
    fn send(&self, _: &NodeLife, message: Replication) {
        if let ReplicationBody::Append { up_to, .. } = message.body {
            self.0.borrow_mut().0 = up_to;
        }
    }
    fn send_snapshot(&self, _: &NodeLife, (_, _, at): (MatchId, u64, u64), _: CapturedRoom, _: KnownPages) {
        self.0.borrow_mut().0 = at;
    }
    fn ask_row(&self, _: MatchId, swap: Option<Swap<NodeLife>>) {
        self.0.borrow_mut().1 = swap;
    }
    fn find_backup(&self, _: rookery_protocol::Digest, _: u64, _: Option<&NodeLife>) -> BackupChoice {
        BackupChoice::Node(life("backup"))
    }

    fn keep_copy(&self, _: &NodeLife, _: MatchId, _: u64, _: CapturedRoom) -> bool {
        false
    }

    fn is_store_up(&self) -> bool {
        true
    }
}

struct Owning {
    room: Room,
    primary: Primary,
    asked: Asked,
}

impl Owning {
    /// Creates a replicated room with one player, whose backup node has acknowledged its snapshot.
    fn new() -> Self {
        Self::of(room())
    }

    fn of(mut room: Room) -> Self {
        room.config.backups = BackupRule::Wanted;
        join(&mut room, "a", 1);
        let mut owning = Self {
            primary: Primary::new(&mut room),
            room,
            asked: Asked::default(),
        };
        owning.pass(false);
        owning.acknowledge();
        owning
    }

    /// Runs one round of replication, and returns how many frames and effects were cleared for sending.
    fn pass(&mut self, is_writing: bool) -> (usize, usize) {
        let pass = Pass {
            moment: Moment::without_lease(0),
            is_writing,
            is_frozen: false,
        };
        let (mut frames, mut effects) = (0, Vec::new());
        self.primary.replicate(pass, &mut self.room, &self.asked);
        self.primary.send_cleared(
            pass,
            &mut self.room,
            |_, _| {
                frames += 1;
                true
            },
            &mut effects,
        );
        (frames, effects.len())
    }

    fn acknowledge(&mut self) {
        let answer = Answer::Has {
            up_to: self.asked.0.borrow().0,
            image: 0,
        };
        self.primary.input(OwnerInput::Answer {
            from: life("backup"),
            answer: ToOwner { epoch: 2, answer },
        });
    }

    fn answer_swap(&mut self) {
        let configuration = self.asked.0.borrow_mut().1.take().expect("a swap").to;
        self.primary.input(OwnerInput::Row(Some(Row {
            configuration,
            incarnation: 0,
            is_over: false,
        })));
    }

    /// Sends an input on which the match claims a name, and asserts that this effect is held back.
    fn claim(&mut self, n: u64) {
        let mut effects = numbered(&mut self.room, n, "x");
        self.primary.hold(&mut effects);
        assert!(effects.is_empty(), "{effects:?}");
    }
}

fn numbered(room: &mut Room, n: u64, data: &'static str) -> Vec<RoomEffect> {
    say(
        room,
        0,
        "a",
        UpBody::Input {
            seat: 1,
            attachment: 1,
            n,
            id: None,
            data: data.into(),
        },
    )
}

#[test]
fn nothing_leaves_before_the_backup_has_it_and_the_room_runs_256_events_ahead() {
    let mut owning = Owning::new();
    owning.pass(false);
    owning.answer_swap();
    owning.pass(false);
    owning.claim(1);
    assert_eq!(owning.pass(false), (0, 0));
    owning.acknowledge();
    assert_eq!(owning.pass(false), (1, 1));
    for n in 2..2 + 256 {
        assert!(!owning.primary.is_blocked(&owning.room), "{n}");
        owning.room.content_changed(0, "items", "sword", &mut Vec::new());
    }
    assert!(owning.primary.is_blocked(&owning.room));
    owning.pass(false);
    assert!(owning.primary.is_blocked(&owning.room));
    owning.acknowledge();
    owning.pass(false);
    assert!(!owning.primary.is_blocked(&owning.room));
}

/// Returns a match with a backup. The match sends an output only for the input `!`.
fn reticent(tick_hz: u32) -> Owning {
    let answer = "(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 33)) (then (call $send_all @'heard')))";
    let guest = Guest::new("reticent").ticking(tick_hz).on("message", answer);
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let mut owning = Owning::of(room_of(&engine.compile(&guest.component()).unwrap()));
    owning.pass(false);
    owning.answer_swap();
    owning.pass(false);
    owning
}

impl Owning {
    /// Gives the match an input, and returns how many events are sent to the backup then.
    fn sent_after(&mut self, n: u64, data: &'static str) -> u64 {
        let before = self.asked.0.borrow().0;
        numbered(&mut self.room, n, data);
        self.pass(false);
        self.asked.0.borrow().0 - before
    }
}

#[test]
fn events_of_which_nothing_came_go_to_the_backup_with_the_next_tick_or_output() {
    let mut owning = reticent(20);
    assert_eq!([owning.sent_after(0, "x"), owning.sent_after(0, "x")], [0, 0]);
    assert_eq!(owning.sent_after(0, "!"), 3, "an output does not wait");
    assert_eq!(owning.sent_after(1, "x"), 1, "nor does an acknowledgement");
    assert_eq!(owning.sent_after(0, "x"), 0);
    let before = owning.asked.0.borrow().0;
    owning.room.wake(50, || true, &mut Vec::new());
    owning.pass(false);
    assert!(owning.asked.0.borrow().0 - before >= 2, "the input and the tick");
}

#[test]
fn events_wait_neither_for_a_distant_tick_nor_until_the_room_is_blocked() {
    assert_eq!([0, 5].map(|tick_hz| reticent(tick_hz).sent_after(0, "x")), [1, 1]);
    let mut owning = reticent(20);
    assert_eq!((0..64).map(|_| owning.sent_after(0, "x")).sum::<u64>(), 64);
}

#[test]
fn no_write_is_on_its_way_while_the_epoch_changes() {
    let mut owning = Owning::new();
    owning.pass(true);
    assert_eq!(owning.asked.0.borrow().1, None, "the swap waits for the write");
    owning.claim(1);
    owning.pass(false);
    owning.acknowledge();
    assert_eq!(
        owning.pass(false),
        (1, 0),
        "the next write waits for the swap, and the players do not"
    );
    owning.answer_swap();
    assert_eq!((owning.pass(false).1, owning.room.epoch()), (1, 2));
}

/// Plays these inputs, and rebuilds the room from its replicated data as a backup would. Returns the new room and its first effects.
fn copied(module: &Module, inputs: &[&'static str]) -> (Room, Vec<RoomEffect>) {
    let mut room = room_of(module);
    room.begin_copying();
    let snapshot = room.capture_room(0).unwrap().encode();
    join(&mut room, "a", 1);
    for (n, data) in (1..).zip(inputs) {
        numbered(&mut room, n, data);
    }
    let (_, changes) = room.take_changes(0).unwrap();
    let rebuilt = Rebuilt::new(
        &snapshot,
        [&changes],
        &BTreeMap::from([(module.digest(), module.clone())]),
    );
    let mut out = Vec::new();
    let mut next = Room::rebuilt(0, rebuilt.unwrap(), config(2), &mut out);
    next.open(0, &mut out);
    assert_eq!(next.view().state_hash.unwrap(), room.view().state_hash.unwrap());
    (next, out)
}

#[test]
fn a_copy_repeats_requests_that_have_no_answer() {
    let (_, out) = copied(keeper(), &["x"]);
    assert!(
        matches!(out[..], [RoomEffect::Seated { .. }, RoomEffect::Perform { .. }]),
        "{out:?}"
    );
}

#[test]
fn a_copy_knows_which_inputs_failed_and_undoes_later_failures() {
    let (mut next, _) = copied(fragile(), &["x", "!", "x"]);
    numbered(&mut next, 2, "!");
    numbered(&mut next, 4, "!");
    let failed = frames(&mut next)
        .remove(0)
        .1
        .items
        .into_iter()
        .filter_map(|item| match item {
            Item::Failed { n, .. } => Some(n),
            _ => None,
        });
    assert_eq!((failed.collect(), next.match_end()), (vec![2, 4], None));
}

#[test]
fn the_backups_answer_is_waited_for_a_moment_after_a_long_call_of_the_owner() {
    let mut owning = Owning::new();
    owning.pass(false);
    owning.answer_swap();
    owning.claim(1);
    owning.pass(false);
    let due_ms = owning.primary.machine().next_wake_ms().expect("an answer is due");
    owning.primary.took(Duration::from_secs(2));
    for (now_ms, is_still_due) in [(2_000, true), (2_001, true), (2_050, false)] {
        let pass = Pass {
            moment: Moment::without_lease(now_ms),
            is_writing: false,
            is_frozen: false,
        };
        owning.primary.replicate(pass, &mut owning.room, &owning.asked);
        assert_eq!(
            owning.primary.machine().next_wake_ms() == Some(due_ms),
            is_still_due,
            "{now_ms}"
        );
    }
}

#[test]
fn a_new_match_begins_without_a_backup_only_if_the_database_answers_promptly() {
    let (mut room, asked) = (room(), Asked::default());
    room.config.backups = BackupRule::Wanted;
    let mut primary = Primary::new(&mut room);
    primary.await_first_backup(0);
    // The backup never answers. The row is asked for at 3 s and at 6 s.
    for (now_ms, gets_row, waits) in [
        (0, false, true),
        (3_000, false, true),
        (5_000, true, true),
        (6_000, false, true),
        (6_010, true, false),
    ] {
        if gets_row {
            primary.input(OwnerInput::Row(Some(Row {
                configuration: primary.machine().configuration().clone(),
                incarnation: 0,
                is_over: false,
            })));
        }
        let pass = Pass {
            moment: Moment::without_lease(now_ms),
            is_writing: false,
            is_frozen: false,
        };
        primary.replicate(pass, &mut room, &asked);
        assert_eq!(primary.awaits_first_backup(), waits, "at {now_ms} ms");
    }
}
