//! Leaderboards on real nodes: scores that arrive through any node are read alike on all, by clients, modules and operators, across
//! versions of their module.

use std::time::UNIX_EPOCH;

use futures_util::future::join_all;
use rookery_tests::harness::{Builder, Client, Encoding, TestCluster, eventually, rookery_binary};
use serde_json::{Value, json};

use rookery_tests::harness::placed::command;

const DUEL: &str = r#"export default class {
  static manifest = { name: "duel" };
  message(ctx, seat, ms) { ctx.commit("lap").submit("laps", "ghost", ms); ctx.finish(null); }
}
export const leaderboards = { wins: { keep: "sum", initial: 100 }, laps: { order: "low", period: "month" } };
export const functions = {
  score(ctx, [board, score, options]) { ctx.commit.submit(board, ctx.player.id, score, options); },
  async double(ctx) { ctx.commit.submit("wins", "pot", (await ctx.leaderboard("wins").scores(["pot"]))[0]); },
  befriend(ctx, other) { ctx.commit.relate({ kind: "friend", player: ctx.player.id, other }); },
  read: (ctx, [board, view, ...rest]) => ctx.leaderboard(board)[view](...rest).catch((error) => error.code),
};"#;

fn builder(nodes: usize) -> Builder {
    let builder = TestCluster::builder(nodes).set("modules.duel.namespace", "game");
    builder.set("modules.shop.namespace", "game")
}

/// Publishes a script, and returns its digest or the command's error.
async fn publish(cluster: &TestCluster, script: &str) -> Result<String, String> {
    let (file, ops) = (cluster.dir().join("match.ts"), cluster.node(0).ops_address());
    std::fs::write(&file, script).unwrap();
    let mut publish = tokio::process::Command::new(rookery_binary());
    publish.args(["module", "publish", "--json", "--ops", &ops.to_string()]);
    let output = publish.arg(file).output().await.unwrap();
    let published: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let digest = published["digest"].as_str().map(String::from);
    digest.ok_or_else(|| String::from_utf8_lossy(&output.stderr).into())
}

async fn call(player: &Client, function: &str, data: Value) -> Value {
    let call = json!({"module": "duel", "function": function, "data": data});
    player.ask("function.call", call).await.unwrap()["data"].clone()
}

async fn read(player: &Client, view: &str, board: &str, mut fields: Value) -> Result<Value, String> {
    (fields["module"], fields["board"]) = (json!("duel"), json!(board));
    let page = player.ask(&format!("leaderboard.{view}"), fields).await;
    page.map_err(|refused| refused.code)
}

fn column(page: &Value, field: &str) -> Value {
    let entries = page["entries"].as_array().unwrap().iter();
    entries.map(|entry| entry[field].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn every_node_gives_the_same_answer_to_clients_modules_and_operators() {
    let cluster = builder(3).postgres().start().await;
    publish(&cluster, DUEL).await.unwrap();
    let mut players = Vec::new();
    for (node, encoding) in [Encoding::Json, Encoding::MsgPack, Encoding::Json]
        .into_iter()
        .enumerate()
    {
        players.push(cluster.node(node).guest(encoding).await);
    }
    join_all(players.iter().zip(1..).map(async |(player, points)| {
        for _ in 0..2 {
            call(player, "score", json!(["wins", points, {"data": {"by": points}}])).await;
        }
        // Each reads the pot and adds what it has read, so none may act on a stale score.
        call(player, "double", Value::Null).await;
    }))
    .await;
    let ids: Vec<&str> = players.iter().map(Client::player).collect();
    let (status, expected) = cluster.ops(1).get("/v1/leaderboards/game/wins").await;
    assert_eq!((status, column(&expected, "score")), (200, json!([800, 106, 104, 102])));
    assert_eq!(column(&expected, "owner"), json!(["pot", ids[2], ids[1], ids[0]]));
    assert_eq!(expected["entries"][1]["data"], json!({"by": 3}));
    assert!(expected["entries"][1]["name"].is_string() && expected["entries"][0]["name"].is_null());
    for (node, player) in players.iter().enumerate() {
        let first = read(player, "top", "wins", json!({"limit": 3})).await.unwrap();
        assert_eq!(
            first["entries"].as_array().unwrap(),
            &expected["entries"].as_array().unwrap()[..3]
        );
        let rest = read(
            &players[(node + 1) % 3],
            "top",
            "wins",
            json!({"cursor": first["cursor"]}),
        );
        assert_eq!(rest.await.unwrap()["entries"], json!([expected["entries"][3]]));
        let own = read(player, "around", "wins", json!({"limit": 1})).await.unwrap();
        assert_eq!(own["entries"], json!([expected["entries"][3 - node]]));
        assert_eq!(call(player, "read", json!(["wins", "top"])).await, expected);
    }

    let ana = &players[0];
    call(ana, "befriend", json!(ids[2])).await;
    let friends = read(ana, "friends", "wins", json!({})).await.unwrap();
    assert_eq!(
        (column(&friends, "score"), column(&friends, "rank")),
        (json!([106, 102]), json!([1, 2]))
    );
    for asked in [
        json!(["wins", "friendsOf", ids[2]]),
        json!(["wins", "among", [ids[0], "nobody", ids[2]]]),
    ] {
        assert_eq!(call(ana, "read", asked).await["entries"], friends["entries"]);
    }
    for (board, fields, code) in [
        ("losses", json!({}), "leaderboard.not_found"),
        ("wins", json!({"period": -1}), "bad_message"),
        ("laps", json!({"period": i64::MIN}), "bad_message"),
        ("wins", json!({"limit": 101}), "bad_message"),
        ("wins", json!({"cursor": "next"}), "bad_message"),
        ("wins", json!({"bucket": "\0"}), "bad_message"),
    ] {
        assert_eq!(read(ana, "top", board, fields).await, Err(code.into()));
    }
    assert_eq!(
        call(ana, "read", json!(["wins", "top", {"period": 1}])).await,
        "invalid"
    );
    let reads = cluster
        .ops(0)
        .metric("rookery_leaderboard_reads_total{view=\"friends\"}")
        .await;
    assert_eq!(reads, Some(2.0));
    eventually("a node has folded the changes", async || {
        let folded = (0..3).map(async |node| cluster.ops(node).metric("rookery_leaderboard_changes_total").await);
        join_all(folded).await.into_iter().flatten().sum::<f64>() >= 4.0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_banned_player_holds_no_rank_until_the_ban_is_lifted_or_runs_out() {
    let cluster = builder(1).start().await;
    publish(&cluster, DUEL).await.unwrap();
    let (node, ops) = (cluster.node(0), cluster.ops(0));
    let (ana, cheat) = (node.guest(Encoding::Json).await, node.guest(Encoding::Json).await);
    call(&ana, "score", json!(["wins", 1])).await;
    call(&cheat, "score", json!(["wins", 9_000])).await;
    call(&ana, "befriend", json!(cheat.player())).await;
    let ranks = async || {
        let around = read(&ana, "around", "wins", json!({"limit": 1})).await.unwrap();
        let friends = read(&ana, "friends", "wins", json!({})).await.unwrap();
        let top = call(&ana, "read", json!(["wins", "top"])).await;
        [
            column(&around, "rank"),
            column(&friends, "score"),
            column(&top, "score"),
        ]
    };
    let with_cheat = [json!([2]), json!([9_100, 101]), json!([9_100, 101])];
    assert_eq!(ranks().await, with_cheat);

    let ban = format!("/v1/players/{}/ban", cheat.player());
    assert_eq!(ops.put(&ban, json!({"reason": "cheating"}).to_string()).await.0, 200);
    assert_eq!(ranks().await, [json!([1]), json!([101]), json!([101])]);
    assert_eq!(ops.delete(&ban).await.0, 200);
    assert_eq!(ranks().await, with_cheat);

    // An end that has passed on the way is refused.
    eventually("a short ban is imposed", async || {
        let until = UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 + 1_500;
        let body = json!({"reason": "cheating", "until": until});
        ops.put(&ban, body.to_string()).await.0 == 200
    })
    .await;
    eventually("the ban has run out", async || ranks().await == with_cheat).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn boards_outlive_versions_and_operators_remove_scores_and_boards() {
    let mut cluster = builder(1).start().await;
    let old = format!("duel@{}", publish(&cluster, DUEL).await.unwrap());
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let running = ana.create("duel").await;
    ana.join(&running).await.unwrap();
    for (score, bucket) in [(61, "a/b"), (59, "a/b"), (60, "a/b"), (70, "c")] {
        call(&ana, "score", json!(["laps", score, {"bucket": bucket}])).await;
    }
    let shown = command(&cluster, 0, "leaderboard show game laps --bucket a/b").await;
    assert!(shown.contains(ana.player()) && shown.contains(" 59 "), "{shown}");

    // Another module of the namespace contradicts the board.
    let shop = DUEL.replace("duel", "shop").replace("\"low\"", "\"high\"");
    let refused = publish(&cluster, &shop).await.unwrap_err();
    assert!(refused.contains("rookery leaderboard delete game laps"), "{refused}");

    // The new version has dropped the board, and a match of the old one still submits to it, also after its scores were deleted.
    let dropped = DUEL.replace(r#", laps: { order: "low", period: "month" }"#, "");
    publish(&cluster, &dropped).await.unwrap();
    let removed = command(
        &cluster,
        0,
        &format!("leaderboard remove game laps {} --bucket c", ana.player()),
    )
    .await;
    assert!(removed.starts_with("1 score "), "{removed}");
    let deleted = command(&cluster, 0, "leaderboard delete game laps").await;
    assert!(deleted.starts_with("1 score removed; the board stays"), "{deleted}");
    ana.send(&running, 1, json!(80)).await;
    eventually("the match has ended", async || {
        cluster.ops(0).get("/v1/records").await.1["records"][0]["status"] == "ended"
    })
    .await;
    let (_, listed) = cluster.ops(0).get("/v1/leaderboards").await;
    let laps = json!({
        "namespace": "game", "board": "laps", "keep": "best", "order": "low", "period": "month", "initial": null,
        "scores": 1, "modules": [],
    });
    assert_eq!(
        (&listed["leaderboards"][0], &listed["leaderboards"][1]["modules"]),
        (&laps, &json!(["duel"]))
    );
    assert_eq!(
        cluster.ops(0).delete("/v1/leaderboards/game/laps?period=-1").await.0,
        400
    );
    command(&cluster, 0, &format!("module remove {old}")).await;
    let deleted = cluster.ops(0).delete("/v1/leaderboards/game/laps").await;
    assert_eq!(deleted, (200, json!({"removed": 1, "more": false})));
    assert_eq!(cluster.ops(0).get("/v1/leaderboards/game/laps").await.0, 404);
    let sample = "rookery_leaderboard_scores_removed_total{reason=\"operator\"}";
    assert_eq!(cluster.ops(0).metric(sample).await, Some(3.0));

    // A rollback defines the boards of its version, and so does a node whose configuration has moved the module.
    publish(&cluster, &dropped.replace("100", "200")).await.unwrap();
    command(&cluster, 0, "module rollback duel").await;
    assert_eq!(call(&ana, "read", json!(["wins", "scores", ["x"]])).await, json!([100]));
    cluster.node_mut(0).kill();
    cluster.node_mut(0).next_life().set("modules.duel.namespace", "moved");
    cluster.restart(0).await;
    let listed = command(&cluster, 0, "leaderboard list").await;
    let moved = listed.lines().find(|line| line.starts_with("moved"));
    assert!(moved.is_some_and(|line| line.contains(" 100 ")), "{listed}");
}
