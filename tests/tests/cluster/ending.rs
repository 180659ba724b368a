//! Tests what reaches a match from outside: its end, an operator's signal, and all values of a long scan.

use rookery_test_guest::{KEEP_PLAYER, STORE_SIGNAL, tape};
use rookery_tests::harness::{Client, Encoding, TestCluster, eventually};
use serde_json::{Value, json};

use super::rolling_back::rookery;

/// Returns a test module that writes the signals it receives to its player's storage. The input `1` finishes the match, and any other input
/// traps.
pub(super) fn scribe() -> Vec<u8> {
    let message = "(if (i32.ne (i32.load8_u (local.get $ptr)) (i32.const 49)) (then unreachable)) (call $finish @'1')";
    let guest = tape("1.0.0").on("join", KEEP_PLAYER).on("message", message);
    guest.on("signal", STORE_SIGNAL).component()
}

pub(super) async fn stored(player: &Client, topic: &str) -> Value {
    let place = json!({"module": "tape", "collection": "signals", "key": topic});
    player
        .ask("storage.get", place)
        .await
        .map_or(Value::Null, |found| found["value"].clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_write_of_the_last_call_is_stored_before_the_record_for_every_kind_of_end() {
    let builder = TestCluster::builder(1)
        .set("matches.empty_after", "1s")
        .set("matches.parked_for", "0s")
        .set("drain.deadline", "1s");
    let mut cluster = builder.start().await;
    cluster.ops(0).publish(&scribe()).await;
    let account = rookery_tests::harness::Account::guest(cluster.node(0).client_address()).await;
    for reason in ["finished", "operator", "empty", "failed", "draining"] {
        let ana = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
        let game_match = ana.create("tape").await;
        ana.join(&game_match).await.unwrap();
        match reason {
            "finished" => ana.send(&game_match, 1, json!(1)).await,
            "operator" => drop(
                cluster
                    .ops(0)
                    .post(&format!("/v1/matches/{game_match}/end"), json!({}))
                    .await,
            ),
            "empty" => drop(ana.ask("match.leave", json!({"match": game_match})).await),
            "failed" => {
                for n in 1..=50 {
                    ana.send(&game_match, n, json!(2)).await;
                }
            }
            _ => {
                cluster.node_mut(0).terminate();
                cluster.node_mut(0).exited(std::time::Duration::from_secs(30)).await;
                cluster.restart(0).await;
            }
        }
        let ops = cluster.ops(0);
        eventually("its record is written", async || {
            ops.match_view(&game_match).await["record"].is_object()
        })
        .await;
        let reader = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
        assert_eq!(stored(&reader, "match.ending").await, json!({"reason": reason}));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_creates_a_match_that_clients_may_not_and_signals_it_through_any_node() {
    let cluster = TestCluster::builder(2)
        .set("modules.tape.create", "server")
        .start()
        .await;
    let ops = cluster.ops(0);
    ops.publish(&scribe()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let (status, created) = ops
        .post("/v1/matches", json!({"module": "tape", "name": "final"}))
        .await;
    assert_eq!(status, 200, "{created}");
    assert_eq!(ana.join("final").await.unwrap()["match"], created["match"]);
    for (body, code) in [
        (json!({"module": "tape", "name": "final"}), "name.taken"),
        (json!({"module": "nothing"}), "module.not_found"),
        (json!({}), "bad_message"),
    ] {
        assert_eq!(ops.post("/v1/matches", body).await.1["code"], code);
    }

    for index in 0..2 {
        let signal = json!({"data": {"through": index}});
        assert_eq!(
            cluster
                .ops(index)
                .post("/v1/matches/final/signal", signal.clone())
                .await
                .0,
            200
        );
        eventually("the signal is stored", async || {
            stored(&ana, "operator").await == signal
        })
        .await;
    }
    assert!(
        rookery(&["match", "signal", "final", "last round"], Some(&cluster))
            .await
            .0
    );
    eventually("the words are stored", async || {
        stored(&ana, "operator").await["data"] == "last round"
    })
    .await;
    assert_eq!(ops.post("/v1/matches/final/signal", json!({})).await.0, 400);
    assert_eq!(ops.post("/v1/matches/other/signal", json!({"data": null})).await.0, 404);
}

/// A match script that writes 1,100 values, 100 at a time. It then scans and counts them from an interval callback, which throws on its
/// first runs.
const CENSUS: &str = r#"
export default class {
  static manifest = { name: "census" };
  written = 0; answered = 0; keys = []; pages = [];
  join(ctx) { this.write(ctx); }
  write(ctx) { for (let i = 0; i < 100; i++) ctx.storage("c").write(1, `k${this.written++}`, 0); }
  answer(ctx, request, { entries, cursor }) {
    if (request === 2) {
      this.pages.push(entries.length);
      this.keys.push(...entries.map((entry) => entry.key));
      if (cursor) ctx.storage("c").scan(2, "k", 5000, cursor);
      else ctx.finish({ pages: this.pages, keys: new Set(this.keys).size });
    } else if (++this.answered === 1100) {
      const from = Date.now() + 150;
      const interval = setInterval(() => {
        if (Date.now() < from) throw new Error("too early");
        clearInterval(interval);
        ctx.storage("c").scan(2, "k", 5000);
      }, 20);
    } else if (this.answered === this.written) this.write(ctx);
  }
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_script_scans_beyond_a_thousand_values_from_an_interval_that_threw() {
    let cluster = TestCluster::builder(1).set("limits.match_cpu", "1s").start().await;
    let file = cluster.dir().join("census.js");
    std::fs::write(&file, CENSUS).unwrap();
    let (is_published, said) = rookery(&["module", "publish", file.to_str().unwrap()], Some(&cluster)).await;
    assert!(is_published, "{said}");
    let ana = cluster.node(0).guest(Encoding::Json).await;
    ana.join(&ana.create("census").await).await.unwrap();
    assert_eq!(
        ana.push_of("match.ended").await["result"],
        json!({"pages": [1000, 100], "keys": 1100})
    );
}
