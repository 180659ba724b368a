//! Tests of the signals `match.ending` and `operator`, and of the cursor of a storage scan for modules that do not support cursors.

use rookery_runtime::matches::scan;
use rookery_test_guest::{KEEP_PLAYER, STORE_SIGNAL, tape};

use super::versions::{Played, compiled};
use super::*;

/// A test guest that writes each signal to storage. The input `1` finishes the match, and any other input traps.
fn scribe() -> Guest {
    let message = "(if (i32.ne (i32.load8_u (local.get $ptr)) (i32.const 49)) (then unreachable)) (call $finish @'1')";
    let guest = tape("1").on("join", KEEP_PLAYER).on("message", message);
    guest.on("signal", STORE_SIGNAL)
}

/// Describes the storage writes and the match's end among these effects, in order.
fn written(out: &[RoomEffect]) -> Vec<String> {
    let text = |effect: &RoomEffect| match effect {
        RoomEffect::Perform {
            effect: Effect::StorageWrite { key, value, .. },
            ..
        } => Some(format!("{key} {}", String::from_utf8_lossy(value.as_ref()?))),
        RoomEffect::Over(MatchEnd::Ended { outcome }) => Some(format!("ended {}", String::from_utf8_lossy(outcome))),
        RoomEffect::Over(MatchEnd::Failed { reason }) => Some(format!("failed {reason}")),
        _ => None,
    };
    out.iter().filter_map(text).collect()
}

fn end(played: &mut Played, reason: EndReason) {
    played.room.end(0, reason, &mut played.out);
}

#[test]
fn every_kind_of_end_has_a_last_call_whose_write_precedes_it_on_the_owner_and_on_its_backup() {
    let module = compiled(&scribe());
    let check = |bring_about: fn(&mut Played), reason: &str, over: &str| {
        let mut played = Played::of(&module);
        bring_about(&mut played);
        let expected = [format!("match.ending {{\"reason\":\"{reason}\"}}"), over.to_owned()];
        assert_eq!(written(&played.out), expected);
        assert_eq!(
            written(&played.copy().1),
            expected,
            "the backup repeats the write, and not the call"
        );
    };
    check(|played| played.send("1"), "finished", "ended 1");
    check(|played| end(played, EndReason::Operator), "operator", "ended ");
    check(|played| end(played, EndReason::Empty), "empty", "ended ");
    check(|played| end(played, EndReason::Draining), "draining", "failed draining");
    check(|played| played.send(&"2".repeat(50)), "failed", "failed trap");
}

#[test]
fn a_last_call_that_fails_changes_nothing_of_the_end() {
    let mut played = Played::of(&compiled(&scribe().on("signal", format!("{STORE_SIGNAL} unreachable"))));
    played.send("1");
    assert_eq!(written(&played.out), ["ended 1"]);
    assert_eq!(played.room.view().failures[0].input, "match.ending finished");
    played.copy();
}

#[test]
fn a_last_call_is_heard_before_the_end_may_state_an_outcome_and_transfers_nobody() {
    let signal = "(call $send_all @'7') (call $finish @'8') (call $transfer (i32.const 1) (i32.const 1) @'other' @'0')";
    let module = compiled(&scribe().on("signal", signal));
    let mut played = Played::of(&module);
    frames(&mut played.room);
    end(&mut played, EndReason::Operator);
    assert_eq!(written(&played.out), ["ended 8"]);
    let items = frames(&mut played.room).remove(0).1.items;
    assert!(matches!(items[..], [Item::Output(_), Item::Over(_)]), "{items:?}");
    assert!(played.room.game().part().outbox().is_empty() && played.has_logged("1 requests of match.ending"));

    let mut played = Played::of(&module);
    played.send("1");
    assert_eq!(written(&played.out), ["ended 1"], "the first outcome stands");
}

#[test]
fn an_operator_learns_whether_the_signal_was_applied() {
    let signal = |guest: Guest| {
        let mut played = Played::of(&compiled(&guest));
        let called = played.room.signal(0, "[1]".into(), &mut played.out);
        (called.map_err(|refusal| refusal.code), written(&played.out))
    };
    assert_eq!(signal(scribe()), (Ok(()), vec![r#"operator {"data":[1]}"#.to_owned()]));
    assert_eq!(
        signal(scribe().on("signal", "unreachable")),
        (Err(ErrorCode::MatchInputFailed), vec![])
    );
}

#[test]
fn a_module_that_knows_no_cursor_gets_values_alone_and_its_log_says_that_they_were_cut_off() {
    let guest = tape("1")
        .on(
            "message",
            "(call $storage_scan (i32.const 5) (i32.const 0) @'' @'c' @'' (i32.const 5000))",
        )
        .on(
            "answer",
            "(if (i32.ne (local.get $len) (i32.const 1000)) (then unreachable))",
        );
    let mut played = Played::of(&compiled(&guest));
    played.send("1");
    let id = *played.room.game().part().outbox().keys().next().unwrap();
    let entry = |key: u32| Entry {
        key: key.to_string(),
        data: "0".into(),
        version: "1".into(),
    };
    let entries = scan::page((0..=SCAN_MAX).map(entry).collect(), SCAN_MAX);
    played.room.answer(0, id, Some((5, Ok(entries))), &mut played.out);
    assert!(played.room.view().failures.is_empty());
    assert!(played.has_logged("scan 5 was cut off at 1000 values"));
}

#[test]
fn an_end_with_a_commit_waits_longer_on_a_node_that_is_far_from_the_database() {
    let message = r#"(call $ask (i32.const 1) @'{"op":"commit"}') (call $finish @'1')"#;
    let module = compiled(&Guest::new("payer").with_backend().on("message", message));
    for (store_distance_ms, told_ms) in [(0, 1_000), (300, 1_900)] {
        let game = Match::create(&module, StartRecord::new(MatchId::from_u128(7), &module, 1, 0)).unwrap();
        let config = RoomConfig {
            store_distance_ms,
            ..RoomConfig::of_tests(life("owner").name, 1)
        };
        let (mut room, mut out) = (Room::new(game, config), Vec::new());
        room.start(0, &mut out).unwrap();
        room.open(0, &mut out);
        let seat = join(&mut room, "a", 1);
        input(&mut room, "a", seat, 1, None, b".");
        let is_told_at = |now_ms| {
            room.wake(now_ms, || true, &mut out);
            let told = items(&frames(&mut room), "a");
            told.iter().any(|item| matches!(item, Item::Over(_)))
        };
        assert_eq!([told_ms - 1, told_ms].map(is_told_at), [false, true]);
    }
}
