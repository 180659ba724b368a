//! Tests that a call's answer is final, that a function still completes when other writes keep conflicting with it, and that a player's
//! receipts are bounded.

use std::cell::Cell;

use futures_util::future::join_all;
use rookery_tests::harness::{Account, Encoding, eventually};

use super::*;

const SHOP: &str = r#"export const functions = {
  spend(ctx) { ctx.commit.add(ctx.player.id, "gold", -10); },
  async shaky(ctx) {
    if ((await ctx.counter(ctx.player.id, "gold")) === 0) throw new Error("not yet");
    ctx.commit.add(ctx.player.id, "gold", -1);
  },
  tip(ctx) { ctx.commit.add("jar", "gold", 1); },
  async empty(ctx) {
    const gold = await ctx.counter("jar", "gold");
    for (let turn = 0; turn < 10; turn++) await ctx.storage("nothing").get(`${turn}`);
    ctx.commit.add("jar", "gold", -gold).add(ctx.player.id, "gold", gold).put(null, "rounds", `${gold}`, 1);
  },
  long(ctx) { ctx.commit.add(ctx.player.id, "gold", 1); return "a".repeat(100_000); },
  redeem(ctx, voucher) { ctx.commit.once(voucher).add(ctx.player.id, "gems", 1); },
};"#;

async fn with_shop(builder: Builder) -> TestCluster {
    let cluster = builder.set("limits.control", "100000/s burst 100000").start().await;
    publish(&cluster, "bank", SHOP).await;
    cluster
}

async fn add_gold(cluster: &TestCluster, node: usize, key: &str, owner: &str, amount: i64) -> (u16, Value) {
    let ops = json!([{"op": "add", "owner": owner, "name": "gold", "amount": amount}]);
    let commit = json!({"key": key, "ops": ops});
    cluster.ops(node).post("/v1/commits/bank", commit).await
}

async fn code(player: &Client, function: &str, fields: Value) -> String {
    let answer = call(player, function, fields).await;
    answer.map_or_else(|refused| refused.code, |_| "done".into())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_attempt_on_a_stopped_node_does_not_commit_after_its_repeat_was_refused() {
    let mut cluster = with_shop(TestCluster::builder(2).postgres()).await;
    let [stopped, other] = [0, 1].map(|node| cluster.node(node).client_address());
    let account = Account::guest(stopped).await;
    let first = Client::open(stopped, Encoding::Json, &account).await;
    let second = Client::open(other, Encoding::Json, &account).await;
    for session in [&first, &second] {
        assert_eq!(code(session, "spend", json!({})).await, "function.refused");
    }

    let calls = [("spend", "function.refused"), ("shaky", "function.failed")];
    cluster.node_mut(0).stop();
    let attempts = calls.map(|(function, _)| code(&first, function, json!({"key": "k", "fresh": true})));
    let (late, ()) = tokio::join!(join_all(attempts), async {
        for (function, refusal) in calls {
            assert_eq!(code(&second, function, json!({"key": "k"})).await, refusal);
        }
        assert_eq!(add_gold(&cluster, 1, "gift", first.player(), 100).await.0, 200);
        cluster.node_mut(0).cont();
    });
    assert_eq!(late, calls.map(|(_, refusal)| refusal));
    assert_eq!(ledger(&cluster, first.player()).await, [100]);

    // A connection that was opened after a failure has no earlier attempt.
    eventually("the player tries again", async || {
        let third = Client::open(stopped, Encoding::Json, &account).await;
        code(&third, "shaky", json!({"key": "k"})).await == "done"
    })
    .await;
    assert_eq!(code(&second, "shaky", json!({"key": "k"})).await, "done");
    assert_eq!(ledger(&cluster, first.player()).await, [-1, 100]);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_refused_before_a_function_runs_or_to_an_operator_is_final_too() {
    let cluster = with_shop(TestCluster::builder(1)).await;
    let address = cluster.node(0).client_address();
    let account = Account::guest(address).await;
    let left = Client::open(address, Encoding::Json, &account).await;
    let current = Client::open(address, Encoding::Json, &account).await;

    let later = |key: &str| json!({"module": "later", "key": key});
    for key in ["stale", "again"] {
        assert_eq!(code(&current, "tip", later(key)).await, "module.not_found");
    }
    // The session that the client has left may hold a further attempt, when the client hears of its failure on another one.
    for session in [&left, &current] {
        assert_eq!(code(session, "tip", later("twice")).await, "module.not_found");
    }
    publish(&cluster, "later", SHOP).await;
    for key in ["stale", "twice"] {
        assert_eq!(code(&left, "tip", later(key)).await, "module.not_found", "{key}");
    }
    assert_eq!(code(&current, "tip", later("again")).await, "done");
    for name in ["\0".to_owned(), "a".repeat(5_000)] {
        assert_eq!(code(&current, &name, json!({"key": "k"})).await, "function.not_found");
    }

    let (status, refused) = add_gold(&cluster, 0, "ticket", "ana", -10).await;
    assert_eq!((status, &refused["details"]["error"]), (409, &json!("floor")));
    assert_eq!(add_gold(&cluster, 0, "gift", "ana", 10).await.0, 200);
    let (status, again) = add_gold(&cluster, 0, "ticket", "ana", -10).await;
    assert_eq!((status, &again["details"]), (409, &refused["details"]));
    for repeat in [false, true] {
        assert_eq!(add_gold(&cluster, 0, "ticket", "ana", -3).await.1["repeat"], repeat);
    }
    assert_eq!(ledger(&cluster, "ana").await, [-3, 10]);
}

async fn a_function_gets_through_the_credits_of_another_node(builder: Builder) {
    let cluster = with_shop(builder).await;
    let keeper = cluster.node(0).guest(Encoding::Json).await;
    let tippers = join_all((0..2).map(|_| cluster.node(1).guest(Encoding::Json))).await;
    let (tips, is_done) = (Cell::new(0), Cell::new(false));
    let tipping = join_all(tippers.iter().map(async |tipper| {
        while !is_done.get() {
            call(tipper, "tip", json!({})).await.unwrap();
            tips.set(tips.get() + 1);
        }
    }));
    tokio::join!(tipping, async {
        eventually("tips come", async || tips.get() > 0).await;
        eventually("a call has needed its locks", async || {
            call(&keeper, "empty", json!({})).await.unwrap();
            cluster.ops(0).metric("rookery_function_runs_locked_total").await > Some(0.0)
        })
        .await;
        is_done.set(true);
    });
    let gold = async |owner| counters(&cluster, owner).await["gold"].as_i64().unwrap_or_default();
    assert_eq!(gold("jar").await + gold(keeper.player()).await, tips.get());
}

#[tokio::test(flavor = "multi_thread")]
async fn credits_do_not_starve_a_function_that_reads_the_purse() {
    a_function_gets_through_the_credits_of_another_node(TestCluster::builder(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn credits_do_not_starve_a_function_on_postgres() {
    a_function_gets_through_the_credits_of_another_node(TestCluster::builder(2).postgres()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_with_too_many_receipts_loses_old_answers_and_is_slowed_down_alone() {
    let cluster = with_shop(TestCluster::builder(1).set("backend.receipts_per_player", "1MiB")).await;
    let players = join_all((0..2).map(|_| cluster.node(0).guest(Encoding::Json))).await;
    let (greedy, other) = (&players[0], &players[1]);
    let long = async |key: u32| call(greedy, "long", json!({"key": key.to_string()})).await.unwrap();
    for key in 0..5 {
        assert!(long(key).await.is_string());
    }
    assert!(long(0).await.is_null() && long(4).await.is_string());

    let voucher = |no: u32| json!({"data": format!("{no:0>250}")});
    let mut redeemed = 0;
    let refused = loop {
        match call(greedy, "redeem", voucher(redeemed)).await {
            Ok(_) => redeemed += 1,
            Err(refused) => break refused,
        }
        assert!(redeemed < 100);
    };
    assert_eq!(refused.code, "rate_limited");
    assert!(refused.message.contains("backend.receipts_per_player"));
    assert!(long(4).await.is_string(), "a repeat is still answered");
    assert_eq!(code(other, "redeem", voucher(redeemed)).await, "done");
    let held = counters(&cluster, greedy.player()).await;
    assert_eq!(held, json!({"gold": 5, "gems": redeemed}));
    assert_eq!(cluster.ops(0).metric("rookery_receipts_refused_total").await, Some(1.0));
}
