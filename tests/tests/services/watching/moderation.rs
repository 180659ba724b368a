//! Tests how a ban and an erasure affect open watch and replay views. These tests run on the cluster of the module `access`.

use rookery_tests::harness::{TestCluster, eventually};
use serde_json::json;

use super::access::{all_of, dealt};
use super::film::number;
use super::parlour::{Person, any_seat};

pub(super) async fn a_ban_ends_a_viewers_session(cluster: &TestCluster) {
    let (room, [mut ana, _ben, mut eve]) = dealt(cluster).await;
    eve.must("watch.join", &room.link, json!({})).await;
    eventually("she is counted", async || ana.count_watchers(&room).await == 1).await;
    let path = format!("/v1/players/{}/ban", eve.account.player);
    assert_eq!(cluster.ops(0).put(&path, r#"{"reason": "spam"}"#).await.0, 200);
    eve.client.closed().await;
    eventually("she is not counted", async || ana.count_watchers(&room).await == 0).await;
}

pub(super) async fn an_erasure_stops_an_open_replay(cluster: &TestCluster) {
    let erase = async |person: &Person| {
        let path = format!("/v1/players/{}", person.account.player);
        eventually("the player is erased", async || {
            cluster.ops(0).delete(&path).await.1["done"] == true
        })
        .await;
    };
    let scene = async |last_act: &str| {
        let (room, [mut ana, ben, mut eve]) = dealt(cluster).await;
        let spectator = Person::seated(cluster, 0, &room, "spectator").await;
        let watcher = Person::watching(cluster, 1, &room, 0).await;
        ana.play(&room, last_act).await;
        erase(&spectator).await;
        erase(&watcher).await;
        let opened = eve.open_until(&room, ana.film.end()).await;
        let film = eve.replay(&room, 1, &[0, number(&opened["end"])]).await;
        let shown = format!("{opened} {:?}", film.cues);
        assert!(shown.contains(&ben.account.player) && !shown.contains(&spectator.account.player));

        erase(&ben).await;
        eventually("the replay stops", async || {
            eve.ask("replay.read", &room.link, all_of(1)).await["code"] == "match.not_found"
        })
        .await;
        eve.is_refused("replay.open", &room.link, any_seat(0), "match.not_found")
            .await;
        eve.was_never_told_of(&room);
    };
    tokio::join!(scene("deal"), scene("finish"));
}
