//! Tests commits made by matches: awaited, together with the match's end, in a shared namespace, after a restore, and during an upgrade.

use rookery_tests::harness::{Account, Encoding, eventually, until};
use sqlx::{Connection, PgConnection};

use super::*;
use rookery_tests::harness::placed::{command, output};

async fn pay(player: &Client, id: &str, data: Value) -> Value {
    player.send_unnumbered(id, data).await;
    output(player, id, |_| true).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_pays_once_for_a_key_and_a_shop_of_its_namespace_spends_that() {
    let cluster = with_bank(TestCluster::builder(1).set("modules.shop.namespace", "bank")).await;
    // The example of the contract, as it is written there.
    let shop = r#"export const functions = {
      async buy(ctx, item) {
        if ((await ctx.counter(ctx.player.id, "gold")) < 10) throw new Refusal("not enough gold");
        ctx.commit.add(ctx.player.id, "gold", -10); // commits when the function returns, if what it read still holds
        return true;
      },
    };"#;
    publish(&cluster, "shop", shop).await;
    publish(&cluster, "stranger", shop).await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    assert_eq!(
        player.create_with(json!({"module": "shop"})).await.unwrap_err().code,
        "module.invalid"
    );
    let ids = [player.create("bank").await, player.create("bank").await];
    for id in &ids {
        player.join(id).await.unwrap();
    }
    for (id, gold, answer) in [
        (&ids[0], -1, json!({"error": "floor"})),
        (&ids[0], 10, json!({"repeat": false, "gold": 10})),
        (&ids[0], 10, json!({"repeat": true, "gold": 10})),
        (&ids[1], 5, json!({"repeat": false, "gold": 15})),
    ] {
        assert_eq!(pay(&player, id, json!({"key": "round", "gold": gold})).await, answer);
    }
    assert_eq!(
        call(&player, "buy", json!({"module": "stranger"}))
            .await
            .unwrap_err()
            .code,
        "function.refused"
    );
    assert_eq!(call(&player, "buy", json!({"module": "shop"})).await.unwrap(), true);

    // A last commit that is refused does not keep the match from ending. Its players, its record and its log say so.
    for (id, gold) in ids.iter().zip([7, -100]) {
        player
            .send_unnumbered(id, json!({"key": "end", "gold": gold, "finish": true}))
            .await;
        eventually("the end is written", async || {
            cluster.ops(0).match_view(id).await["status"] == "ended"
        })
        .await;
        let (told, marked) = if gold < 0 {
            (json!("refused"), json!("floor"))
        } else {
            Default::default()
        };
        let commits = player.push_of("match.ended").await["commits"].take();
        // On a busy machine the transaction may take longer than players wait for it.
        assert!(commits == told || commits == "unconfirmed", "{commits}");
        assert_eq!(cluster.ops(0).match_view(id).await["record"]["commit_refused"], marked);
    }
    assert_eq!(
        command(&cluster, 0, "records")
            .await
            .matches("commit refused (floor)")
            .count(),
        1
    );
    eventually("the match is counted", async || {
        cluster.ops(0).metric("rookery_last_commits_refused_total").await == Some(1.0)
    })
    .await;
    eventually("it has paid", async || {
        ledger(&cluster, player.player()).await == [7, -10, 5, 10]
    })
    .await;
    let logs = format!("match logs {}", ids[1]);
    eventually("the refusal is logged", async || {
        command(&cluster, 0, &logs)
            .await
            .contains("a commit was refused, floor")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_match_that_is_restored_from_its_save_does_not_pay_twice() {
    let mut cluster = with_bank(TestCluster::builder(1).set("matches.store_every", "1h")).await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let (reward, mut id) = (json!({"key": "reward", "gold": 10}), None);
    for repeat in [false, true] {
        let player = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
        if id.is_none() {
            id = Some(player.create("bank").await);
        }
        let id = id.as_deref().unwrap();
        until("the match plays", async || player.join(id).await.ok()).await;
        player.send_unnumbered(id, reward.clone()).await;
        let answer = json!({"repeat": repeat, "gold": 10});
        player.push_where("the answer", |push| push["data"] == answer).await;
        assert_eq!(ledger(&cluster, player.player()).await, [10]);
        if !repeat {
            cluster.node_mut(0).kill();
            cluster.restart(0).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_upgrade_waits_for_what_a_match_awaits_and_the_end_for_its_commit() {
    let cluster = with_bank(TestCluster::builder(1).postgres()).await;
    let (player, ops) = (cluster.node(0).guest(Encoding::Json).await, cluster.ops(0));
    let id = player.create("bank").await;
    player.join(&id).await.unwrap();
    let next = std::fs::read_to_string(BANK)
        .unwrap()
        .replace("{ repeat, gold:", "{ next: true, repeat, gold:");
    publish(&cluster, "next", &next).await;
    let mut database = PgConnection::connect(cluster.store_url()).await.unwrap();
    let mut run = async |sql: &'static str| sqlx::raw_sql(sql).execute(&mut database).await.map(drop).unwrap();
    let waits = async || ops.metric("rookery_effects_waiting").await == Some(1.0);

    run("begin; lock table ledger").await;
    player.send_unnumbered(&id, json!({"key": "a", "gold": 1})).await;
    eventually("the commit waits", waits).await;
    let path = format!("/v1/matches/{id}/upgrade");
    let (upgraded, ()) = tokio::join!(ops.post(&path, json!({})), async {
        let repeated = async || ops.metric("rookery_effects_repeated_total").await > Some(0.0);
        eventually("the commit has waited for its lock in vain", repeated).await;
        run("commit").await;
    });
    assert_eq!(upgraded.0, 200, "{}", upgraded.1);
    assert_eq!(
        output(&player, &id, |_| true).await,
        json!({"repeat": false, "gold": 1})
    );
    assert_eq!(pay(&player, &id, json!({"key": "b", "gold": 1})).await["next"], true);

    // The end waits for its commit, but not for long.
    run("begin; lock table ledger").await;
    let asked = std::time::Instant::now();
    player
        .send_unnumbered(&id, json!({"key": "end", "gold": 5, "finish": true}))
        .await;
    let ended = player.push_of("match.ended").await;
    assert_eq!(ended["commits"], "unconfirmed");
    assert!(asked.elapsed().as_millis() >= 300, "{:?}", asked.elapsed());
    run("commit").await;
    assert_eq!(player.push_of("match.settled").await["commits"], "written");
    eventually("it has paid", async || {
        ledger(&cluster, player.player()).await == [5, 1, 1]
    })
    .await;
    let together = "select m.xmin = l.xmin from matches m, ledger l where m.ended_at is not null and l.amount = 5";
    let together: bool = sqlx::query_scalar(together).fetch_one(&mut database).await.unwrap();
    assert!(together, "one transaction has written both rows");

    // A client that was away hears it too, and one that was told another result hears that it does not count.
    for (receipt, commits) in [(ended["receipt"].clone(), "written"), (json!(1), "lost")] {
        let resume = json!({"resume": {"token": player.opened()["resume_token"], "unconfirmed": {&id: receipt}}});
        let back = Client::open_with(cluster.node(0).client_address(), Encoding::Json, resume).await;
        assert_eq!(back.push_of("match.settled").await["commits"], commits);
    }
    assert_eq!(ops.metric("rookery_results_lost_total").await, Some(1.0));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_unconfirmed_result_that_a_restored_match_pays_is_not_called_lost() {
    let mut cluster = with_bank(TestCluster::builder(1).postgres()).await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    let id = player.create("bank").await;
    player.join(&id).await.unwrap();
    let mut database = PgConnection::connect(cluster.store_url()).await.unwrap();
    let mut run = async |sql: &'static str| sqlx::raw_sql(sql).execute(&mut database).await.map(drop).unwrap();
    let finish = json!({"key": "end", "gold": 5, "finish": true});
    run("begin; lock table ledger").await;
    player.send_unnumbered(&id, finish.clone()).await;
    let ended = player.push_of("match.ended").await;
    assert_eq!(ended["commits"], "unconfirmed");
    cluster.node_mut(0).kill();
    run("commit").await;

    cluster.restart(0).await;
    let resume = json!({"resume": {"token": player.opened()["resume_token"], "unconfirmed": {&id: ended["receipt"]}}});
    let back = Client::open_with(cluster.node(0).client_address(), Encoding::Json, resume).await;
    eventually("the restored match has paid", async || {
        // Unless its last save has the end, it plays that again.
        if back.join(&id).await.is_ok() {
            back.send_unnumbered(&id, finish.clone()).await;
        }
        ledger(&cluster, player.player()).await == [5]
    })
    .await;
    assert_eq!(back.push_of("match.settled").await["commits"], "written");
    let incarnation = sqlx::query_scalar::<_, i64>("select incarnation from matches");
    assert_eq!(incarnation.fetch_one(&mut database).await.unwrap(), 1);
}
