//! Tests of the async code that enforces players' fair shares, in virtual time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_config::LimitsSection;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::*;
use crate::metrics::Metrics;

const MS: Duration = Duration::from_millis(1);

fn shares() -> Arc<Shares> {
    Shares::new(&LimitsSection::default(), Metrics::new())
}

fn payer(shares: &Shares, player: u128) -> Payer {
    shares.of(PlayerId::from_u128(player)).request().unwrap()
}

/// Simulates a database statement: takes a connection slot as the database layer does, and holds it for `takes`.
async fn statement(places: Arc<Places>, takes: Duration) -> Result<(), Refusal> {
    pace().await?;
    let mut place = places.take().await;
    proceed()?;
    place.start_charging();
    sleep(takes).await;
    Ok(())
}

/// Returns a pool of eight connection slots that has already measured one short statement, so its minimum statement time is known.
async fn connections() -> Arc<Places> {
    let places = Arc::new(Places::new(Sizes::of_connections(8)));
    statement(Arc::clone(&places), MS).await.unwrap();
    places
}

#[tokio::test(start_paused = true)]
async fn a_greedy_player_gets_their_time_and_clear_refusals_and_others_never_wait() {
    let (shares, places) = (shares(), connections().await);
    let (mut greedy, served) = (JoinSet::new(), Arc::new(Mutex::new([0, 0])));
    for _ in 0..200 {
        let (shares, places, served) = (Arc::clone(&shares), Arc::clone(&places), Arc::clone(&served));
        greedy.spawn(async move {
            loop {
                let answer = payer(&shares, 1).run(statement(Arc::clone(&places), 51 * MS)).await;
                served.lock()[usize::from(answer.is_err())] += 1;
                if let Err(refusal) = answer {
                    assert_eq!(refusal.details["setting"], "limits.time_per_player");
                    sleep(100 * MS).await;
                }
            }
        });
    }
    for _ in 0..300 {
        let asked = Instant::now();
        payer(&shares, 2).run(statement(Arc::clone(&places), MS)).await.unwrap();
        assert_eq!(asked.elapsed(), MS);
        sleep(99 * MS).await;
    }
    assert!(greedy.try_join_next().is_none());
    // 2 s at once and a tenth of 30 s are 100 statements.
    let [answered, refused] = *served.lock();
    assert!((95..=105).contains(&answered) && refused > 0, "{answered}, {refused}");
}

#[tokio::test(start_paused = true)]
async fn a_player_who_waits_for_each_answer_is_slowed_only_in_company_and_never_refused() {
    let (shares, places) = (shares(), connections().await);
    let ask = async |player, takes| payer(&shares, player).run(statement(Arc::clone(&places), takes)).await;
    let began = Instant::now();
    for _ in 0..100 {
        ask(1, 101 * MS).await.unwrap();
    }
    assert_eq!(began.elapsed(), 10_100 * MS);
    for _ in 0..100 {
        ask(2, MS).await.unwrap();
        ask(1, 101 * MS).await.unwrap();
    }
    assert!(began.elapsed() > 100_000 * MS);
}

#[tokio::test(start_paused = true)]
async fn a_request_that_has_begun_goes_on_and_one_that_has_not_is_told_why() {
    let shares = shares();
    payer(&shares, 2).run(begin()).await.unwrap();
    let spending = payer(&shares, 1).run(async {
        begin().await?;
        (0..5).for_each(|_| Payer::current().charge(1_000 * MS));
        begin().await
    });
    assert_eq!(spending.await, Ok(()));
    let next = payer(&shares, 1).run(async {
        assert_eq!(in_lane(Lane::Ownership, begin()).await, Ok(()));
        assert!(begin().await.is_err());
        explain(Refusal::new(ErrorCode::Unavailable, "the store is busy"))
    });
    let told = next.await;
    assert_eq!(told.code, ErrorCode::RateLimited);
    assert_eq!(told.details["retry_ms"], 30_000);
}

#[tokio::test(start_paused = true)]
async fn leases_go_first_then_gates_and_ownership_and_a_waiter_that_gives_up_keeps_no_place() {
    let (shares, places) = (shares(), Arc::new(Places::new(Sizes::of_connections(1))));
    let held = places.take().await;
    assert!(timeout(MS, places.take()).await.is_err());
    let (mut waiting, order) = (JoinSet::new(), Arc::new(Mutex::new(Vec::new())));
    for (player, lane) in (1..).zip([Lane::Ordinary, Lane::Node, Lane::Gate, Lane::Ownership, Lane::Lease]) {
        let (places, order) = (Arc::clone(&places), Arc::clone(&order));
        let work = in_lane(lane, async move {
            let _place = places.take().await;
            order.lock().push(lane);
        });
        waiting.spawn(payer(&shares, player).run(work));
        sleep(MS).await;
    }
    drop(held);
    waiting.join_all().await;
    let expected = [Lane::Lease, Lane::Gate, Lane::Ownership, Lane::Ordinary, Lane::Node];
    assert_eq!(*order.lock(), expected);
}

#[tokio::test(start_paused = true)]
async fn requests_over_http_and_over_sessions_count_together() {
    let (shares, player) = (shares(), PlayerId::from_u128(1));
    let mut under_way: Vec<Payer> = (0..256).map(|_| payer(&shares, 1)).collect();
    let over_http = async || shares.stranger().run(async { identify(player) }).await;
    let refusal = over_http().await.unwrap_err();
    assert_eq!(refusal.details["setting"], "limits.requests_per_player");
    under_way.pop();
    assert_eq!([over_http().await, over_http().await], [Ok(()), Ok(())]);
}

#[tokio::test(start_paused = true)]
async fn a_share_is_kept_while_it_is_used_or_has_debts_and_no_longer() {
    let shares = shares();
    let _session = shares.of(PlayerId::from_u128(0)).open_session(false).unwrap();
    sleep(1_000 * MS).await;
    payer(&shares, 1).charge(100 * MS);
    (2..1_025).for_each(|player| drop(payer(&shares, player)));
    assert_eq!(shares.count(), 3);
}
