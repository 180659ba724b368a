//! Runs the cases that a node and both mock hosts must answer alike (`protocol/rules/README.md`) against a node, on each database.

use rookery_tests::harness::Encoding;

use super::*;

const SCRIPT: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../wasm-sdk/typescript/test/backend/cases.ts"
);

const TOKEN: &str = "a-token-of-the-sender-of-hooks";

async fn answers_the_shared_cases(builder: Builder) {
    let builder = builder
        .set("limits.control", "1000/s burst 1000")
        .set("hooks.hear.module", "cases")
        .set("hooks.hear.check", "token")
        .set("hooks.hear.secret", TOKEN);
    let cluster = builder.start().await;
    publish_script(&cluster, SCRIPT).await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    let id = player.create("cases").await;
    player.join(&id).await.unwrap();
    player.send(&id, 1, json!("play")).await;
    let suite: Value = serde_json::from_str(include_str!("../../../../protocol/rules/cases.json")).unwrap();
    let names = Vec::from_iter(suite["cases"].as_array().unwrap().iter().map(|case| &case[0]));
    let played = player.push_of("match.data").await;
    assert_eq!(played["data"], json!({"passed": names, "failed": []}));

    for case in suite["calls"].as_array().unwrap() {
        for (no, step) in case[1].as_array().unwrap().iter().enumerate() {
            let (key, data) = (step[1].as_str().unwrap(), &step[2]);
            let (is_done, body) = match step[0].as_str().unwrap() {
                "player" => match call(&player, "act", json!({"module": "cases", "key": key, "data": data})).await {
                    Ok(data) => (true, data),
                    Err(refused) => (false, json!({"code": refused.code, "details": refused.details})),
                },
                "operator" => {
                    let (ops, asked) = (cluster.ops(0), json!({"key": key, "data": data}));
                    let (status, mut body) = ops.post("/v1/functions/cases/act", asked).await;
                    (status == 200, if status == 200 { body["data"].take() } else { body })
                }
                _ => post_hook(&cluster, key, data.clone()).await,
            };
            let answer = match body["code"].as_str() {
                _ if is_done => json!({"data": body}),
                Some("function.refused") => json!({"refused": body["details"]["reason"]}),
                Some("function.failed") => json!("failed"),
                _ => body,
            };
            assert_eq!(answer, step[3], "{}, step {no}", case[0]);
        }
    }
}

async fn post_hook(cluster: &TestCluster, key: &str, data: Value) -> (bool, Value) {
    let url = format!("http://{}/v1/hooks/hear", cluster.node(0).client_address());
    let request = ureq::post(url).config().http_status_as_error(false).proxy(None).build();
    let request = request.header("authorization", format!("Bearer {TOKEN}"));
    let request = request.header("idempotency-key", key);
    let posted = tokio::task::spawn_blocking(move || {
        let mut answer = request.send_json(data).unwrap();
        (answer.status().is_success(), answer.body_mut().read_json().unwrap())
    });
    posted.await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_on_sqlite_answers_the_shared_cases() {
    answers_the_shared_cases(TestCluster::builder(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_on_postgres_answers_the_shared_cases() {
    answers_the_shared_cases(TestCluster::builder(1).postgres()).await;
}
