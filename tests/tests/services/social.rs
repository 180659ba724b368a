//! Tests friends, blocks, groups and notifications between players on different nodes: the pushes, what a block or a removal prevents, what
//! modules and operators can do, and recovery from a lost announcement or a database outage.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rookery_protocol::PlayerId;
use rookery_tests::harness::{Account, Client, Encoding, TestCluster, Tokens, eventually, publish_script};
use serde_json::{Value, json};
use sqlx::Connection;

use rookery_tests::harness::placed::command;

const SECRET: &str = "the secret of a cluster whose tokens the test signs";

const CLANS: &str = r#"export const functions = {
  found(ctx, name) { ctx.commit.relate({ kind: "member", player: ctx.player.id, name }); },
  async recruit(ctx, { player, remove }) {
    const [{ group }] = (await ctx.relations({ kind: "member", player: ctx.player.id })).relations;
    ctx.commit.relate({ kind: "member", player, group, remove }).notify(player, "clan", { remove });
    return (await ctx.relations({ kind: "member", group })).relations.length;
  },
  shower(ctx, { player, count }) { for (let index = 0; index < count; index++) ctx.commit.notify(player, "gift", "x".repeat(4000)); },
};
export const gates = { name(ctx, { name, of }) { return of !== "group" || name !== "Admins"; } };"#;

async fn ask(client: &Client, kind: &str, fields: Value) -> Value {
    client
        .ask(kind, fields)
        .await
        .unwrap_or_else(|refused| panic!("{kind}: {refused:?}"))
}

async fn refused(client: &Client, kind: &str, fields: Value) -> String {
    client.ask(kind, fields).await.expect_err(kind).code
}

/// A relation as `kind state role`, with its player.
fn brief(message: &Value) -> (String, &str) {
    let relation = &message["relation"];
    let words = ["kind", "state", "role"].map(|field| relation[field].as_str());
    (
        words.into_iter().flatten().collect::<Vec<_>>().join(" "),
        relation["player"].as_str().unwrap(),
    )
}

/// Asserts the next `relation.changed` of a client.
async fn hears(client: &Client, relation: &str, about: &Client) {
    assert_eq!(
        brief(&client.push_of("relation.changed").await),
        (relation.into(), about.player())
    );
}

/// Asserts the answer to a request about another player.
async fn relates(client: &Client, kind: &str, other: &Client, relation: &str) {
    let answer = ask(client, kind, json!({"player": other.player()})).await;
    assert_eq!(brief(&answer), (relation.into(), other.player()));
}

async fn sees_online(client: &Client, other: &Client) -> bool {
    let state = ask(client, "presence.watch", json!({"players": [other.player()]})).await;
    state["players"][0]["online"] == true
}

/// The pushes that a client gets up to the first one of a type.
async fn pushes_until(client: &Client, kind: &str) -> Vec<Value> {
    let mut pushes = vec![client.expect_push().await];
    while pushes[pushes.len() - 1]["type"] != kind {
        pushes.push(client.expect_push().await);
    }
    pushes
}

async fn numbers(client: &Client, count: usize) -> Vec<u64> {
    let mut numbers = Vec::new();
    while numbers.len() < count {
        numbers.push(
            client.push_of("notification.received").await["number"]
                .as_u64()
                .unwrap(),
        );
    }
    numbers
}

fn line(channel: &str) -> Value {
    json!({"channel": channel, "text": "hello"})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_ends_a_friendship_a_watch_a_conversation_and_a_party_on_another_node() {
    let cluster = TestCluster::builder(2).set("cluster.secret", SECRET).start().await;
    // Ana has a valid token and no account.
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let token = Tokens::of_cluster(SECRET.as_bytes()).access(PlayerId::from_u128(7), now_s);
    let ana = Client::open_with(
        cluster.node(0).client_address(),
        Encoding::Json,
        json!({"token": token}),
    )
    .await;
    let account = Account::guest(cluster.node(1).client_address()).await;
    let ben = Client::open(cluster.node(1).client_address(), Encoding::MsgPack, &account).await;
    for nobody in ["Ben", "00000000000000000000000009"] {
        assert_eq!(
            refused(&ana, "friend.add", json!({"player": nobody})).await,
            "player.not_found"
        );
    }
    relates(&ana, "friend.add", &ben, "friend asked").await;
    hears(&ben, "friend invited", &ana).await;
    relates(&ben, "friend.add", &ana, "friend active").await;
    hears(&ana, "friend active", &ben).await;
    let friends = ask(&ana, "relation.list", json!({"kind": "friend"})).await;
    assert!(friends["relations"][0]["name"].is_string(), "{friends}");

    let to_ben = line(&format!("dm:{}", ben.player()));
    ask(&ana, "channel.send", to_ben.clone()).await;
    assert!(sees_online(&ben, &ana).await);
    let code = json!({"code": ask(&ana, "party.create", json!({})).await["code"]});
    ask(&ben, "party.join", code.clone()).await;

    relates(&ana, "block.add", &ben, "block active").await;
    ask(&ana, "presence.set", json!({"status": "secret"})).await;
    let (mut relation, mut presence, mut is_out) = (None, None, false);
    while relation.is_none() || presence.is_none() || !is_out {
        let push = ben.expect_push().await;
        assert!(
            !push.to_string().contains("secret") && !push.to_string().contains("block"),
            "{push}"
        );
        match push["type"].as_str().unwrap() {
            "relation.changed" => relation = Some(brief(&push).0),
            "presence.changed" => presence = push["online"].as_bool(),
            "party.state" => is_out = push["members"] == json!([ana.player()]),
            _ => {}
        }
    }
    assert_eq!((relation.as_deref(), presence), (Some("friend none"), Some(false)));
    assert_eq!(refused(&ana, "channel.send", to_ben.clone()).await, "channel.forbidden");
    assert_eq!(
        refused(&ben, "friend.add", json!({"player": ana.player()})).await,
        "forbidden"
    );
    assert_eq!(refused(&ben, "party.join", code).await, "party.not_found");
    assert_eq!(
        ask(&ben, "relation.list", json!({"kind": "block"})).await["relations"],
        json!([])
    );
    let again = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    assert!(
        !sees_online(&again, &ana).await,
        "a new session knows of the block before its first watch"
    );

    let listed = command(&cluster, 1, &format!("relations {}", ana.player())).await;
    assert!(listed.contains(&format!("block  {}  active", ben.player())), "{listed}");
    relates(&ana, "block.remove", &ben, "block none").await;
    ben.push_where("Ana's status", |push| push["status"] == "secret").await;
    ask(&ana, "channel.send", to_ben).await;
    let metric = async |name| cluster.ops(0).metric(name).await.unwrap();
    assert!(
        metric("rookery_blocks_enforced_total").await >= 1.0 && metric("rookery_relation_pushes_total").await >= 2.0
    );
    assert_eq!(
        [
            metric("rookery_relation_requests_total").await,
            metric("rookery_relation_refusals_total").await
        ],
        [4.0, 1.0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removal_is_answered_when_the_node_of_the_removed_player_knows_it() {
    let mut cluster = TestCluster::start(2).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let ben = cluster.node(1).guest(Encoding::Json).await;
    let created = ask(&ana, "group.create", json!({"name": "Rooks", "open": true})).await;
    let id = created["group"]["group"].as_str().unwrap();
    let channel = format!("group:{id}");
    ask(&ben, "group.join", json!({"group": id})).await;
    ask(&ben, "channel.join", line(&channel)).await;

    cluster.node_mut(1).stop();
    let mut removal = std::pin::pin!(ask(&ana, "group.remove", json!({"group": id, "player": ben.player()})));
    let early = tokio::time::timeout(Duration::from_millis(300), &mut removal).await;
    cluster.node_mut(1).cont();
    assert!(early.is_err(), "the answer has come while Ben's node stood still");
    removal.await;
    ask(&ana, "channel.send", line(&channel)).await;
    let pushes = pushes_until(&ben, "channel.left").await;
    assert!(
        pushes.iter().all(|push| push["type"] != "channel.message"),
        "{pushes:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_groups_channel_is_for_its_members_until_they_are_removed_or_the_group_is_deleted() {
    let cluster = TestCluster::start(2).await;
    let ana = cluster.node(0).guest(Encoding::MsgPack).await;
    let (ben, cid) = (
        cluster.node(1).guest(Encoding::Json).await,
        cluster.node(1).guest(Encoding::Json).await,
    );
    let created = ask(&ana, "group.create", json!({"name": "Rooks", "max_members": 3})).await;
    let id = created["group"]["group"].as_str().unwrap();
    hears(&ana, "member active owner", &ana).await;
    assert_eq!(
        refused(&ben, "group.create", json!({"name": " rooks"})).await,
        "name.taken"
    );
    let (group, channel) = (json!({"group": id}), format!("group:{id}"));
    let with = |client: &Client| json!({"group": id, "player": client.player()});

    assert_eq!(brief(&ask(&ben, "group.join", group.clone()).await).0, "member asked");
    hears(&ana, "member asked", &ben).await;
    for kind in ["channel.join", "channel.send", "channel.history"] {
        assert_eq!(refused(&ben, kind, line(&channel)).await, "channel.forbidden");
    }
    for (client, shown) in [(&ana, 2), (&cid, 1)] {
        let listed = ask(client, "relation.list", json!({"kind": "member", "group": id})).await;
        assert_eq!(listed["relations"].as_array().unwrap().len(), shown);
    }
    ask(&ana, "group.add", with(&ben)).await;
    hears(&ben, "member active member", &ben).await;
    ask(&ana, "group.add", with(&cid)).await;
    hears(&cid, "member invited", &cid).await;
    ask(&cid, "group.join", group.clone()).await;
    hears(&ana, "member active member", &cid).await;
    for client in [&ben, &cid] {
        ask(client, "channel.join", line(&channel)).await;
    }
    for text in 0..15 {
        cid.tell("channel.send", json!({"channel": channel, "text": text.to_string()}))
            .await;
    }
    for text in 0..15 {
        assert_eq!(ben.push_of("channel.message").await["text"], text.to_string());
    }

    assert_eq!(refused(&cid, "group.remove", with(&ben)).await, "forbidden");
    ask(&ana, "group.remove", with(&ben)).await;
    ask(&ana, "channel.send", line(&channel)).await;
    cid.push_where("Ana's line", |push| push["text"] == "hello").await;
    let pushes = pushes_until(&ben, "channel.left").await;
    assert!(
        pushes.iter().all(|push| push["type"] != "channel.message"),
        "{pushes:?}"
    );
    assert_eq!(refused(&ben, "channel.send", line(&channel)).await, "channel.forbidden");

    ask(&ana, "group.leave", group.clone()).await;
    hears(&cid, "member active owner", &cid).await;
    assert!(command(&cluster, 0, "group list ROO").await.contains(id));
    let shown = command(&cluster, 0, &format!("group show {id}")).await;
    assert!(
        shown.contains("1 of 3") && shown.contains(&format!("{}  active  owner", cid.player())),
        "{shown}"
    );
    command(&cluster, 0, &format!("group delete {id}")).await;
    assert_eq!(cid.push_of("channel.left").await["channel"], channel);
    hears(&cid, "member none", &cid).await;
    assert_eq!(refused(&cid, "group.join", group).await, "group.not_found");
    assert_eq!(cluster.ops(1).get(&format!("/v1/groups/{id}/members")).await.0, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn functions_run_the_clans_and_their_notifications_reach_a_player_on_any_node_now_or_later() {
    let builder = TestCluster::builder(2)
        .set_on(0, "social.group_changes", "server")
        .set_on(1, "backend.gates", "clans")
        .set("social.groups", 1);
    let cluster = builder.start().await;
    let file = cluster.dir().join("clans.ts");
    std::fs::write(&file, CLANS).unwrap();
    publish_script(&cluster, file).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let account = Account::guest(cluster.node(1).client_address()).await;
    let call = |function: &str, data: Value| json!({"module": "clans", "function": function, "data": data});

    assert_eq!(
        refused(&ana, "group.create", json!({"name": "Rooks"})).await,
        "forbidden"
    );
    ask(&ana, "function.call", call("found", json!("Rooks"))).await;
    let group = ana.push_of("relation.changed").await["relation"]["group"].clone();
    assert_eq!(
        refused(&ana, "function.call", call("found", json!("Crows"))).await,
        "function.refused"
    );
    assert_eq!(refused(&ana, "group.leave", json!({"group": group})).await, "forbidden");
    let recruit = |remove| call("recruit", json!({"player": account.player, "remove": remove}));
    ask(&ana, "function.call", recruit(false)).await;
    // More than a socket's outbox holds.
    for _ in 0..30 {
        ask(
            &ana,
            "function.call",
            call("shower", json!({"player": account.player, "count": 10})),
        )
        .await;
    }

    let ben = Client::open(cluster.node(1).client_address(), Encoding::Json, &account).await;
    let first = ben.push_of("notification.received").await;
    assert_eq!(
        [&first["kind"], &first["data"], &first["module"]],
        [&json!("clan"), &json!({"remove": false}), &json!("clans")]
    );
    assert_eq!(numbers(&ben, 300).await, Vec::from_iter(2..=301));
    assert_eq!(
        ask(&ben, "notification.read", json!({"number": 300})).await["read"],
        300
    );
    let mut codes = Vec::new();
    for name in ["Admins", "Crows"] {
        codes.push(refused(&ben, "group.create", json!({"name": name})).await);
    }
    assert_eq!(codes, ["forbidden", "relation.full"], "the gate refuses only the first");
    let second = Client::open(cluster.node(0).client_address(), Encoding::MsgPack, &account).await;
    assert_eq!(numbers(&second, 1).await, [301]);

    ask(
        &ben,
        "channel.join",
        line(&format!("group:{}", group.as_str().unwrap())),
    )
    .await;
    assert_eq!(ask(&ana, "function.call", recruit(true)).await["data"], 2);
    ben.push_of("channel.left").await;
    command(&cluster, 0, &format!("notification send {} news [1]", account.player)).await;
    assert_eq!([numbers(&ben, 2).await, numbers(&second, 2).await], [[302, 303]; 2]);
    let unread = ask(&ben, "notification.list", json!({})).await;
    assert_eq!(
        (unread["notifications"].as_array().unwrap().len(), &unread["last"]),
        (3, &json!(303))
    );
    let listed = command(&cluster, 1, &format!("notification list {}", account.player)).await;
    assert!(listed.lines().count() == 304 && listed.trim_end().ends_with("news  [1]"));
    assert_eq!(cluster.ops(0).metric("rookery_notifications_total").await, Some(303.0));
    assert_eq!(
        cluster.ops(1).metric("rookery_notification_pushes_total").await,
        Some(303.0)
    );
    let nobody = cluster
        .ops(0)
        .post(
            "/v1/players/00000000000000000000000009/notifications",
            json!({"kind": "news"}),
        )
        .await;
    assert_eq!((nobody.0, &nobody.1["code"]), (404, &json!("player.not_found")));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn what_was_never_announced_takes_effect_and_presence_outlasts_the_database() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    let (ana, ben) = (
        cluster.node(0).guest(Encoding::Json).await,
        cluster.node(0).guest(Encoding::Json).await,
    );
    let late = Account::guest(cluster.node(0).client_address()).await;
    let created = ask(&ben, "group.create", json!({"name": "Rooks"})).await;
    ask(
        &ben,
        "channel.join",
        line(&format!("group:{}", created["group"]["group"].as_str().unwrap())),
    )
    .await;
    assert!(sees_online(&ben, &ana).await);

    // As a node leaves them that dies between its commit and its announcement.
    let (ana_id, ben_id) = (ana.player(), ben.player());
    let rows = format!(
        "delete from relations;
         insert into relations (player, kind, target, state, tries, at) values ('{ana_id}', 'block', '{ben_id}', 'active', 0, 0);
         insert into notifications (player, number, kind, at) select '{ben_id}', 1, 'gift', now_ms from clock;
         update inboxes set last = 1, access = access + 1"
    );
    let mut database = sqlx::PgConnection::connect(cluster.store_url()).await.unwrap();
    sqlx::raw_sql(sqlx::AssertSqlSafe(rows))
        .execute(&mut database)
        .await
        .unwrap();
    database.close().await.unwrap();
    let mut missing = vec!["presence.changed", "channel.left", "notification.received"];
    while !missing.is_empty() {
        let push = ben.expect_push().await;
        missing.retain(|kind| push["type"] != *kind);
    }

    let outage = cluster.take_store().await;
    assert!(!sees_online(&ben, &ana).await);
    let cid = Client::open(cluster.node(0).client_address(), Encoding::Json, &late).await;
    assert!(sees_online(&cid, &ana).await);
    outage.end().await;
    let path = format!("/v1/players/{}/notifications", cid.player());
    eventually("the database is back", async || {
        cluster.ops(0).post(&path, json!({"kind": "gift"})).await.0 == 200
    })
    .await;
    assert_eq!(numbers(&cid, 1).await, [1]);
}
