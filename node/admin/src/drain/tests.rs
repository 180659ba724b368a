use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;

fn session(no: u128) -> SessionId {
    SessionId::from_u128(no)
}

fn match_id(no: u128) -> MatchId {
    MatchId::from_u128(no)
}

fn step(drain: &mut Drain, now_ms: u64, facts: &Facts) -> Vec<Effect> {
    let mut out = Vec::new();
    drain.step(now_ms, facts, &mut out);
    out
}

#[test]
fn sessions_are_told_at_once_and_leave_one_after_the_other() {
    let mut drain = Drain::new(25_000);
    let mut facts = Facts {
        sessions: (1..=23).map(session).collect(),
        matches: vec![match_id(1)],
        movable: Vec::new(),
        moving: 0,
        backed_up: 0,
        has_others: true,
    };
    let notified = step(&mut drain, 0, &facts);
    assert_eq!(notified.len(), 23);
    for (effect, place) in notified.iter().zip(1..) {
        let within_ms = place * 1_000;
        let session = session(u128::from(place));
        assert_eq!(*effect, Effect::Notify { session, within_ms });
    }
    assert_eq!(step(&mut drain, 999, &facts), []);
    assert_eq!(step(&mut drain, 1_000, &facts), [Effect::Close { session: session(1) }]);
    facts.sessions.clear();
    assert_eq!(step(&mut drain, 2_000, &facts), [], "a match plays on");
    facts.matches.clear();
    assert_eq!(step(&mut drain, 3_000, &facts), [Effect::Stop]);
    assert_eq!(step(&mut drain, 4_000, &facts), []);
}

#[test]
fn a_node_stays_for_players_who_come_for_the_last_state_of_a_match() {
    for (deadline_ms, has_others, stop_ms) in [(25_000, true, 6_000), (3_000, true, 3_000), (25_000, false, 1_000)] {
        let mut drain = Drain::new(deadline_ms);
        drain.serve_views_until(6_000);
        let facts = Facts {
            has_others,
            ..Facts::default()
        };
        let stopped_ms = (1_000..30_000).find(|now_ms| step(&mut drain, *now_ms, &facts) == [Effect::Stop]);
        assert_eq!(stopped_ms, Some(stop_ms));
    }
}

#[test]
fn what_does_not_end_in_time_fails_before_the_node_goes() {
    let mut drain = Drain::new(10_000);
    let facts = Facts {
        sessions: Vec::new(),
        matches: vec![match_id(1), match_id(2)],
        has_others: true,
        ..Facts::default()
    };
    assert_eq!(step(&mut drain, 8_999, &facts), []);
    let ends = [match_id(1), match_id(2)].map(|match_id| Effect::End { match_id });
    assert_eq!(step(&mut drain, 9_000, &facts), ends);
    assert_eq!(step(&mut drain, 9_499, &facts), []);
    assert_eq!(step(&mut drain, 9_500, &facts), [Effect::Stop]);
}

#[test]
fn a_node_that_is_alone_does_not_wait() {
    let mut drain = Drain::new(25_000);
    let facts = Facts {
        sessions: vec![session(1)],
        matches: vec![match_id(1)],
        movable: Vec::new(),
        moving: 0,
        backed_up: 0,
        has_others: false,
    };
    let out = step(&mut drain, 0, &facts);
    assert_eq!(
        out,
        [
            Effect::Notify {
                session: session(1),
                within_ms: 0
            },
            Effect::Close { session: session(1) },
            Effect::End { match_id: match_id(1) },
        ]
    );
    assert_eq!(
        step(
            &mut drain,
            END_NOTICE_MS,
            &Facts {
                has_others: false,
                ..Facts::default()
            }
        ),
        [Effect::Stop]
    );
}

#[test]
fn what_can_go_on_elsewhere_is_moved_a_few_at_a_time() {
    let mut drain = Drain::new(25_000);
    let mut facts = Facts {
        movable: (1..=18).map(match_id).collect(),
        has_others: true,
        ..Facts::default()
    };
    let moves = |numbers: std::ops::RangeInclusive<u128>| {
        numbers
            .map(|no| Effect::Move { match_id: match_id(no) })
            .collect::<Vec<_>>()
    };
    assert_eq!(step(&mut drain, 0, &facts), moves(1..=16));
    facts.moving = 16;
    assert_eq!(step(&mut drain, 200, &facts), []);
    // Two matches have been moved, and one could not be. It is not tried again.
    facts.moving = 1;
    facts.movable.drain(..2);
    assert_eq!(step(&mut drain, 400, &facts), moves(17..=18));
    facts.moving = 1;
    facts.movable = vec![match_id(3)];
    assert_eq!(step(&mut drain, 600, &facts), []);
    facts.moving = 0;
    assert_eq!(
        step(&mut drain, 800, &facts),
        [Effect::Stop],
        "the one that stays is handed back"
    );
}

#[test]
fn a_node_stays_until_it_is_the_backup_of_no_match() {
    let mut drain = Drain::new(25_000);
    let mut facts = Facts {
        backed_up: 1,
        has_others: true,
        ..Facts::default()
    };
    assert_eq!(step(&mut drain, 1_000, &facts), []);
    facts.backed_up = 0;
    assert_eq!(step(&mut drain, 2_000, &facts), [Effect::Stop]);
}

#[test]
fn a_node_that_loses_sight_of_the_others_for_a_moment_ends_nothing() {
    let mut drain = Drain::new(25_000);
    let mut facts = Facts {
        sessions: vec![session(1)],
        matches: vec![match_id(1)],
        movable: Vec::new(),
        moving: 0,
        backed_up: 0,
        has_others: true,
    };
    assert_eq!(step(&mut drain, 100, &facts).len(), 1);
    facts.has_others = false;
    assert_eq!(step(&mut drain, 200, &facts), []);
    facts.has_others = true;
    assert_eq!(step(&mut drain, 1_900, &facts), []);
    facts.has_others = false;
    assert_eq!(step(&mut drain, 2_300, &facts), []);
    assert_eq!(step(&mut drain, 4_300, &facts).len(), 2, "it is alone");
}

#[test]
fn a_node_that_parks_stops_untold_as_soon_as_the_others_are_known_to_stop() {
    let mut drain = Drain::new(25_000);
    drain.park(25_000);
    let mut facts = Facts {
        matches: vec![match_id(1)],
        has_others: true,
        ..Facts::default()
    };
    drain.trust_view();
    assert_eq!(step(&mut drain, 100, &facts), []);
    facts.has_others = false;
    assert_eq!(step(&mut drain, 200, &facts), []);
    facts.sessions.push(session(1));
    drain.trust_view();
    assert_eq!(step(&mut drain, 300, &facts), [Effect::Stop]);
}

#[test]
fn a_node_that_parks_ends_no_match_and_keeps_time_for_parking() {
    for (deadline_ms, stop_ms) in [(0, 0), (1_000, 500), (5_000, 3_000), (24_000, 16_000), (60_000, 50_000)] {
        let mut drain = Drain::new(deadline_ms);
        drain.park(deadline_ms);
        let facts = Facts {
            matches: vec![match_id(1)],
            has_others: true,
            ..Facts::default()
        };
        assert!((0..stop_ms).all(|now_ms| step(&mut drain, now_ms, &facts).is_empty()));
        assert_eq!(step(&mut drain, stop_ms, &facts), [Effect::Stop]);
    }
}

proptest! {
    /// Drains a node while sessions arrive late or never leave, only some matches end by themselves, and the clock jumps.
    #[test]
    fn nobody_is_closed_untold_and_nothing_outlasts_the_deadline(
        deadline_ms in 0..30_000_u64,
        sessions in prop::collection::vec((0..20_000_u64, any::<bool>()), 0..40),
        matches in prop::collection::vec(0..40_000_u64, 0..10),
        looks in prop::collection::vec(1..1_500_u64, 60..200),
        has_others in any::<bool>(),
    ) {
        let mut drain = Drain::new(deadline_ms);
        let (mut notified, mut closed, mut ended) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
        let (mut now_ms, mut stopped) = (0, None);
        for look in looks {
            let here = (0..).zip(&sessions).map(|(no, session)| (self::session(no), session));
            let playing = (0..).zip(&matches).map(|(no, ends_ms)| (match_id(no), ends_ms));
            let facts = Facts {
                // Some sessions stay until the node is gone.
                sessions: here
                    .filter(|(id, (came_ms, is_stubborn))| *came_ms <= now_ms && (*is_stubborn || !closed.contains(id)))
                    .map(|(id, _)| id)
                    .collect(),
                matches: playing
                    .filter(|(id, ends_ms)| now_ms < **ends_ms && !ended.contains(id))
                    .map(|(id, _)| id)
                    .collect(),
                has_others,
                ..Facts::default()
            };
            for effect in step(&mut drain, now_ms, &facts) {
                prop_assert!(stopped.is_none());
                match effect {
                    Effect::Notify { session, within_ms } => {
                        prop_assert!(now_ms + within_ms <= deadline_ms.max(now_ms));
                        prop_assert_eq!(notified.insert(session, now_ms + within_ms), None, "told twice");
                    }
                    Effect::Close { session } => {
                        prop_assert!(notified.contains_key(&session), "closed untold");
                        prop_assert!(!has_others || now_ms >= notified[&session].min(deadline_ms), "closed before its time");
                        closed.insert(session);
                    }
                    Effect::End { match_id } => {
                        prop_assert!(!has_others || now_ms + 2 * END_NOTICE_MS >= deadline_ms, "ended early");
                        ended.insert(match_id);
                    }
                    Effect::Move { .. } => prop_assert!(false, "there is nothing to move"),
                    Effect::Stop => {
                        stopped = Some(now_ms);
                        prop_assert!(facts.sessions.is_empty() || now_ms >= deadline_ms);
                    }
                }
            }
            if now_ms >= deadline_ms {
                prop_assert!(stopped.is_some(), "it is late and the node is still here");
            }
            now_ms += look;
        }
    }
}
