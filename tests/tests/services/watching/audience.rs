//! Tests the size, the traffic and the limits of an audience (the watchers of a match who have no seat).

use std::time::Instant;

use futures_util::future::join_all;
use rookery_protocol::client::Tree;
use rookery_tests::harness::placed::metric_becomes;
use rookery_tests::harness::{Account, Encoding, Frame, Socket, TestCluster, eventually};
use serde_json::json;

use super::film::{Film, number};
use super::parlour::{Edition, Person, Room, any_seat, builder, publish};

#[tokio::test(flavor = "multi_thread")]
async fn an_audience_is_counted_and_bounded_and_disturbs_nobody() {
    let cluster = builder(2)
        .set("limits.matches_per_session", 2)
        .set("limits.match_failures", 1)
        .start()
        .await;
    publish(&cluster, Edition::Stateless).await;
    tokio::join!(
        Box::pin(a_silent_match_sends_only_the_count(&cluster)),
        Box::pin(a_module_without_state_is_shown_in_both_encodings(&cluster)),
        Box::pin(a_watcher_who_does_not_read_skips_clips(&cluster)),
        Box::pin(a_player_who_may_come_back_gets_no_other_view(&cluster)),
        Box::pin(a_failure_ends_the_view_and_gives_nothing_away(&cluster)),
        Box::pin(a_session_watches_only_so_many(&cluster)),
    );
    for node in 0..2 {
        metric_becomes(&cluster, node, "rookery_watchers", 0.0).await;
    }
}

async fn a_silent_match_sends_only_the_count(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({})).await;
    let mut ana = Person::seated(cluster, 0, &room, "player").await;
    assert_eq!(ana.count_watchers(&room).await, 0);
    let mut first = Person::watching(cluster, 1, &room, 0).await;
    first.sees_round(ana.play(&room, "deal").await).await;
    let (played, watched, since) = (ana.heard.len(), first.heard.len(), Instant::now());
    let mut others = Vec::new();
    for index in 0..20 {
        others.push(Person::watching(cluster, index % 2, &room, 0).await);
    }
    first.hears("the count", |clip| clip["watchers"] == 21).await;
    let clips = &first.heard[watched..];
    let mut film = Film::default();
    clips.iter().for_each(|clip| film.add_clip(clip));
    // On a busy machine the owner may seem to be gone for a moment.
    assert_eq!(film.cues.len(), film.count("match.waiting") + film.count("match.ack"));
    assert!(clips.len() as u64 <= 2 + since.elapsed().as_secs(), "{clips:?}");
    ana.catch_up().await;
    assert!(ana.heard[played..].iter().all(|push| push["type"] == "match.ack"));
    eventually("all are counted", async || ana.count_watchers(&room).await == 21).await;

    others.truncate(1);
    first.must("watch.leave", &room.link, json!({})).await;
    let watched = first.heard.len();
    eventually("one is left", async || ana.count_watchers(&room).await == 1).await;
    first.catch_up().await;
    assert_eq!(first.heard.get(watched), None);
}

async fn a_module_without_state_is_shown_in_both_encodings(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({})).await;
    let mut ana = Person::seated(cluster, 0, &room, "player").await;
    ana.play(&room, "deal").await;
    let (earlier, mut viewers) = (ana.film.messages().count(), Vec::new());
    for encoding in [Encoding::Json, Encoding::MsgPack] {
        let account = Account::guest(cluster.node(1).client_address()).await;
        let mut viewer = Person::of(cluster, 1, encoding, account).await;
        viewer.must("watch.join", &room.link, any_seat(1)).await;
        viewer
            .sees("the values", |film| film.last().values == ana.film.last().values)
            .await;
        viewers.push(viewer);
    }
    ana.play(&room, "deal").await;
    ana.play(&room, "finish").await;
    for mut viewer in viewers {
        viewer.sees_push("match.ended").await;
        let end = number(&viewer.open_until(&room, ana.film.end()).await["end"]);
        for (film, missed) in [(&viewer.replay(&room, 1, &[0, end]).await, 0), (&viewer.film, earlier)] {
            assert_eq!(
                Vec::from_iter(film.messages()),
                Vec::from_iter(ana.film.messages().skip(missed))
            );
            assert_eq!((film.last().state, film.last().values), (None, ana.film.last().values));
            assert!(
                film.pushes("match.joined")
                    .all(|(_, joined)| joined["synced"].is_null())
            );
        }
    }
}

async fn a_watcher_who_does_not_read_skips_clips(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({})).await;
    let mut ana = Person::seated(cluster, 0, &room, "player").await;
    let mut reader = Person::watching(cluster, 1, &room, 0).await;
    let address = cluster.node(1).client_address();
    let open = json!({"type": "session.open", "id": 1, "token": Account::guest(address).await.access_token});
    let mut socket = Socket::connect(address, Encoding::MsgPack).await;
    for request in [open, json!({"type": "watch.join", "id": 2, "match": room.link})] {
        let tree: Tree = serde_json::from_value(request).unwrap();
        socket.send(tree.write(Encoding::MsgPack)).await.unwrap();
        socket.next().await;
    }
    let (mut shouts, mut is_skipped) = (0, false);
    while !is_skipped {
        is_skipped = cluster.ops(1).metric("rookery_watch_skips_total").await >= Some(1.0);
        reader.sees_round(ana.play(&room, "shout").await).await;
        shouts += 4;
        assert!(shouts < 2_000, "100 MB wait for one watcher");
    }
    assert_eq!(
        (reader.film.count("match.joined"), reader.film.messages().count()),
        (1, shouts)
    );

    let (round, mut film) = (ana.play(&room, "count").await, Film::default());
    while film.time_of(round).is_none() {
        let frame = socket.next().await;
        let Frame::Binary(frame) = frame else {
            panic!("{frame:?}")
        };
        let Ok(Tree::Map(fields)) = Tree::read(Encoding::MsgPack, &frame) else {
            panic!("{frame:?}")
        };
        match fields.get("data") {
            Some(Tree::Bytes(cues)) => film.add_cues(cues),
            _ => panic!("no bytes in {fields:?}"),
        }
    }
    assert!(film.count("match.joined") > 1 && film.messages().count() < shouts);
}

async fn a_player_who_may_come_back_gets_no_other_view(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({})).await;
    let mut ana = Person::seated(cluster, 0, &room, "player").await;
    let account = Person::seated(cluster, 1, &room, "player").await.account;
    ana.hears("his seat is freed", |push| push["data"]["left"] == 2).await;
    let mut ben = Person::of(cluster, 1, Encoding::Json, account).await;
    for seat in [0, 1] {
        ben.is_refused("watch.join", &room.link, any_seat(seat), "forbidden")
            .await;
    }
}

async fn a_failure_ends_the_view_and_gives_nothing_away(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({})).await;
    let mut ana = Person::seated(cluster, 0, &room, "player").await;
    let mut eve = Person::watching(cluster, 1, &room, 0).await;
    ana.send(&room, "fail").await;
    eve.sees_push("match.failed").await;
    let end = number(&eve.open_ended(&room).await["end"]);
    for film in [&eve.replay(&room, 0, &[0, end]).await, &eve.film] {
        assert_eq!((film.count("match.failed"), film.leaks(0)), (1, vec![]));
    }
    eve.is_refused("watch.join", &room.link, json!({}), "match.closed")
        .await;
    eve.was_never_told_of(&room);
}

async fn a_session_watches_only_so_many(cluster: &TestCluster) {
    let (mut eve, mut links) = (Person::new(cluster, 1).await, Vec::new());
    for _ in 0..3 {
        links.push(Room::open(cluster, 0, json!({})).await.link);
    }
    for index in [0, 1, 1] {
        eve.must("watch.join", &links[index], json!({})).await;
    }
    eve.is_refused("watch.join", &links[2], json!({}), "match.too_many")
        .await;
    eve.must("watch.leave", &links[0], json!({})).await;
    eve.must("watch.join", &links[2], json!({})).await;

    // A match that is over frees its place.
    eve.must("watch.leave", &links[1], json!({})).await;
    let room = Room::open(cluster, 0, json!({})).await;
    eve.must("watch.join", &room.link, json!({})).await;
    cluster
        .ops(0)
        .post(&format!("/v1/matches/{}/end", room.id), json!({}))
        .await;
    eve.sees_push("match.ended").await;
    eventually("there is room", async || {
        eve.ask("watch.join", &links[0], json!({})).await["type"] != "error"
    })
    .await;

    let hasty = cluster.node(1).guest(Encoding::Json).await;
    let joins = links.iter().map(|link| hasty.ask("watch.join", json!({"match": link})));
    assert_eq!(join_all(joins).await.iter().flatten().count(), 2);
}
