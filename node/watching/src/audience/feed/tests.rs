//! Simulates the audience feed from an owner to a gateway, over a network that delays and loses messages.

use bytes::Bytes;
use rand::prelude::*;
use rand_xoshiro::Xoshiro256PlusPlus;
use rookery_protocol::MatchId;
use rookery_protocol::client::PayloadCodec;
use rookery_protocol::peer::MatchHead;
use rookery_protocol::peer::audience::Scene;
use rookery_runtime::matches::broadcast::Broadcast;

use super::*;

fn node(generation: u64) -> NodeLife {
    let name = "a".parse().unwrap();
    NodeLife { name, generation }
}

fn roster() -> Roster {
    let head = MatchHead {
        keeps_seats: false,
        module: "m".into(),
        codec: PayloadCodec::Json,
        tick_hz: 0,
        synced: true,
        public: false,
    };
    Roster {
        head,
        delay_ms: 0,
        label: Vec::new(),
        players: Vec::new(),
        expected: Vec::new(),
        next_seat: 1,
        watchers: 0,
    }
}

fn beat((place, at_ms): (u64, u64), change: Change) -> Beat {
    let changes = vec![change];
    Beat { place, at_ms, changes }
}

fn scene(when: (u64, u64)) -> Beat {
    let scene = Scene {
        head: roster().head,
        players: Vec::new(),
        values: Vec::new(),
        state: None,
    };
    beat(when, Change::Scene(Box::new(scene)))
}

/// Simulates a gateway that starts watching at second 20 of a match whose output stops at second 50. Returns when each scene was shown.
fn watch(seed: u64, delay_ms: u64, loss: f64, take_overs: f64) -> Vec<u64> {
    let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
    let new_owner = || {
        let mut broadcast = Broadcast::default();
        broadcast.set_delay(delay_ms);
        broadcast
    };
    let (mut owner, mut epoch, mut last) = (new_owner(), 1, (1, 0));
    let (mut feed, mut line) = (Feed::new(20_000, node(1), 1), VecDeque::new());
    let (mut shown, mut scenes) = (0, Vec::new());
    for now_ms in (0..70_000).step_by(50) {
        let mut happens = |chance: f64| now_ms < 50_000 && random.random_bool(chance);
        if happens(take_overs) {
            (owner, epoch) = (new_owner(), epoch + 1);
            feed.located(node(epoch), epoch);
        }
        if happens(0.7) {
            last = (last.0 + 1, now_ms);
            if owner.is_on() {
                owner.note(beat(last, Change::Step(Bytes::new())), || scene(last));
            }
        }
        if let Some(asked) = feed.ask(now_ms, 7).filter(|_| !happens(loss)) {
            owner.subscribe(now_ms, &node(0), asked, || scene(last));
        }
        owner.wake(now_ms);
        owner.flush((MatchId::from_u128(1), epoch), roster, |_, frame| {
            line.extend((!happens(loss)).then_some(frame));
        });
        while let Some(frame) = line.pop_front_if(|_| !happens(0.2)) {
            feed.receive(now_ms, &node(frame.epoch), frame);
        }
        while let Some(beat) = feed.release(now_ms) {
            assert!(beat.at_ms + delay_ms <= now_ms, "seed {seed}: ahead of the delay");
            assert!(beat.place > shown, "seed {seed}: shown twice");
            match beat.changes[0] {
                Change::Scene(_) => scenes.push(now_ms),
                _ => assert_eq!(beat.place, shown + 1, "seed {seed}: a silent gap"),
            }
            shown = beat.place;
        }
    }
    assert_eq!(
        (shown, feed.held_bytes, owner.watchers()),
        (last.0, 0, 7),
        "seed {seed}"
    );
    owner.wake(80_000);
    assert_eq!((owner.watchers(), owner.is_on()), (0, delay_ms > 0));
    scenes
}

#[test]
fn beats_come_in_order_and_never_early_through_losses_and_take_overs() {
    let scenes = (0..200).map(|seed| watch(seed, seed % 3 * 6_000, 0.3, 0.003).len());
    assert!(scenes.sum::<usize>() > 400, "views began anew");
}

#[test]
fn the_owners_log_gives_the_first_watcher_a_picture_and_mends_lost_frames() {
    for seed in 0..50 {
        let scenes = watch(seed, seed % 2 * 15_000, 0.02, 0.0);
        assert!(matches!(scenes[..], [20_000..23_000]), "seed {seed}: {scenes:?}");
    }
}

#[test]
fn a_long_log_is_sent_at_a_pace_and_whole() {
    let (mut owner, mut feed) = (Broadcast::default(), Feed::new(0, node(1), 1));
    owner.set_delay(60_000);
    let mut large_at = Vec::new();
    for place in 1..=400 {
        let (now_ms, bytes) = (10 * place, if place <= 100 { 100_000 } else { 1 });
        let step = Change::Step(vec![0; bytes].into());
        owner.note(beat((place, now_ms), step), || scene((place, now_ms)));
        if let Some(asked) = (place == 101).then(|| feed.ask(now_ms, 1)).flatten() {
            owner.subscribe(now_ms, &node(0), asked, || unreachable!());
        }
        owner.flush((MatchId::from_u128(1), 1), roster, |_, frame| {
            let before = feed.held_bytes;
            feed.receive(now_ms, &node(1), frame);
            large_at.extend((feed.held_bytes - before > 100_000).then_some(now_ms));
        });
    }
    assert_eq!((feed.last, feed.held.len(), large_at.len()), (400, 400, 17));
    assert!(large_at.is_sorted_by(|one, next| next - one == 100), "{large_at:?}");
}

#[test]
fn feeds_that_hold_little_do_not_cut_the_share_of_another() {
    assert_eq!(share_of([1 << 20; 512].into_iter()), 64 << 20);
    assert_eq!(share_of([3 << 20; 512].into_iter()), 2 << 20);
}
