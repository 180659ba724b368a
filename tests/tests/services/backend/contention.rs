//! Tests many concurrent function calls from three nodes that update the same balances.

use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_features::scaled;
use rookery_tests::harness::{Account, Encoding};

use super::*;

/// Calls a function as the client libraries do: with an idempotency key, and with retries while a busy node answers `unavailable`.
async fn patient_call(session: &Client, function: &str, data: Value) -> Result<Value, Refused> {
    let (key, mut repeats) = (rand::random::<u64>().to_string(), 0);
    loop {
        let fields = json!({"data": data, "key": key, "fresh": repeats == 0});
        match call(session, function, fields).await {
            Err(refused) if refused.code == "unavailable" && repeats < 10 => repeats += 1,
            answer => return answer,
        }
    }
}

/// Makes up to 1,000 calls at once, and returns how many succeed. All others must be refused by the function.
async fn purchases(sessions: &[Client], function: &str) -> usize {
    let calls = sessions.iter().cycle().take(scaled(250, 1_000));
    let answers = join_all(calls.map(|session| patient_call(session, function, json!("guild")))).await;
    for refused in answers.iter().filter_map(|answer| answer.as_ref().err()) {
        assert_eq!(refused.details["reason"], "not enough gold", "{refused:?}");
    }
    answers.iter().flatten().count()
}

async fn purses_pay_exactly(builder: Builder) {
    let cluster = with_bank(builder.set("limits.requests_per_player", 1_000)).await;
    let address = |no: usize| cluster.node(no % 3).client_address();
    let players = join_all((0..102).map(|no| cluster.node(no % 3).guest(Encoding::Json))).await;
    grant(&cluster, json!({"player": "guild", "gold": 1_000})).await;
    assert_eq!(purchases(&players, "buyFrom").await, 100);
    assert_eq!(
        (counters(&cluster, "guild").await, ledger(&cluster, "guild").await.len()),
        (json!({"gold": 0}), 101)
    );

    let account = Account::guest(address(0)).await;
    let sessions = join_all((0..66).map(|no| Client::open(address(no), Encoding::Json, &account))).await;
    grant(&cluster, json!({"player": sessions[0].player(), "gold": 1_000})).await;
    assert_eq!(purchases(&sessions, "buy").await, 100);

    let (traders, seed) = (&players[..12], rand::random());
    println!("seed {seed}");
    let mut random = StdRng::seed_from_u64(seed);
    for trader in traders {
        grant(&cluster, json!({"player": trader.player(), "gold": 100, "gems": 100})).await;
    }
    let trades = (0..300).map(|no| {
        let to = &traders[(no + random.random_range(1..12)) % 12];
        let data = json!({"to": to.player(), "amount": random.random_range(1..40)});
        (&traders[no % 12], data)
    });
    let mut of_trader = vec![Vec::new(); 12];
    trades
        .enumerate()
        .for_each(|(no, trade)| of_trader[no % 12].push(trade));
    let traded = join_all(of_trader.into_iter().map(async |trades| {
        let mut done = 0;
        for (trader, data) in trades {
            match patient_call(trader, "trade", data).await {
                Ok(_) => done += 1,
                Err(refused) => assert_eq!(refused.code, "function.refused", "{refused:?}"),
            }
        }
        done
    }));
    // About 270 succeed if the traders take turns, and about 110 if each finishes before the next begins.
    let traded = traded.await.iter().sum::<usize>();
    assert!(traded > 60, "{traded} trades");
    let mut all_gems = 0;
    for trader in traders {
        let gems = call(trader, "gems", json!({})).await.unwrap().as_i64().unwrap();
        let gold: i64 = ledger(&cluster, trader.player()).await.iter().sum();
        assert_eq!(gems + gold, 200, "each gem was traded for one gold");
        all_gems += gems;
    }
    assert_eq!(all_gems, 1_200);
    assert!(cluster.nodes().iter().all(|node| node.log_lines("deadlock").is_empty()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purse_for_100_of_many_purchases_pays_for_100_and_trades_conserve_the_sum() {
    purses_pay_exactly(TestCluster::builder(3)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn purses_pay_exactly_on_postgres() {
    purses_pay_exactly(TestCluster::builder(3).postgres()).await;
}
