//! Tests storing the nodes' recent samples of metrics.

use super::*;

suite! {
    samples_are_read_in_their_order_and_kept_for_an_hour,
}

async fn samples_are_read_in_their_order_and_kept_for_an_hour(place: &Place) {
    let store = place.open().await;
    let (now, none) = store.read_samples(u64::MAX).await.unwrap();
    assert!(now > 0 && none.is_empty());
    let aged = |age_ms: u64| (age_ms, format!(r#"{{"age":{age_ms}}}"#));
    let samples = [aged(SAMPLES_KEPT_MS + 60_000), aged(600_000), aged(0)];
    store.append_samples("a", &samples).await.unwrap();
    store.append_samples("b", &[aged(300_000)]).await.unwrap();
    let (_, read) = store.read_samples(0).await.unwrap();
    let seen: Vec<_> = read.iter().map(|row| (&*row.node, &*row.figures)).collect();
    assert_eq!(
        seen,
        [
            ("a", r#"{"age":600000}"#),
            ("b", r#"{"age":300000}"#),
            ("a", r#"{"age":0}"#)
        ]
    );
    assert_eq!(store.read_samples(read[1].at).await.unwrap().1, read[2..]);
    store.sweep_samples(10).await.unwrap();
    let all = Sql::both("select at from node_samples");
    assert_eq!(store.read(&all, args![]).await.unwrap().len(), 3);
}
