//! A silent connection, over a network with delays: the session leaves a vanished host soon, and no other.

use std::collections::{BTreeMap, VecDeque};

use rookery_client::machine::{Input, Time};
use serde_json::json;

use super::conversation::{Conversation, changed, held, joined};

const NODES: [&str; 3] = ["http://one.test", "http://two.test", "http://three.test"];
const NEVER: Time = Time::MAX;

struct Network<'a> {
    /// When the answer to a ping arrives that is sent now.
    pong: &'a dyn Fn(Time) -> Time,
    /// When a socket opens that is begun now.
    opens: &'a dyn Fn(Time, &str) -> Time,
    /// When a timer runs that is due then.
    timer: &'a dyn Fn(Time) -> Time,
}

/// The node of the session is gone, and the others answer.
const VANISHED: Network = Network {
    pong: &|_| NEVER,
    opens: &|now, url| if url == NODES[0] { NEVER } else { now + 100 },
    timer: &|at| at,
};

#[derive(Debug, Default, PartialEq, Eq)]
struct Played {
    left_after: Option<Time>,
    pings: usize,
    probes: usize,
}

impl Played {
    fn left_within(&self, ms: Time) -> bool {
        self.left_after.is_some_and(|after| after <= ms)
    }
}

fn idle() -> Conversation {
    let mut talk = Conversation::new(&NODES[..1]);
    talk.open(json!({"nodes": NODES}));
    talk
}

fn seated() -> Conversation {
    let mut talk = idle();
    talk.ask(json!({"type": "match.join", "match": "m"}));
    talk.answer("match.join", joined(json!({})));
    talk
}

/// Plays for so long, or until the session leaves its socket. Of what is due at one moment, the old socket's comes last.
fn play(talk: &mut Conversation, ms: Time, network: &Network) -> Played {
    let (since, mut played) = (talk.now, Played::default());
    let (mut pongs, mut opening) = (VecDeque::new(), BTreeMap::new());
    while talk.last_heard() != "retrying" {
        for _ in talk.said.drain(..).filter(|said| said["type"] == "session.ping") {
            played.pings += 1;
            pongs.push_back((network.pong)(talk.now).max(pongs.back().copied().unwrap_or(0)));
        }
        opening.retain(|url, _| talk.session.probes().contains(url));
        for url in talk.session.probes() {
            opening.entry(url.clone()).or_insert_with(|| {
                played.probes += 1;
                (network.opens)(talk.now, url)
            });
        }
        let wake_at = (network.timer)(talk.session.next_wake().expect("an open session has a timer"));
        let first = opening.iter().map(|(url, at)| (*at, url.clone())).min();
        let (opens_at, url) = first.unwrap_or((NEVER, String::new()));
        let pong_at = pongs.front().copied().unwrap_or(NEVER);
        talk.now = talk.now.max(wake_at.min(opens_at).min(pong_at));
        if talk.now > since + ms {
            return played;
        } else if talk.now >= wake_at {
            talk.step(Input::Wake);
        } else if talk.now >= opens_at {
            opening.insert(url.clone(), NEVER);
            talk.step(Input::Reached { url });
        } else {
            pongs.pop_front();
            talk.push(json!({"type": "session.pong", "id": 0, "now": 0}));
        }
    }
    played.left_after = Some(talk.now - since);
    played
}

#[test]
fn a_seated_player_leaves_a_vanished_host_within_4_s_and_within_3_s_of_an_input() {
    let mut quiet = seated();
    assert!(play(&mut quiet, 20_000, &VANISHED).left_within(4000));
    assert_ne!(quiet.url, NODES[0]);
    assert!(quiet.session.probes().is_empty());
    let mut busy = seated();
    busy.send("a");
    assert!(play(&mut busy, 20_000, &VANISHED).left_within(3000));
}

#[test]
fn the_session_goes_where_a_socket_opened_also_if_that_is_the_load_balancer_or_the_last_of_the_nodes() {
    for alive in NODES {
        let mut talk = seated();
        let opens = &|now, url: &str| if url == alive { now + 100 } else { NEVER };
        let played = play(&mut talk, 20_000, &Network { opens, ..VANISHED });
        assert!(played.left_within(5500), "{alive}: {played:?}");
        assert_eq!(talk.url, alive);
    }
}

#[test]
fn a_session_without_a_seat_pings_every_5_s_and_leaves_a_vanished_host_within_7_s() {
    let mut talk = idle();
    let pong = &|now| now;
    let healthy = play(&mut talk, 60_000, &Network { pong, ..VANISHED });
    assert_eq!((healthy.left_after, healthy.pings, healthy.probes), (None, 12, 0));
    assert!(play(&mut talk, 20_000, &VANISHED).left_within(7000));
}

#[test]
fn a_slow_link_keeps_its_connection_and_soon_opens_no_more_probes() {
    for trip in [600, 1500, 3000, 6000] {
        let slow = Network {
            pong: &|now| now + trip,
            opens: &|now, _| now + 2 * trip,
            ..VANISHED
        };
        let played = play(&mut seated(), 600_000, &slow);
        assert!(
            played.left_after.is_none() && played.probes <= 3,
            "{trip} ms: {played:?}"
        );
    }
}

#[test]
fn a_network_that_stalls_or_a_process_that_pauses_keeps_its_connection_whenever_it_begins() {
    for from in (1000..9000).step_by(37) {
        for (ms, stops_timers) in [(7000, false), (300_000, true)] {
            let after = |at: Time| if (from..from + ms).contains(&at) { from + ms } else { at };
            let network = Network {
                pong: &|now| after(now + 50),
                opens: &|now, _| after(now + 100),
                timer: &|at| if stops_timers { after(at) } else { at },
            };
            let played = play(&mut seated(), ms + 60_000, &network);
            assert_eq!(played.left_after, None, "{ms} ms from {from}");
        }
    }
}

#[test]
fn a_session_whose_timers_are_throttled_keeps_its_connection() {
    for every in [1000, 60_000] {
        let throttled = Network {
            pong: &|now| now + 300,
            opens: &|now, _| now + 600,
            timer: &|at| at.next_multiple_of(every),
        };
        let played = play(&mut seated(), 3_600_000, &throttled);
        assert_eq!((played.left_after, played.probes), (None, 0));
    }
}

#[test]
fn a_frame_that_takes_8_s_on_every_connection_arrives_after_two_moves() {
    let mut talk = seated();
    let moves = (0..9).find(|_| {
        let arrives_at = talk.now + 8000;
        let network = Network {
            pong: &|now| now.max(arrives_at),
            opens: &|now, _| now + 100,
            ..VANISHED
        };
        let has_left = play(&mut talk, 20_000, &network).left_after.is_some();
        if has_left {
            talk.open(changed(held(10, 0), json!({"nodes": NODES})));
        }
        !has_left
    });
    assert!(moves.is_some_and(|moves| moves <= 2), "{moves:?} moves");
}
