//! The label `module`: all mods share one value, and the series of a module go when it is removed.

use std::collections::HashMap;

use prometheus::core::{Collector, MetricVec, MetricVecBuilder};
use rookery_protocol::mods::is_mod;

use super::Metrics;

const LABEL: &str = "module";

/// No module can have this name.
const MODS: &str = "(mod)";

/// Removes the series of one family whose module is not kept.
pub(super) type Prune = Box<dyn Fn(&dyn Fn(&str) -> bool) + Send + Sync>;

pub(super) fn label(module: &str) -> &str {
    if is_mod(module) { MODS } else { module }
}

/// None for a family without the label.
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
    /// Removes the series of the game's other modules.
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
