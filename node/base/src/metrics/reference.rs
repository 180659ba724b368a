//! Generates docs/reference/metrics.md from the declarations of the metrics.

use std::collections::BTreeSet;

use super::Metrics;

const HEAD: &str = "\
# Metrics

Every family that a node serves at `GET /metrics` on its operators' listener, generated from their declarations. All are present from the
start. A label with listed values has exactly these, each created at 0; the others appear with their first module, queue or operation.
[Troubleshooting](troubleshooting.md) says which are worth an alert.

| family | type | labels | meaning |
| --- | --- | --- | --- |
";

fn page() -> String {
    let metrics = Metrics::new();
    let gathered = metrics.registry.gather();
    let mut rows = BTreeSet::new();
    for (family, kind) in &metrics.families {
        let samples = gathered.iter().filter(|gathered| gathered.name() == family.fq_name);
        let pairs = samples
            .flat_map(|gathered| gathered.get_metric())
            .flat_map(|sample| sample.get_label());
        let label = |name: &String| {
            let of_label = pairs.clone().filter(|pair| pair.name() == name && name != "version");
            let values: BTreeSet<&str> = of_label.map(|pair| pair.value()).collect();
            match Vec::from_iter(values).join(", ") {
                values if values.is_empty() => format!("`{name}`"),
                values => format!("`{name}`: {values}"),
            }
        };
        let labels: Vec<String> = family.variable_labels.iter().map(label).collect();
        let (name, help) = (&family.fq_name, family.help.replace('|', "\\|"));
        rows.insert(format!("| `{name}` | {kind} | {} | {help} |\n", labels.join("; ")));
    }
    HEAD.to_owned() + &String::from_iter(rows)
}

#[test]
fn the_page_of_metrics_is_up_to_date() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/metrics.md");
    if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
        std::fs::write(path, page()).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap() == page(),
        "run `ROOKERY_WRITE_GOLDEN=1 cargo test -p rookery-base page`"
    );
}
