//! Tests that a mod is confined. It tries every row of the table in docs/reference/mods.md against the game and against another modder.

use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use axum::http::{HeaderMap, Uri};
use rookery_tests::harness::placed::pushed_so_far;
use rookery_tests::harness::{eventually, until};

use super::*;

const MOD: &str = "eve.game";

/// The path, the header `rookery-module` and the body of each request.
type Heard = Arc<Mutex<Vec<(String, String, Value)>>>;

async fn studio() -> (Heard, String) {
    let (listener, heard) = (
        tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap(),
        Heard::default(),
    );
    let (url, noted) = (format!("http://{}", listener.local_addr().unwrap()), Arc::clone(&heard));
    let serve = move |uri: Uri, headers: HeaderMap, body: Bytes| async move {
        let module = headers
            .get("rookery-module")
            .map_or("", |module| module.to_str().unwrap());
        noted.lock().unwrap().push((
            uri.path().into(),
            module.into(),
            serde_json::from_slice(&body).unwrap_or_default(),
        ));
        "fine"
    };
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(serve)).into_future());
    (heard, url)
}

struct Scene {
    cluster: TestCluster,
    heard: Heard,
    /// A player in the game's private match `tournament`. `other` is in a match of ben's mod, and `eve` in a match of eve's mod.
    victim: Seated,
    other: Seated,
    eve: Seated,
    modder: Modder,
}

impl Scene {
    async fn start(builder: Builder, more: &str) -> Self {
        let (heard, url) = studio().await;
        let mut builder = builder.set("social.notifications", 3).set("jobs.retry_after", "20ms");
        for name in ["studio", "open"] {
            builder = (builder.set(&format!("endpoints.{name}.url"), format!("{url}/{name}")))
                .set(&format!("endpoints.{name}.private"), true)
                .set(&format!("endpoints.{name}.events"), "match.ended")
                .set(
                    &format!("endpoints.{name}.secret"),
                    "whsec_c2VjcmV0LXNlY3JldC1zZWNyZXQtMTIzNDU=",
                );
        }
        let cluster = builder
            .set("endpoints.open.modules", "ana.game")
            .set("worlds.later.zones.cave", "unpublished")
            .start()
            .await;
        let component = puppet(&cluster, "game", more).await;
        cluster.ops(0).publish(&component).await;
        let modder = Modder::with_mod(&cluster, "eve", &component).await;
        Modder::with_mod(&cluster, "ben", &component).await;
        cluster.ops(0).put("/v1/content/secrets/plan", r#""hidden""#).await;
        let last = cluster.nodes().len() - 1;
        Self {
            victim: Seated::in_new(
                &cluster,
                last,
                json!({"module": "game", "name": "tournament", "private": true}),
            )
            .await,
            other: Seated::in_new(&cluster, last, json!({"module": "ben.game", "name": "den"})).await,
            eve: Seated::in_new(&cluster, 0, json!({"module": MOD})).await,
            cluster,
            heard,
            modder,
        }
    }

    /// Commits one operation in eve's match and in her function, and returns the error that both get.
    async fn refusal_of(&self, op: Value) -> String {
        let of_match = self.eve.obey(json!([["commit"], op])).await;
        let of_function = call(&self.eve.player, MOD, json!([["commit"], op])).await;
        assert_eq!(
            of_function.is_err(),
            of_match.is_string(),
            "{op}: {of_match} {of_function:?}"
        );
        of_match.as_str().unwrap_or("none").to_owned()
    }

    /// Runs a command in eve's match and in her function, asserts that both get the same result, and returns it.
    async fn result_of(&self, order: Value) -> Value {
        let of_match = self.eve.obey(order.clone()).await;
        assert_eq!(
            call(&self.eve.player, MOD, order.clone()).await.unwrap(),
            of_match,
            "{order}"
        );
        of_match
    }

    async fn grant(&self, grants: &str) {
        said(&self.cluster, &["mod", "set", "eve", "--grant", grants]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mod_reads_and_changes_nothing_of_the_game_or_of_another_modder() {
    let scene = Scene::start(builder(2), r#"accepts: "any""#).await;
    let Scene {
        cluster,
        victim,
        other,
        eve,
        ..
    } = &scene;
    let (stranger, own) = (victim.player.player(), eve.player.player());

    // Data. The mod has the game's own name, and eve's player has played the game too.
    for (theirs, module) in [(victim, "game"), (other, "ben.game")] {
        let ops = json!([
            ["commit"],
            ["add", own, "gold", 5],
            ["put", own, "bag", "k", "theirs"],
            ["submit", "wins", own, 9]
        ]);
        call(&eve.player, module, ops).await.unwrap();
        theirs
            .obey(json!([["commit"], ["put", null, "bag", "k", "theirs"]]))
            .await;
    }
    for (order, nothing) in [
        (json!([["counter", own, "gold"]]), json!(0)),
        (json!([["counters", own]]), json!({})),
        (json!([["storage", "bag"], ["get", "k"]]), Value::Null),
        (json!([["storageOf", own, "bag"], ["list"]]), json!({"entries": []})),
        (json!([["leaderboard", "wins"], ["scores", [own]]]), json!([null])),
    ] {
        assert_eq!(scene.result_of(order.clone()).await, nothing, "{order}");
    }
    assert_eq!(
        scene.result_of(json!([["leaderboard", "wins"], ["top"]])).await["entries"],
        json!([])
    );
    for order in [
        json!([["storage", "bag"], ["read", 7, "k"]]),
        json!([["storage", "bag"], ["scan", 7, "", 10]]),
    ] {
        assert_eq!(eve.answer(order).await["entries"], json!([]));
    }
    for op in [
        json!(["add", own, "gold", 100]),
        json!(["put", own, "bag", "k", 1]),
        json!(["delete", null, "bag", "k"]),
        json!(["submit", "wins", own, 99]),
    ] {
        assert_eq!(scene.refusal_of(op).await, "none", "its own data, for its own player");
    }
    for module in ["game", "ben.game"] {
        assert_eq!(
            call(&eve.player, module, json!([["counter", own, "gold"]]))
                .await
                .unwrap(),
            5
        );
        assert_eq!(
            call(&eve.player, module, json!([["storage", "bag"], ["get", "k"]]))
                .await
                .unwrap()["value"],
            "theirs"
        );
    }

    // Players who have not joined it, relations, notifications and endpoints.
    let group = victim
        .player
        .ask("group.create", json!({"name": "Rooks"}))
        .await
        .unwrap()["group"]["group"]
        .clone();
    for op in [
        json!(["add", stranger, "gold", 1]),
        json!(["put", stranger, "bag", "k", 1]),
        json!(["submit", "wins", stranger.to_uppercase(), 1]),
        json!(["notify", own, "spam"]),
        json!(["relate", {"kind": "member", "player": own, "group": group, "role": "owner"}]),
        json!(["webhook", "studio", "item.bought"]),
        json!(["webhook", "open", "item.bought"]),
    ] {
        assert_eq!(scene.refusal_of(op.clone()).await, "forbidden", "{op}");
    }
    assert_eq!(
        eve.answer(json!([["storageOf", stranger, "bag"], ["write", 7, "k", 1]]))
            .await["error"],
        "refused"
    );
    for order in [
        json!([["relations", {"kind": "friend", "player": own}]]),
        json!([["relations", {"kind": "member", "group": group}]]),
        json!([["leaderboard", "wins"], ["friendsOf", own]]),
        json!([["http", "studio"]]),
        json!([["http", "open"]]),
    ] {
        assert_eq!(scene.result_of(order.clone()).await, "forbidden", "{order}");
    }
    assert_eq!(
        call(&eve.player, MOD, json!([["content", "secrets", "plan"]]))
            .await
            .unwrap(),
        "forbidden"
    );
    assert_eq!(
        eve.answer(json!([["readContent", 7, "secrets", "plan"]])).await["error"],
        "refused"
    );
    cluster.ops(0).put("/v1/content/secrets/plan", r#""changed""#).await;

    // Names.
    for name in ["cup", "later/cave", "tournament", "ben.game.shop"] {
        assert_eq!(eve.obey(json!([["mail"], ["claim", name]])).await, Value::Null);
        let path = format!("/v1/matches/eve.game.{}", name.replace('/', "%2F"));
        assert_eq!(cluster.ops(0).get(&path).await.1["match"], eve.id, "{name}");
    }
    assert_eq!(victim.obey(json!([["mail"], ["claim", "cup"]])).await, Value::Null);
    for name in ["later/cave", "eve.game.free", "eve.anything"] {
        assert_eq!(victim.obey(json!([["mail"], ["claim", name]])).await, "taken", "{name}");
    }
    eve.obey(json!([["mail"], ["release", "tournament"]])).await;
    eventually("its own name is released", async || {
        cluster.ops(0).get("/v1/matches/eve.game.tournament").await.0 == 404
    })
    .await;
    let code = call(&eve.player, MOD, json!([["resetCode", eve.player.player()]])).await;
    assert_eq!(code.unwrap(), "forbidden");
    for module in ["ben.game", "game@00"] {
        assert_eq!(
            call(&eve.player, MOD, json!([["createMatch", {"module": module}]]))
                .await
                .unwrap(),
            "forbidden"
        );
    }
    let made = call(
        &eve.player,
        MOD,
        json!([["createMatch", {"module": "game", "name": "final"}]]),
    )
    .await
    .unwrap();
    let second = cluster.ops(0).match_view("eve.game.final").await;
    assert_eq!((&second["match"], &second["module"]), (&made["match"], &json!(MOD)));
    victim
        .player
        .create_with(json!({"module": "game", "name": "final"}))
        .await
        .unwrap();

    // Mail, transfers, signals and chat, by names and by ids.
    victim
        .player
        .ask("channel.join", json!({"channel": "room:hall"}))
        .await
        .unwrap();
    eve.obey(json!([["mail"], ["say", "room:hall", "free gold"]])).await;
    for target in ["tournament", "ben.game.den", &victim.id, &other.id] {
        assert_eq!(
            eve.answer(json!([["mail"], ["tell", 7, target, "hello"]])).await["error"],
            "no_target",
            "{target}"
        );
        assert_eq!(scene.refusal_of(json!(["signal", target])).await, "none");
    }
    let (player, id) = (
        cluster.node(1).guest(Encoding::Json).await,
        made["match"].as_str().unwrap().to_owned(),
    );
    player.join(&id).await.unwrap();
    let sibling = Seated { player, id };
    rookery_tests::harness::placed::move_to(cluster, &sibling.id, 1).await;
    eve.obey(json!([["mail"], ["tell", 8, "final", "hello"]])).await;
    sibling.next(|data| data["heard"] == "hello").await;
    eve.obey(json!([["commit"], ["signal", "final"]])).await;
    sibling.next(|data| data["heard"] == "operator").await;
    let seat = eve.player.join(&eve.id).await.unwrap()["seat"].clone();
    sibling.player.join(&eve.id).await.unwrap();
    eve.tell(json!([["mail"], ["transfer", 7, seat, victim.id, "luggage"]]))
        .await;
    assert_eq!(
        output(&sibling.player, &eve.id, |data| data["request"] == 7).await["error"],
        "no_target"
    );

    // Recordings, lists and the end of a match.
    sibling.obey(json!([["keepRecording", 30]])).await;
    let refusal = victim
        .player
        .ask("watch.join", json!({"match": sibling.id}))
        .await
        .unwrap_err();
    assert!(refusal.message.contains("grant `audience`"), "{refusal:?}");
    assert_eq!(
        scene
            .modder
            .ops
            .get(&format!("/v1/mod/matches/{}/recording", eve.id))
            .await
            .0,
        403
    );
    let listed = victim.player.ask("match.list", json!({})).await.unwrap();
    assert!(
        listed["matches"]
            .as_array()
            .unwrap()
            .iter()
            .all(|it| it["module"] == "game"),
        "{listed}"
    );
    let listed = victim.player.ask("match.list", json!({"module": MOD})).await.unwrap();
    assert_eq!(listed["matches"].as_array().unwrap().len(), 2);
    assert!(
        !pushed_so_far(&eve.player)
            .await
            .iter()
            .any(|push| push["data"]["heard"] == "content.changed")
    );
    sibling.tell(json!([["finish", "forged"]])).await;
    sibling.player.push_of("match.ended").await;
    eventually("the mod's jobs are over", async || {
        cluster.ops(0).get("/v1/jobs").await.1["jobs"] == json!([])
    })
    .await;
    for theirs in [victim, other] {
        let pushes = pushed_so_far(&theirs.player).await;
        assert!(
            pushes
                .iter()
                .all(|push| push["data"].get("heard").is_none() && push["type"] != "channel.message"),
            "{pushes:?}"
        );
    }
    assert_eq!(cluster.ops(0).match_view(&victim.id).await["players"], 1);
    assert_eq!(*scene.heard.lock().unwrap(), []);
    let log = scene.modder.log().await;
    for told in [
        "a mod has no `keep_recording`",
        "`mail.say` needs the grant `chat`",
        "has not joined eve.game",
        "reaches only matches of eve.game",
    ] {
        assert!(log.contains(told), "{told}: {log}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn grants_open_what_they_name_and_a_webhook_says_who_has_sent_it() {
    let scene = Scene::start(builder(1), "").await;
    let Scene {
        cluster, victim, eve, ..
    } = &scene;
    let (stranger, own) = (victim.player.player(), eve.player.player());
    scene
        .grant("content,chat,relations,relate,notify,mail,recordings")
        .await;
    assert_eq!(
        scene.result_of(json!([["content", "secrets", "plan"]])).await["value"],
        "hidden"
    );
    victim
        .player
        .ask("channel.join", json!({"channel": "room:hall"}))
        .await
        .unwrap();
    eve.obey(json!([["mail"], ["say", "room:hall", "hello"]])).await;
    assert_eq!(victim.player.push_of("channel.message").await["text"], "hello");
    assert_eq!(
        scene
            .result_of(json!([["relations", {"kind": "friend", "player": own}]]))
            .await["relations"],
        json!([])
    );
    assert_eq!(
        scene
            .result_of(json!([["relations", {"kind": "block", "player": stranger}]]))
            .await,
        "forbidden"
    );
    for op in [
        json!(["notify", stranger, "spam"]),
        json!(["relate", {"kind": "block", "player": own, "other": stranger}]),
    ] {
        assert_eq!(
            scene.refusal_of(op).await,
            "forbidden",
            "a grant does not reach strangers"
        );
    }
    assert_eq!(
        eve.answer(json!([["mail"], ["tell", 7, "tournament", 1]])).await["error"],
        "refused",
        "the default of `accepts`"
    );
    let recording = |id: &str| format!("/v1/mod/matches/{id}/recording");
    assert_eq!(scene.modder.ops.get(&recording(&victim.id)).await.0, 404);
    said(
        cluster,
        &[
            "mod",
            "recording",
            &eve.id,
            "--out",
            "own.rec",
            "--token",
            &scene.modder.token,
        ],
    )
    .await;
    said(cluster, &["match", "replay", "own.rec"]).await;

    // The game keeps three notifications, and no flood of a mod pushes them out.
    let notify = async |kind: &str| {
        cluster
            .ops(0)
            .post(&format!("/v1/players/{own}/notifications"), json!({"kind": kind}))
            .await
            .0
    };
    assert_eq!([notify("first").await, notify("second").await], [200; 2]);
    let flood = std::iter::once(json!(["commit"])).chain(std::iter::repeat_n(json!(["notify", own, "spam"]), 50));
    eve.obey(flood.collect()).await;
    notify("third").await;
    let page = eve.player.ask("notification.list", json!({})).await.unwrap();
    let kinds = Vec::from_iter(
        page["notifications"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["kind"].as_str().unwrap()),
    );
    assert_eq!(kinds, [&["first", "second"][..], &["spam"; 10], &["third"]].concat());

    Modder::with_mod(cluster, "ana", &std::fs::read(cluster.dir().join("game.wasm")).unwrap()).await;
    let ana = Seated::in_new(cluster, 0, json!({"module": "ana.game"})).await;
    assert_eq!(
        ana.obey(json!([["http", "open", {"path": "/asked"}]])).await["body"],
        "fine"
    );
    for (sender, endpoint) in [(&ana, "open"), (victim, "studio")] {
        let posing = json!([
            ["commit"],
            ["webhook", endpoint, "player.erased"],
            ["webhook", endpoint, " Match.Ended"],
            ["webhook", endpoint, "won"]
        ]);
        assert_eq!(sender.obey(posing).await["repeat"], false);
        sender.tell(json!([["finish", 1]])).await;
    }
    let mut heard = until("the endpoints have heard all", async || {
        Some(scene.heard.lock().unwrap().clone()).filter(|heard| heard.len() >= 5)
    })
    .await;
    eventually("only the game's failed jobs stay", async || {
        let page = cluster.ops(0).get("/v1/jobs").await.1;
        let of_webhooks = page["jobs"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|job| job["kind"] == "webhook");
        of_webhooks
            .map(|job| (job["module"].clone(), job["failed_at"].is_number()))
            .eq([(json!("game"), true), (json!("game"), true)])
    })
    .await;
    heard.sort_by_key(|(path, _, body)| (path.clone(), body["type"].to_string()));
    let heard = Vec::from_iter(
        heard
            .iter()
            .map(|(path, header, body)| json!([path, header, body["type"], body["module"]])),
    );
    let expected = json!([
        ["/open", "", "match.ended", null],
        ["/open", "", "won", "ana.game"],
        ["/open/asked", "ana.game", null, null],
        ["/studio", "", "match.ended", null],
        ["/studio", "", "won", "game"],
    ]);
    assert_eq!(json!(heard), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zone_takes_its_name_from_a_match_that_had_claimed_it_before() {
    let cluster = builder(1).start().await;
    let component = puppet(&cluster, "game", "").await;
    cluster.ops(0).publish(&component).await;
    let squatter = Seated::in_new(&cluster, 0, json!({"module": "game"})).await;
    assert_eq!(
        squatter.obey(json!([["mail"], ["claim", "later/cave"]])).await,
        Value::Null
    );
    std::fs::write(cluster.dir().join("world.toml"), "worlds.later.zones.cave = 'game'").unwrap();
    said(&cluster, &["deploy", "game.wasm", "--force", "--config", "world.toml"]).await;
    eventually("the zone runs", async || {
        cluster.ops(0).get("/v1/matches/later/cave").await.1["name"] == "later/cave"
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_modders_token_is_refused_on_every_route_that_is_not_its_own() {
    let cluster = builder(1).start().await;
    let ana = Modder::add(&cluster, "ana").await;
    let (_, document) = cluster.ops(0).get("/v1/openapi.json").await;
    let mut refused = 0;
    for (route, methods) in document["paths"].as_object().unwrap() {
        if ["/healthz", "/readyz", "/v1/openapi.json", "/v1/operator"].contains(&route.as_str()) {
            continue;
        }
        let path = Vec::from_iter(
            route
                .split('/')
                .map(|part| if part.starts_with('{') { "ana" } else { part }),
        )
        .join("/");
        for (method, operation) in methods.as_object().unwrap() {
            // A node may close a connection on which it has left a body unread.
            let ops = ana.ops.with_token(&ana.token);
            let (status, answer) = match method.as_str() {
                "get" => ops.get(&path).await,
                "post" => ops.post(&path, json!({})).await,
                "put" => ops.put(&path, "{}").await,
                _ => ops.delete(&path).await,
            };
            if operation["x-class"] == "mod" {
                assert!(route == "/v1/mod" || route.starts_with("/v1/mod/"), "{route}");
            } else {
                assert_eq!(
                    (status, &answer["code"]),
                    (403, &json!("forbidden")),
                    "{method} {route}"
                );
                refused += 1;
            }
        }
    }
    assert!(refused > 60, "{refused}");
}
