//! Tests worlds in which nothing may be duplicated: one seat per player, the `enter` gate, on-demand zones, and `leave`.
//! `scripts/chaos realm` tests them with many players, and the executor's simulation with a crash at every step.

use std::time::Duration;

use rookery_tests::harness::placed::{command, metric_becomes, move_to};
use rookery_tests::harness::{
    Account, Client, Encoding, SqlConnection, TestCluster, eventually, publish_script, until,
};
use serde_json::{Value, json};

const REALM: &str = include_str!("../../guests/realm/match.js");

async fn publish(cluster: &TestCluster, source: &str) {
    let file = cluster.dir().join("match.js");
    std::fs::write(&file, source).unwrap();
    publish_script(cluster, file).await;
}

async fn world(nodes: usize, source: &str) -> TestCluster {
    let mut builder = TestCluster::builder(nodes);
    for (key, value) in [
        ("entry", "town"),
        ("zones.town", "realm"),
        ("zones.cave", "realm"),
        ("zones.vault", "realm"),
        ("zones.dungeon-*.module", "realm"),
        ("zones.dungeon-*.max", "2"),
        ("zones.dungeon-*.empty_after", "2s"),
    ] {
        builder = builder.set(&format!("worlds.w.{key}"), value);
    }
    let cluster = builder.start().await;
    publish(&cluster, source).await;
    online(&cluster).await;
    cluster
}

async fn online(cluster: &TestCluster) {
    eventually("the world is online", async || {
        cluster.ops(0).get("/v1/worlds").await.1["worlds"][0]["online"] == true
    })
    .await;
}

async fn device(cluster: &TestCluster, node: usize, account: &Account) -> Client {
    Client::open(cluster.node(node).client_address(), Encoding::Json, account).await
}

async fn hero(cluster: &TestCluster) -> (Account, Client, String) {
    let account = Account::guest(cluster.node(0).client_address()).await;
    let client = device(cluster, 0, &account).await;
    let zone = enter(&client).await;
    (account, client, zone)
}

async fn enter(client: &Client) -> String {
    let joined = until("the player enters", async || {
        client.ask("world.enter", json!({"world": "w"})).await.ok()
    });
    joined.await["match"].as_str().unwrap().to_owned()
}

/// Waits for the next output of a zone that has this field, and returns its data.
async fn told(client: &Client, field: &str) -> Value {
    let push = client.push_where(field, |push| !push["data"][field].is_null());
    push.await["data"].clone()
}

async fn act(client: &Client, zone: &str, what: &str) -> Value {
    client.send_unnumbered(zone, json!([what])).await;
    told(client, what).await[what].clone()
}

/// Resends an unnumbered input until it is applied. Such an input may be lost while its zone moves.
async fn insist(client: &Client, zone: &str, data: Value) {
    until("the input is applied", async || {
        client
            .ask("match.send", json!({"match": zone, "data": data}))
            .await
            .ok()
    })
    .await;
}

async fn go(client: &Client, from: &str, to: &str) -> String {
    client.send_unnumbered(from, json!(["go", to])).await;
    client.push_of("match.moved").await["to"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_has_one_seat_on_every_way_in_and_is_led_to_it() {
    let without_gate = REALM
        .replace("export const gates", "const _gates")
        .replace("}, { gold }) {", "}, data) { const gold = data?.gold ?? 0;");
    for source in [REALM, &without_gate] {
        let cluster = world(2, source).await;
        let (account, ana, town) = hero(&cluster).await;
        let cave = go(&ana, &town, "cave").await;
        let second = device(&cluster, 1, &account).await;
        for target in ["w/town", &town] {
            let refused = second.join(target).await.unwrap_err();
            assert_eq!(
                (&*refused.code, &refused.details["match"]),
                ("match.too_many", &json!(cave))
            );
        }
        let back = second
            .ask("match.join", json!({"match": town, "since": 1}))
            .await
            .unwrap();
        assert_eq!(back["match"], cave);
        assert_eq!(cluster.ops(0).match_view(&town).await["players"], 0);
        assert_eq!(enter(&ana).await, cave);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quick_login_gets_what_the_last_leave_has_written() {
    let cluster = world(1, REALM).await;
    let (_, ana, town) = hero(&cluster).await;
    let cave = go(&ana, &town, "cave").await;
    for gold in (60..100).rev() {
        assert_eq!(act(&ana, &cave, "spend").await, gold);
        ana.ask("match.leave", json!({"match": cave})).await.unwrap();
        // Whatever the client names, the gate decides.
        assert_eq!(ana.join("w/town").await.unwrap()["match"], cave);
        assert_eq!(told(&ana, "zone").await, json!({"zone": "cave", "gold": gold}));
    }
    let eve = cluster.node(0).guest(Encoding::Json).await;
    let refused = eve.ask("world.enter", json!({"world": "w", "ctx": "banned"})).await;
    assert_eq!(refused.unwrap_err().code, "match.refused");
}

#[tokio::test(flavor = "multi_thread")]
async fn zones_on_demand_are_shared_bounded_and_end_when_empty_and_a_refusal_has_its_reason() {
    let cluster = world(2, REALM).await;
    let ((_, ana, town), (_, ben, _), (_, eve, _)) = (hero(&cluster).await, hero(&cluster).await, hero(&cluster).await);
    assert_eq!(eve.join("w/dungeon-1").await.unwrap_err().code, "match.not_found");
    let (first, same) = tokio::join!(go(&ana, &town, "dungeon-1"), go(&ben, &town, "dungeon-1"));
    assert_eq!(first, same);
    let cat = cluster.node(1).guest(Encoding::Json).await;
    let wish = |zone: &str| json!({"world": "w", "zone": zone, "ctx": "summon"});
    cat.ask("world.enter", wish("dungeon-2")).await.unwrap();
    assert_eq!(told(&cat, "zone").await["zone"], "dungeon-2");
    let dan = cluster.node(1).guest(Encoding::Json).await;
    assert_eq!(dan.ask("world.enter", wish("dungeon-3")).await.unwrap()["match"], town);

    for (target, reason) in [
        ("dungeon-3", "there are too many such zones"),
        ("vault", "the vault is locked"),
    ] {
        eve.send_unnumbered(&town, json!(["go", target])).await;
        let error = eve.push_of("error").await;
        assert_eq!(
            (&error["code"], &error["details"]["reason"]),
            (&json!("match.refused"), &json!(reason))
        );
        assert_eq!(told(&eve, "error").await, json!({"error": "refused", "reason": reason}));
    }

    go(&ana, &first, "town").await;
    ben.ask("match.leave", json!({"match": first})).await.unwrap();
    eventually("the dungeon ends", async || {
        cluster.ops(0).match_view(&first).await["status"] == "ended"
    })
    .await;
    assert_ne!(enter(&ben).await, first);
    assert_eq!(told(&ben, "zone").await["zone"], "dungeon-1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_zone_draws_other_values_and_a_reused_key_is_counted() {
    let mut cluster = world(1, REALM).await;
    let (account, ana, town) = hero(&cluster).await;
    let draw = async |client: &Client| {
        client.send_unnumbered(&town, json!(["draw"])).await;
        told(client, "drawn").await
    };
    ana.send_unnumbered(&town, json!(["key", 1])).await;
    assert_eq!(told(&ana, "repeat").await["repeat"], false);
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    // No save has the draw.
    let outage = cluster.take_store().await;
    let before = draw(&ana).await;
    let killed = std::process::Command::new("kill")
        .args(["-9", &cluster.node(0).pid().to_string()])
        .status();
    assert!(killed.unwrap().success());
    outage.end().await;
    cluster.node_mut(0).exited(Duration::from_secs(10)).await;
    cluster.restart(0).await;

    let ana = device(&cluster, 0, &account).await;
    assert_eq!(enter(&ana).await, town);
    assert_ne!(draw(&ana).await, before);
    ana.send_unnumbered(&town, json!(["key", 2])).await;
    assert_eq!(told(&ana, "refused").await["refused"], "key_reused");
    metric_becomes(&cluster, 0, "rookery_commits_total{outcome=\"reused\"}", 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn in_an_outage_play_and_lossy_mail_go_on_and_a_door_waits_and_says_so() {
    let cluster = world(2, REALM).await;
    let ((_, ana, town), (_, ben, _)) = (hero(&cluster).await, hero(&cluster).await);
    let cave = go(&ben, &town, "cave").await;
    // No node may get all three zones. The leader would move one, and a move that an outage interrupts pauses its zone.
    if cluster.ops(0).match_view("w%2Fvault").await["owner"] == cluster.node(0).name() {
        move_to(&cluster, &cave, 1).await;
    }
    move_to(&cluster, &town, 0).await;
    // Lossy mail is lost while a zone moves.
    let wave = async || {
        let waving = async {
            loop {
                ana.send_unnumbered(&town, json!(["wave", "cave"])).await;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! { _ = waving => {}, _ = told(&ben, "heard") => {} }
    };
    wave().await;
    for zone in [&town, &cave] {
        eventually("it has a backup", async || {
            !cluster.ops(0).match_view(zone).await["backup"].is_null()
        })
        .await;
    }

    let outage = cluster.take_store().await;
    assert_eq!(act(&ana, &town, "spend").await, 99);
    wave().await;
    ana.send_unnumbered(&town, json!(["go", "cave"])).await;
    assert_eq!(ana.push_of("match.waiting").await["why"], "transfer");
    outage.end().await;
    assert_eq!(ana.push_of("match.moved").await["to"], cave);
    assert_eq!(told(&ana, "zone").await["gold"], 99);
}

#[tokio::test(flavor = "multi_thread")]
async fn steady_mail_comes_once_and_in_order_while_a_zone_moves_to_its_partner_and_away() {
    let cluster = world(2, REALM).await;
    let ((_, ana, town), (_, ben, _)) = (hero(&cluster).await, hero(&cluster).await);
    let cave = go(&ben, &town, "cave").await;
    insist(&ana, &town, json!(["count", "cave"])).await;
    insist(&ben, &cave, json!(["count", "town"])).await;
    move_to(&cluster, &town, 0).await;
    let mut read = [0, 0];
    for round in (0..25).step_by(rookery_features::scaled(3, 1)) {
        // So that the moves meet every moment between two letters.
        tokio::time::sleep(Duration::from_millis(round as u64 * 2)).await;
        move_to(&cluster, &cave, round % 2).await;
        // A letter has its number and its writer's gold, which tells whether it was written after this move.
        insist(&ana, &town, json!(["lose", round])).await;
        insist(&ben, &cave, json!(["lose", round])).await;
        for (reader, read) in [&ana, &ben].into_iter().zip(&mut read) {
            loop {
                let letter = told(reader, "letter").await["letter"].clone();
                *read += 1;
                assert_eq!(letter[0], *read);
                if letter[1] == round {
                    break;
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leave_that_traps_keeps_the_hero_until_an_upgrade_mends_it() {
    let cluster = world(1, &REALM.replace("BROKEN = false", "BROKEN = true")).await;
    let ((_, ana, town), (ben_id, ben, _)) = (hero(&cluster).await, hero(&cluster).await);
    assert_eq!(act(&ana, &town, "buy").await, 90);
    ana.send_unnumbered(&town, json!(["go", "cave"])).await;
    assert_eq!(told(&ana, "error").await["reason"], "this zone's `leave` failed");
    assert_eq!(act(&ana, &town, "spend").await, 89);
    assert_eq!(act(&ben, &town, "spend").await, 99);

    ben.ask("match.leave", json!({"match": town})).await.unwrap();
    metric_becomes(&cluster, 0, "rookery_matches_waiting", 1.0).await;
    let status = cluster.ops(0).get("/v1/cluster").await.1.to_string();
    assert!(
        status.contains(&format!("`leave` fails for player {}", ben_id.player)),
        "{status}"
    );
    let refused = ben.ask("world.enter", json!({"world": "w"})).await.unwrap_err();
    assert_eq!(refused.message, "the player has not finished leaving zone town");
    command(
        &cluster,
        0,
        &format!("match kick {town} {} --reason abandon", ben_id.player),
    )
    .await;
    enter(&ben).await;
    assert_eq!(told(&ben, "zone").await["gold"], 100);

    command(&cluster, 0, "match end w/town").await;
    publish(&cluster, REALM).await;
    assert_eq!(cluster.ops(0).match_view(&town).await["status"], "running");
    command(&cluster, 0, "match upgrade w/town").await;
    ana.push_of("match.ended").await;
    assert_ne!(enter(&ana).await, town);
    assert_eq!(told(&ana, "zone").await["gold"], 89);
    metric_becomes(&cluster, 0, "rookery_matches_waiting", 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zone_whose_journal_is_damaged_waits_until_an_operator_ends_it() {
    let mut cluster = world(1, REALM).await;
    let (account, _, town) = hero(&cluster).await;
    cluster.node_mut(0).kill();
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database
        .run(&format!("update journals set bytes = x'00' where match_id = '{town}'"))
        .await;
    cluster.restart(0).await;
    eventually("the node says why", async || {
        !cluster.node(0).log_lines("its journal cannot be read").is_empty()
    })
    .await;
    assert_eq!(cluster.ops(0).match_view(&town).await["status"], "starting");
    command(&cluster, 0, "match end w/town").await;
    assert_ne!(enter(&device(&cluster, 0, &account).await).await, town);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_store_forgets_the_commits_of_a_zone_that_writes_nothing_else() {
    let cluster = world(1, REALM).await;
    let (_, ana, town) = hero(&cluster).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    for bought in 1.. {
        act(&ana, &town, "buy").await;
        if database.number("select count(*) from applied_effects").await < bought {
            break;
        }
        assert!(bought < 100, "none is forgotten");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_traveller_from_outside_the_world_gets_no_second_seat() {
    let cluster = world(1, REALM).await;
    let outside = REALM
        .replace(r#"name.split("/")[1]"#, r#""outside""#)
        .replace("`w/${target}`, hero", "target, hero");
    publish(&cluster, &outside.replace(r#"name: "realm""#, r#"name: "arena""#)).await;
    let (account, ana, town) = hero(&cluster).await;
    let second = device(&cluster, 0, &account).await;
    let arena = second.create("arena").await;
    second
        .ask("match.join", json!({"match": arena, "ctx": {"gold": 7}}))
        .await
        .unwrap();
    second.send_unnumbered(&arena, json!(["go", "w/cave"])).await;
    assert_eq!(
        told(&second, "error").await["reason"],
        "the player is in this world already"
    );

    ana.ask("match.leave", json!({"match": town})).await.unwrap();
    second.send_unnumbered(&arena, json!(["go", "w/cave"])).await;
    let arrived = second
        .push_where("the cave", |push| push["data"]["zone"] == "cave")
        .await;
    assert_eq!(enter(&ana).await, arrived["match"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_whose_last_commit_is_refused_is_held_and_one_whose_commit_is_applied_is_not() {
    let cluster = world(1, REALM).await;
    for gold in [0, -5] {
        let (_, ana, town) = hero(&cluster).await;
        ana.send_unnumbered(&town, json!(["lose", gold])).await;
        told(&ana, "lose").await;
        ana.ask("match.leave", json!({"match": town})).await.unwrap();
        let entered = ana.ask("world.enter", json!({"world": "w"})).await;
        assert_eq!(entered.is_ok(), gold == 0, "{entered:?}");
    }
    metric_becomes(&cluster, 0, "rookery_matches_waiting", 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_banned_hero_is_saved_and_an_erased_one_holds_up_no_restore_and_no_end() {
    let mut cluster = world(1, REALM).await;
    let (ana_id, ana, town) = hero(&cluster).await;
    let ((ben_id, ben, _), (eve_id, _eve, _)) = (hero(&cluster).await, hero(&cluster).await);
    assert_eq!(act(&ben, &town, "spend").await, 99);
    command(&cluster, 0, &format!("player ban {} --reason cheating", ben_id.player)).await;
    command(&cluster, 0, &format!("player erase {}", eve_id.player)).await;
    let path = format!("/v1/players/{}/storage", ben_id.player);
    eventually("the banned hero is saved", async || {
        cluster.ops(0).get(&path).await.1["values"][0]["value"]["gold"] == 99
    })
    .await;
    assert_eq!(act(&ana, &town, "buy").await, 90);

    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    let ana = device(&cluster, 0, &ana_id).await;
    assert_eq!(enter(&ana).await, town);
    eventually("her purchase goes on", async || act(&ana, &town, "look").await == 90).await;
    assert_eq!(act(&ana, &town, "spend").await, 89);
    command(&cluster, 0, "match end w/town").await;
    ana.push_of("match.ended").await;
    assert_ne!(enter(&ana).await, town);
    assert_eq!(told(&ana, "zone").await["gold"], 89);
}
