//! Players change their names, and find each other by them.

use rookery_tests::harness::{Encoding, Ops, eventually};

use super::*;

const SCRIPT: &str = r#"
export const gates = {
  name(ctx, { name }) {
    if (name.includes("admin")) throw new Refusal("reserved");
    if (ctx.player) ctx.commit.add(ctx.player.id, "asked", 1);
  },
};
export const functions = { name: (ctx) => ctx.player.name };
export default class {
  static manifest = { name: "bank" };
  message() {}
}"#;

async fn auth(cluster: &TestCluster, how: &str, body: Value) -> (u16, Value) {
    let node = Ops::new(cluster.node(0).client_address());
    node.post(&format!("/v1/auth/{how}"), body).await
}

async fn open(cluster: &TestCluster, node: usize, signed_in: &Value) -> Client {
    let open = json!({"token": signed_in["access_token"]});
    Client::open_with(cluster.node(node).client_address(), Encoding::Json, open).await
}

async fn rename(player: &Client, name: &str) -> Result<Value, Refused> {
    Ok(player.ask("player.rename", json!({"name": name})).await?["name"].take())
}

/// Returns the player's name as the game's functions see it.
async fn name_of(player: &Client) -> Value {
    call(player, "name", json!({})).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_name_meets_the_rules_and_shows_on_all_nodes_whatever_tokens_say() {
    let builder = TestCluster::builder(2).set("backend.gates", "bank");
    let builder = builder
        .set("queues.duo.module", "bank")
        .set("queues.duo.min_players", 2)
        .set("queues.duo.max_players", 2);
    let cluster = builder.set("auth.renames", 2).start().await;
    publish(&cluster, "bank", SCRIPT).await;
    let password = |name: &str| json!({"name": name, "password": "long enough"});
    let (_, hers) = auth(&cluster, "register", password("Ana")).await;
    let (_, his) = auth(&cluster, "register", password("Ben")).await;
    let (ana, elsewhere, ben) = (
        open(&cluster, 0, &hers).await,
        open(&cluster, 1, &hers).await,
        open(&cluster, 1, &his).await,
    );
    let party = ben.ask("party.create", json!({})).await.unwrap();
    ana.ask("party.join", json!({"code": party["code"]})).await.unwrap();
    ana.ask("friend.add", json!({"player": ben.player()})).await.unwrap();

    for (name, code) in [
        (" ", "bad_message"),
        ("a\u{202e}b", "bad_message"),
        ("ＢＥＮ", "name.taken"),
        ("an admin", "forbidden"),
    ] {
        assert_eq!(rename(&ana, name).await.unwrap_err().code, code, "{name:?}");
    }
    for _ in 0..2 {
        assert_eq!(rename(&ana, " Zoe\u{308}  Lee").await.unwrap(), "Zoë Lee");
    }
    assert_eq!(name_of(&ana).await, "Zoë Lee");
    eventually("her other session has the name", async || {
        name_of(&elsewhere).await == "Zoë Lee"
    })
    .await;
    ben.ask("queue.join", json!({"queue": "duo", "party": party["party"]}))
        .await
        .unwrap();
    let matched = ben.push_of("queue.matched").await;
    assert!(matched["players"].to_string().contains("Zoë Lee"), "{matched}");
    let friends = ben.ask("relation.list", json!({"kind": "friend"})).await.unwrap();
    assert_eq!(friends["relations"][0]["name"], "Zoë Lee");

    // Both tokens were made under the old name.
    let resume = json!({"resume": {"token": elsewhere.opened()["resume_token"]}});
    let resumed = Client::open_with(cluster.node(1).client_address(), Encoding::Json, resume).await;
    for session in [resumed, open(&cluster, 1, &hers).await] {
        let joined = session.join(&session.create("bank").await).await.unwrap();
        assert_eq!(joined["players"][0]["name"], "Zoë Lee");
    }
    assert_eq!(auth(&cluster, "login", password("Ana")).await.0, 401);
    assert_eq!(
        auth(&cluster, "login", password("zoë lee")).await.1["player"],
        hers["player"]
    );

    rename(&ana, "Zoë").await.unwrap();
    let refused = rename(&open(&cluster, 1, &hers).await, "Zoe").await.unwrap_err();
    assert_eq!(
        (&*refused.code, &refused.details["setting"]),
        ("rate_limited", &json!("auth.renames"))
    );
    assert_eq!(counters(&cluster, ana.player()).await, json!({"asked": 2}));
    let limited = cluster
        .ops(1)
        .metric(r#"rookery_rate_limited_total{class="renames"}"#)
        .await;
    assert_eq!(limited, Some(1.0));

    // A game that passes its default name at each start neither undoes a change nor has the gate asked.
    let device = json!({"device": "a long random text", "name": "Guest"});
    let guest = open(&cluster, 0, &auth(&cluster, "guest", device.clone()).await.1).await;
    rename(&guest, "Cid").await.unwrap();
    assert_eq!(auth(&cluster, "guest", device).await.1["name"], "Cid");
    assert_eq!(counters(&cluster, guest.player()).await, json!({"asked": 1}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_is_found_by_the_name_as_people_type_it_within_a_rate() {
    let builder = TestCluster::builder(1).set("auth.renames", 0);
    let cluster = builder.set("limits.searches", "1/s burst 8").start().await;
    let (_, hers) = auth(&cluster, "guest", json!({"name": "Zoë Straße"})).await;
    let ben = open(&cluster, 0, &auth(&cluster, "guest", json!({})).await.1).await;
    let find = async |name: &str| ben.ask("player.find", json!({"name": name})).await;
    for typed in [
        "zoë straße",
        " ZOE\u{308}\u{a0} STRASSE\n",
        "\u{feff}Ｚoë Straße\u{200b}",
    ] {
        let found = json!([{"player": hers["player"], "name": "Zoë Straße", "registered": false}]);
        assert_eq!(find(typed).await.unwrap()["players"], found, "{typed:?}");
    }
    for typed in ["Zoë", "Zoe Strasse", "%"] {
        assert_eq!(find(typed).await.unwrap()["players"], json!([]), "{typed:?}");
    }
    assert_eq!(find("a\0").await.unwrap_err().code, "bad_message");
    let many = futures_util::future::join_all((0..40).map(|_| find("Ana"))).await;
    let refused = many.into_iter().find_map(Result::err).expect("a search is refused");
    assert_eq!(refused.details["setting"], "limits.searches");
    assert_eq!(rename(&ben, "Ben").await.unwrap_err().code, "forbidden");
}
