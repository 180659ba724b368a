//! Tests who gets a seat: the `join` gate that runs first, and what a player receives when the match's `join` refuses them.

use std::sync::atomic::Ordering;

use futures_util::stream::{FuturesUnordered, StreamExt};
use rookery_tests::harness::placed::{create_on, metric_becomes, move_to, output, pushed_so_far, seated};
use rookery_tests::harness::{Account, DOOR, Encoding, eventually, until};

use super::shares::Studio;
use super::*;

const CLUB: &str = r#"
export const gates = {
  async join(ctx, { match, label, role, data }) {
    if (data === "wait") await ctx.http("studio", {});
    if (await ctx.counter(ctx.player.id, "barred")) throw new Refusal("barred");
    if (data === "throw") throw new Error("a fault");
    if (data === "no") return false;
    if (data === "as it is") return;
    if (data?.forged) return { data: undefined };
    return { data: { match, label, role, given: data, version: 1 } };
  },
};
export default class {
  static manifest = { name: "club", maxPlayers: 8, maxSpectators: 8 };
  start(ctx) { ctx.setLabel({ mode: "blitz" }); }
  join(ctx, { seat }, data) { ctx.send(seat, { came: data ?? "nothing" }); }
  message(ctx, seat, to) { ctx.mail.transfer(1, seat, to, "by transfer"); }
  signal(ctx, signal) { if (signal.topic === "invitee.absent") ctx.publish("absent", { absent: signal.player_id, why: signal.reason }); }
}"#;

async fn join(player: &Client, id: &str, data: Value) -> Result<Value, Refused> {
    player.ask("match.join", json!({"match": id, "ctx": data})).await
}

/// Returns the data that the match's `join` handler has received.
async fn came(player: &Client, id: &str) -> Value {
    output(player, id, |data| !data["came"].is_null()).await["came"].take()
}

#[track_caller]
fn assert_refused(answer: Result<Value, Refused>, reason: &str) {
    let refused = answer.expect_err("there is no seat");
    assert_eq!(
        (&*refused.code, &refused.details["reason"]),
        ("match.refused", &json!(reason))
    );
}

async fn bar(cluster: &TestCluster, player: &Client) {
    let bar = json!({"ops": [{"op": "add", "owner": player.player(), "name": "barred", "amount": 1}]});
    assert_eq!(cluster.ops(0).post("/v1/commits/club", bar).await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn whom_join_refuses_or_kicks_gets_nothing_that_is_meant_for_the_others() {
    let cluster = TestCluster::start(2).await;
    publish_script(&cluster, DOOR).await;
    let id = create_on(&cluster, "door", 0).await;
    // Each gateway has the state and all outputs for one of them.
    let inside = [seated(&cluster, 0, &id).await, seated(&cluster, 1, &id).await];
    let mut joins = 2;
    for (node, inside) in inside.iter().enumerate() {
        for (role, how) in [("player", "refuse"), ("player", "kick"), ("spectator", "kick")] {
            let stranger = cluster.node(node).guest(Encoding::Json).await;
            let answer = stranger
                .ask("match.join", json!({"match": id, "role": role, "ctx": how}))
                .await;
            joins += 1;
            inside.send_unnumbered(&id, json!({})).await;
            output(inside, &id, |data| data["count"] == joins).await;
            let pushes = pushed_so_far(&stranger).await;
            let got: Vec<_> = pushes
                .iter()
                .map(|push| json!([push["type"], push["data"], push["reason"]]))
                .collect();
            if how == "refuse" {
                assert_refused(answer, "not you");
                assert_eq!(got, [] as [Value; 0]);
                continue;
            }
            let expected = [
                json!(["match.data", "for you", null]),
                json!(["match.kicked", null, "not you"]),
            ];
            assert_eq!(got, expected, "{role} on node {node}");
            assert_eq!(answer.unwrap()["players"].as_array().unwrap().len(), 1);
        }
    }

    // The other match kicks a traveller. So does their own, when there is no other one and they come back.
    for to in [create_on(&cluster, "door", 1).await, "nowhere".to_owned()] {
        let traveller = seated(&cluster, 1, &id).await;
        traveller.send_unnumbered(&id, json!({})).await;
        output(&traveller, &id, |data| !data["count"].is_null()).await;
        traveller.send_unnumbered(&id, json!({"to": to})).await;
        let is_news = |push: &Value| {
            push["type"] == "match.kicked" || push["type"] == "match.moved" || push.to_string().contains("secret")
        };
        let push = traveller.push_where("the kick", is_news).await;
        assert_eq!(push["type"], "match.kicked", "{to}: {push}");
    }

    // No `leave` follows a kick in the call that ends the match.
    let last = cluster.node(1).guest(Encoding::Json).await;
    join(&last, &id, json!("finish")).await.unwrap();
    inside[1].push_of("match.ended").await;
    let resume = json!({"token": last.opened()["resume_token"], "matches": {&id: 0}, "last": 1});
    let back = Client::open_with(
        cluster.node(1).client_address(),
        Encoding::Json,
        json!({"resume": resume}),
    )
    .await;
    let pushes = Value::from(pushed_so_far(&back).await).to_string();
    assert!(!pushes.contains("secret"), "{pushes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gate_stands_before_every_new_seat_and_before_no_other() {
    let builder = TestCluster::builder(2)
        .set("limits.control", "1000/s burst 1000")
        .set("worlds.town.zones.square", "club")
        .set("modules.club.create", "clients")
        .set("queues.reserve", "1h")
        .set("queues.duo.module", "club")
        .set("queues.duo.min_players", 2);
    let cluster = builder.set("queues.duo.max_players", 2).start().await;
    publish(&cluster, "club", CLUB).await;
    let address = cluster.node(1).client_address();
    let account = Account::guest(address).await;
    let ana = Client::open(address, Encoding::MsgPack, &account).await;
    let ben = cluster.node(1).guest(Encoding::Json).await;
    bar(&cluster, &ben).await;

    let named = ana
        .create_with(json!({"module": "club", "name": "hall"}))
        .await
        .unwrap();
    move_to(&cluster, &named, 0).await;
    let coded = ben
        .ask("match.create", json!({"module": "club", "code": true}))
        .await
        .unwrap();
    until("the world is online", async || {
        let entered = ben.ask("world.enter", json!({"world": "town"})).await;
        entered.err().filter(|refused| refused.code == "match.refused")
    })
    .await;
    for (kind, fields) in [
        ("match.join", json!({"match": named})),
        ("match.join", json!({"match": "hall"})),
        ("match.join", json!({"match": "town/square"})),
        ("match.join", json!({"match": coded["code"]})),
        ("match.join", json!({"match": named, "role": "spectator"})),
        ("match.join", json!({"match": named, "since": 1})),
        ("match.quick", json!({"module": "club"})),
    ] {
        assert_refused(ben.ask(kind, fields).await, "barred");
    }
    let resume = json!({"token": ben.opened()["resume_token"], "matches": {&named: 1}});
    let ben = Client::open_with(address, Encoding::Json, json!({"resume": resume})).await;
    assert_eq!(cluster.ops(0).match_view(&named).await["players"], 0);

    assert_refused(join(&ana, &named, json!("no")).await, "the game does not allow this");
    assert_eq!(
        join(&ana, &named, json!("throw")).await.unwrap_err().code,
        "unavailable"
    );
    let told = json!({"match": named, "label": {"mode": "blitz"}, "role": "player", "given": [7], "version": 1});
    for (data, expected) in [
        (json!("as it is"), json!("as it is")),
        (json!({"forged": true}), json!("nothing")),
        (json!([7]), told),
    ] {
        let _ = ana.ask("match.leave", json!({"match": named})).await;
        join(&ana, &named, data).await.unwrap();
        assert_eq!(came(&ana, &named).await, expected);
    }
    for (outcome, count) in [("passed", 3.0), ("refused", 9.0), ("failed", 1.0)] {
        let sample = format!("rookery_join_gate_calls_total{{outcome=\"{outcome}\"}}");
        metric_becomes(&cluster, 1, &sample, count).await;
    }

    // A party is matched. The match does not wait for the member whom the gate refuses, and their ticket is used up.
    let party = ana.ask("party.create", json!({})).await.unwrap();
    ben.ask("party.join", json!({"code": party["code"]})).await.unwrap();
    ana.ask("queue.join", json!({"queue": "duo", "party": party["code"]}))
        .await
        .unwrap();
    let matched = ben.push_of("queue.matched").await;
    let formed = matched["match"].as_str().unwrap();
    assert_refused(ben.join(formed).await, "barred");
    ana.join(formed).await.unwrap();
    let absent = output(&ana, formed, |data| !data["absent"].is_null()).await;
    assert_eq!(absent, json!({"absent": ben.player(), "why": "kicked"}));
    eventually("the ticket is gone", async || {
        ben.ask("queue.status", json!({"ticket": matched["ticket"]}))
            .await
            .is_err()
    })
    .await;

    // Who has a seat keeps it on another connection, and can be transferred.
    bar(&cluster, &ana).await;
    let again = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    assert_eq!(again.join(&named).await.unwrap()["rejoined"], true);
    again.send_unnumbered(&named, json!("town/square")).await;
    let moved = again.push_of("match.moved").await;
    assert_eq!(came(&again, moved["to"].as_str().unwrap()).await, "by transfer");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_waits_within_its_players_share_for_the_gate_of_the_version_that_the_match_runs() {
    let studio = Studio::start().await;
    let builder = TestCluster::builder(1)
        .set("limits.requests_per_player", 4)
        .set("endpoints.studio.url", &studio.url)
        .set("endpoints.studio.private", true);
    let cluster = builder.set("endpoints.studio.timeout", "1m").start().await;
    publish(&cluster, "club", CLUB).await;
    let guest = async || cluster.node(0).guest(Encoding::Json).await;
    let (ana, ben) = (guest().await, guest().await);
    let id = ana.create("club").await;
    publish(&cluster, "club", &CLUB.replace("version: 1", "version: 2")).await;
    ana.join(&id).await.unwrap();
    assert_eq!(came(&ana, &id).await["version"], 1);

    let mut joins: FuturesUnordered<_> = (0..6).map(|_| join(&ben, &id, json!("wait"))).collect();
    for _ in 0..2 {
        let refused = joins.next().await.unwrap().unwrap_err();
        assert_eq!(refused.details["setting"], "limits.requests_per_player", "{refused:?}");
    }
    eventually("the gates wait", async || studio.asked.load(Ordering::Relaxed) == 4).await;
    let (status, upgraded) = cluster
        .ops(0)
        .post(&format!("/v1/matches/{id}/upgrade"), json!({}))
        .await;
    assert_eq!(status, 200, "{upgraded}");
    assert_eq!(cluster.ops(0).match_view(&id).await["players"], 1);
    studio.answers.send_replace(true);
    assert!(joins.collect::<Vec<_>>().await.iter().any(Result::is_ok));
    assert_eq!(came(&ben, &id).await["version"], 2);
    // The refusals have not cut the session off from the seat that another of its joins got.
    ben.ask("match.leave", json!({"match": id})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gate_has_binary_data_in_base64_and_its_refusals_keep_no_empty_match_alive() {
    const VAULT: &str = r#"
export const gates = { join: (ctx, { data }) => data !== undefined && { data: atob(data) === "bad" ? 7 : btoa(`${atob(data)}!`) } };
export default class {
  static manifest = { name: "vault", codec: "binary" };
  join(ctx, { seat }, data) { ctx.send(seat, data); }
}"#;
    let cluster = TestCluster::builder(1).set("matches.empty_after", "3s").start().await;
    publish(&cluster, "vault", VAULT).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let quick = async |data: &str| ana.ask("match.quick", json!({"module": "vault", "ctx": data})).await;
    assert_eq!(quick("YmFk").await.unwrap_err().code, "unavailable");
    quick("aGk=").await.unwrap();
    assert_eq!(ana.push_of("match.data").await["data"], "aGkh");

    let id = ana.create("vault").await;
    eventually("the match ends while its creator keeps trying", async || {
        ana.join(&id).await.unwrap_err().code == "match.closed"
    })
    .await;
}
