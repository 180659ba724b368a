//! Runs the schedules of the mods that have players on this node. The schedules of other mods are paused, and cost nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_config::Quota;
use rookery_hosting::matches::Matches;
use rookery_mods::Mod;
use rookery_rules::schedule::Missed;
use rookery_store::StoreError;

use super::{Due, declarations, due};

/// How often mods' schedules are checked. Each gets at most one job per check.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Enqueues the due jobs of mods' schedules, until the node stops.
#[boxed]
pub async fn follow_mods(matches: Arc<Matches>, context: Arc<NodeContext>) {
    loop {
        beat::within(LOOK_EVERY).await;
        let played = context
            .mods()
            .running()
            .into_iter()
            .filter(|(.., players)| *players > 0);
        for of in BTreeMap::from_iter(played.map(|(_, of, _)| (of.name().to_owned(), of))).into_values() {
            if let Err(error) = look(&matches, &context, &of).await {
                tracing::debug!(error = &error as &dyn std::error::Error, "schedules wait for the store");
            }
        }
    }
}

async fn look(matches: &Matches, context: &NodeContext, of: &Mod) -> Result<(), StoreError> {
    let (store, Ok(newest)) = (context.store(), matches.modules().resolve_newest(of.name()).await) else {
        return Ok(());
    };
    let declared = declarations(std::slice::from_ref(&newest.row));
    if declared.is_empty() || of.modder().rest(&[Quota::Operations]).is_some() {
        return Ok(());
    }
    of.modder().charge(Quota::Operations, declared.len() as u64);
    let mut rows = store.schedules_of(of.name()).await?;
    let rules = Vec::from_iter(declared.iter().map(|it| (it.name.clone(), it.rule())));
    if !rules
        .iter()
        .all(|(name, rule)| rows.iter().any(|row| row.name == *name && row.rule == *rule))
    {
        store.declare_schedules(of.name(), &newest.row.digest, &rules).await?;
        rows = store.schedules_of(of.name()).await?;
    }
    for declaration in &declared {
        let Some(row) = rows.iter().find(|row| row.name == declaration.name) else {
            continue;
        };
        // After a pause there is one job at most, however many were missed.
        let missed = declaration.schedule.missed.filter(|missed| *missed != Missed::All);
        let (due_ms, until_ms) = match due(
            &declaration.calendar,
            missed.unwrap_or_default(),
            row.done_until_ms,
            row.now_ms,
        ) {
            Due::Step { due_ms, until_ms } => (due_ms, until_ms),
            Due::Back { until_ms } => (Vec::new(), until_ms),
            Due::Later { .. } | Due::Never => continue,
        };
        // The matches of a suspended mod take a moment to end.
        if of.check_runs().is_ok() && of.admit_jobs(due_ms.len() as u64).await.is_ok() {
            store.step_schedule(&declaration.step(row, due_ms, until_ms)).await?;
        }
    }
    Ok(())
}
