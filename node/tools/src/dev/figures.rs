//! Collects performance figures for each module's match logic, from the nodes' metrics and its matches' budget usage.

use std::collections::BTreeMap;

use rookery_admin::ops::view::MatchView;
use rookery_hosting::logs::merged;
use rookery_protocol::trouble::Trouble;
use serde::Serialize;

use super::nodes::Nodes;
use crate::operator::segment;

/// Counters of one module over all nodes. The view shows how they grow.
#[derive(Debug, Default, PartialEq, Serialize)]
pub(super) struct Figures {
    /// The number of calls into the match logic. `ticks` is how many of them were ticks, and `seconds` is their total time.
    calls: f64,
    ticks: f64,
    seconds: f64,
    matches: usize,
    /// The duration of the longest call in a live match, in microseconds. `limit_us` is the limit at which a call is aborted.
    longest_us: u64,
    limit_us: u64,
    /// The errors and warnings of the module's live matches.
    trouble: Vec<Trouble>,
}

/// The figures of the modules that have run. It blocks, and leaves out a node that does not answer.
pub(super) fn gather(nodes: &Nodes, matches: &[MatchView]) -> BTreeMap<String, Figures> {
    let mut figures = BTreeMap::new();
    for index in nodes.ready() {
        let metrics = nodes.ops_of(index).get_bytes("/metrics");
        add_metrics(&mut figures, &String::from_utf8_lossy(&metrics.unwrap_or_default()));
    }
    for found in matches {
        let module = figures.entry(found.module.clone()).or_default();
        module.matches += 1;
        if module.matches > ASKED_MAX {
            continue;
        }
        // A list has no budgets.
        let path = format!("/v1/matches/{}", segment(&found.id.to_string()));
        let view = nodes.ops().ok().and_then(|ops| ops.get::<MatchView>(&path).ok());
        let trouble = view.iter().flat_map(|view| view.trouble.clone());
        module.trouble = merged(std::mem::take(&mut module.trouble).into_iter().chain(trouble));
        let budgets = view
            .and_then(|view| view.usage)
            .into_iter()
            .flat_map(|usage| usage.budgets);
        for call in budgets.filter(|budget| budget.name == "call_us") {
            (module.longest_us, module.limit_us) = (module.longest_us.max(call.used), call.limit);
        }
    }
    figures
}

/// The maximum number of a module's matches that are queried for their longest call and their errors and warnings.
const ASKED_MAX: usize = 16;

fn add_metrics(figures: &mut BTreeMap<String, Figures>, metrics: &str) {
    let samples = metrics.lines().filter_map(|line| {
        let (name, rest) = line.split_once("{module=\"")?;
        let (module, value) = rest.split_once("\"} ")?;
        Some((name, module, value.parse::<f64>().ok()?))
    });
    for (name, module, value) in samples {
        let counter: fn(&mut Figures) -> &mut f64 = match name {
            "rookery_match_event_seconds_count" => |figures| &mut figures.calls,
            "rookery_match_event_seconds_sum" => |figures| &mut figures.seconds,
            "rookery_match_tick_late_seconds_count" => |figures| &mut figures.ticks,
            _ => continue,
        };
        *counter(figures.entry(module.into()).or_default()) += value;
    }
}

#[cfg(test)]
mod tests {
    use rookery_base::metrics::Metrics;

    use super::*;

    #[test]
    fn the_metrics_of_all_nodes_are_added_by_module() {
        let metrics = Metrics::new();
        let race = metrics.module("race");
        race.event_seconds.observe(0.25);
        race.event_seconds.observe(0.5);
        race.tick_late_seconds.observe(0.001);
        metrics.module("lobby").event_seconds.observe(1.0);
        let mut figures = BTreeMap::new();
        for _ in 0..2 {
            add_metrics(&mut figures, &metrics.render());
        }
        let counters = |module: &str| (figures[module].calls, figures[module].ticks, figures[module].seconds);
        assert_eq!(
            (counters("race"), counters("lobby")),
            ((4.0, 2.0, 1.5), (2.0, 0.0, 2.0))
        );
    }
}
