//! Tests of the presence tracker: which players are online, which status applies, and that a watcher misses no change.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

fn player(number: u128) -> PlayerId {
    PlayerId::from_u128(number)
}

fn session(number: u128) -> SessionId {
    SessionId::from_u128(number)
}

fn game_match(number: u128) -> MatchId {
    MatchId::from_u128(number)
}

fn done(step: impl FnOnce(&mut Vec<Effect>)) -> Vec<Effect> {
    let mut out = Vec::new();
    step(&mut out);
    out
}

fn sighting(attachment: u64, status: Option<&str>, status_at: u64) -> Sighting {
    Sighting {
        attachment,
        fact: PresenceFact {
            status: status.map(str::to_owned),
            status_at,
            ..PresenceFact::default()
        },
    }
}

fn held(effects: &[Effect]) -> &PresenceFact {
    match effects {
        [Effect::Hold { fact, .. }] => fact,
        other => panic!("not one entry: {other:?}"),
    }
}

#[test]
fn a_player_is_let_go_three_seconds_after_the_last_socket_closed() {
    let mut tracker = PresenceTracker::default();
    let ana = player(1);
    done(|out| tracker.opened(ana, session(1), 10, out));
    done(|out| tracker.opened(ana, session(2), 11, out));
    assert_eq!(done(|out| tracker.closed(1_000, ana, session(1), out)), []);
    assert_eq!(tracker.next_wake_ms(), None);
    assert_eq!(done(|out| tracker.closed(2_000, ana, session(2), out)), []);
    assert_eq!(
        (tracker.players(), tracker.next_wake_ms()),
        (0, Some(2_000 + LINGER_MS))
    );
    assert_eq!(done(|out| tracker.wake(1_999 + LINGER_MS, out)), []);
    assert_eq!(
        done(|out| tracker.wake(2_000 + LINGER_MS, out)),
        [Effect::Release { player: ana }]
    );
    assert_eq!(tracker.next_wake_ms(), None);
}

#[test]
fn who_comes_back_in_time_was_never_away_and_keeps_the_status() {
    let mut tracker = PresenceTracker::default();
    let ana = player(1);
    done(|out| tracker.opened(ana, session(1), 10, out));
    done(|out| drop(tracker.set_status(50, ana, Some("fishing".into()), out)));
    done(|out| tracker.closed(1_000, ana, session(1), out));
    let back = done(|out| tracker.opened(ana, session(2), 20, out));
    assert_eq!(held(&back).status.as_deref(), Some("fishing"));
    assert_eq!(done(|out| tracker.wake(10_000, out)), []);
    assert_eq!(tracker.players(), 1);
}

#[test]
fn the_last_match_joined_and_not_left_is_shown() {
    let mut tracker = PresenceTracker::default();
    let ana = player(1);
    done(|out| tracker.opened(ana, session(1), 10, out));
    done(|out| tracker.seated(100, ana, session(1), game_match(1), out));
    let second = done(|out| tracker.seated(200, ana, session(1), game_match(2), out));
    assert_eq!(
        (held(&second).target, held(&second).target_at),
        (Some(game_match(2)), 200)
    );
    // Said again after a resume: no news.
    assert_eq!(done(|out| tracker.seated(300, ana, session(1), game_match(2), out)), []);
    assert_eq!(done(|out| tracker.left(ana, session(1), game_match(1), out)), []);
    done(|out| tracker.seated(400, ana, session(1), game_match(1), out));
    let back = done(|out| tracker.left(ana, session(1), game_match(1), out));
    assert_eq!(held(&back).target, Some(game_match(2)));
    let none = done(|out| tracker.left(ana, session(1), game_match(2), out));
    assert_eq!(held(&none).target, None);
}

#[test]
fn the_last_status_set_anywhere_counts_and_is_kept_everywhere() {
    let here = sighting(1, Some("here"), 100);
    let there = sighting(2, Some("there"), 200);
    assert_eq!(
        PlayerStatus::of(&[here.clone(), there.clone()]).status.as_deref(),
        Some("there")
    );
    assert_eq!(
        PlayerStatus::of(&[there.clone(), here.clone()]).status.as_deref(),
        Some("there")
    );
    assert_eq!(PlayerStatus::of(&[here.clone(), sighting(2, None, 300)]).status, None);
    assert!(!PlayerStatus::of(&[]).online);

    let mut tracker = PresenceTracker::default();
    let ana = player(1);
    done(|out| tracker.opened(ana, session(1), 1, out));
    done(|out| drop(tracker.set_status(100, ana, Some("here".into()), out)));
    let adopted = done(|out| tracker.adopt(ana, &[here.clone(), there.clone()], out));
    assert_eq!(
        (held(&adopted).status.as_deref(), held(&adopted).status_at),
        (Some("there"), 200)
    );
    assert_eq!(done(|out| tracker.adopt(ana, &[here, there], out)), []);
    // A clock that runs behind the other node's: what is set last counts all the same.
    let set = done(|out| drop(tracker.set_status(150, ana, Some("again".into()), out)));
    assert!(held(&set).status_at > 200);
}

#[test]
fn the_match_that_a_player_joined_last_is_shown_whichever_nodes_clock_is_ahead() {
    let (mut ahead, mut behind) = (PresenceTracker::default(), PresenceTracker::default());
    let ana = player(1);
    done(|out| ahead.opened(ana, session(1), 90_000, out));
    let first = done(|out| ahead.seated(90_000, ana, session(1), game_match(1), out));
    let there = Sighting {
        attachment: 90_000,
        fact: held(&first).clone(),
    };
    // The clock of the other node is a minute behind, and it has heard of the first one.
    done(|out| behind.opened(ana, session(2), 30_000, out));
    done(|out| behind.adopt(ana, std::slice::from_ref(&there), out));
    let second = done(|out| behind.seated(30_100, ana, session(2), game_match(2), out));
    let here = Sighting {
        attachment: 30_000,
        fact: held(&second).clone(),
    };
    assert_eq!(PlayerStatus::of(&[there, here]).match_id, Some(game_match(2)));
}

#[test]
fn a_session_may_watch_so_many_and_what_is_too_much_changes_nothing() {
    let mut tracker = PresenceTracker::default();
    let many: BTreeSet<PlayerId> = (1..=4).map(player).collect();
    let mut out = Vec::new();
    assert_eq!(tracker.watch(session(1), &many, 3, &mut out), Err(TooMany { max: 3 }));
    assert_eq!((out.len(), tracker.watches()), (0, 0));
    let three: BTreeSet<PlayerId> = (1..=3).map(player).collect();
    assert_eq!(tracker.watch(session(1), &three, 3, &mut out), Ok(three.clone()));
    assert_eq!(
        tracker.watch(session(1), &three, 3, &mut out),
        Ok(BTreeSet::new()),
        "the same again costs nothing"
    );
    assert_eq!(out.len(), 3);
    assert_eq!(
        tracker.watch(session(2), &many, 4, &mut out).unwrap().len(),
        4,
        "each session has its own limit"
    );
    assert_eq!(out.len(), 4, "one watch a player, however many sessions watch");
    out.clear();
    let rest = tracker.unwatch(session(1), Some(&BTreeSet::from([player(1), player(9)])), &mut out);
    assert_eq!((rest.len(), out.len()), (2, 0));
    assert!(tracker.unwatch(session(2), None, &mut out).is_empty());
    assert_eq!(
        out,
        [
            Effect::Unwatch { player: player(1) },
            Effect::Unwatch { player: player(4) }
        ]
    );
    tracker.closed(0, player(7), session(1), &mut out);
    assert_eq!(tracker.watches(), 0);
}

fn player_status(online: bool, status: Option<&str>) -> PlayerStatus {
    PlayerStatus {
        online,
        status: status.map(str::to_owned),
        match_id: None,
    }
}

#[test]
fn a_session_hears_nothing_before_its_answer_and_everything_after() {
    let mut tracker = PresenceTracker::default();
    let (ana, one) = (player(1), BTreeSet::from([player(1)]));
    done(|out| drop(tracker.watch(session(1), &one, 10, out)));
    assert_eq!(
        done(|out| tracker.update_watched(ana, player_status(true, None), out)),
        []
    );
    let told = done(|out| {
        let told = tracker.answer(session(1), vec![(ana, player_status(true, Some("a")))], out);
        assert_eq!(told, [(ana, player_status(true, Some("a")))]);
    });
    assert_eq!(told, [], "the answer says it already");
    // The second watcher's answer is news to the first.
    done(|out| drop(tracker.watch(session(2), &one, 10, out)));
    let news = done(|out| drop(tracker.answer(session(2), vec![(ana, player_status(true, Some("b")))], out)));
    let push = |sessions: &[u128], player_status| Effect::Push {
        player: ana,
        sessions: sessions.iter().map(|number| session(*number)).collect(),
        player_status,
    };
    assert_eq!(news, [push(&[1], player_status(true, Some("b")))]);
    // Another match is no news; the same again is none either.
    let moved = PlayerStatus {
        match_id: Some(game_match(5)),
        ..player_status(true, Some("b"))
    };
    assert_eq!(done(|out| tracker.update_watched(ana, moved, out)), []);
    assert_eq!(
        done(|out| tracker.update_watched(ana, player_status(false, None), out)),
        [push(&[1, 2], player_status(false, None))]
    );
}

#[test]
fn players_with_a_block_between_them_look_offline_to_each_other_until_it_is_lifted() {
    let mut tracker = PresenceTracker::default();
    let (ana, ben, cid) = (player(1), player(2), player(3));
    let fishing = player_status(true, Some("fishing"));
    let watch = |tracker: &mut PresenceTracker, watcher, number| {
        let mut out = Vec::new();
        tracker.opened(watcher, session(number), 1, &mut out);
        tracker
            .watch(session(number), &BTreeSet::from([ana]), 10, &mut out)
            .unwrap();
        tracker
            .answer(session(number), vec![(ana, fishing.clone())], &mut out)
            .remove(0)
            .1
    };
    let push = |sessions: &[u128], player_status| Effect::Push {
        player: ana,
        sessions: sessions.iter().copied().map(session).collect(),
        player_status,
    };
    assert_eq!(
        [watch(&mut tracker, ben, 2), watch(&mut tracker, cid, 3)],
        [fishing.clone(), fishing.clone()]
    );
    assert_eq!(
        done(|out| tracker.keep_apart(ben, ana, out)),
        [push(&[2], PlayerStatus::default())]
    );
    assert_eq!(done(|out| tracker.set_apart(ben, BTreeSet::from([ana]), out)), []);
    assert_eq!(watch(&mut tracker, ben, 4), PlayerStatus::default());
    let away = player_status(true, Some("away"));
    assert_eq!(
        done(|out| tracker.update_watched(ana, away.clone(), out)),
        [push(&[3], away.clone())]
    );
    assert_eq!(
        done(|out| tracker.set_apart(ben, BTreeSet::new(), out)),
        [push(&[2, 4], away)]
    );
}

proptest! {
    /// For any order of events, the last status that a session was sent for a watched player is the last one that the tracker received.
    #[test]
    fn a_watch_is_one_history(steps in prop::collection::vec((0u8..5, 0u128..3, 0u128..3, 0u8..4), 1..120)) {
        let mut tracker = PresenceTracker::default();
        // What the directory knows, and what each session believes by what it was told.
        let mut known: BTreeMap<PlayerId, PlayerStatus> = BTreeMap::new();
        let mut believes: BTreeMap<(SessionId, PlayerId), PlayerStatus> = BTreeMap::new();
        let mut asked: BTreeSet<(SessionId, PlayerId)> = BTreeSet::new();
        for (kind, who, whom, value) in steps {
            let (who, whom) = (session(who), player(whom));
            let one = BTreeSet::from([whom]);
            let mut out = Vec::new();
            match kind {
                0 => {
                    tracker.watch(who, &one, 10, &mut out).unwrap();
                    asked.insert((who, whom));
                }
                1 if asked.contains(&(who, whom)) => {
                    let now = known.get(&whom).cloned().unwrap_or_default();
                    for (whom, player_status) in tracker.answer(who, vec![(whom, now)], &mut out) {
                        believes.insert((who, whom), player_status);
                    }
                }
                2 => {
                    tracker.unwatch(who, Some(&one), &mut out);
                    asked.remove(&(who, whom));
                    believes.remove(&(who, whom));
                }
                3 => {
                    tracker.closed(0, player(99), who, &mut out);
                    asked.retain(|(session, _)| *session != who);
                    believes.retain(|(session, _), _| *session != who);
                }
                _ => {
                    let now = player_status(value > 0, [None, None, Some("a"), Some("b")][usize::from(value)]);
                    known.insert(whom, now.clone());
                    tracker.update_watched(whom, now, &mut out);
                }
            }
            for effect in out {
                if let Effect::Push { player, sessions, player_status } = effect {
                    for session in sessions {
                        prop_assert!(believes.contains_key(&(session, player)), "told before it was answered");
                        let before = believes.insert((session, player), player_status.clone());
                        prop_assert_ne!(before, Some(player_status.clone()), "told twice");
                    }
                }
            }
            for ((_, player), believed) in &believes {
                prop_assert_eq!(believed, &known.get(player).cloned().unwrap_or_default());
            }
            prop_assert_eq!(tracker.watches(), asked.len());
        }
    }
}
