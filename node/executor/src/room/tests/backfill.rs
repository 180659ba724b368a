//! Tests of backfill, where a running match asks for more players: how many it gets, how long their seats are reserved, and what its backup
//! knows of that.

use std::collections::BTreeMap;

use rookery_protocol::peer::backfill::{Invitee, Reservation};

use super::*;

/// A test module that is not joinable and opens backfill for two players. It publishes each signal's topic with the signal's data as the
/// key, and closes backfill on the signal `operator`.
fn asking() -> &'static Module {
    static ASKING: OnceLock<Module> = OnceLock::new();
    ASKING.get_or_init(|| {
        let mut guest = Guest::new("asking")
            .on(
                "start",
                "(call $set_joinable (i32.const 0)) (call $backfill_open (i32.const 2)) (call $ok)",
            )
            .on(
                "signal",
                "(call $publish_all (local.get $ptr) (local.get $len) (local.get $topic) (local.get $topic_len))
                 (if (i32.eq (local.get $topic_len) (i32.const 8)) (then (call $backfill_close)))",
            );
        guest.max_players = 4;
        let engine = Engine::new(EngineConfig::default()).unwrap();
        engine.compile(&guest.component()).unwrap()
    })
}

fn reservation(room: &Room, players: &[u64]) -> Reservation {
    let invite = |who: &u64| Invitee {
        player: player(*who),
        team: 1,
        party: None,
        properties: r#"{"elo":7}"#.into(),
        ticket: None,
    };
    Reservation {
        target: room.id(),
        invited: players.iter().map(invite).collect(),
        beside: room.vacancy().iter().flat_map(|vacancy| vacancy.players()).collect(),
    }
}

fn reserve(room: &mut Room, now_ms: u64, players: &[u64]) -> Result<(), ErrorCode> {
    let reserved = room.reserve(now_ms, reservation(room, players), &mut Vec::new());
    reserved.map_err(|refusal| refusal.code)
}

fn reserved(room: &Room) -> Vec<PlayerId> {
    let reservations = room.game().part().reservations();
    reservations.iter().map(|invitee| invitee.player).collect()
}

#[test]
fn a_match_gets_as_many_players_as_it_asked_for_and_hears_of_each() {
    let mut room = room_of(asking());
    assert_eq!(reserve(&mut room, 0, &[1, 2, 3]), Err(ErrorCode::MatchFull));
    assert_eq!(reserve(&mut room, 0, &[1, 1]), Err(ErrorCode::MatchRefused));
    let outdated = reservation(&room, &[2]);
    for _ in 0..2 {
        assert_eq!((reserve(&mut room, 0, &[1]), room.backfill_seats()), (Ok(()), Some(1)));
    }
    assert!(
        room.reserve(0, outdated, &mut Vec::new()).is_err(),
        "2 was not compared with 1"
    );
    let data = format!(
        r#"{{"player_id":"{}","team":1,"party":null,"properties":{{"elo":7}}}}"#,
        player(1)
    );
    assert_eq!(room.game().part().published(None, &data).unwrap().data, "invitee.added");
    let seat = join(&mut room, "a", 1);
    assert_eq!(
        (room.game().part().seat(seat).unwrap().team, room.backfill_seats()),
        (Some(1), Some(1))
    );
    assert_eq!((reserve(&mut room, 0, &[2]), room.backfill_seats()), (Ok(()), Some(0)));
    join(&mut room, "a", 2);
    assert_eq!(reserve(&mut room, 0, &[3]), Err(ErrorCode::MatchClosed));
}

#[test]
fn each_seat_is_kept_for_the_whole_time_and_then_offered_again() {
    let mut room = room_of(asking());
    reserve(&mut room, 100_000, &[1]).unwrap();
    reserve(&mut room, 110_000, &[2]).unwrap();
    room.wake(129_999, || true, &mut Vec::new());
    assert_eq!((reserved(&room).len(), room.next_wake_ms()), (2, Some(130_000)));
    room.wake(130_000, || true, &mut Vec::new());
    assert_eq!((reserved(&room), room.backfill_seats()), (vec![player(2)], Some(1)));
}

#[test]
fn a_match_that_stops_asking_keeps_the_seats_that_it_has_reserved() {
    let mut room = room_of(asking());
    reserve(&mut room, 0, &[1]).unwrap();
    room.signal(0, "null".into(), &mut Vec::new()).unwrap();
    assert_eq!(reserve(&mut room, 0, &[2]), Err(ErrorCode::MatchFull));
    join(&mut room, "a", 1);
    assert_eq!(room.vacancy(), None);
    let mut room = room_of(asking());
    room.end(0, EndReason::Operator, &mut Vec::new());
    assert_eq!(reserve(&mut room, 0, &[1]), Err(ErrorCode::MatchClosed));
}

#[test]
fn a_copy_has_the_reservations_and_what_is_left_of_the_request() {
    let mut room = room_of(asking());
    room.begin_copying();
    let snapshot = room.capture_room(0).unwrap().encode();
    reserve(&mut room, 0, &[1, 2]).unwrap();
    join(&mut room, "a", 1);
    let (_, changes) = room.take_changes(0).unwrap();
    let modules = BTreeMap::from([(asking().digest(), asking().clone())]);
    let rebuilt = Rebuilt::new(&snapshot, [&changes], &modules).unwrap();
    let mut next = Room::rebuilt(0, rebuilt, config(2), &mut Vec::new());
    next.open(0, &mut Vec::new());
    assert_eq!(next.vacancy().unwrap(), room.vacancy().unwrap());
    join(&mut next, "a", 2);
    assert_eq!(next.vacancy(), None);
}
