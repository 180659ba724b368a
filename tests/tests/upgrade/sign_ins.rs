//! Nodes of both versions rotate each other's refresh tokens.

use rookery_tests::harness::{Account, Ops, TestCluster};
use serde_json::json;

use super::released::Released;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_refresh_on_either_version_can_be_repeated_on_the_other() {
    let cluster = TestCluster::builder(2)
        .program_on(0, &Released::find().program())
        .start()
        .await;
    let mut token = json!(Account::guest(cluster.node(0).client_address()).await.refresh_token);
    for node in [1, 0, 1] {
        let request = json!({"refresh_token": token});
        let refresh = async |node| {
            let http = Ops::new(cluster.node(node).client_address());
            let (status, mut answer) = http.post("/v1/auth/refresh", request.clone()).await;
            assert_eq!(status, 200, "{answer}");
            answer["refresh_token"].take()
        };
        token = refresh(node).await;
        assert_eq!(refresh(1 - node).await, token);
    }
}
