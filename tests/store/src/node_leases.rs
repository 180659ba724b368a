//! Tests the table of node leases, by which the database decides which nodes are alive.

use rookery_ownership::quorum::Renewal;

use super::*;

suite! {
    the_matches_of_a_node_that_renews_are_not_written_off,
    a_pair_is_dissolved_early_only_by_enough_votes_on_its_last_renewals,
    a_renewal_tells_a_later_life_from_a_database_that_went_back,
}

const HOUR_MS: u64 = 3_600_000;

async fn register(store: &Store, called: &str) -> NodeLife {
    let registration = Registration {
        name: name(called),
        client: String::new(),
        peer: String::new(),
        version: String::new(),
    };
    node(called, store.register_node(&registration).await.unwrap())
}

async fn renew(store: &Store, life: &NodeLife, number: u64) -> Renewed {
    let renewal = Renewal {
        number,
        witnesses: ["a", "b", "c", "d"].map(name).into(),
    };
    store.renew_and_report(life, number - 1, renewal, true).await.unwrap()
}

async fn run(store: &Store, statement: &'static str) {
    let sql = Sql::both(statement);
    store
        .write(async |transaction| transaction.script(&sql).await)
        .await
        .unwrap();
}

async fn the_matches_of_a_node_that_renews_are_not_written_off(place: &Place) {
    let store = place.open().await;
    let (a, b) = (register(&store, "a").await, register(&store, "b").await);
    let create = async |is_running| {
        let new = NewMatch {
            owner: a.clone(),
            is_running,
            ..new_match()
        };
        store.create_match(new).await.unwrap().id
    };
    let (running, starting) = (create(true).await, create(false).await);
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    renew(&store, &a, 1).await;
    assert_eq!(store.write_off(&a, 1_000, &b, 10).await.unwrap(), None);
    run(&store, "update nodes set renewed_at = renewed_at - 5000").await;
    assert_eq!(
        store.write_off(&a, 4_000, &b, 10).await.unwrap(),
        None,
        "the store was not up for so long"
    );
    assert_eq!(store.running_on(&a).await.unwrap().len(), 1);
    let written = store.write_off(&a, 1_000, &b, 10).await.unwrap().unwrap();
    assert_eq!((written.lost, written.reassigned[0].id), (vec![running], starting));

    let running = create(true).await;
    register(&store, "a").await;
    assert_eq!(
        store.write_off(&a, HOUR_MS, &b, 10).await.unwrap().unwrap().lost,
        [running]
    );
}

async fn a_pair_is_dissolved_early_only_by_enough_votes_on_its_last_renewals(place: &Place) {
    let store = place.open().await;
    let (a, b) = (register(&store, "a").await, register(&store, "b").await);
    let new = NewMatch {
        durability: Durability::Replicated,
        owner: a.clone(),
        backup: Some(b.clone()),
        is_running: true,
        ..new_match()
    };
    let id = store.create_match(new).await.unwrap().id;
    let vote = async |life, renewal, by| store.give_up_node(life, renewal, &name(by)).await.unwrap();
    for life in [&a, &b] {
        renew(&store, life, 1).await;
        let votes = [
            vote(life, 1, "c").await,
            vote(life, 1, "c").await,
            vote(life, 1, "stranger").await,
            vote(life, 1, "d").await,
        ];
        assert_eq!(votes, [false, false, false, true]);
    }
    renew(&store, &b, 2).await;
    assert!(!vote(&b, 1, "c").await && !vote(&b, 2, "d").await);
    assert_eq!(store.dissolve_dead_pairs_except(HOUR_MS, &[]).await.unwrap(), []);
    let pairs = store.count_pairs_of(&[&a.name, &b.name]).await.unwrap();
    assert_eq!(
        pairs,
        [PairCount {
            owner: a.clone(),
            backup: Some(b.clone()),
            matches: 1
        }]
    );
    assert_eq!(store.live_matches_of(&a, None, 10).await.unwrap()[0].id, id);
    assert!(vote(&b, 2, "c").await);
    for spared in [a.clone(), b.clone()] {
        assert_eq!(store.dissolve_dead_pairs_except(HOUR_MS, &[spared]).await.unwrap(), []);
    }
    assert_eq!(store.dissolve_dead_pairs_except(HOUR_MS, &[]).await.unwrap(), [id]);
}

async fn a_renewal_tells_a_later_life_from_a_database_that_went_back(place: &Place) {
    let store = place.open().await;
    let a = register(&store, "a").await;
    assert_eq!(
        [renew(&store, &a, 1).await, renew(&store, &a, 2).await],
        [Renewed::Done; 2]
    );
    for restore in [
        "update nodes set renewal = 1",
        "update nodes set renewal = 9, generation = 1",
        "delete from nodes",
    ] {
        run(&store, restore).await;
        assert_eq!(renew(&store, &a, 3).await, Renewed::WentBack, "{restore}");
    }
    let a = register(&store, "a").await;
    renew(&store, &a, 1).await;
    // As a node of an earlier version registers.
    run(&store, "update nodes set generation = generation + 1").await;
    assert_eq!(renew(&store, &a, 2).await, Renewed::Superseded);
    assert_eq!(store.node_leases().await.unwrap()[0].report, None);

    run(
        &store,
        "alter table nodes drop column votes; update meta set schema_version = 7",
    )
    .await;
    assert_eq!(renew(&store, &a, 2).await, Renewed::WentBack);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_renewal_does_not_wait_behind_a_flood_of_other_requests() {
    const SLOW: Sql = Sql::both("select 1 as one from pg_sleep(1.5)");
    let store = Place::postgres().await.open().await;
    let a = register(&store, "a").await;
    let mut flood = tokio::task::JoinSet::new();
    for store in vec![store.clone(); 100] {
        flood.spawn(async move { store.read(&SLOW, Vec::new()).await.is_ok() });
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(renew(&store, &a, 1).await, Renewed::Done);
    assert!(flood.try_join_next().is_none(), "it came before all of them");
}
