//! The erasure of players who came to a match and did not play in it.

use rookery_tests::harness::placed::{command, output};
use rookery_tests::harness::{Builder, Client, Encoding, Ops, SqlConnection, TestCluster, eventually, rookery_binary};
use serde_json::{Value, json};

const SCRIPT: &str = r#"import { Refusal } from "rookery";
export default class {
  static manifest = { name: "club", maxSpectators: 4 };
  knocks = {};
  join(ctx, player, data) {
    console.log("at the door", player.name, player.id, data.words);
    this.knocks[player.id] = `${player.name} knocked`;
    ctx.setLabel({ last: player.name });
    if (data.how === "refused") throw new Refusal(`not with ${data.words}`);
    if (data.how === "failed") throw new Error(data.words);
  }
  message(ctx, from, input) {
    if (input.to) return ctx.mail.transfer(1, from, input.to, input);
    console.log("said", input.words);
    ctx.send(from, Object.keys(this.knocks).length);
  }
}"#;

async fn guest(cluster: &TestCluster, name: &str) -> Client {
    let address = cluster.node(0).client_address();
    let (_, account) = Ops::new(address).post("/v1/auth/guest", json!({"name": name})).await;
    Client::open_with(address, Encoding::Json, json!({"token": account["access_token"]})).await
}

/// Fetches a match's timeline. Returns it, followed by the details of each of its events.
async fn timeline(ops: &Ops, id: &str) -> Vec<Value> {
    let get = async |path: String| {
        let (status, shown) = ops.get(&path).await;
        assert!(status == 200 && shown["diverged"].is_null(), "{shown}");
        shown
    };
    let mut all = vec![get(format!("/v1/timelines/{id}")).await];
    for event in 1..=all[0]["last"].as_u64().unwrap() {
        all.push(get(format!("/v1/timelines/{id}/{event}")).await);
    }
    all
}

async fn erased_visitors_leave_the_log_and_the_timeline_and_the_recording_stays(builder: Builder) {
    let cluster = builder.set("modules.club.record", "all").start().await;
    let (ops, file) = (cluster.ops(0), cluster.dir().join("match.ts"));
    std::fs::write(&file, SCRIPT).unwrap();
    command(&cluster, 0, &format!("module publish {}", file.display())).await;
    let ana = guest(&cluster, "Ana").await;
    let (id, elsewhere) = (ana.create("club").await, ana.create("club").await);
    ana.ask("match.join", json!({"match": id, "ctx": {"words": "hello"}}))
        .await
        .unwrap();

    let (mut visitors, mut secrets) = (Vec::new(), Vec::new());
    for (how, role, target) in [
        ("refused", "player", &id),
        ("failed", "player", &id),
        ("watching", "spectator", &id),
        ("transferred", "player", &elsewhere),
    ] {
        let (name, words) = (format!("Zoë {how}"), format!("secret-{how}"));
        let visitor = guest(&cluster, &name).await;
        let join = json!({"match": target, "role": role, "ctx": {"how": how, "words": words}});
        if visitor.ask("match.join", join).await.is_ok() {
            let to = (*target != id).then_some(&id);
            visitor
                .send(target, 1, json!({"to": to, "how": "refused", "words": words}))
                .await;
        }
        secrets.extend([name, words, visitor.player().to_owned()]);
        visitors.push(visitor);
    }
    output(&visitors[2], &id, Value::is_number).await;
    let log = async || command(&cluster, 0, &format!("match logs {id}")).await;
    eventually("the transfer is refused", async || {
        log().await.contains("secret-transferred")
    })
    .await;
    let erase = async |visitor: &Client| {
        let (status, answer) = ops.delete(&format!("/v1/players/{}", visitor.player())).await;
        assert_eq!(status, 200, "{answer}");
    };
    // This one's line still waits on the node, and the name stays Ana's.
    let namesake = guest(&cluster, "Ana").await;
    let join = json!({"match": id, "ctx": {"how": "refused", "words": "secret-late"}});
    namesake.ask("match.join", join).await.unwrap_err();
    erase(&namesake).await;
    ana.send(&id, 1, json!({"words": "goodbye"})).await;
    output(&ana, &id, |knocks| knocks == 5).await;
    command(&cluster, 0, &format!("match end {id}")).await;
    eventually("the match is over and its log is stored", async || {
        let sql = "select count(*) from match_logs where lines like '%goodbye%'";
        let is_stored = SqlConnection::open(cluster.store_url()).await.number(sql).await > 0;
        is_stored && ops.match_view(&id).await["record"].is_object()
    })
    .await;

    assert!(
        ops.match_view(&id).await["trouble"]
            .to_string()
            .contains("secret-failed")
    );
    let before = timeline(&ops, &id).await;
    let shown = json!(before).to_string();
    assert!(secrets.iter().all(|secret| shown.contains(secret)), "{shown}");
    let search = async |text: &str| ops.get(&format!("/v1/timelines/{id}/search?text={text}")).await.1["events"].take();
    assert!(search("secret-").await[0].is_object());
    for visitor in &visitors {
        erase(visitor).await;
    }
    assert_eq!(search("secret-").await, json!([]));
    let (status, outline) = ops.get(&format!("/v1/timelines/{id}/outline")).await;
    assert_eq!(status, 200, "{outline}");
    secrets.extend(["secret-late".into(), namesake.player().into()]);
    let after = timeline(&ops, &id).await;
    assert_eq!(after.len(), before.len());
    let (view, (_, modules)) = (ops.match_view(&id).await, ops.get("/v1/trouble").await);
    assert_eq!(view["trouble"][0]["kind"], "exception", "{view}");
    for shown in [
        json!([after, outline, view["trouble"], modules]).to_string(),
        log().await,
    ] {
        let left = Vec::from_iter(secrets.iter().filter(|secret| shown.contains(*secret)));
        assert!(left.is_empty(), "{left:?} in {shown}");
        let own = format!("at the door Ana {} hello", ana.player());
        assert!(shown.contains(&own) && shown.contains("goodbye"), "{shown}");
    }

    let file = cluster.dir().join("club.recording");
    command(&cluster, 0, &format!("match export {id} --out {}", file.display())).await;
    let mut replay = tokio::process::Command::new(rookery_binary());
    let replayed = replay.args(["match", "replay"]).arg(&file).output().await.unwrap();
    assert!(replayed.status.success(), "{replayed:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn visitors_are_erased_on_sqlite() {
    erased_visitors_leave_the_log_and_the_timeline_and_the_recording_stays(TestCluster::builder(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn visitors_are_erased_on_postgres() {
    erased_visitors_leave_the_log_and_the_timeline_and_the_recording_stays(TestCluster::builder(1).postgres()).await;
}
