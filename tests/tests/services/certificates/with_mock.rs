//! Tests ACME against the mock authority: renewal information, profiles, rate limits, secrets and crashes.

use std::time::{Duration, UNIX_EPOCH};

use rookery_tests::harness::{NodeProcess, SqlConnection, eventually, until_within};
use serde_json::json;

use super::handshake::{next_shown, shown};
use super::mock::Mock;
use super::{NAME, failure, lone, reload, restart, several, start, view};

const OLD: &str = "the secret that somebody has published by mistake";
const NEW: &str = "the secret that nobody has published as of yet";

fn minutes_until(unix_ms: u64) -> u64 {
    unix_ms.saturating_sub(UNIX_EPOCH.elapsed().unwrap().as_millis() as u64) / 60_000
}

/// Waits until the node knows the mock's advice not to renew, which moves the renewal from day 60 to day 72.
async fn at_rest(node: &NodeProcess) {
    let is_advised = async || {
        view(node).await["next_order_at"]
            .as_u64()
            .is_some_and(|at| minutes_until(at) > 70 * 24 * 60)
    };
    eventually("no renewal is due", is_advised).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_renew_once_when_the_authority_asks_for_it() {
    let mock = Mock::start().await;
    mock.books().wants_issued = 2;
    mock.books().is_slow = true;
    let cluster = several(3, mock.settings()).start().await;
    mock.books().is_slow = false;
    let mut counted = 0.0;
    for node in cluster.nodes() {
        at_rest(node).await;
        counted += node.ops().metric("rookery_acme_certificates_total").await.unwrap();
    }
    next_shown(cluster.nodes(), NAME, None).await;
    let lifetime_s = cluster
        .ops(0)
        .metric("rookery_tls_certificate_lifetime_seconds")
        .await
        .unwrap();
    assert_eq!((lifetime_s / 86_400.0).round(), 90.0);
    let books = mock.books();
    assert_eq!((books.accounts, books.issued, counted), (1, 2, 2.0));
    assert_eq!(books.asked[0], json!({"identifiers": [{"type": "dns", "value": NAME}]}));
    assert!(books.asked.last().unwrap()["replaces"].is_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_certificate_is_renewed_though_the_request_for_advice_hangs() {
    let (mock, dir) = (Mock::start().await, tempfile::tempdir().unwrap());
    mock.books().lifetime = Some(Duration::from_secs(12));
    mock.books().advice_hangs = true;
    let node = start(&lone("node", dir.path(), mock.settings())).await;
    let is_renewed = async || (mock.books().issued > 1).then_some(());
    until_within(Duration::from_secs(45), "it is renewed", is_renewed).await;
    assert!(node.log().contains("the authority does not say when to renew"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_is_renewed_with_its_profile_though_it_is_already_replaced_and_the_account_is_forgotten() {
    let (mock, dir) = (Mock::start().await, tempfile::tempdir().unwrap());
    mock.books().wants_issued = 2;
    mock.books().is_replaced = true;
    mock.books().forgotten = 1;
    let node = start(lone("node", dir.path(), mock.settings()).set("tls.acme.domains", "127.0.0.1")).await;
    at_rest(&node).await;
    assert_eq!(node.ops().metric("rookery_acme_failures_total").await, Some(1.0));
    let books = mock.books();
    assert_eq!((books.accounts, books.issued), (2, 2));
    assert!(books.asked[1]["replaces"].is_string());
    assert_eq!(
        books.asked[2],
        json!({"identifiers": [{"type": "ip", "value": "127.0.0.1"}], "profile": "shortlived"})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_account_is_kept_and_named_and_only_a_deactivated_one_is_replaced() {
    let status = |status| format!("Unable to validate JWS :: Account is not valid, has status \"{status}\"");
    let cases = [
        (status("revoked"), 1),
        (
            format!("Account blocked :: see https://ca.test/?{}", "x".repeat(900)),
            1,
        ),
        ("account ID 1 is not permitted to use certificate profile".into(), 1),
        (status("deactivated"), 2),
    ];
    let check = async |(detail, accounts): (String, usize)| {
        let (mock, dir) = (Mock::start().await, tempfile::tempdir().unwrap());
        mock.books().barred = Some(detail.clone());
        let node = start(&lone("node", dir.path(), mock.settings())).await;
        if accounts == 1 {
            failure(&node, "(unauthorized)").await;
            let said = view(&node).await["failures"][0].take();
            let said = said.as_str().unwrap();
            let failures = async || node.ops().metric("rookery_acme_failures_total").await > Some(1.0);
            eventually("it has tried again", async || {
                failures().await || mock.books().accounts > 1
            })
            .await;
            assert_eq!(mock.books().accounts, 1, "{detail}");
            assert!(said.contains(&detail) && said.contains("/account/0"), "{said}");
            mock.books().barred = None;
            reload(&node);
        }
        next_shown([&node], NAME, None).await;
        assert_eq!(mock.books().accounts, accounts, "{detail}");
    };
    futures_util::future::join_all(cases.map(check)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_that_explains_a_time_of_renewal_is_logged() {
    let (mock, dir) = (Mock::start().await, tempfile::tempdir().unwrap());
    let node = start(&lone("node", dir.path(), mock.settings())).await;
    at_rest(&node).await;
    eventually("it is logged", async || node.log().contains("https://ca.test/incident")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_certificate_stands_in_for_new_domains_and_a_rate_limit_outlasts_restarts() {
    let (mock, other, dir) = (Mock::start().await, Mock::start().await, tempfile::tempdir().unwrap());
    let mut node = start(&lone("node", dir.path(), mock.settings())).await;
    at_rest(&node).await;
    let first = next_shown([&node], NAME, None).await;
    mock.books().limited = Some("18000");
    node.next_life().set("tls.acme.domains", "play.test, two.test");
    for _ in 0..2 {
        restart(&mut node).await;
        assert_eq!(shown(&node, NAME).await.unwrap(), first);
        assert!((290..=300).contains(&minutes_until(failure(&node, "two lines (rateLimited)").await)));
    }
    node.next_life().set("tls.acme.directory", other.directory());
    restart(&mut node).await;
    next_shown([&node], "two.test", None).await;
    assert_eq!(mock.books().asked.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn reloads_and_restarts_retry_within_five_failed_validations_an_hour() {
    let (mock, dir) = (Mock::start().await, tempfile::tempdir().unwrap());
    mock.books().lacks_dns = true;
    let mut node = start(&lone("node", dir.path(), mock.settings())).await;
    failure(&node, "A or AAAA record").await;
    eventually("the hour's validations are used", async || {
        reload(&node);
        mock.books().failed_validations >= 5
    })
    .await;
    restart(&mut node).await;
    assert!(minutes_until(failure(&node, "A or AAAA record").await) > 50);
    assert_eq!(mock.books().failed_validations, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_test_service_notices_that_dns_is_mended() {
    let (mock, staging, dir) = (Mock::start().await, Mock::start().await, tempfile::tempdir().unwrap());
    mock.books().lacks_dns = true;
    staging.books().lacks_dns = true;
    let node = start(lone("node", dir.path(), mock.settings()).set("tls.acme.staging", staging.directory())).await;
    eventually("it is rehearsed", async || staging.books().failed_validations > 0).await;
    mock.books().lacks_dns = false;
    staging.books().lacks_dns = false;
    next_shown([&node], NAME, None).await;
    assert!(node.log().contains("test service has validated"));
    assert_eq!(staging.books().issued, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_collects_the_certificate_of_an_orderer_that_is_killed() {
    let mock = Mock::start().await;
    mock.books().is_slow = true;
    let mut cluster = several(1, mock.settings()).start().await;
    eventually("the order is finalized", async || mock.books().issued == 1).await;
    cluster.add("heir").await;
    cluster.node_mut(0).kill();
    mock.books().is_slow = false;
    next_shown([cluster.node(1)], NAME, None).await;
    assert_eq!(mock.books().issued, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_encrypted_and_outlive_a_first_secret_a_rotation_and_a_node_that_cannot_read_them() {
    let (mock, dir) = (Mock::start().await, tempfile::tempdir().unwrap());
    let url = format!("sqlite://{}", dir.path().join("shared.db").display());
    let mut node = start(lone("node", dir.path(), mock.settings()).set("store.url", &url)).await;
    at_rest(&node).await;
    let first = next_shown([&node], NAME, None).await;
    let opaque = "select count(*) from acme_state where instr(sealed, cast('PRIVATE KEY' as blob)) + instr(sealed, cast('pkcs8' as blob)) = 0";
    assert_eq!(SqlConnection::open(&url).await.number(opaque).await, 1);
    for (secret, next) in [(OLD, ""), (OLD, NEW), (NEW, OLD), (NEW, "")] {
        node.next_life()
            .set("cluster.secret", secret)
            .set("cluster.secret_next", next);
        restart(&mut node).await;
        assert_eq!(shown(&node, NAME).await.unwrap(), first);
    }
    let stranger = start(
        lone("stranger", dir.path(), mock.settings())
            .set("store.url", &url)
            .set("cluster.secret", OLD),
    )
    .await;
    next_shown([&stranger], NAME, Some(&first)).await;
    assert_eq!(stranger.log_lines("cannot be decrypted").len(), 1);
    restart(&mut node).await;
    assert_eq!(shown(&node, NAME).await.unwrap(), first);
    at_rest(&stranger).await;
    assert_eq!(mock.books().issued, 2);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_certificate_that_a_failover_has_lost_is_stored_again() {
    let mock = Mock::start().await;
    mock.books().limited = Some("1");
    let mut cluster = several(1, mock.settings()).postgres().start().await;
    failure(cluster.node(0), "rateLimited").await;
    let snapshot = cluster.snapshot().await;
    mock.books().limited = None;
    reload(cluster.node(0));
    at_rest(cluster.node(0)).await;
    let first = next_shown(cluster.nodes(), NAME, None).await;
    mock.books().limited = Some("3600");
    cluster.fail_over_to(snapshot).await;
    cluster.add("late").await;
    assert_eq!(next_shown(cluster.nodes(), NAME, None).await, first);
}
