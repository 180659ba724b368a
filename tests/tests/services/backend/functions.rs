//! Tests function calls: who may make them, which repeated calls are applied only once, and what a failed call leaves behind.

use std::time::Duration;

use rookery_tests::harness::{Account, Encoding};

use super::*;
use rookery_tests::harness::placed::command;

#[tokio::test(flavor = "multi_thread")]
async fn a_call_commits_with_its_answer_and_a_key_counts_once_on_any_node() {
    let cluster = with_bank(TestCluster::builder(2)).await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let here = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    let there = Client::open(cluster.node(1).client_address(), Encoding::Json, &account).await;
    let (id, other) = (here.player(), cluster.node(1).guest(Encoding::Json).await);

    let refused = call(&here, "buy", json!({"key": "early"})).await.unwrap_err();
    assert_eq!(
        (&*refused.code, &refused.details["reason"]),
        ("function.refused", &json!("not enough gold"))
    );
    let added = command(
        &cluster,
        0,
        &format!("counter add bank gold 15 --owner {id} --reason gift"),
    )
    .await;
    assert_eq!(added.trim(), "15");
    assert_eq!(
        call(&there, "buy", json!({"key": "early"})).await.unwrap_err().code,
        "function.refused"
    );
    assert_eq!(
        call(&here, "buy", json!({"key": "k", "fresh": true})).await.unwrap(),
        true
    );
    // The purse no longer pays, and the repeat still gets the first answer. Another player's key is their own.
    assert_eq!(call(&there, "buy", json!({"key": "k"})).await.unwrap(), true);
    assert_eq!(
        call(&other, "buy", json!({"key": "k"})).await.unwrap_err().code,
        "function.refused"
    );

    let first = call(&here, "redeem", json!({"data": "receipt 7"})).await.unwrap();
    let again = async |client| call(client, "redeem", json!({"data": "receipt 7"})).await;
    assert_eq!(again(&there).await.unwrap(), first);
    assert_eq!(again(&other).await.unwrap_err().code, "function.refused");
    let listed = there.ask("counter.list", json!({"module": "bank"})).await.unwrap();
    assert_eq!(listed["counters"], json!({"gold": 105}));
    assert_eq!(counters(&cluster, other.player()).await, json!({}));
    let lines = command(&cluster, 1, &format!("counter ledger bank gold --owner {id}")).await;
    let words: Vec<Vec<&str>> = lines
        .lines()
        .skip(1)
        .map(|line| line.split_whitespace().skip(2).collect())
        .collect();
    let expected = [
        &["+100", "105", "function:bank.redeem", "receipt", "7"][..],
        &["-10", "5", "function:bank.buy", "-"],
        &["+15", "15", "operator", "gift"],
    ];
    assert_eq!(words, expected);

    // Calls of one player run in their order, and none meets a conflict.
    let shifts = futures_util::future::join_all((0..10).map(|_| call(&here, "work", json!({})))).await;
    assert_eq!(
        shifts.into_iter().map(Result::unwrap).collect::<Vec<_>>(),
        Vec::from_iter(1..=10)
    );
    assert_eq!(
        cluster.ops(0).metric("rookery_commits_total{outcome=\"stale\"}").await,
        Some(0.0)
    );

    let hosted = call(&here, "host", json!({"key": "h"})).await.unwrap();
    assert_eq!(call(&there, "host", json!({"key": "h"})).await.unwrap(), hosted);
    other.join(hosted.as_str().unwrap()).await.unwrap();
    let (_, page) = cluster.ops(0).get("/v1/matches").await;
    assert_eq!(
        page["matches"].as_array().unwrap().len(),
        1,
        "a function has no row, and a repeat creates nothing"
    );

    // A version without the function still knows its first answer.
    publish(&cluster, "bank", "export const functions = { other() {} };").await;
    assert_eq!(call(&here, "buy", json!({"key": "k"})).await.unwrap(), true);
    assert_eq!(
        call(&here, "buy", json!({})).await.unwrap_err().code,
        "function.not_found"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_fails_commits_nothing_and_tells_only_the_operator_why() {
    let cluster = with_bank(TestCluster::builder(1)).await;
    let player = cluster.node(0).guest(Encoding::MsgPack).await;
    let digest = cluster.ops(0).get("/v1/modules").await.1["modules"][0]["digest"].take();
    let pinned = format!("bank@{}", digest.as_str().unwrap());
    for (function, fields, code, details) in [
        (
            "throws",
            json!({"key": "k"}),
            "function.failed",
            json!({"kind": "trap"}),
        ),
        ("spins", json!({}), "function.failed", json!({"kind": "time"})),
        (
            "overdraw",
            json!({}),
            "function.refused",
            json!({"reason": "gold would fall below 0"}),
        ),
        ("redeem", json!({"data": "\0"}), "function.failed", Value::Null),
        ("hangs", json!({}), "function.failed", Value::Null),
        (
            "grant",
            json!({"data": {"player": player.player(), "gold": 1}}),
            "function.not_found",
            json!({}),
        ),
        ("constructor", json!({}), "function.not_found", json!({})),
        ("buy", json!({"module": "nobody"}), "module.not_found", json!({})),
        ("work", json!({"module": pinned}), "bad_message", json!({})),
        ("work", json!({"key": "k".repeat(257)}), "bad_message", json!({})),
    ] {
        let refused = call(&player, function, fields).await.unwrap_err();
        assert!(
            refused.code == code && (details.is_null() || refused.details == details),
            "{function}: {refused:?}"
        );
        assert!(!refused.message.contains("secret"));
    }
    assert_eq!(counters(&cluster, player.player()).await, json!({}));

    let (ops, asked) = (cluster.ops(0), json!({"player": player.player(), "data": "r"}));
    let (status, failed) = ops.post("/v1/functions/bank/throws", asked.clone()).await;
    let reason = failed["details"]["reason"].as_str().unwrap();
    assert!(
        status == 500 && reason.contains("a secret of the author") && reason.contains("match.ts:"),
        "{failed}"
    );
    assert_eq!(
        ops.post("/v1/functions/bank/redeem", asked).await.1["log"],
        json!(["info: redeems r"])
    );
    assert_eq!(
        ops.post("/v1/functions/bank/buy", json!({"player": "Ana"})).await.0,
        404
    );
    let answer = command(
        &cluster,
        0,
        &format!("function call bank work --player {}", player.player()),
    )
    .await;
    assert_eq!(answer.trim(), "1");
    assert!(
        command(&cluster, 0, "function list")
            .await
            .lines()
            .any(|line| line.split_whitespace().eq(["bank", "grant", "job"]))
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_call_whose_commit_is_not_answered_counts_once() {
    let mut cluster = with_bank(TestCluster::builder(1).postgres()).await;
    let proxy = cluster.restart_behind_proxy(0, Duration::ZERO).await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    assert_eq!(call(&player, "work", json!({})).await.unwrap(), 1);
    proxy.lose_answer_to_commit_of("function:bank.work");
    assert_eq!(call(&player, "work", json!({})).await.unwrap(), 2);
    assert!(proxy.has_lost_answer());
    assert_eq!(counters(&cluster, player.player()).await, json!({"shifts": 2}));
}
