//! Tests the matches and the shop together, on the mock host.

use rookery_sdk::mock::{CallError, Cluster, Host};

use super::*;

/// Seats ana and ben. Every throw of ana's is a 6, and every one of ben's a 1.
fn race(cluster: &Cluster) -> (Host<Sprint>, [Seat; 2]) {
    let builder = Host::builder().on(cluster).random([5, 0].repeat(4));
    let mut host = builder.start().unwrap();
    let seats = ["ana", "ben"].map(|name| host.join(name).unwrap());
    (host, seats)
}

/// Plays a race that ana wins, and returns the number of throws.
fn play(cluster: &Cluster) -> usize {
    let (mut host, seats) = race(cluster);
    let mut throws = 0;
    while host.outcome().is_none() {
        host.message(seats[throws % 2], json!(null));
        throws += 1;
    }
    assert_eq!(host.outcome_json(), Some(json!({ "winner": "ana", "loser": "ben" })));
    throws
}

fn refused(reason: &str) -> Result<rookery_sdk::Value, CallError> {
    Err(CallError::Refused(reason.into()))
}

#[test]
fn each_race_pays_rates_and_reports_its_winner() {
    let cluster = Cluster::new(backend());
    play(&cluster);
    play(&cluster);
    assert_eq!(
        (cluster.counter("ana", "gold"), cluster.counter("ben", "gold")),
        (50, 0)
    );
    assert_eq!(cluster.leaderboard("wins").scores(["ana", "ben"]), [Some(2), None]);
    // The second win is expected, and so is worth 15 and not 16.
    assert_eq!(
        cluster.leaderboard("rating").scores(["ana", "ben"]),
        [Some(1_031), Some(969)]
    );
    let webhooks = cluster.webhooks();
    assert_eq!((webhooks.len(), &webhooks[0].data["winner"]), (2, &json!("ana")));
}

#[test]
fn the_gold_of_a_race_buys_boots_that_count_in_the_next() {
    let cluster = Cluster::new(backend());
    assert_eq!(cluster.call("ana", "buy", json!("boots")), refused("not enough gold"));
    assert_eq!(play(&cluster), 7);
    for _ in 0..2 {
        assert_eq!(cluster.call_with_key("ana", "buy", json!("boots"), "k1"), Ok(json!(5)));
    }
    assert_eq!(play(&cluster), 5);
}

#[test]
fn of_two_purchases_at_once_only_one_happens() {
    let cluster = Cluster::new(backend());
    cluster.commit(Commit::new().add("ana", "gold", 100)).unwrap();
    cluster.before_commit(|cluster| assert_eq!(cluster.call("ana", "buy", json!("boots")), Ok(json!(80))));
    assert_eq!(
        cluster.call("ana", "buy", json!("boots")),
        refused("you have boots already")
    );
    assert_eq!(
        (cluster.counter("ana", "gold"), cluster.counter("ana", "boots")),
        (80, 1)
    );
}

#[test]
fn a_runner_who_leaves_or_dawdles_loses() {
    let cluster = Cluster::new(backend());
    let (mut host, [ana, _]) = race(&cluster);
    host.leave(ana, LeaveReason::Left);
    let (mut host, [_, ben]) = race(&cluster);
    host.message(ben, json!(null));
    assert_eq!(host.heard_json(ben), [json!({ "error": "not your turn" })]);
    host.advance(TURN_MS.into());
    assert_eq!(
        (cluster.counter("ana", "gold"), cluster.counter("ben", "gold")),
        (0, 50)
    );
}
