//! Tests a match that has an HTTP request in flight.

use rookery_tests::harness::placed::{output, pair};
use rookery_tests::harness::{Encoding, PATIENCE, eventually};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::*;

const CALLER: &str = r#"
export default class {
  static manifest = { name: "caller", durability: "replicated" };
  async message(ctx, seat, order) {
    ctx.send(seat, { got: order === "call" ? (await ctx.http("studio", {})).body : await ctx.counter(null, "gold") });
  }
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_match_gets_a_new_backup_while_it_waits_for_an_endpoint_which_is_asked_once() {
    let studio = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut cluster = TestCluster::builder(3)
        .set(
            "endpoints.studio.url",
            format!("http://{}", studio.local_addr().unwrap()),
        )
        .set("endpoints.studio.private", true)
        .set("endpoints.studio.timeout", "2m")
        .start()
        .await;
    publish(&cluster, "caller", CALLER).await;
    let id = cluster.node(0).guest(Encoding::Json).await.create("caller").await;
    let (owner, backup) = pair(&cluster, 0, &id).await;
    let player = cluster.node(owner).guest(Encoding::Json).await;
    player.join(&id).await.unwrap();
    player.send(&id, 1, json!("call")).await;
    let mut request = BufReader::new(timeout(PATIENCE, studio.accept()).await.unwrap().unwrap().0).lines();
    while request.next_line().await.unwrap().is_some_and(|line| !line.is_empty()) {}

    cluster.node_mut(backup).kill();
    eventually("the third node is the backup", async || {
        pair(&cluster, owner, &id).await == (owner, 3 - owner - backup)
    })
    .await;
    player.send(&id, 2, json!("read")).await;
    assert_eq!(output(&player, &id, Value::is_object).await["got"], 0);

    // A repeat would wait in the listener's queue, and this answer would be dropped.
    let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nfirst";
    request.get_mut().write_all(answer).await.unwrap();
    assert_eq!(output(&player, &id, Value::is_object).await["got"], "first");
}
