//! Tests malicious match logic on real nodes. Each abusive call is rolled back and the match continues, until it has failed too often. Each
//! failure is counted and kept for the author, and other matches are unaffected.

use std::sync::OnceLock;
use std::time::Duration;

use rookery_features::scaled;
use rookery_tests::harness::{Account, Client, Encoding, TestCluster, eventually, hostile};
use serde_json::json;
use tokio::time::Instant;

use super::wire::others_are_served;

/// Each abuse that the guest commits, with the failure reasons that are accepted for it. The first reason is the intended one. Time may run
/// out before a counted limit is reached: an unoptimised host takes longer for 10,000 calls than a guest's budget.
const DEEDS: [(&str, &[&str]); 9] = [
    ("loop", &["time"]),
    ("grow", &["memory", "time"]),
    ("recurse", &["trap", "time"]),
    ("overflow", &["trap", "time"]),
    ("flood", &["host_calls", "time"]),
    ("logflood", &["log_lines", "time"]),
    ("huge", &["bytes", "time"]),
    ("trap", &["trap", "time"]),
    ("bad_json", &["bad_output"]),
];

/// The guest calls in which each abuse is tried. `receive` is left to the runtime's own tests.
const CALLS: [&str; 9] = [
    "start", "join", "leave", "message", "tick", "timer", "resync", "signal", "answer",
];

/// The most rounds of measurement for one abuse. A round compares a period with the abuse to a quiet period.
const ROUNDS_MAX: usize = 20;

/// The number of failed calls within a minute at which a match fails permanently (`Limits::traps_max`).
const TRAPS_MAX: u64 = 50;

#[tokio::test(flavor = "multi_thread")]
async fn an_input_on_which_the_match_logic_fails_is_answered_so_and_everybody_plays_on() {
    let cluster = TestCluster::start(2).await;
    cluster.ops(0).publish(hostile()).await;
    for encoding in [Encoding::Json, Encoding::MsgPack] {
        let (ana, ben) = (
            cluster.node(0).guest(encoding).await,
            cluster.node(1).guest(encoding).await,
        );
        for (before, n) in [(0, json!(null)), (1, json!(2))] {
            let target = ana.create("hostile").await;
            ana.join(&target).await.unwrap();
            ben.join(&target).await.unwrap();
            let say = async |client: &Client, n: u64| {
                client.send(&target, n, json!({"n": n})).await;
                assert_eq!(client.push_of("match.data").await["data"], json!({"n": n}));
            };
            for n in 1..=before {
                say(&ana, n).await;
            }
            let input = json!({"match": target, "n": n, "data": {"do": "trap"}});
            let refused = ana.ask("match.send", input).await.unwrap_err();
            assert_eq!(
                (refused.code.as_str(), &refused.details),
                ("match.input_failed", &json!({"reason": "trap"})),
                "n: {n}"
            );
            // It used up its number, and nobody else heard of it.
            say(&ana, n.as_u64().unwrap_or(0) + 1).await;
            say(&ben, 1).await;
            let view = cluster.ops(1).match_view(&target).await;
            assert_eq!(view["status"], "running", "{view}");
            let failure = &view["failures"][0];
            assert_eq!(
                (
                    &failure["call"],
                    &failure["kind"],
                    &failure["undone"],
                    &failure["digest"]
                ),
                (&json!("message"), &json!("trap"), &json!(true), &view["digest"]),
                "{view}"
            );
            let (input, backtrace) = (failure["input"].as_str(), failure["backtrace"].as_array());
            assert!(input.is_some_and(|input| input.contains("trap")), "{view}");
            assert!(backtrace.is_some_and(|lines| !lines.is_empty()), "{view}");
        }
    }
    let ops = cluster.ops(0);
    assert_eq!(ops.metric("rookery_matches_failed_total").await, Some(0.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_fails_again_and_again_fails_for_good() {
    let cluster = TestCluster::start(1).await;
    cluster.ops(0).publish(hostile()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let target = ana.create("hostile").await;
    ana.join(&target).await.unwrap();
    let input = |n: u64| json!({"match": target, "n": n, "data": {"do": "trap"}});
    for n in 1..TRAPS_MAX {
        let refused = ana.ask("match.send", input(n)).await.unwrap_err();
        assert_eq!(refused.code, "match.input_failed", "{n}");
    }
    assert_eq!(cluster.ops(0).match_view(&target).await["status"], "running");
    let refused = ana.ask("match.send", input(TRAPS_MAX)).await.unwrap_err();
    assert_eq!(refused.code, "match.input_failed");
    let failed = ana.push_of("match.failed").await;
    assert_eq!((&failed["match"], &failed["reason"]), (&json!(target), &json!("trap")));
}

/// Creates a match, has it commit the abuse `deed` in the guest call `call`, and returns the kind of failure that was recorded.
async fn abuse(cluster: &TestCluster, ana: &Client, account: &Account, deed: &str, call: &str) -> String {
    let what = format!("{deed} in {call}");
    let order = json!({"do": deed, "in": call});
    if call == "start" {
        let refused = ana
            .create_with(json!({"module": "hostile", "params": order}))
            .await
            .expect_err(&what);
        assert_eq!(refused.code, "module.invalid", "{what}: {refused:?}");
        return refused.details["reason"]
            .as_str()
            .expect("the refusal has a reason")
            .to_owned();
    }
    let target = ana.create("hostile").await;
    ana.join(&target).await.unwrap();
    let ben = match call {
        "leave" | "signal" => {
            let ben = Client::open(cluster.node(0).client_address(), Encoding::MsgPack, account).await;
            ben.join(&target).await.unwrap();
            Some(ben)
        }
        _ => None,
    };
    match call {
        // Somebody else sets it off, who must not be faster than the order.
        "join" | "leave" | "signal" | "resync" => {
            let applied = ana
                .ask("match.send", json!({"match": target, "n": 1, "data": order}))
                .await;
            applied.unwrap_or_else(|error| panic!("{what}: {error:?}"));
        }
        _ => ana.send(&target, 1, order).await,
    }
    match (call, ben) {
        ("join", _) => {
            let ben = Client::open(cluster.node(0).client_address(), Encoding::MsgPack, account).await;
            let refused = ben.join(&target).await.expect_err(&what);
            assert_eq!(refused.code, "match.input_failed", "{what}: {refused:?}");
        }
        ("leave", Some(ben)) => {
            ben.ask("match.leave", json!({"match": target}))
                .await
                .unwrap_or_else(|error| panic!("{what}: {error:?}"));
        }
        // The seat is away, which the match is told by a signal.
        ("signal", Some(ben)) => drop(ben),
        ("resync", _) => ana.tell("match.join", json!({"match": target})).await,
        _ => {}
    }
    // Operators find it, whatever became of the match: what misbehaves in every tick ends soon.
    let ops = cluster.ops(0);
    let kept = OnceLock::new();
    eventually(&format!("{what} is kept for the author"), async || {
        let view = ops.match_view(&target).await;
        let kind = view["failures"][0]["kind"].as_str();
        kind.is_some_and(|kind| kept.set(kind.to_owned()).is_ok())
    })
    .await;
    ops.post(&format!("/v1/matches/{target}/end"), json!({})).await;
    kept.into_inner().expect("set when it was seen")
}

/// Tries one abuse in each guest call in turn. Checks that each call fails for one of `reasons`, and is counted.
async fn abuse_every_call(cluster: &TestCluster, (deed, reasons): (&str, &[&str])) {
    let node = cluster.node(0);
    let ana = node.guest(Encoding::Json).await;
    let account = Account::guest(node.client_address()).await;
    let ops = cluster.ops(0);
    for call in CALLS {
        let counted = |text: &str, kind: &str| {
            let sample = format!("rookery_match_traps_total{{kind=\"{kind}\",module=\"hostile\"}} ");
            text.lines()
                .find_map(|line| line.strip_prefix(&sample)?.parse::<f64>().ok())
                .unwrap_or_default()
        };
        let before = ops.metrics().await;
        let reason = abuse(cluster, &ana, &account, deed, call).await;
        assert!(
            reasons.contains(&reason.as_str()),
            "{deed} in {call} failed with {reason}"
        );
        let after = ops.metrics().await;
        let moved = counted(&after, &reason) - counted(&before, &reason);
        assert!(
            moved >= 1.0,
            "{deed} in {call}: traps of kind {reason} were not counted"
        );
    }
}

async fn late_ticks(cluster: &TestCluster) -> f64 {
    let late = cluster
        .ops(0)
        .metric("rookery_match_tick_late_total{module=\"ticker\"}")
        .await;
    late.expect("the module has a match")
}

async fn events(cluster: &TestCluster) -> f64 {
    let events = cluster
        .ops(0)
        .metric("rookery_match_events_total{module=\"ticker\"}")
        .await;
    events.expect("the module has a match")
}

#[tokio::test(flavor = "multi_thread")]
async fn every_abuse_in_every_call_is_cut_off_and_the_matches_beside_it_keep_their_tick() {
    // Enough for a call to give way and go on. With the default budgets each round of `loop` would take five seconds.
    let cluster = TestCluster::builder(1)
        .set("limits.match_cpu", "25ms")
        .set("matches.empty_after", "1h")
        .set("limits.control", "100000/s burst 100000")
        .start()
        .await;
    cluster.publish("echo").await;
    cluster.publish("ticker").await;
    cluster.ops(0).publish(hostile()).await;
    let owner = cluster.node(0).guest(Encoding::Json).await;
    // The matches beside it: 20 ticks a second each.
    let tickers: usize = scaled(20, 200);
    for _ in 0..tickers {
        owner.create("ticker").await;
    }
    // The module is compiled and its code is paged in before anything is measured.
    cluster.node(0).guest(Encoding::Json).await.create("hostile").await;

    // A test machine that is busy with other things makes ticks late all by itself. So quiet and hostile times are compared,
    // in pairs, and one pair of a deed in which hostility cost nothing shows that it does not: a node that a guest can hold up
    // is held up every time. The pairs are short, so that one is found between the hiccups of a busy machine.
    for deed in DEEDS {
        let mut rounds = Vec::new();
        loop {
            let (late_before, events_before) = (late_ticks(&cluster).await, events(&cluster).await);
            let since = Instant::now();
            abuse_every_call(&cluster, deed).await;
            let took = since.elapsed();
            let late_hostile = late_ticks(&cluster).await - late_before;
            let ticked = events(&cluster).await - events_before;

            let late_before = late_ticks(&cluster).await;
            tokio::time::sleep(took).await;
            let late_quiet = late_ticks(&cluster).await - late_before;
            let expected = tickers as f64 * 20.0 * took.as_secs_f64();
            rounds.push((late_hostile, late_quiet, ticked / expected));
            // A busy machine has its own hiccups in either half; each makes up to all of the tickers late at once.
            if late_hostile <= late_quiet && ticked > 0.9 * expected {
                break;
            }
            assert!(
                rounds.len() < ROUNDS_MAX,
                "{}: late beside hostility, late without, share of ticks: {rounds:?}",
                deed.0
            );
        }
        eprintln!("{}: late beside it, late without, share of ticks: {rounds:?}", deed.0);
    }
    assert_eq!(
        cluster
            .ops(0)
            .metric("rookery_matches{module=\"ticker\",role=\"owner\"}")
            .await,
        Some(tickers as f64)
    );
    assert_eq!(cluster.ops(0).get_text("/readyz").await.unwrap().0, 200);
    others_are_served(cluster.node(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_time_enough_each_abuse_is_cut_off_by_the_budget_that_it_aims_at() {
    let cluster = TestCluster::builder(1).set("limits.match_cpu", "2s").start().await;
    cluster.publish("echo").await;
    cluster.ops(0).publish(hostile()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    for (deed, reasons) in DEEDS.iter().filter(|(deed, _)| *deed != "loop") {
        assert_eq!(
            abuse(&cluster, &ana, &account, deed, "message").await,
            reasons[0],
            "{deed}"
        );
    }
    let failed = cluster.ops(0).metric("rookery_matches_failed_total").await;
    assert_eq!(failed, Some(0.0));
    others_are_served(cluster.node(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_matches_that_never_return_at_once_do_not_keep_others_from_playing() {
    let cluster = TestCluster::builder(1)
        .set("limits.control", "100000/s burst 100000")
        .start()
        .await;
    cluster.publish("echo").await;
    cluster.ops(0).publish(hostile()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let echo = ana.create("echo").await;
    ana.join(&echo).await.unwrap();
    let eve = cluster.node(0).guest(Encoding::MsgPack).await;
    let mut targets = Vec::new();
    for _ in 0..scaled(12, 50) {
        let target = eve.create("hostile").await;
        eve.join(&target).await.unwrap();
        targets.push(target);
    }
    let since = Instant::now();
    for target in &targets {
        eve.send(target, 1, json!({"do": "loop"})).await;
    }
    for n in 1..=100 {
        ana.send(&echo, n, json!({"n": n})).await;
        let heard = ana.push_of("match.data").await;
        assert_eq!(heard["data"]["n"], n);
    }
    // They play on themselves.
    for target in &targets {
        eve.send(target, 2, json!({"n": 2})).await;
    }
    for _ in &targets {
        assert_eq!(eve.push_of("match.data").await["data"]["n"], 2);
    }
    // Up to 50 times 10 ms of processor time, and the rest of this machine.
    assert!(
        since.elapsed() < Duration::from_secs(30),
        "it took {:?}",
        since.elapsed()
    );
}
