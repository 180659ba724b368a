//! A module's old version serves on each node until the new one is compiled there.

use std::process::Command;

use rookery_tests::harness::placed::{command, metric_becomes};
use rookery_tests::harness::{Client, Encoding, Refused, TestCluster, eventually, rookery_binary};
use serde_json::{Value, json};
use sqlx::Connection;

/// Publishes a version of the module through the first node. Besides the function `version`, each version exports one function that no
/// other has.
async fn publish(cluster: &TestCluster, version: u32) -> Value {
    let script = format!(
        "export const functions = {{ version: () => {version}, only{version}: () => true }};
         export default class {{ static manifest = {{ name: 'shop', version: '{version}.0.0', durability: 'memory' }}; }}"
    );
    let file = cluster.dir().join("match.js");
    std::fs::write(&file, script).unwrap();
    let mut command = Command::new(rookery_binary());
    let ops = format!("http://{}", cluster.node(0).ops_address());
    command
        .args(["module", "publish", "--no-compile", "--json", "--ops", &ops])
        .arg(file);
    let output = tokio::task::spawn_blocking(move || command.output())
        .await
        .unwrap()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

async fn call(player: &Client, function: &str) -> Result<Value, Refused> {
    let call = json!({"module": "shop", "function": function});
    Ok(player.ask("function.call", call).await?["data"].take())
}

async fn run(cluster: &TestCluster, sql: &'static str) {
    let mut connection = sqlx::SqliteConnection::connect(cluster.store_url()).await.unwrap();
    let sql = sqlx::AssertSqlSafe(format!("pragma busy_timeout = 30000; {sql}"));
    sqlx::raw_sql(sql).execute(&mut connection).await.unwrap();
}

/// Creates so many matches that some are placed on each node, and checks their version.
async fn new_matches_are_of(cluster: &TestCluster, player: &Client, version: &Value) {
    for _ in 0..12 {
        let id = player.create("shop").await;
        assert_eq!(cluster.ops(0).match_view(&id).await["digest"], version["digest"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_serves_the_old_version_for_as_long_as_it_has_not_compiled_the_new_one_and_says_so() {
    let cluster = TestCluster::builder(2).compiling_alone().start().await;
    let (ana, ben) = (
        cluster.node(0).guest(Encoding::Json).await,
        cluster.node(1).guest(Encoding::Json).await,
    );
    publish(&cluster, 1).await;
    assert_eq!(call(&ben, "version").await.unwrap(), 1);

    // When a publication is answered, every node serves it.
    let second = publish(&cluster, 2).await;
    assert_eq!(
        (call(&ben, "version").await.unwrap(), &second["warning"]),
        (json!(2), &Value::Null)
    );
    new_matches_are_of(&cluster, &ana, &second).await;

    // The second node cannot compile the next version, because it gets other bytes for it.
    run(
        &cluster,
        "create table whole (digest text, component blob);
         create trigger spoil after insert on modules begin
             insert into whole values (new.digest, new.component);
             update modules set component = x'00' where digest = new.digest;
         end",
    )
    .await;
    let third = publish(&cluster, 3).await;
    metric_becomes(&cluster, 1, "rookery_modules_outdated", 1.0).await;
    assert_eq!(call(&ana, "version").await.unwrap(), 3);
    assert_eq!(call(&ben, "version").await.unwrap(), 2);
    new_matches_are_of(&cluster, &ana, &third).await;
    new_matches_are_of(&cluster, &ben, &second).await;
    assert!(
        third["warning"]
            .as_str()
            .unwrap()
            .contains("node-2 has not compiled it"),
        "{third}"
    );
    eventually("status names the node and the module", async || {
        command(&cluster, 0, "status")
            .await
            .contains("node-2: serves an older version of shop")
    })
    .await;
    // What only the new version has is not answered as unknown, and who names the version gets no other.
    let refused = call(&ben, "only3").await.unwrap_err();
    assert_eq!(refused.code, "module.invalid", "{refused:?}");
    let exactly = json!({"module": format!("shop@{}", third["digest"].as_str().unwrap())});
    if let Ok(id) = ben.create_with(exactly).await {
        assert_eq!(cluster.ops(0).match_view(&id).await["digest"], third["digest"]);
    }

    run(
        &cluster,
        "update modules set component = (select component from whole) where digest = (select digest from whole)",
    )
    .await;
    eventually("the second node has it", async || {
        call(&ben, "version").await.unwrap() == 3
    })
    .await;
    metric_becomes(&cluster, 1, "rookery_modules_outdated", 0.0).await;

    // The version of a rollback is not in memory any more, and holds at once all the same.
    command(&cluster, 1, "module rollback shop --to 1.0.0").await;
    assert_eq!(call(&ben, "version").await.unwrap(), 1);
}
