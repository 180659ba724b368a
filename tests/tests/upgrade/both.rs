//! Nodes of the released version and of this one are one cluster: what happens on one is seen, heard and played on the other.

use rookery_features::full_scale;
use rookery_tests::harness::placed::move_to;
use rookery_tests::harness::{Account, Builder, Client, Encoding, TestCluster, eventually, rookery_binary, until};
use serde_json::{Value, json};

use super::comparison::Comparison;
use super::released::{Released, printed};

/// The index of the node that runs the released version. `NOW` is the node that runs this version.
const THEN: usize = 0;
const NOW: usize = 1;

/// Starts a cluster in which all nodes but one are of this version, and publishes these modules.
async fn both(released: &Released, builder: Builder, modules: &[&str]) -> TestCluster {
    let builder = builder
        .program_on(THEN, &released.program())
        .set("queues.duel.module", "duel")
        .set("modules.counter.create", "clients")
        .set("worlds.town.zones.mill", "counter")
        .set("worlds.town.zones.well", "counter");
    let cluster = builder.start().await;
    let ops = cluster.ops(THEN);
    for module in modules {
        ops.publish(&released.component(module)).await;
    }
    cluster
}

/// A match of the module on the node with this index.
async fn place(cluster: &TestCluster, player: &Client, module: &str, index: usize) -> String {
    until("a match is placed there", async || {
        let made = player.create(module).await;
        (cluster.ops(index).match_view(&made).await["owner"] == cluster.node(index).name()).then_some(made)
    })
    .await
}

/// Which nodes act as backups of matches.
#[derive(Clone, Copy)]
enum Backups {
    /// Both nodes take copies, so a zone moves as one. Only this version keeps a backup.
    Both,
    /// The released node is no backup: a match moves by its saved state, and has no backup.
    Ours,
    /// The released node is no backup, but a third node, which runs this version, is one.
    OursAndAThird,
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn presence_shows_no_private_match_between_this_version_and_the_released_one() {
    let cluster = both(&Released::find(), TestCluster::builder(2), &["echo"]).await;
    // Returns the match that the watcher is shown after the player has joined one on this node.
    let shown = async |player: &Client, watcher: &Client, private: bool, owner: usize| {
        let made = player.create_with(json!({"module": "echo", "private": private})).await;
        let made = made.unwrap();
        move_to(&cluster, &made, owner).await;
        player.join(&made).await.unwrap();
        // The status is in one entry with the seat before it.
        player.ask("presence.set", json!({"status": made})).await.unwrap();
        let seen = until("the status is seen", async || {
            let mut state = watcher
                .ask("presence.watch", json!({"players": [player.player()]}))
                .await
                .unwrap();
            Some(state["players"][0].take()).filter(|seen| seen["status"] == made)
        });
        let shown = seen.await["match"].take();
        (made, shown)
    };
    let guest = async |node: usize| cluster.node(node).guest(Encoding::Json).await;
    for (here, there) in [(THEN, NOW), (NOW, THEN)] {
        let (ana, ben) = (guest(here).await, guest(there).await);
        for owner in [THEN, NOW] {
            let (made, shown) = shown(&ana, &ben, true, owner).await;
            assert_eq!(shown, Value::Null, "player on {here}, match on {owner}");
            ben.join(&made).await.unwrap();
        }
    }

    // A public match is shown as soon as an owner says that it is public.
    let (ana, ben) = (guest(NOW).await, guest(THEN).await);
    let (made, _) = shown(&ana, &ben, false, THEN).await;
    move_to(&cluster, &made, NOW).await;
    eventually("the match is seen", async || {
        let state = ben.ask("presence.watch", json!({"players": [ana.player()]})).await;
        state.unwrap()["players"][0]["match"] == made
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_zone_moves_to_the_other_version_and_back_and_its_players_miss_nothing() {
    move_between_versions("ledger", Backups::Both).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_script_moves_to_the_other_version_and_back_and_its_players_miss_nothing() {
    move_between_versions("tally", Backups::Both).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_saved_match_moves_by_its_state_only_from_a_released_node_without_backups() {
    move_between_versions("ledger", Backups::Ours).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_match_that_comes_from_a_released_node_without_backups_gets_one_on_this_version() {
    move_between_versions("ledger", Backups::OursAndAThird).await;
}

async fn move_between_versions(module: &str, backups: Backups) {
    const INPUTS: u64 = 25;
    // In two rounds from each first owner, each version is asked for a move in each direction.
    let is_zone = matches!(backups, Backups::Both);
    let (firsts, rounds): (&[usize], u64) = match is_zone {
        true => (&[THEN, NOW], if full_scale() { 8 } else { 2 }),
        false => (&[THEN], 1),
    };
    let released = Released::find();
    let builder = match backups {
        Backups::Both => {
            (TestCluster::builder(2).set("worlds.bank.zones.0", module)).set("worlds.bank.zones.1", module)
        }
        Backups::Ours => TestCluster::builder(2).set_on(THEN, "node.without", "backups"),
        Backups::OursAndAThird => TestCluster::builder(3).set_on(THEN, "node.without", "backups"),
    };
    let cluster = both(&released, builder, &["counter", module]).await;
    for &first in firsts {
        let players = [
            cluster.node(THEN).guest(Encoding::Json).await,
            cluster.node(NOW).guest(Encoding::MsgPack).await,
        ];
        let game_match = if is_zone {
            let zone = format!("bank/{first}");
            let joined = until("the zone runs", async || players[0].join(&zone).await.ok()).await;
            move_to(&cluster, &zone, first).await;
            joined["match"].as_str().expect("an id").to_owned()
        } else {
            place(&cluster, &players[first], module, first).await
        };
        let mut seats = Vec::new();
        for player in &players {
            seats.push(player.join(&game_match).await.unwrap()["seat"].clone());
        }
        for round in 0..rounds {
            let to = cluster.node((first + 1 + round as usize) % 2).name();
            let path = format!("/v1/matches/{game_match}/move");
            let ops = cluster.ops((first + round as usize / 2) % 2);
            // Asked too soon after the last move, a node says to try again.
            let moving = until("the match moves", async || {
                let (status, moved) = ops.post(&path, json!({ "to": to })).await;
                let is_early = (status, &moved["code"]) == (503, &json!("unavailable"));
                assert!(status == 200 || is_early, "round {round}: {moved}");
                (status == 200).then_some(moved)
            });
            let playing = async {
                for n in round * INPUTS + 1..=(round + 1) * INPUTS {
                    for player in &players {
                        player.send(&game_match, n, json!({"type": "add", "add": 1})).await;
                    }
                    tokio::task::yield_now().await;
                }
            };
            let (moved, ()) = tokio::join!(moving, playing);
            assert_eq!(moved["owner"], to, "round {round}");
            let backup = match backups {
                Backups::Both => (cluster.index_of(to) == THEN).then_some(NOW),
                Backups::Ours => None,
                Backups::OursAndAThird => (cluster.index_of(to) == NOW).then_some(2),
            };
            let backup = backup.map(|index| cluster.node(index).name());
            eventually("its backup is the node that can be one, if there is any", async || {
                cluster.ops(NOW).match_view(&game_match).await["backup"].as_str() == backup
            })
            .await;
        }
        if !is_zone {
            let (path, back) = (
                format!("/v1/matches/{game_match}/move"),
                json!({"to": cluster.node(THEN).name()}),
            );
            let (_, refused) = cluster.ops(NOW).post(&path, back).await;
            assert!(refused.to_string().contains("previous release"), "{refused}");
        }
        for player in &players {
            let (mut heard, mut seq) = (0, 0);
            while heard < 2 * rounds * INPUTS {
                let push = player.expect_push().await;
                match push["type"].as_str().expect("a push has a type") {
                    "match.data" if push["data"]["sum"].is_number() => {
                        heard += 1;
                        assert_eq!(push["data"]["sum"], heard, "a step was missed, doubled or out of order");
                        assert!(push["seq"].as_u64() > Some(seq), "{push}");
                        seq = push["seq"].as_u64().expect("a number");
                    }
                    "match.data" | "match.ack" | "match.players" | "state" => {}
                    other => panic!("{other} has no place here: {push}"),
                }
            }
        }
        // Each comes back on the node of the other version, to the same seat and the same input.
        for (index, player) in players.into_iter().enumerate() {
            let resume = json!({"token": player.opened()["resume_token"], "matches": {game_match.as_str(): 1}});
            let encoding = player.encoding();
            drop(player);
            let other = cluster.node(1 - index).client_address();
            let back = Client::open_with(other, encoding, json!({ "resume": resume })).await;
            let joined = back.join(&game_match).await.unwrap();
            assert_eq!(
                (&joined["seat"], &joined["n"]),
                (&seats[index], &json!(rounds * INPUTS))
            );
            back.send(&game_match, rounds * INPUTS + 1, json!({"type": "add", "add": 0}))
                .await;
            back.push_where("the next step", |push| push["data"]["sum"] == 2 * rounds * INPUTS)
                .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn players_on_nodes_of_both_versions_talk_travel_and_are_matched() {
    let released = Released::find();
    let cluster = both(&released, TestCluster::builder(2), &["courier", "counter", "duel"]).await;
    cluster.ops(NOW).publish(&released.component("sprint")).await;
    for (here, there) in [(THEN, NOW), (NOW, THEN)] {
        let ana = cluster.node(here).guest(Encoding::Json).await;
        let ben = cluster.node(there).guest(Encoding::MsgPack).await;

        // Chat and presence.
        let room = format!("room:hall {here}");
        for player in [&ana, &ben] {
            player.ask("channel.join", json!({"channel": room})).await.unwrap();
        }
        let watched = ben.ask("presence.watch", json!({"players": [ana.player()]})).await;
        assert_eq!(watched.unwrap()["players"][0]["online"], true);
        for (number, text) in ["one", "two", "three"].into_iter().enumerate() {
            let speaker = [&ana, &ben][number % 2];
            let sent = speaker
                .ask("channel.send", json!({"channel": room, "text": text}))
                .await;
            assert_eq!(sent.unwrap()["message"], number + 1);
            for player in [&ana, &ben] {
                let line = player.push_of("channel.message").await;
                assert_eq!((&line["message"], &line["text"]), (&json!(number + 1), &json!(text)));
            }
        }
        ana.ask("presence.set", json!({"status": "busy"})).await.unwrap();
        assert_eq!(ben.push_of("presence.changed").await["status"], "busy");

        // An invitation, and gold that one version gives and the other spends.
        ana.ask("friend.add", json!({"player": ben.player()})).await.unwrap();
        assert_eq!(ben.push_of("relation.changed").await["relation"]["state"], "invited");
        let gift = json!({"ops": [
            {"op": "add", "owner": ben.player(), "name": "gold", "amount": 25},
            {"op": "notify", "player": ben.player(), "kind": "gift"},
        ]});
        assert_eq!(cluster.ops(here).post("/v1/commits/sprint", gift).await.0, 200);
        assert_eq!(ben.push_of("notification.received").await["kind"], "gift");
        let buy = json!({"module": "sprint", "function": "buy", "data": "boots"});
        ben.ask("function.call", buy).await.unwrap();
        let purse = ben.ask("counter.list", json!({"module": "sprint"})).await;
        assert_eq!(purse.unwrap()["counters"], json!({"boots": 1, "gold": 5}));

        // Mail, and a journey from one version to the other and back.
        let mill = place(&cluster, &ana, "courier", here).await;
        let well = place(&cluster, &ana, "courier", there).await;
        ana.join(&mill).await.unwrap();
        ben.join(&well).await.unwrap();
        ana.send(&mill, 1, json!({"take": 3, "tell": well, "text": "hello"}))
            .await;
        let mail = ben.push_where("mail", |push| push["data"]["mail"] == "hello").await;
        assert_eq!(mail["data"]["from"], mill);
        for (from, to) in [(&mill, &well), (&well, &mill)] {
            // Seats count anew: the first of the mill has sent one already.
            let n = 1 + u64::from(from == &mill);
            ana.send(from, n, json!({ "go": to })).await;
            let moved = ana.push_of("match.moved").await;
            assert_eq!((&moved["match"], &moved["to"]), (&json!(from), &json!(to)));
            let carried = ana
                .push_where("what they carry", |push| push["data"]["here"].is_number())
                .await;
            assert_eq!(carried["data"]["here"], 3);
        }

        // A queue, whoever forms its matches.
        for player in [&ana, &ben] {
            player.ask("queue.join", json!({"queue": "duel"})).await.unwrap();
        }
        let matched = [ana.push_of("queue.matched").await, ben.push_of("queue.matched").await];
        assert_eq!(matched[0]["match"], matched[1]["match"]);
        let duel = matched[0]["match"].as_str().expect("an id");
        for player in [&ana, &ben] {
            player.join(duel).await.unwrap();
        }
        ana.push_where("the duel begins", |push| push["data"]["event"] == "begin")
            .await;

        // Both versions show the same world, and lead into it.
        for zone in ["mill", "well"] {
            let entered = until("the zone is open", async || {
                ana.ask("world.enter", json!({"world": "town", "zone": zone}))
                    .await
                    .ok()
            });
            let entered = entered.await;
            ana.push_where("the zone counts", |push| {
                push["match"] == entered["match"] && push["key"] == "count"
            })
            .await;
            ana.ask("match.leave", json!({"match": entered["match"]}))
                .await
                .unwrap();
        }

        // Content, and what operators see.
        let (written, key) = (cluster.ops(here), format!("/v1/content/items/{here}"));
        assert_eq!(written.put(&key, "5").await.0, 200);
        eventually("the other version has the value", async || {
            cluster.ops(there).get(&key).await.1["value"] == 5
        })
        .await;
        let then = cluster.ops(THEN).match_view(&mill).await;
        let mut comparison = Comparison::of_the_same(&["usage"]);
        comparison.compare("the match", &then, &cluster.ops(NOW).match_view(&mill).await);
        comparison.assert_nothing_is_lost();
    }
}

/// The next output of a match, with no reset before it.
async fn next_output(player: &Client) -> Value {
    let fits = |push: &Value| push["type"] == "match.data" || push["type"] == "match.reset";
    let push = player.push_where("an output", fits).await;
    assert_eq!(push["type"], "match.data", "{push}");
    push
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_replicated_match_of_the_released_version_continues_on_its_backup_of_this_one_with_its_recent_outputs() {
    const INPUTS: u64 = 20;
    let released = Released::find();
    let (dies, stays) = (THEN, NOW);
    // The third node confirms the death.
    let builder = TestCluster::builder(3).program_on(THEN, &released.program());
    let mut cluster = builder.set_on(2, "node.without", "backups").start().await;
    cluster.ops(THEN).publish(&released.component("mirror")).await;
    let address = cluster.node(stays).client_address();
    let account = Account::guest(address).await;
    let ana = Client::open(address, Encoding::Json, &account).await;
    let game_match = place(&cluster, &ana, "mirror", dies).await;
    let joined = ana.join(&game_match).await.unwrap();

    let mut heard = Vec::new();
    for n in 1..=3 * INPUTS {
        if n == INPUTS + 1 {
            eventually("this version is its backup", async || {
                cluster.ops(dies).metric("rookery_matches_without_backup").await == Some(0.0)
                    && cluster.ops(dies).match_view(&game_match).await["backup"] == cluster.node(stays).name()
            })
            .await;
        } else if n == 2 * INPUTS + 1 {
            cluster.node_mut(dies).kill();
        }
        // `mirror` answers with the number of inputs before this one.
        ana.send(&game_match, n, json!("count")).await;
        let output = next_output(&ana).await;
        assert_eq!(output["data"], n - 1, "an input was lost or applied twice");
        heard.push(output);
    }
    let view = cluster.ops(stays).match_view(&game_match).await;
    assert_eq!(view["owner"], cluster.node(stays).name());

    drop(ana);
    let late = Client::open(address, Encoding::Json, &account).await;
    let since = json!({"match": game_match, "since": joined["seq"]});
    late.ask("match.join", since).await.unwrap();
    for output in heard {
        let mut comparison = Comparison::of_the_same(&[]);
        comparison.compare("a recent output", &output, &next_output(&late).await);
        comparison.assert_nothing_is_lost();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_player_on_the_other_version_is_told_who_is_there_when_a_match_goes_on_from_its_save() {
    const SAVES: &str = r#"rookery_match_saves_total{outcome="written"}"#;
    let released = Released::find();
    let builder = TestCluster::builder(2).program_on(THEN, &released.program());
    let mut cluster = builder.without_backups().start().await;
    cluster.ops(THEN).publish(&released.component("ledger")).await;
    for (owner, gateway) in [(THEN, NOW), (NOW, THEN)] {
        let ana = cluster.node(gateway).guest(Encoding::Json).await;
        let game_match = place(&cluster, &ana, "ledger", owner).await;
        ana.join(&game_match).await.unwrap();
        let input = json!({"match": game_match, "n": 1, "data": {"add": 5}});
        ana.ask("match.send", input).await.unwrap();
        // The first save from now on may have been taken before the input.
        let saves = async || cluster.ops(owner).metric(SAVES).await.expect("saves are counted");
        let before = saves().await;
        eventually("the input is saved", async || saves().await > before + 1.0).await;
        cluster.restart(owner).await;
        let reset = ana.push_of("match.reset").await;
        assert_eq!(reset["n"], 1, "{reset}");
        assert_eq!(reset["players"][0]["player"], ana.player(), "{reset}");
        ana.send(&game_match, 2, json!({"add": 2})).await;
        ana.push_where("the next step", |push| push["data"]["sum"] == 7).await;
        // Its saves must not count for the next match.
        ana.send(&game_match, 3, json!({"finish": true})).await;
        ana.push_of("match.ended").await;
        cluster.settled().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn status_gives_the_version_of_each_node_whichever_version_asks_and_answers() {
    let released = Released::find();
    let then = released.program();
    let cluster = TestCluster::builder(2).program_on(THEN, &then).start().await;
    let programs = [(THEN, then.as_path()), (NOW, rookery_binary())];
    let mut versions = Vec::new();
    for (index, program) in programs {
        let said = printed(program, &["--version"]).await;
        let version = said.trim().strip_prefix("rookery ").expect("its name comes first");
        versions.push((cluster.node(index).name(), version.to_owned()));
    }
    for (_, program) in programs {
        for asked in cluster.nodes() {
            let ops = format!("http://{}", asked.ops_address());
            let table = printed(program, &["status", "--ops", &ops]).await;
            let status = printed(program, &["status", "--ops", &ops, "--json"]).await;
            let status: Value = serde_json::from_str(&status).expect("it is JSON");
            for (name, version) in &versions {
                let mut nodes = status["nodes"].as_array().expect("a list of nodes").iter();
                let node = nodes.find(|node| node["name"] == *name).expect("both are listed");
                assert_eq!(node["version"], *version, "{name} as {} shows it", asked.name());
                let mut rows = table.lines().map(|row| row.split_whitespace().collect::<Vec<_>>());
                let is_shown = rows.any(|row| row.first() == Some(name) && row.contains(&version.as_str()));
                assert!(is_shown, "{name} is of {version}:\n{table}");
            }
        }
    }
}
