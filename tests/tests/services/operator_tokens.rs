//! Named tokens and the audit log on real nodes, through the commands, and while the database is away.

use rookery_tests::harness::{Encoding, TestCluster, eventually, rookery_binary};
use serde_json::{Value, json};

/// Runs a command against a node, with `token` unless it is empty. Returns the command's output, or its error message.
async fn run(cluster: &TestCluster, node: usize, token: &str, line: &str) -> Result<String, String> {
    let mut command = tokio::process::Command::new(rookery_binary());
    command.args(line.split(' ')).env("ROOKERY_OPS_TOKEN", token);
    let output = command
        .args(["--ops", &cluster.node(node).ops_address().to_string()])
        .output()
        .await
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    match output.status.success() {
        true => Ok(text(output.stdout)),
        false => Err(text(output.stderr)),
    }
}

fn is_refused(outcome: Result<String, String>, why: &str) -> bool {
    outcome.is_err_and(|complaint| complaint.contains(why))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_holds_on_all_nodes_until_it_is_revoked_and_its_changes_are_recorded() {
    let cluster = TestCluster::start(2).await;
    let player = cluster.node(0).guest(Encoding::Json).await.player().to_owned();
    let token = run(&cluster, 0, "", "operator add Ana --class view,moderate --expires 1h")
        .await
        .unwrap();
    let listed = run(&cluster, 1, "", "operator list").await.unwrap();
    assert!(listed.contains("ana   view,moderate"), "{listed}");
    run(&cluster, 1, &token, &format!("notification send {player} gift"))
        .await
        .unwrap();
    assert!(is_refused(
        run(&cluster, 1, &token, "drain node-1").await,
        "needs the class deploy"
    ));
    assert!(is_refused(
        run(&cluster, 1, &token, "operator add ben --class erase").await,
        "only ops.token"
    ));

    let of_ana = run(&cluster, 0, &token, "audit --operator ana").await.unwrap();
    assert!(
        of_ana.contains("403  POST /v1/nodes/node-1/drain") && of_ana.lines().count() == 4,
        "{of_ana}"
    );
    let of_player = run(&cluster, 0, &token, &format!("audit --player {player} --json"))
        .await
        .unwrap();
    let of_player: Value = serde_json::from_str(&of_player).unwrap();
    let entry = &of_player["entries"][0];
    assert_eq!(
        json!([entry["operator"], entry["node"], entry["detail"]]),
        json!(["ana", "node-2", {"kind": "gift"}])
    );

    run(&cluster, 0, "", "operator remove ana").await.unwrap();
    assert!(is_refused(run(&cluster, 0, &token, "status").await, "revoked"));
    eventually("the other node refuses it", async || {
        is_refused(run(&cluster, 1, &token, "status").await, "revoked")
    })
    .await;
    assert!(cluster.nodes().iter().all(|node| !node.log().contains(token.trim())));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn without_the_database_named_tokens_read_and_the_root_acts_and_is_recorded_later() {
    let cluster = TestCluster::builder(1).postgres().set("ops.faults", true).start().await;
    let token = run(&cluster, 0, "", "operator add ana --class view,deploy")
        .await
        .unwrap();
    run(&cluster, 0, &token, "status").await.unwrap();
    let (ops, outage) = (cluster.ops(0), cluster.take_store().await);
    assert_eq!(ops.post("/v1/faults/cut-data-links", json!({})).await.0, 200);
    assert_eq!(ops.metric("rookery_audit_waiting").await, Some(2.0));
    eventually("it is logged", async || {
        !cluster.node(0).log_lines("/v1/faults/cut-data-links").is_empty()
    })
    .await;

    let guess = format!("rookery_op_{}", "0".repeat(64));
    eventually("the copy is stale", async || {
        is_refused(run(&cluster, 0, &guess, "status").await, "cannot be checked")
    })
    .await;
    run(&cluster, 0, &token, "status").await.unwrap();
    assert!(is_refused(
        run(&cluster, 0, &token, "node forget node-9").await,
        "only read"
    ));

    outage.end().await;
    eventually("the entries are written", async || {
        ops.metric("rookery_audit_waiting").await == Some(0.0)
    })
    .await;
    let (_, page) = ops.get("/v1/audit").await;
    let seen: Vec<Value> = page["entries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| json!([entry["operator"], entry["status"]]))
        .collect();
    assert_eq!(
        json!(seen),
        json!([["ana", 503], ["ops.token", 200], ["ops.token", 200]])
    );
}
