//! Private rooms by their codes, and joins of players who sit already.

use rookery_client::Rookery;
use rookery_tests::harness::{Encoding, TestCluster, eventually};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn a_room_is_found_by_its_code_on_any_node_until_it_ends() {
    let cluster = TestCluster::start(2).await;
    cluster.publish("echo").await;
    let url = format!("http://{}", cluster.node(0).client_address());
    let ana = Rookery::connect(url).guest("Ana").await.unwrap();
    let room = ana.create_room("echo", json!({})).await.unwrap();
    assert_eq!(room.code.len(), 8, "{room:?}");

    let ben = cluster.node(1).guest(Encoding::MsgPack).await;
    let (front, back) = room.code.split_at(4);
    let lower = room.code.to_lowercase();
    for typed in [
        room.code.clone(),
        lower.clone(),
        format!(" {front} {back} "),
        format!("{front}-{back}"),
    ] {
        assert_eq!(ben.join(&typed).await.unwrap()["match"], room.id, "{typed}");
        ben.ask("match.leave", json!({"match": typed})).await.unwrap();
    }
    assert_eq!(ben.ask("match.list", json!({})).await.unwrap()["matches"], json!([]));
    let both = ben.create_with(json!({"module": "echo", "code": true, "name": "mine"}));
    assert_eq!(both.await.unwrap_err().code, "bad_message");

    cluster
        .ops(0)
        .post(&format!("/v1/matches/{}/end", room.id), json!({}))
        .await;
    let is_free = async || {
        ben.join(&lower)
            .await
            .is_err_and(|refused| refused.code == "match.not_found")
    };
    eventually("the code is free", is_free).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_who_sits_already_is_told_that_the_ctx_was_not_used() {
    let cluster = TestCluster::builder(1)
        .set("worlds.town.zones.square", "village")
        .start()
        .await;
    cluster.publish("echo").await;
    cluster.publish("village").await;
    cluster.publish("duel").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let private = ana
        .create_with(json!({"module": "echo", "private": true}))
        .await
        .unwrap();
    let is_online = async || ana.ask("world.list", json!({})).await.unwrap()["worlds"][0]["online"] == true;
    eventually("the world is online", is_online).await;
    for (kind, fields) in [
        ("match.quick", json!({"module": "duel", "ctx": "red"})),
        ("match.join", json!({"match": private, "ctx": "red"})),
        ("world.enter", json!({"world": "town"})),
    ] {
        let first = ana.ask(kind, fields.clone()).await.unwrap();
        let again = ana.ask(kind, fields).await.unwrap();
        assert_eq!(
            (&first["match"], &first["seat"]),
            (&again["match"], &again["seat"]),
            "{kind}"
        );
        assert_eq!(
            (first.get("rejoined"), &again["rejoined"]),
            (None, &json!(true)),
            "{kind}"
        );
    }
}
