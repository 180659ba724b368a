//! Tests that nodes with different databases do not form a cluster. `failover.rs` covers a database copy that is used alongside its
//! original.

use rookery_tests::harness::{Database, Encoding, NodeProcess, TestCluster, eventually};

const REFUSAL: &str = "use different databases";

async fn both_say_why(serving: &NodeProcess, newcomer: &NodeProcess) {
    for node in [serving, newcomer] {
        let names_the_key = async || node.log_lines(REFUSAL).iter().any(|line| line.contains("store.url"));
        eventually("it says why", names_the_key).await;
    }
}

async fn is_shut_out(serving: &NodeProcess, newcomer: &mut NodeProcess) {
    let (status, why) = newcomer.ready().await.ops().get_text("/readyz").await.unwrap();
    assert!(status == 503 && why.contains(REFUSAL), "{status} {why}");
    both_say_why(serving, newcomer).await;
    assert_eq!(serving.ops().get_text("/readyz").await.unwrap().0, 200);
    serving.guest(Encoding::Json).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_with_a_file_of_its_own_is_refused_until_it_has_the_same() {
    let cluster = TestCluster::start(1).await;
    let mut newcomer = cluster.newcomer("node-2").set("store.url", "").spawn();
    is_shut_out(cluster.node(0), &mut newcomer).await;
    assert_eq!(cluster.ops(0).members("ready").await, ["node-1"]);

    newcomer.next_life().set("store.url", cluster.store_url());
    let _newcomer = newcomer.restart();
    eventually("it is let in", async || {
        cluster.ops(0).members("ready").await.len() == 2
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_newcomer_does_not_take_over_when_the_node_that_refused_it_stops() {
    let mut cluster = TestCluster::start(1).await;
    let mut newcomer = cluster.newcomer("node-2").set("store.url", "").spawn();
    is_shut_out(cluster.node(0), &mut newcomer).await;
    cluster.node_mut(0).kill();
    let has_noticed = async || !newcomer.log_lines("no answer within").is_empty();
    eventually("its seed is silent", has_noticed).await;
    let (status, why) = newcomer.ops().get_text("/readyz").await.unwrap();
    assert!(status == 503 && why.contains(REFUSAL), "{status} {why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namesake_with_a_file_of_its_own_ends_and_leaves_the_original_alone() {
    let (cluster, dir) = (TestCluster::start(1).await, tempfile::tempdir().unwrap());
    let mut clone = cluster.newcomer("node-1");
    let mut clone = clone
        .set("store.url", "")
        .set("node.data_dir", dir.path().display())
        .spawn();
    assert_eq!(clone.exited(std::time::Duration::from_secs(60)).await.code(), Some(64));
    assert!(!clone.log_lines("node.name").is_empty());
    assert_eq!(cluster.ops(0).get_text("/readyz").await.unwrap().0, 200);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_newcomer_with_another_database_is_refused_also_if_it_came_during_an_outage() {
    let (cluster, other) = (
        TestCluster::builder(1).postgres().start().await,
        Database::empty().await,
    );
    let newcomer = |name| cluster.newcomer(name).set("store.url", other.url()).spawn();
    is_shut_out(cluster.node(0), &mut newcomer("node-2")).await;

    let outage = cluster.take_store().await;
    let mut lucky = newcomer("node-3");
    let ops = lucky.ready().await.ops();
    let is_admitted = async || ops.members("ready").await.contains(&"node-1".to_owned());
    eventually("it is admitted in doubt", is_admitted).await;
    outage.end().await;
    both_say_why(cluster.node(0), &lucky).await;
    eventually("they have parted", async || !is_admitted().await).await;
    eventually("it is not ready", async || {
        ops.get_text("/readyz").await.unwrap().0 == 503
    })
    .await;
    is_shut_out(cluster.node(0), &mut lucky).await;
    assert_eq!(ops.metric("rookery_cut_off").await, Some(1.0));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_newcomer_on_a_copy_that_came_during_an_outage_stops_nobody_else() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    let copy = cluster.snapshot().await;
    let outage = cluster.take_store().await;
    let mut lucky = cluster.newcomer("node-2").set("store.url", copy.url()).spawn();
    lucky.ready().await.guest(Encoding::Json).await;
    let is_admitted = async || cluster.ops(0).members("ready").await.len() == 2;
    eventually("it is admitted in doubt", is_admitted).await;
    // Until it has stated its commits.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    outage.end().await;
    let is_refused = async || lucky.ops().get_text("/readyz").await.unwrap().1.contains(REFUSAL);
    eventually("it is refused", is_refused).await;
    is_shut_out(cluster.node(0), &mut lucky).await;
    assert_eq!(cluster.node(0).log_lines("two primaries"), [""; 0]);
    assert_eq!(
        cluster.ops(0).metric("rookery_store_writes_lost_total").await,
        Some(0.0)
    );
}
