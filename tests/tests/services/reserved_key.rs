//! JSON with the key that serde_json reserves (RUSTSEC-2026-0650) is refused where it enters, and aborts no node.

use rookery_test_guest::Guest;
use rookery_tests::harness::placed::{command, create_on, output, seated};
use rookery_tests::harness::{Encoding, SqlConnection, TestCluster};
use serde_json::{Value, json};

const KEY: &str = "$serde_json::private::RawValue";

/// The advisory's input. Each layer is 120 levels deep, and hides the next one from serde_json's limit of depth.
fn layered(layers: usize) -> String {
    (0..layers).fold("1".to_owned(), |inner, _| {
        let text = format!("{}{inner}{}", "[".repeat(120), "]".repeat(120));
        let text = text.replace('\\', "\\u005c").replace('"', "\\u0022");
        format!(r#"{{"{KEY}":"{text}"}}"#)
    })
}

fn write_script(cluster: &TestCluster, manifest: Value) -> String {
    let script = format!(
        r#"export default class {{
          static manifest = {manifest};
          kept = null;
          message(ctx, from, input) {{
            if (input.parse) this.kept = JSON.parse(input.parse);
            if (input === "last") ctx.send(from, input);
          }}
        }}"#
    );
    let file = cluster.dir().join("match.js");
    std::fs::write(&file, script).unwrap();
    file.display().to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_modders_manifest_with_the_reserved_key_is_refused_and_the_node_lives() {
    let cluster = TestCluster::start(1).await;
    let token = command(&cluster, 0, "operator add ana --class mod").await;
    let modder = cluster.ops(0).with_token(token.trim());

    let guest = Guest::new("game").json().with_backend();
    let declared = format!(r#"{{"leaderboards":{{"wins":{}}}}}"#, layered(60));
    let component = guest.extra("backend", declared.leak()).component();
    let (status, refusal) = modder.put("/v1/mod/modules", component).await;
    assert_eq!((status, &refusal["code"]), (400, &json!("module.invalid")), "{refusal}");
    assert!(refusal.to_string().contains(KEY), "{refusal}");
    assert_eq!(modder.get("/v1/mod").await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_players_input_with_the_reserved_key_is_refused_and_the_timeline_opens() {
    let cluster = TestCluster::start(1).await;
    let script = write_script(&cluster, json!({"name": "keeper"}));
    command(&cluster, 0, &format!("module publish {script}")).await;
    let id = create_on(&cluster, "keeper", 0).await;
    let ana = seated(&cluster, 0, &id).await;
    let ben = cluster.node(0).guest(Encoding::MsgPack).await;
    ben.join(&id).await.unwrap();

    let hostile = json!({KEY: format!("[{}]", layered(50))});
    let mut refusals = Vec::new();
    for player in [&ana, &ben] {
        let input = json!({"match": id, "data": hostile});
        refusals.push(player.ask("match.send", input).await.map(drop));
    }
    // Match logic can still make such JSON of a text, and keep it.
    ana.send_unnumbered(&id, json!({"parse": hostile.to_string()})).await;
    ana.send_unnumbered(&id, json!("last")).await;
    output(&ana, &id, |data| data == "last").await;

    let (_, timeline) = cluster.ops(0).get(&format!("/v1/timelines/{id}")).await;
    for event in timeline["first"].as_u64().unwrap()..=timeline["last"].as_u64().unwrap() {
        assert_eq!(cluster.ops(0).get(&format!("/v1/timelines/{id}/{event}")).await.0, 200);
    }
    for refused in refusals {
        let refused = refused.unwrap_err();
        assert_eq!(refused.code, "bad_message");
        assert!(refused.message.contains(KEY), "{}", refused.message);
    }

    // In MessagePack, a ticket's properties become JSON only in the node.
    let ticket = json!({"queue": "any", "properties": {KEY: "1", "skill": 1}});
    assert_eq!(ben.ask("queue.join", ticket).await.unwrap_err().code, "bad_message");

    let signal = json!({"data": hostile});
    let (status, refusal) = cluster.ops(0).post(&format!("/v1/matches/{id}/signal"), signal).await;
    assert!(status == 400 && refusal.to_string().contains(KEY), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_notification_with_the_reserved_key_is_listed_as_a_string_beside_the_others() {
    let cluster = TestCluster::start(1).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    for kind in ["old", "new"] {
        command(&cluster, 0, &format!("notification send {} {kind} [1]", ana.player())).await;
    }
    let stored = layered(3);
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run(&format!(
        "update notifications set data = '{stored}' where kind = 'old'"
    ))
    .await;

    let of_operator = cluster
        .ops(0)
        .get(&format!("/v1/players/{}/notifications", ana.player()))
        .await
        .1;
    for page in [ana.ask("notification.list", json!({})).await.unwrap(), of_operator] {
        let listed = page["notifications"].as_array().unwrap();
        let data_of = |kind: &str| &listed.iter().find(|one| one["kind"] == kind).unwrap()["data"];
        assert_eq!((data_of("old"), data_of("new")), (&json!(stored), &json!([1])));
    }
}
