//! Tests that the session stays with a silent host that is only slow, on a simulated network with delays. `clients/transcripts` has the
//! first steps of these runs, and the cases in which a host has vanished.

use std::collections::{BTreeMap, VecDeque};

use rookery_client::machine::{Input, Time};
use serde_json::json;

use super::conversation::{Conversation, joined};

const NODES: [&str; 3] = ["http://one.test", "http://two.test", "http://three.test"];
const NEVER: Time = Time::MAX;

struct Network<'a> {
    /// Maps the time at which a ping is sent to the time at which its answer arrives.
    pong: &'a dyn Fn(Time) -> Time,
    /// Maps the time at which a socket starts connecting to the time at which it opens.
    opens: &'a dyn Fn(Time) -> Time,
    /// Maps the time at which a timer is due to the time at which it really fires.
    timer: &'a dyn Fn(Time) -> Time,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Played {
    left_after: Option<Time>,
    probes: usize,
}

fn seated() -> Conversation {
    let mut talk = Conversation::new(&NODES[..1]);
    talk.open(json!({"nodes": NODES}));
    talk.ask(json!({"type": "match.join", "match": "m"}));
    talk.answer("match.join", joined(json!({})));
    talk
}

/// Runs the session for `ms`, or until it gives up its socket. Among simultaneous events, an answer on the old socket is handled last.
fn play(talk: &mut Conversation, ms: Time, network: &Network) -> Played {
    let (since, mut played) = (talk.now, Played::default());
    let (mut pongs, mut opening) = (VecDeque::new(), BTreeMap::new());
    while talk.last_heard() != "retrying" {
        for _ in talk.said.drain(..).filter(|said| said["type"] == "session.ping") {
            pongs.push_back((network.pong)(talk.now).max(pongs.back().copied().unwrap_or(0)));
        }
        opening.retain(|url, _| talk.session.probes().contains(url));
        for url in talk.session.probes() {
            opening.entry(url.clone()).or_insert_with(|| {
                played.probes += 1;
                (network.opens)(talk.now)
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
fn a_slow_link_keeps_its_connection_and_soon_opens_no_more_probes() {
    for trip in [600, 1500, 3000, 6000] {
        let slow = Network {
            pong: &|now| now + trip,
            opens: &|now| now + 2 * trip,
            timer: &|at| at,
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
                opens: &|now| after(now + 100),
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
            opens: &|now| now + 600,
            timer: &|at| at.next_multiple_of(every),
        };
        let played = play(&mut seated(), 3_600_000, &throttled);
        assert_eq!((played.left_after, played.probes), (None, 0));
    }
}
