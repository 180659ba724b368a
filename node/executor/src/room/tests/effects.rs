//! Tests of the order of a room's effects, which of them the database may forget, and when the match's end is reported.

use rookery_protocol::peer::Receipt;

use super::*;
use crate::room::lifecycle::MAIL_BEFORE_END_MS;
use crate::room::repeats::FORGET_EVERY_MS;

/// A test module that claims a name when it is loaded, and posts a chat line for each message. On a non-empty message it also sends mail to
/// the match `post`, and finishes.
fn clerk() -> &'static Module {
    static CLERK: OnceLock<Module> = OnceLock::new();
    CLERK.get_or_init(|| {
        let guest = Guest::new("clerk")
            .on("load", "(call $claim (i32.const 1) @'desk') (call $ok)")
            .on("save", "(call $bytes @'state')")
            .on(
                "message",
                "(call $say @'room:hall' @'hello')
                 (if (local.get $len) (then (call $tell (i32.const 3) @'post' @'bye') (call $finish @'')))",
            );
        let engine = Engine::new(EngineConfig::default()).unwrap();
        engine.compile(&guest.component()).unwrap()
    })
}

fn seated() -> Room {
    let mut room = saved_room_of(clerk());
    join(&mut room, "a", 1);
    room
}

fn input(room: &mut Room, now_ms: u64, data: &'static str) -> Vec<RoomEffect> {
    let body = UpBody::Input {
        seat: 1,
        attachment: 1,
        n: 0,
        id: None,
        data: data.into(),
    };
    say(room, now_ms, "a", body)
}

fn performed(out: &[RoomEffect]) -> Vec<EffectId> {
    let ids = out.iter().filter_map(|effect| match effect {
        RoomEffect::Perform { id, .. } => Some(*id),
        _ => None,
    });
    ids.collect()
}

fn forgotten(out: &[RoomEffect]) -> Option<EffectId> {
    out.iter().find_map(|effect| match effect {
        RoomEffect::Forget { before } => Some(*before),
        _ => None,
    })
}

fn has_end(out: &[RoomEffect]) -> bool {
    out.iter().any(|effect| matches!(effect, RoomEffect::Over(_)))
}

#[test]
fn what_load_asks_for_is_performed_once_and_after_what_was_saved() {
    let mut room = seated();
    let first = performed(&input(&mut room, 0, ""))[0];
    let saved = room.hand_over(0, &mut Vec::new()).unwrap();
    let part = HostPart::decode(&saved.part).unwrap().resumed(1, 0);
    let (mut next, mut out) = (Room::new(Match::restore(clerk(), part).unwrap(), config(2)), Vec::new());
    next.load(0, Resumption::Restored, "1.0.0".into(), saved.state, &mut out)
        .unwrap();
    assert!(performed(&out).is_empty(), "the row may have another epoch still");
    next.open(0, &mut out);
    let again = performed(&out);
    assert!(
        matches!(again[..], [old, new] if old == first && new.incarnation == 1),
        "{again:?}"
    );
}

#[test]
fn a_match_that_is_restored_after_its_end_repeats_its_last_effects() {
    let mut room = seated();
    let out = input(&mut room, 0, "last");
    let (_, again) = restored(&mut room);
    assert_eq!(performed(&again)[0], performed(&out)[0]);
    assert!(again.iter().any(|effect| matches!(effect, RoomEffect::Find { .. })));
    assert!(!has_end(&again), "its mail has not arrived");
}

#[test]
fn a_match_that_is_loaded_from_its_last_state_gets_no_second_last_call() {
    let guest = Guest::new("payer")
        .on("message", "(call $finish @'')")
        .on("load", "(call $ok)");
    let module = versions::compiled(
        &guest
            .on("signal", "(call $say @'room:hall' @'prize')")
            .declining_images(),
    );
    let mut room = saved_room_of(&module);
    join(&mut room, "a", 1);
    let mut out = input(&mut room, 0, "");
    let paid = performed(&out);
    room.hold(0, &mut out);
    room.wake(0, || true, &mut out);
    let Some(RoomEffect::WriteLog(write)) = out.last() else {
        panic!("{out:?}")
    };
    let Some(JournalWrite::State(saved)) = write.journal.clone() else {
        panic!("{write:?}")
    };

    let part = HostPart::decode(&saved.part).unwrap().resumed(1, 0);
    let (mut next, mut out) = (Room::new(Match::restore(&module, part).unwrap(), config(2)), Vec::new());
    next.load(0, Resumption::Restored, "1.0.0".into(), saved.state, &mut out)
        .unwrap();
    next.open(0, &mut out);
    assert_eq!((paid.len(), performed(&out)), (1, paid));
}

#[test]
fn all_before_the_outbox_is_forgotten_once_a_restore_would_not_repeat_it() {
    let mut room = seated();
    let [answered, open] = [0, 1].map(|now_ms| performed(&input(&mut room, now_ms, ""))[0]);
    room.answer(1, answered, None, &mut Vec::new());
    let mut out = input(&mut room, FORGET_EVERY_MS, "");
    room.hold(FORGET_EVERY_MS, &mut out);
    assert_eq!(forgotten(&out), None);
    written(&mut room, FORGET_EVERY_MS);
    room.hold(FORGET_EVERY_MS, &mut out);
    assert_eq!(forgotten(&out), Some(open));
}

/// Returns a finished room whose last mail to the match `post` is still in flight, and the receipt for that mail.
fn finished_with_mail() -> (Room, Receipt) {
    let (mut room, post) = (seated(), MatchId::from_u128(9));
    let mut out = input(&mut room, 0, "last");
    room.found(0, "post", Ok(post), &mut out);
    assert!(room.match_end().is_some() && !has_end(&out));
    let receipt = Receipt {
        reasons: Vec::new(),
        from: post,
        to: room.id(),
        last: 1,
        refused: Vec::new(),
        is_over: false,
        epoch: 1,
    };
    (room, receipt)
}

#[test]
fn the_end_is_reported_when_the_last_mail_has_arrived() {
    let ((mut room, receipt), mut out) = (finished_with_mail(), Vec::new());
    room.receipt(5, &life("b"), receipt, &mut out);
    assert!(has_end(&out));
}

#[test]
fn last_mail_is_repeated_until_it_arrives_but_holds_the_end_up_only_for_a_while() {
    let (mut room, receipt) = finished_with_mail();
    let (mut now_ms, mut ends) = (0, Vec::new());
    while now_ms < 3 * MAIL_BEFORE_END_MS {
        now_ms = room.next_wake_ms().unwrap();
        let mut out = Vec::new();
        room.wake(now_ms, || true, &mut out);
        assert!(out.iter().any(|effect| matches!(effect, RoomEffect::Mail(_))) && !room.is_done(now_ms));
        ends.extend(has_end(&out).then_some(now_ms));
    }
    assert_eq!(ends, [MAIL_BEFORE_END_MS]);
    room.receipt(now_ms, &life("b"), receipt, &mut Vec::new());
    assert!(room.is_done(now_ms));
}
