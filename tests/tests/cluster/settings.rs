//! Tests that nodes report differences between their settings where money or webhooks depend on those settings.

use rookery_tests::harness::placed::{command, metric_becomes};
use rookery_tests::harness::{TestCluster, eventually};
use serde_json::{Value, json};

const SECRETS: [&str; 2] = ["whsec_MDEyMzQ1Njc4OWFiY2RlZg==", "whsec_ZmVkY2JhOTg3NjU0MzIxMA=="];

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lacks_a_namespace_and_an_event_is_named_with_the_keys_until_it_has_them() {
    let mut cluster = TestCluster::builder(2)
        .set("endpoints.shop.url", "http://127.0.0.1:9/shop")
        .set_on(0, "modules.vault.namespace", "bank")
        .set_on(0, "endpoints.shop.events", "match.ended")
        .set_on(0, "endpoints.shop.secret", SECRETS[0])
        .set_on(1, "endpoints.shop.secret", SECRETS[1])
        .set_on(1, "endpoints.shop.at_once", 2)
        .set_on(1, "backend.keys_for", "2160h")
        .start()
        .await;
    let keys = [
        "endpoints.shop.events",
        "endpoints.shop.secret",
        "modules.vault.namespace",
    ];
    for node in 0..2 {
        let view = command(&cluster, node, "status --json").await;
        let expected = keys.map(|key| json!({"key": key, "nodes": [["node-1"], ["node-2"]]}));
        assert_eq!(
            serde_json::from_str::<Value>(&view).unwrap()["differing"],
            json!(expected)
        );
        metric_becomes(&cluster, node, "rookery_settings_differing", 3.0).await;
        let status = command(&cluster, node, "status").await;
        for key in keys {
            assert!(
                status.contains(&format!("{key} differs between nodes: node-1 | node-2")),
                "{status}"
            );
            eventually("the log names the key and the nodes", async || {
                let lines = cluster.node(node).log_lines("a setting differs between nodes");
                lines
                    .iter()
                    .any(|line| line.contains(key) && line.contains("node-1 | node-2"))
            })
            .await;
        }
        let said = [view, status, cluster.node(node).log()].concat();
        assert!(SECRETS.iter().all(|secret| !said.contains(&secret[6..])));
    }

    cluster
        .node_mut(1)
        .next_life()
        .set("modules.vault.namespace", "bank")
        .set("endpoints.shop.events", "match.ended")
        .set("endpoints.shop.secret", SECRETS[0]);
    cluster.restart(1).await;
    cluster.settled().await;
    assert_eq!(cluster.ops(0).get("/v1/cluster").await.1["differing"], Value::Null);
    metric_becomes(&cluster, 0, "rookery_settings_differing", 0.0).await;
}
