//! Tests that every metric family of the released version still exists with its labels, so that existing dashboards and alerts keep
//! working.

use std::collections::BTreeSet;

use rookery_tests::harness::{Encoding, NodeSpec};

use super::released::Released;

/// The labels whose values are not compared: those that depend on the machine or the version, and histogram bounds, which a quantile query
/// does not name.
const FREE_LABELS: [&str; 2] = ["version", "le"];

/// Parts of the names and labels that the steps of the upgrade list as removed.
const REMOVED: [&str; 7] = [
    "operation=\"save_images\"",
    "operation=\"write_zone\"",
    "rookery_matches_saved_as_images",
    "rookery_zone_journal_bytes",
    "rookery_group_",
    "place=\"directory\"",
    "directory=\"groups\"",
];

/// Returns everything in a metrics page that a query can name: families with their type, and samples with their labels.
fn names(text: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for line in text.lines() {
        if let Some(family) = line.strip_prefix("# TYPE ") {
            names.insert(family.into());
        } else if !line.starts_with('#') {
            let (sample, _) = line.rsplit_once(' ').expect("a sample has a value");
            names.insert(without_values(sample));
        }
    }
    names
}

fn without_values(sample: &str) -> String {
    let Some((name, labels)) = sample.split_once('{') else {
        return sample.into();
    };
    let labels = labels.trim_end_matches('}').split(',').map(|label| {
        let is_free = FREE_LABELS.iter().any(|free| label.starts_with(&format!("{free}=")));
        let end = if is_free { label.find('=') } else { None };
        &label[..end.unwrap_or(label.len())]
    });
    format!("{name}{{{}}}", labels.collect::<Vec<_>>().join(","))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn every_metric_of_the_released_version_is_there_with_its_labels() {
    let released = Released::find();
    let seen = async |is_released: bool| {
        let dir = tempfile::tempdir().expect("a directory");
        let mut spec = NodeSpec::new("rook", dir.path());
        spec.set("queues.duel.module", "duel")
            .set("worlds.town.zones.mill", "counter");
        if is_released {
            spec.program(&released.program());
        }
        let mut node = spec.spawn();
        node.ready().await;
        node.ops().publish(&released.component("echo")).await;
        let ana = node.guest(Encoding::Json).await;
        let target = ana.create("echo").await;
        ana.join(&target).await.unwrap();
        ana.ask("match.send", serde_json::json!({"match": target, "data": 1}))
            .await
            .unwrap();
        names(&node.ops().metrics().await)
    };
    let (then, now) = tokio::join!(seen(true), seen(false));
    assert!(then.len() > 100, "{then:?}");
    let is_kept = |name: &&String| !REMOVED.iter().any(|part| name.contains(part));
    let missing: Vec<&String> = then.difference(&now).filter(is_kept).collect();
    assert!(missing.is_empty(), "not there any more: {missing:#?}");
}
