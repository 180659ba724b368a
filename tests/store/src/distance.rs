//! Tests connections to a PostgreSQL server that has high latency, several hosts, or non-default settings.

use rookery_test_proxy::{Proxy, Speed, Trouble};

use super::*;

const PROCESS: Sql = Sql::both("select pg_backend_pid()::bigint as process");

async fn open(url: &str) -> Result<Store, StoreError> {
    Store::open(url, StoreOptions::default()).await
}

fn host(url: &str) -> &str {
    url.split(['@', '/']).nth(3).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_far_store_opens_and_ends_a_match_with_a_prize_at_the_first_attempt() {
    let (place, new) = (Place::postgres().await, new_match());
    place.open().await.create_match(new.clone()).await.unwrap();
    let delay = Duration::from_millis(rookery_features::scaled(90, 150));
    let proxy = Proxy::to(
        &place.url,
        Speed {
            delay,
            bytes_per_s: None,
        },
    )
    .await;
    let far = open(proxy.url()).await.unwrap();
    assert!(far.distance() >= delay * 2);
    let prize = commits::commit(&["prize"], &[commits::add(&player_id().to_string(), 5)]);
    let (ended, paid) = far
        .finish_match_marking(end_of(new.id, 1), vec![prize], None)
        .await
        .unwrap();
    assert!(matches!((ended, &paid[..]), (Cas::Done, [Committed::Applied(_)])));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_transaction_that_is_given_up_is_rolled_back_and_keeps_its_connection() {
    let place = Place::postgres().await;
    let options = StoreOptions {
        connections: 1,
        ..StoreOptions::default()
    };
    let store = Store::open(&place.url, options).await.unwrap();
    register(&store, "a").await;
    let process = async || {
        store.read(&PROCESS, args![]).await.unwrap()[0]
            .unsigned("process")
            .unwrap()
    };
    let before = process().await;
    for slow in [
        "delete from nodes; select pg_sleep(0.3)",
        "select pg_sleep(0.3); select 1 / 0",
    ] {
        let (mut transaction, slow) = (store.database().begin().await.unwrap(), Sql::both(slow));
        let _ = tokio::time::timeout(Duration::from_millis(50), transaction.script(&slow)).await;
        drop(transaction);
        assert_eq!((process().await, store.list_nodes().await.unwrap().len()), (before, 1));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn of_several_hosts_one_is_used_that_answers_and_takes_writes() {
    let place = Place::postgres().await;
    let proxies = futures_util::future::join_all([(); 3].map(|()| Proxy::to(&place.url, Speed::default()))).await;
    let hosts = Vec::from_iter(proxies.iter().map(|proxy| host(proxy.url())));
    let url = proxies[0].url().replace(hosts[0], &hosts.join(",")) + "&target_session_attrs=read-write";
    proxies[0].set(Some(Trouble::Silent));
    proxies[1].set(Some(Trouble::Closed));
    let store = open(&url).await.unwrap();
    proxies[1].set(None);
    proxies[2].set(Some(Trouble::Closed));
    while proxies[1].statements() == 0 {
        store.list_nodes().await.unwrap();
    }
    register(&store, "a").await;

    let url = format!(
        "{}&target_session_attrs=primary&options[default_transaction_read_only]=on",
        place.url
    );
    let options = StoreOptions {
        reach_within: Duration::from_secs(3),
        ..StoreOptions::default()
    };
    let refused = format!("{:?}", Store::open(&url, options).await.err());
    assert!(refused.contains("no host that takes writes"), "{refused}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn stores_open_together_under_another_isolation_level_and_then_without_the_right_to_create() {
    let place = Place::postgres().await;
    let url = format!("{}&options[default_transaction_isolation]=serializable", place.url);
    futures_util::future::try_join_all([(); 3].map(|()| open(&url)))
        .await
        .unwrap();
    let schema = place.url.rsplit('=').next().unwrap();
    let grant = format!(
        "create role {schema}; grant usage on schema {schema} to {schema};
         grant select, insert, update, delete on all tables in schema {schema} to {schema}"
    );
    let pool = sqlx::PgPool::connect(&place.url).await.unwrap();
    sqlx::raw_sql(sqlx::AssertSqlSafe(grant)).execute(&pool).await.unwrap();
    let store = open(&format!("{}&options[role]={schema}", place.url)).await.unwrap();
    store.gate().unwrap().enroll("a", 1);
    register(&store, "a").await;
    assert_eq!(store.gate().unwrap().acknowledged().counts.iter().sum::<u64>(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_caller_takes_a_connection_that_becomes_free_and_its_new_one_serves_the_next() {
    let place = Place::postgres().await;
    drop(place.open().await);
    let speed = Speed {
        delay: Duration::from_millis(40),
        bytes_per_s: None,
    };
    let proxy = Proxy::to(&place.url, speed).await;
    let store = open(proxy.url()).await.unwrap();
    let process = async || {
        let rows = store.read(&PROCESS, args![]).await.unwrap();
        rows[0].unsigned("process").unwrap()
    };
    let warm = process().await;
    assert_eq!(tokio::join!(process(), process()), (warm, warm));
    let until = std::time::Instant::now() + Duration::from_secs(20);
    while process().await == warm && tokio::join!(process(), process()) == (warm, warm) {
        assert!(std::time::Instant::now() < until, "no second connection was kept");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_silent_host_does_not_hide_why_another_refuses() {
    let place = Place::postgres().await;
    let proxies = futures_util::future::join_all([(); 2].map(|()| Proxy::to(&place.url, Speed::default()))).await;
    proxies[1].set(Some(Trouble::Silent));
    let hosts = Vec::from_iter(proxies.iter().map(|proxy| host(proxy.url())));
    let url = proxies[0].url().replace(hosts[0], &hosts.join(",")) + "&dbname=misspelt";
    let options = StoreOptions {
        reach_within: Duration::from_secs(20),
        ..StoreOptions::default()
    };
    let refused = format!("{:?}", Store::open(&url, options).await.err());
    assert!(refused.contains(r#"\"misspelt\" does not exist"#), "{refused}");
}
