//! Tests integers in a hook's body that are too large for JavaScript numbers.

use rookery_tests::harness::{TestCluster, eventually, publish_script};
use serde_json::{Value, json};

const SCRIPT: &str = r#"export const hooks = {
  exact: (ctx) => [ctx.body, JSON.parse(ctx.body, (key, value, { source }) => (key === "order" ? source : value))],
  rounded: (ctx, { order }) => typeof order,
};
"#;

const TOKEN: &str = "example-only-make-your-own";

async fn post(cluster: &TestCluster, hook: &str, body: &'static str) -> Value {
    let url = format!("http://{}/v1/hooks/{hook}", cluster.node(0).client_address());
    let posted = tokio::task::spawn_blocking(move || {
        let request = ureq::post(url).config().proxy(None).build();
        let mut answer = request
            .header("authorization", format!("Bearer {TOKEN}"))
            .send(body)
            .unwrap();
        answer.body_mut().read_json().unwrap()
    });
    posted.await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_has_all_digits_in_its_body_or_a_warning_in_the_log() {
    let mut cluster = TestCluster::builder(1);
    for hook in ["exact", "rounded"] {
        for (key, value) in [("module", "shop"), ("check", "token"), ("secret", TOKEN)] {
            cluster = cluster.set(&format!("hooks.{hook}.{key}"), value);
        }
    }
    let cluster = cluster.start().await;
    let file = cluster.dir().join("shop.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    publish_script(&cluster, file).await;

    let body = " {\"order\": 9007199254740993}\r\n";
    assert_eq!(
        post(&cluster, "exact", body).await,
        json!([body, {"order": "9007199254740993"}])
    );
    assert_eq!(
        post(&cluster, "rounded", r#"{"order":9007199254740995}"#).await,
        "number"
    );
    eventually("the log has the warning", async || {
        cluster
            .node(0)
            .log()
            .contains("the integer 9007199254740995 in JSON is rounded")
    })
    .await;
    assert!(!cluster.node(0).log().contains("9007199254740993"));
}
