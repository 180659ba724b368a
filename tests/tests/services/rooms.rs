//! Tests rooms with codes and passwords, and joins by players who already have a seat.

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

#[tokio::test(flavor = "multi_thread")]
async fn a_new_client_finds_the_seat_of_its_player_unless_it_opts_out() {
    let cluster = TestCluster::start(2).await;
    cluster.publish("duel").await;
    let connect = |node| Rookery::connect(format!("http://{}", cluster.node(node).client_address()));
    let (ana, ben) = (
        connect(0).guest("Ana").await.unwrap(),
        connect(0).guest("Ben").await.unwrap(),
    );
    let (first, full) = (
        ana.quick("duel", ()).await.unwrap(),
        ben.quick("duel", ()).await.unwrap(),
    );
    assert_eq!(first.id(), full.id());
    // Until the next match opens, every search tries the full one first.
    let cem = connect(0).guest("Cem").await.unwrap();
    let next = cem.quick("duel", ()).await.unwrap();

    let restarted = connect(1).account(ana.status().account).unwrap();
    let seats = restarted.current().await.unwrap().seats;
    assert_eq!((seats.len(), seats[0].target.to_string()), (1, first.id()));
    let back = restarted.quick("duel", ()).await.unwrap();
    assert_eq!(
        (back.id(), back.seat(), back.rejoined()),
        (first.id(), first.seat(), true)
    );

    let third = connect(0).account(ana.status().account).unwrap();
    let other = third.quick_with("duel", (), json!({"resume": false})).await.unwrap();
    assert_eq!(other.id(), next.id());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_room_is_listed_and_needs_its_password() {
    let cluster = TestCluster::start(1).await;
    cluster.publish("echo").await;
    let url = format!("http://{}", cluster.node(0).client_address());
    let ana = Rookery::connect(url).guest("Ana").await.unwrap();
    let room = ana.create("echo", json!({"password": "sesame"})).await.unwrap();
    for (password, why) in [("", "needed"), ("barley", "wrong")] {
        let refused = ana.join_with(&room, (), json!({"password": password})).await;
        assert_eq!(refused.unwrap_err().details["password"], why);
    }
    let _seat = ana.join_with(&room, (), json!({"password": "sesame"})).await.unwrap();
    let list = async |joinable: bool| ana.watch_matches(json!({"joinable": joinable})).next().await.unwrap();
    assert!(list(true).await[0].locked);
    assert!(list(false).await.is_empty());
}
