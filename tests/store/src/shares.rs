//! Tests players' quotas of database connections, of the write queue, and of the database's time.

use futures_util::FutureExt;
use futures_util::future::join_all;
use rookery_base::metrics::Metrics;
use rookery_base::share::{self, Payer, Shares};
use rookery_config::LimitsSection;

use super::*;

suite! {
    no_player_holds_all_connections_and_all_players_leave_some_to_the_node,
    no_player_fills_the_queue_of_writes,
    a_player_whose_statements_took_long_is_refused_and_ownership_is_not,
    reads_and_grouped_writes_cost_their_player_time,
}

fn shares(time_per_player: Option<Duration>, metrics: Arc<Metrics>) -> Arc<Shares> {
    let limits = LimitsSection {
        time_per_player,
        ..LimitsSection::default()
    };
    Shares::new(&limits, metrics)
}

fn payer(shares: &Shares, player: u128) -> Payer {
    shares.of(PlayerId::from_u128(player)).request().unwrap()
}

fn guest() -> NewAccount {
    NewAccount {
        player: player_id(),
        name: "guest".into(),
        rename: false,
        credential: None,
        on_existing: OnExisting::Adopt,
        family: None,
    }
}

async fn no_player_holds_all_connections_and_all_players_leave_some_to_the_node(place: &Place) {
    let (store, shares) = (place.open().await, shares(None, Metrics::new()));
    let read = |player| Box::pin(payer(&shares, player).run(store.read_player(player_id())));
    // A read that is polled once keeps its connection, or its place in the queue for one.
    let stuck = |player| {
        let mut reading = read(player);
        let _ = tokio::task::unconstrained(&mut reading).now_or_never();
        reading
    };
    let _of_one: Vec<_> = (0..50).map(|_| stuck(1)).collect();
    assert_eq!(read(2).await.unwrap(), None);
    let _of_many: Vec<_> = (3..50).map(stuck).collect();
    assert_eq!(store.read_player(player_id()).await.unwrap(), None);
    store.ping().await.unwrap();
}

async fn no_player_fills_the_queue_of_writes(place: &Place) {
    let (store, shares) = (place.open().await, shares(None, Metrics::new()));
    let mut held = Vec::new();
    for _ in 0..if store.keeps_order() { 1 } else { 7 } {
        held.push(store.database().begin().await.unwrap());
    }
    let (greedy, mut waiting) = (payer(&shares, 1), Vec::new());
    for payer in std::iter::repeat_n(greedy, 600).chain([payer(&shares, 2)]) {
        let mut write = Box::pin(payer.run(store.open_account(guest())));
        match tokio::task::unconstrained(&mut write).now_or_never() {
            Some(refused) => assert!(matches!(refused, Err(StoreError::Busy)), "{refused:?}"),
            None => waiting.push(write),
        }
    }
    assert!((399..=449).contains(&waiting.len()), "{}", waiting.len());
    let mut other = Box::pin(payer(&shares, 3).run(store.open_account(guest())));
    assert!(tokio::task::unconstrained(&mut other).now_or_never().is_none());
    drop(waiting);
    join_all(held.into_iter().map(Transaction::rollback)).await;
    assert!(matches!(other.await, Ok(AccountOutcome::Opened(_))));
}

async fn a_player_whose_statements_took_long_is_refused_and_ownership_is_not(place: &Place) {
    let (store, shares) = (
        place.open().await,
        shares(Some(Duration::from_millis(1)), Metrics::new()),
    );
    let company = || shares.stranger().run(store.open_account(guest()));
    let mut refusal = None;
    for _ in 0..20 {
        company().await.unwrap();
        let slow = store.write(async |_| {
            tokio::time::sleep(Duration::from_millis(100)).await;
            Ok(())
        });
        let _ = payer(&shares, 1).run(slow).await;
        let read = async { store.read_player(player_id()).await.err().and(share::refusal()) };
        refusal = payer(&shares, 1).run(read).await;
        if refusal.is_some() {
            break;
        }
    }
    assert_eq!(refusal.unwrap().details["setting"], "limits.time_per_player");
    company().await.unwrap();
    let life = node("a", 1);
    let lease = payer(&shares, 1).run(store.acquire_lease("leader", &life, 10_000));
    assert!(lease.await.unwrap().is_held_by(&life));
    payer(&shares, 2).run(store.read_player(player_id())).await.unwrap();
}

async fn reads_and_grouped_writes_cost_their_player_time(place: &Place) {
    let store = place.open().await;
    for writes in [false, true] {
        let (metrics, began) = (Metrics::new(), Instant::now());
        let shares = shares(Some(Duration::from_micros(100)), Arc::clone(&metrics));
        let untouched = ["paused_total{what=\"request\"} 0", "limited_total{limit=\"time\"} 0"];
        while untouched.iter().all(|sample| metrics.render().contains(sample)) {
            assert!(began.elapsed() < Duration::from_secs(60), "writes: {writes}");
            shares.stranger().run(share::begin()).await.unwrap();
            let _ = match writes {
                true => payer(&shares, 1).run(store.open_account(guest())).await.map(drop),
                false => payer(&shares, 1).run(store.read_player(player_id())).await.map(drop),
            };
        }
    }
}
