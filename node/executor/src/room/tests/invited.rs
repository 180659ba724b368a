//! What the match logic is told of invited players who do not join.

use std::sync::OnceLock;

use rookery_runtime::matches::part::{Invitee, StartRecord};
use rookery_runtime::wasm::{Engine, EngineConfig, Module};
use rookery_test_guest::Guest;

use crate::room::*;

/// A test module that publishes the topic of each signal it gets, with the signal's data as the key.
fn herald() -> &'static Module {
    static HERALD: OnceLock<Module> = OnceLock::new();
    HERALD.get_or_init(|| {
        let guest = Guest::new("herald").on(
            "signal",
            "(call $publish_all (local.get $ptr) (local.get $len) (local.get $topic) (local.get $topic_len))",
        );
        let engine = Engine::new(EngineConfig::default()).unwrap();
        engine.compile(&guest.component()).unwrap()
    })
}

fn player(who: u128) -> PlayerId {
    PlayerId::from_u128(who)
}

/// A running match with reservations for two invited players.
fn room() -> Room {
    let mut start = StartRecord::new(MatchId::from_u128(7), herald(), 1, 0);
    let invite = |who| Invitee {
        player: player(who),
        team: 0,
        party: None,
        properties: "{}".into(),
        ticket: None,
    };
    start.invited = vec![invite(1), invite(2)];
    let game = Match::create(herald(), start).unwrap();
    let mut room = Room::new(game, RoomConfig::of_tests("owner".parse().unwrap(), 1));
    let mut out = Vec::new();
    room.start(0, &mut out).unwrap();
    room.open(0, &mut out);
    room
}

/// Whether the match logic was told that this player does not join, and for this reason.
fn misses(room: &Room, who: u128, reason: &str) -> bool {
    let data = format!("{{\"player_id\":\"{}\",\"reason\":\"{reason}\"}}", player(who));
    let heard = room.game().part().published(None, &data);
    heard.is_some_and(|heard| heard.data == "invitee.absent")
}

#[test]
fn match_logic_hears_that_an_invited_player_did_not_come_in_time() {
    let mut room = room();
    let mut out = Vec::new();
    room.wake(29_999, || true, &mut out);
    assert!(!misses(&room, 1, "timed_out"));
    room.wake(30_000, || true, &mut out);
    assert!(misses(&room, 1, "timed_out") && misses(&room, 2, "timed_out"));
    assert!(room.game().part().reservations().is_empty());
}

#[test]
fn a_seat_is_free_at_once_when_its_player_gives_the_ticket_up() {
    let mut room = room();
    let mut out = Vec::new();
    assert!(room.kick(5, player(2), TICKET_LEFT, &mut out));
    assert!(!room.kick(5, player(2), TICKET_LEFT, &mut out), "once");
    assert!(room.kick(5, player(1), "operator", &mut out));
    assert!(misses(&room, 2, "left") && misses(&room, 1, "kicked"));
    assert!(!room.kick(5, player(3), "operator", &mut out), "nobody invited them");
}
