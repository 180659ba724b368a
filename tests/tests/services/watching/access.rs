//! Who may watch and replay which view, and what a link gives away. Matches run on the first node, and viewers are on the second.

use rookery_tests::harness::{Client, Encoding, TestCluster, eventually};
use serde_json::{Value, json};

use super::film::number;
use super::moderation;
use super::parlour::{Edition, Person, Room, any_seat, builder, publish};

const OPENINGS: [&str; 2] = ["watch.join", "replay.open"];

#[tokio::test(flavor = "multi_thread")]
async fn a_viewer_gets_only_what_the_gates_and_the_rules_allow() {
    let builder = builder(2).set("modules.echo.record", "all");
    let cluster = builder.set("queues.duel.module", "parlour").start().await;
    publish(&cluster, Edition::First).await;
    cluster.publish("echo").await;
    tokio::join!(
        Box::pin(without_a_gate_nobody_may(&cluster)),
        Box::pin(the_gate_chooses_the_views(&cluster)),
        Box::pin(players_get_only_their_own_seats(&cluster)),
        Box::pin(a_transferred_player_who_has_left_gets_only_their_own_seat(&cluster)),
        Box::pin(an_invited_player_gets_no_other_view(&cluster)),
        Box::pin(a_viewer_who_takes_a_seat_loses_the_other_views(&cluster)),
        Box::pin(a_password_guards_the_views(&cluster)),
        Box::pin(a_link_admits_to_nothing_else(&cluster)),
        Box::pin(a_replay_commits_and_sends_nothing(&cluster)),
        Box::pin(moderation::a_ban_ends_a_viewers_session(&cluster)),
        Box::pin(moderation::an_erasure_stops_an_open_replay(&cluster)),
    );
}

/// Returns the fields of a `replay.read` request for the whole replay of a seat's view.
pub(super) fn all_of(seat: u64) -> Value {
    json!({"seat": seat, "from": 0, "until": 3_600_000})
}

/// A running match with the players of seats 1 and 2, and a stranger who has opened its recording.
pub(super) async fn dealt(cluster: &TestCluster) -> (Room, [Person; 3]) {
    let room = Room::open(cluster, 0, json!({})).await;
    let mut ana = Person::seated(cluster, 0, &room, "player").await;
    let mut ben = Person::seated(cluster, 1, &room, "player").await;
    ana.play(&room, "deal").await;
    ben.play(&room, "deal").await;
    let mut eve = Person::new(cluster, 1).await;
    eve.open_until(&room, ben.film.end() + 1).await;
    (room, [ana, ben, eve])
}

/// Sends a request of this `kind` as the viewer, and returns the arguments that the game's gate reports it was called with.
pub(super) async fn asked(viewer: &mut Person, kind: &str, room: &Room) -> Value {
    let refusal = viewer
        .ask(kind, &room.link, json!({"data": {"describe": room.id}}))
        .await;
    serde_json::from_str(refusal["details"]["reason"].as_str().unwrap_or_default()).unwrap_or(refusal)
}

async fn without_a_gate_nobody_may(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({"module": "echo"})).await;
    let mut ana = Person::seated(cluster, 1, &room, "player").await;
    let mut eve = Person::new(cluster, 1).await;
    for kind in OPENINGS {
        ana.is_refused(kind, &room.id, json!({}), "forbidden").await;
        eve.is_refused(kind, &room.link, any_seat(0), "forbidden").await;
    }
    eve.is_refused("replay.read", &room.link, all_of(0), "match.not_joined")
        .await;
    eve.was_never_told_of(&room);
}

async fn the_gate_chooses_the_views(cluster: &TestCluster) {
    let (room, [mut ana, _ben, mut eve]) = dealt(cluster).await;
    ana.play(&room, "bot").await;
    let spectator = Person::seated(cluster, 0, &room, "spectator").await;
    eve.open_until(&room, spectator.film.end() + 1).await;
    let link = &room.link;
    for kind in OPENINGS {
        let expected = json!({
            "hasId": true, "private": true, "label": {"stakes": "low"}, "running": true, "edition": "First",
            "seats": [[1, "viewer"], [2, "player"], [3, "bot"]],
        });
        assert_eq!(asked(&mut ana, kind, &room).await, expected, "{kind}");
        let mut eve = Person::new(cluster, 1).await;
        for (data, code) in [
            (json!({"answer": false}), "forbidden"),
            (json!({"refuse": "members only"}), "forbidden"),
            (json!({"fail": true}), "unavailable"),
            (json!({"answer": {"seats": "some"}}), "unavailable"),
            (json!({"answer": {"seats": [-1]}}), "unavailable"),
        ] {
            eve.is_refused(kind, link, json!({"data": data}), code).await;
            eve.is_refused("replay.read", link, all_of(0), "match.not_joined").await;
        }
        assert!(eve.heard.iter().all(|frame| frame["type"] == "error"));
        assert!(
            eve.heard
                .iter()
                .any(|frame| frame["details"]["reason"] == "members only")
        );
        eve.was_never_told_of(&room);
    }
    for (data, allowed) in [
        (json!({"answer": {"seats": "all"}}), &[1, 2, 3][..]),
        (json!({"answer": {"seats": [2, spectator.seat]}}), &[2]),
        (json!({"answer": true}), &[]),
        (json!({}), &[]),
    ] {
        let mut eve = Person::new(cluster, 1).await;
        let opened = eve.must("replay.open", link, json!({"data": data})).await;
        assert_eq!(seats_of(&opened), allowed, "{data}");
        for seat in 0..=3 {
            let fields = json!({"seat": seat, "data": data});
            if seat != 0 && !allowed.contains(&seat) {
                eve.is_refused("watch.join", link, fields, "forbidden").await;
                eve.is_refused("replay.read", link, all_of(seat), "forbidden").await;
                continue;
            }
            assert_eq!(eve.must("watch.join", link, fields).await["seat"], seat);
            eve.sees("a state", |film| film.last().state.is_some()).await;
            for film in [&eve.replay(&room, seat, &[0, number(&opened["end"])]).await, &eve.film] {
                assert_eq!(film.leaks(seat), [""; 0]);
                assert_eq!(film.secrets().contains(&format!("seat{seat}")), matches!(seat, 1 | 2));
                assert!(film.last().players.into_keys().eq(1..=3));
            }
        }
        eve.was_never_told_of(&room);
    }

    // A spectator's seat shows what a seat does that nobody has.
    eve.must("watch.join", link, any_seat(spectator.seat)).await;
    eve.sees_round(ana.play(&room, "deal").await).await;
    let end = number(&eve.open_until(&room, ana.film.end()).await["end"]);
    for film in [&eve.replay(&room, spectator.seat, &[0, end]).await, &eve.film] {
        assert_eq!(film.secrets().first(), None);
    }

    // A cursor does not carry its view to a viewer who may not take it.
    let clip = eve
        .must("replay.read", link, json!({"seat": 1, "from": 0, "until": 0}))
        .await;
    let mut other = Person::new(cluster, 1).await;
    other.must("replay.open", link, json!({})).await;
    let fields = json!({"from": clip["until"], "until": clip["end"], "cursor": clip["cursor"]});
    let clip = other.must("replay.read", link, fields).await;
    other.film.add_clip(&clip);
    assert_eq!((other.film.count("match.joined"), other.film.leaks(0)), (1, vec![]));
}

async fn players_get_only_their_own_seats(cluster: &TestCluster) {
    let (room, [mut ana, mut ben, _]) = dealt(cluster).await;
    let link = &room.link;
    let mut tab = Person::of(cluster, 1, Encoding::Json, ana.account.clone()).await;
    let joined = tab.must("watch.join", link, json!({"data": any_seat(0)["data"]})).await;
    assert_eq!((&joined["seat"], &joined["seats"]), (&json!(1), &json!([1])));
    for seat in [0, 2] {
        tab.is_refused("watch.join", link, any_seat(seat), "forbidden").await;
    }
    ben.must("match.leave", &room.id, json!({})).await;
    for (player, own, other) in [(&mut tab, 1, 2), (&mut ben, 2, 1)] {
        let opened = player.must("replay.open", link, any_seat(0)).await;
        assert_eq!((number(&opened["seat"]), seats_of(&opened)), (own, vec![own]));
        player.must("replay.read", link, all_of(own)).await;
        for fields in [all_of(0), all_of(other), json!({"from": 0, "until": 1})] {
            player.is_refused("replay.read", link, fields, "forbidden").await;
        }
    }

    ana.play(&room, "finish").await;
    assert_eq!(seats_of(&ben.open_ended(&room).await), [1, 2]);
    ben.must("replay.read", link, all_of(1)).await;
    assert_eq!(
        seats_of(
            &ana.open_when(&room, json!({}), |opened| opened["running"] == false)
                .await
        ),
        [1]
    );
    assert_eq!(asked(&mut ben, "replay.open", &room).await["running"], false);
}

async fn a_transferred_player_who_has_left_gets_only_their_own_seat(cluster: &TestCluster) {
    let (room, [mut ana, _ben, mut eve]) = dealt(cluster).await;
    ana.play(&room, "bot").await;
    let lobby = Room::open(cluster, 0, json!({})).await;
    let mut cat = Person::new(cluster, 1).await;
    let traveller = cluster.node(1).client_address();
    let traveller = Client::open_with(
        traveller,
        Encoding::Json,
        json!({"token": cat.account.access_token, "state": 1}),
    )
    .await;
    traveller.ask("match.join", json!({"match": lobby.id})).await.unwrap();
    traveller.send(&lobby.id, 1, json!({"round": 1, "to": room.id})).await;
    ana.sees("the arrival", |film| film.last().players.contains_key(&4))
        .await;
    cat.must("match.join", &room.id, json!({})).await;
    cat.play(&room, "deal").await;
    cat.must("match.leave", &room.id, json!({})).await;
    ana.play(&room, "deal").await;
    let end = number(&eve.open_until(&room, ana.film.end()).await["end"]);

    let opened = cat.must("replay.open", &room.link, any_seat(0)).await;
    assert_eq!((number(&opened["seat"]), seats_of(&opened)), (4, vec![4]));
    cat.is_refused("replay.read", &room.link, all_of(1), "forbidden").await;
    assert!(cat.replay(&room, 4, &[0, end]).await.secrets().contains("seat4"));
}

async fn an_invited_player_gets_no_other_view(cluster: &TestCluster) {
    let (mut ana, mut ben) = (Person::new(cluster, 0).await, Person::new(cluster, 1).await);
    for player in [&ana, &ben] {
        player.client.ask("queue.join", json!({"queue": "duel"})).await.unwrap();
    }
    let matched = ben.hears("a match", |push| push["type"] == "queue.matched").await;
    let id = matched["match"].as_str().unwrap();
    ana.must("match.join", id, json!({})).await;
    let mut eve = Person::new(cluster, 1).await;
    eventually("Ana is in the recording", async || {
        eve.ask("replay.open", id, any_seat(0)).await["players"][0].is_object()
    })
    .await;
    let link = ben.must("watch.link", id, json!({})).await["link"].clone();
    ben.ask("replay.open", id, any_seat(0)).await;
    for seat in [0, ana.seat] {
        ben.is_refused("watch.join", id, any_seat(seat), "forbidden").await;
        assert_eq!(
            ben.ask("replay.read", link.as_str().unwrap(), all_of(seat)).await["type"],
            "error"
        );
    }
}

async fn a_viewer_who_takes_a_seat_loses_the_other_views(cluster: &TestCluster) {
    let (room, [mut ana, _ben, mut eve]) = dealt(cluster).await;
    let mut other = Person::watching(cluster, 1, &room, 1).await;
    eve.must("watch.join", &room.link, any_seat(1)).await;
    let mut tab = Person::of(cluster, 0, Encoding::Json, eve.account.clone()).await;
    tab.must("match.join", &room.id, json!({})).await;
    let round = ana.play(&room, "deal").await;
    let left = eve.hears("watch.left", |push| push["type"] == "watch.left").await;
    assert_eq!(left["link"], room.link);
    other.sees_round(round).await;
    other.open_until(&room, ana.film.end()).await;
    // Her replay was opened while she was a stranger.
    eventually("her replay is refused", async || {
        let clip = eve.ask("replay.read", &room.link, all_of(1)).await;
        assert!(clip["until"].as_u64() < ana.film.time_of(round), "{clip}");
        clip["type"] == "error"
    })
    .await;
    assert_eq!(eve.film.time_of(round), None);
}

async fn a_password_guards_the_views(cluster: &TestCluster) {
    let right = json!({"password": "sesame"});
    let room = Room::open(cluster, 0, right.clone()).await;
    let (mut ana, mut eve) = (Person::new(cluster, 0).await, Person::new(cluster, 1).await);
    ana.must("match.join", &room.id, right.clone()).await;
    for kind in OPENINGS {
        for (fields, why) in [(json!({}), "needed"), (json!({"password": "barley"}), "wrong")] {
            let refusal = eve.is_refused(kind, &room.link, fields, "match.refused").await;
            assert_eq!(refusal["details"]["password"], why);
        }
        eve.must(kind, &room.link, right.clone()).await;
        if kind == "watch.join" {
            ana.play(&room, "finish").await;
            ana.open_ended(&room).await;
        }
    }
    eve.was_never_told_of(&room);
}

async fn a_link_admits_to_nothing_else(cluster: &TestCluster) {
    let (room, [mut ana, _ben, mut eve]) = dealt(cluster).await;
    let link = &room.link;
    for pasted in [
        link.clone(),
        link.to_lowercase(),
        format!(" {link}\n"),
        room.code.to_lowercase(),
        room.id.clone(),
    ] {
        for kind in OPENINGS {
            assert_eq!(eve.must(kind, &pasted, json!({})).await["link"], *link);
        }
    }
    let mistyped = format!("{}{}", &link[..25], if link.ends_with('0') { '1' } else { '0' });
    for wrong in [&mistyped, &link[..25], "", "über", &"x".repeat(5_000)] {
        for kind in ["watch.link", "watch.join", "replay.open"] {
            eve.is_refused(kind, wrong, json!({}), "match.not_found").await;
        }
    }
    let chat = json!({"channel": format!("match:{link}"), "text": "hello"});
    for (kind, fields) in [
        ("match.join", json!({})),
        ("match.join", json!({"role": "spectator"})),
        ("match.send", json!({"data": {"act": "finish"}})),
        ("channel.join", chat.clone()),
        ("channel.history", chat.clone()),
        ("channel.send", chat),
    ] {
        assert_eq!(eve.ask(kind, link, fields).await["type"], "error", "{kind}");
    }
    assert_eq!(eve.must("player.current", "", json!({})).await["seats"], json!([]));
    let players = json!({"players": [ana.account.player, eve.account.player]});
    eve.must("presence.watch", "", players).await;

    ana.play(&room, "finish").await;
    eve.sees_push("match.ended").await;
    let end = number(&eve.open_ended(&room).await["end"]);
    eve.is_refused("watch.join", link, json!({}), "match.closed").await;
    for (from, until) in [(i64::MAX, i64::MAX), (i64::MAX, 0)] {
        let clip = eve
            .must("replay.read", link, json!({"from": from, "until": until}))
            .await;
        assert_eq!(clip["until"], end);
    }
    eve.was_never_told_of(&room);
}

async fn a_replay_commits_and_sends_nothing(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({})).await;
    let mut ana = Person::seated(cluster, 1, &room, "player").await;
    let chat = json!({"channel": "room:parlour"});
    let paid = ana.play(&room, "pay").await;
    ana.play(&room, "deal").await;
    let mut eve = Person::new(cluster, 1).await;
    let end = number(&eve.open_until(&room, ana.film.end()).await["end"]);
    let messages = ana.film.messages().count();
    assert!(eve.replay(&room, 1, &[0, end]).await.time_of(paid).is_some());

    // Whatever the replay had caused would come before the effects of this round.
    ana.play(&room, "pay").await;
    ana.play(&room, "finish").await;
    eve.open_ended(&room).await;
    assert_eq!(ana.film.messages().count(), messages);
    assert_eq!(ana.must("channel.join", "", chat).await["last"], 2);
    let counters = ana.must("counter.list", "", json!({"module": "parlour"})).await;
    assert_eq!(counters["counters"], json!({"gold": 2}));
}

fn seats_of(opened: &Value) -> Vec<u64> {
    let players = opened["players"].as_array().unwrap();
    players.iter().map(|player| number(&player["seat"])).collect()
}
