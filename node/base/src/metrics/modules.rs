//! Manages the metrics' `module` label. All mods share one label value, and a module's series are deleted when the module is removed.

use std::collections::HashMap;

use prometheus::core::{Collector, MetricVec, MetricVecBuilder};
use rookery_protocol::mods::is_mod;

use super::Metrics;

const LABEL: &str = "module";

/// The value of the `module` label that all mods share. No real module can have this name.
const MODS: &str = "(mod)";

/// A function that deletes series from one metric family. Its argument is a predicate that selects the modules whose series are kept.
pub(super) type Prune = Box<dyn Fn(&dyn Fn(&str) -> bool) + Send + Sync>;

pub(super) fn label(module: &str) -> &str {
    if is_mod(module) { MODS } else { module }
}

/// Returns a function that deletes the series of removed modules from `family`. `None` if the family has no `module` label.
pub(super) fn pruning<B: MetricVecBuilder + 'static>(family: &MetricVec<B>) -> Option<Prune> {
    let has_label = family
        .desc()
        .iter()
        .any(|desc| desc.variable_labels.iter().any(|name| name == LABEL));
    let family = has_label.then(|| family.clone())?;
    Some(Box::new(move |is_kept| {
        for series in family.collect().iter().flat_map(|family| family.get_metric()) {
            let labels: HashMap<&str, &str> = series
                .get_label()
                .iter()
                .map(|pair| (pair.name(), pair.value()))
                .collect();
            if labels[LABEL] != MODS && !is_kept(labels[LABEL]) {
                // An error means that the series is gone already.
                let _ = family.remove(&labels);
            }
        }
    }))
}

impl Metrics {
    /// Deletes the metric series of the game's modules for which `is_kept` returns false.
    pub fn retain_modules(&self, is_kept: &dyn Fn(&str) -> bool) {
        self.of_modules.iter().for_each(|prune| prune(is_kept));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mods_share_their_series_and_a_removed_module_leaves_none() {
        let metrics = Metrics::new();
        for module in ["duel", "gone", "ana.ctf", "ben.race"] {
            metrics.module(module);
            metrics.function_failures(module).inc();
        }
        assert!(metrics.render().contains("module=\"gone\""));
        metrics.retain_modules(&|module| module == "duel");
        let text = metrics.render();
        assert!(
            text.contains("rookery_function_failures_total{module=\"(mod)\"} 2") && text.contains("module=\"duel\"")
        );
        assert!(!text.contains("\"gone\"") && !text.contains("ana.ctf"));
    }
}
