//! Tests that an owner whose lease has expired sends no more outputs, even if it never learns that its match has a new owner.
//!
//! Usually something else stops a stale owner first: its backup refuses its records, the store refuses its saves, or the gateways know the
//! next epoch. Here it has no backup, reaches neither the store nor another node, and is its player's gateway. Only its own clock is left.
//! The test acts on what the database's clock shows, so a slow machine cannot make a correct node fail.

use std::time::Duration;

use rookery_test_proxy::{Proxy, Speed, Trouble};
use rookery_tests::harness::placed::{create_on, metric_becomes, output, seated};
use rookery_tests::harness::{Client, Database, Network, Relays, SqlConnection, TestCluster, eventually, ledger};
use serde_json::json;

const HEIR: usize = 0;
const OWNER: usize = 1;

/// A node's lease with short timing.
const LEASE_MS: i64 = 5_000;

/// SQL for a trigger that answers the owner's next lease renewal late, and rejects all later ones. An owner that counted its lease from the
/// answer would then outlast the lease in the database.
const LAST_RENEWAL: &str = "
    create sequence renewals;
    create function last_renewal() returns trigger language plpgsql as $$ begin
        if nextval('renewals') > 1 then raise 'no further renewal'; end if;
        perform pg_sleep(1.5);
        return new;
    end $$;
    create trigger last_renewal before update of renewal on nodes
        for each row when (new.name = 'node-2') execute function last_renewal()";

const SILENT_MS: &str = "select now_ms - renewed_at from nodes, clock where name = 'node-2'";
const TAKEN: &str = "select count(*) from matches where owner = 'node-1'";

/// Fails if the player has received an acknowledgement or an output for any input after the first.
async fn hears_nothing_new(player: &Client, when: &str) {
    // The node may have sent its player away by now.
    let _ = player.attempt("session.ping", json!({})).await;
    while let Ok(Some(push)) = player.next_push_within(Duration::from_millis(50)).await {
        let is_acknowledgement = push["type"] == "match.ack" && push["n"].as_u64() > Some(1);
        assert!(
            !is_acknowledgement && push["data"]["sum"].as_i64() <= Some(1),
            "the stale owner was heard {when}: {push}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_owner_that_hears_nobody_falls_silent_before_its_lease_is_over() {
    let (database, relays) = (Database::empty().await, Relays::start(2).await);
    let store = Proxy::to(database.url(), Speed::default()).await;
    let cluster = TestCluster::builder(2)
        .without_backups()
        .short_timing()
        .set("cluster.rebalance", false)
        .set_on(HEIR, "store.url", database.url())
        .set_on(OWNER, "store.url", store.url())
        .on(&relays)
        .start()
        .await;
    cluster.ops(HEIR).publish(ledger()).await;
    let id = create_on(&cluster, "ledger", OWNER).await;
    let ana = seated(&cluster, OWNER, &id).await;
    ana.send(&id, 1, json!({"add": 1})).await;
    output(&ana, &id, |data| data["sum"] == 1).await;

    let mut sql = SqlConnection::open(database.url()).await;
    sql.run(LAST_RENEWAL).await;
    eventually("a second of the lease is left", async || {
        let (taken, silent_ms) = (sql.number(TAKEN).await, sql.number(SILENT_MS).await);
        assert!(taken == 0 || silent_ms >= LEASE_MS, "taken over after {silent_ms} ms");
        silent_ms >= LEASE_MS - 1_000
    })
    .await;
    relays.isolate(OWNER);
    store.set(Some(Trouble::Closed));
    eventually("the lease is over", async || sql.number(SILENT_MS).await >= LEASE_MS).await;
    ana.send(&id, 2, json!({"add": 10})).await;

    eventually("the match runs on the other node", async || {
        sql.number(&format!("{TAKEN} and status = 'running'")).await == 1
    })
    .await;
    hears_nothing_new(&ana, "after its lease").await;
    ana.send(&id, 3, json!({"add": 100})).await;
    let ben = seated(&cluster, HEIR, &id).await;
    ben.send(&id, 1, json!({"add": 1_000})).await;
    output(&ben, &id, |data| data["sum"].as_i64() >= Some(1_000)).await;
    hears_nothing_new(&ana, "beside the next one").await;

    // A new lease does not cover the match: the node reads its rows first, and drops it with the inputs that waited.
    sql.run("drop trigger last_renewal on nodes").await;
    store.set(None);
    metric_becomes(&cluster, OWNER, r#"rookery_matches{module="ledger",role="owner"}"#, 0.0).await;
    hears_nothing_new(&ana, "under its next lease").await;
}
