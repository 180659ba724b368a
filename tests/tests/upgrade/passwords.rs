//! A node of the released version follows a changed password, and takes a reset code that a function has issued on this version.

use rookery_tests::harness::{Account, Client, Encoding, Ops, TestCluster, publish_script};
use serde_json::json;

use super::released::Released;

const SCRIPT: &str = r#"export const functions = {
  issue: (ctx, player) => ctx.resetCode(player).then(({ code }) => code),
};"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn the_released_version_follows_a_change_and_takes_a_reset_code_of_this_version() {
    let released = Released::find();
    let cluster = TestCluster::builder(2).program_on(1, &released.program()).start().await;
    let [new, old] = [0, 1].map(|node| cluster.node(node).client_address());
    let thief = Account::guest(old).await;
    let stolen = Client::open(old, Encoding::Json, &thief).await;
    let login = |password| json!({"name": "Ana", "password": password});
    let as_thief = Ops::new(old).with_token(&thief.access_token);
    let (_, ana) = as_thief.post("/v1/auth/claim", login("correct horse")).await;
    let as_ana = Ops::new(new).with_token(ana["access_token"].as_str().unwrap());
    let change = json!({"current": "correct horse", "password": "battery staple"});
    assert_eq!(as_ana.post("/v1/auth/password", change).await.0, 200);
    assert_eq!(stolen.closed().await.reason, "signed_out");
    for (password, status) in [("correct horse", 401), ("battery staple", 200)] {
        assert_eq!(Ops::new(old).post("/v1/auth/login", login(password)).await.0, status);
    }

    let file = cluster.dir().join("recovery.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    publish_script(&cluster, file).await;
    let call = json!({"data": thief.player});
    let (_, issued) = cluster.ops(0).post("/v1/functions/recovery/issue", call).await;
    let reset = json!({"code": issued["data"], "password": "a third horse"});
    let (status, answer) = Ops::new(old).post("/v1/auth/reset", reset).await;
    assert_eq!(status, 200, "{issued} {answer}");
    assert_eq!(
        Ops::new(new).post("/v1/auth/login", login("a third horse")).await.0,
        200
    );
}
