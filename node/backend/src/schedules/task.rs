//! Enqueues the jobs for the schedules of the modules' current versions. Without any schedules it only polls for newly published modules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::backoff;
use rookery_cluster::context::NodeContext;
use rookery_hosting::declared::Declared;
use rookery_protocol::Digest;
use rookery_rules::schedule::{Calendar, Schedule};
use rookery_runtime::wasm::Manifest;
use rookery_store::{JobTarget, ModuleRow, NewJob, ScheduleRow, ScheduleStep, Store, StoreError, Watched};

use super::{Due, due};

/// How often the change poll is checked for new modules and schedules' progress. A new schedule still counts from its publication.
const ASK_EVERY: Duration = Duration::from_secs(5);

/// How often the modules are read even if nothing seems new: two publications in one millisecond look like one.
const READ_EVERY: Duration = Duration::from_secs(60);

/// A schedule of a module's current version.
#[derive(Debug, Clone)]
pub struct Declaration {
    pub module: String,
    pub name: String,
    pub schedule: Schedule,
    pub calendar: Calendar,
    digest: Digest,
}

/// A cached snapshot of the modules' current versions and the schedules that they declare.
struct Published {
    newest: (u64, u64),
    read_at: Instant,
    heads: Vec<ModuleRow>,
    declarations: Vec<Declaration>,
    /// Whether the schedule rows in the database are known to match `declarations`.
    is_declared: bool,
}

/// The schedules of these versions, by module and name.
pub fn declarations(heads: &[ModuleRow]) -> Vec<Declaration> {
    let mut all = Vec::new();
    for head in heads {
        let Ok(manifest) = serde_json::from_str::<Manifest>(&head.manifest) else {
            continue;
        };
        let declared = Declared::of(&manifest);
        for (name, schedule) in declared.schedules {
            // A module without a backend is published unchecked.
            let checked = schedule.check(|job| declared.jobs.contains(job));
            all.extend(checked.ok().map(|calendar| Declaration {
                module: head.name.clone(),
                name,
                schedule,
                calendar,
                digest: head.digest,
            }));
        }
    }
    all.sort_by(|a, b| (&a.module, &a.name).cmp(&(&b.module, &b.name)));
    all
}

/// Starts the task that enqueues the schedules' jobs until the node stops.
pub fn start(context: &Arc<NodeContext>) {
    let node = Arc::clone(context);
    context.spawn(async move {
        let (mut published, mut mark, mut backoff) = (None, None, backoff::STORE);
        let mut losses = node.store().losses();
        loop {
            match look(&node, &mut published).await {
                Ok(wait) => {
                    backoff.reset();
                    let changed = node.store().until_changed(Watched::Schedules, ASK_EVERY, &mut mark);
                    tokio::select! {
                        _ = tokio::time::timeout(wait, changed) => {}
                        // The rows of the declarations may be among the lost writes.
                        Ok(()) = losses.changed() => published = None,
                    }
                }
                Err(error) => {
                    tracing::debug!(error = &error as &dyn std::error::Error, "schedules wait for the store");
                    backoff.pause().await;
                }
            }
        }
    });
}

/// Advances each schedule that is due, and returns how long to wait before the next check if nothing changes.
async fn look(context: &NodeContext, published: &mut Option<Published>) -> Result<Duration, StoreError> {
    let store = context.store();
    let newest = store.newest_publication().await?;
    published.take_if(|known| known.newest != newest || known.read_at.elapsed() > READ_EVERY);
    let published = match published {
        Some(known) => known,
        None => published.insert(Published::read(store, newest).await?),
    };
    if !published.is_declared {
        published.declare(store).await?;
    }
    if published.declarations.is_empty() {
        return Ok(READ_EVERY);
    }
    let (rows, mut wait) = (store.list_schedules().await?, READ_EVERY);
    let rows: BTreeMap<_, _> = rows.iter().map(|row| ((&row.module, &row.name), row)).collect();
    for declaration in &published.declarations {
        let Some(row) = rows.get(&(&declaration.module, &declaration.name)) else {
            continue;
        };
        let missed = declaration.schedule.missed.unwrap_or_default();
        let next = match due(&declaration.calendar, missed, row.done_until_ms, row.now_ms) {
            Due::Never => continue,
            Due::Later { at_ms } => Duration::from_millis(at_ms - row.now_ms),
            Due::Back { until_ms } => {
                if store
                    .step_schedule(&declaration.step(row, Vec::new(), until_ms))
                    .await?
                {
                    let (module, schedule) = (&row.module, &row.name);
                    let ahead_s = (row.done_until_ms - until_ms) / 1_000;
                    tracing::warn!(
                        module,
                        schedule,
                        ahead_s,
                        "a schedule was ahead of the database's clock, and goes on from now"
                    );
                }
                Duration::from_millis(200)
            }
            Due::Step { due_ms, until_ms } => {
                let step = declaration.step(row, due_ms, until_ms);
                if store.step_schedule(&step).await? {
                    context.metrics().schedule_jobs.inc_by(step.due_ms.len() as u64);
                    Duration::ZERO
                } else {
                    // Another node was first, or the module has changed.
                    Duration::from_millis(200)
                }
            }
        };
        wait = wait.min(next);
    }
    Ok(wait)
}

impl Published {
    async fn read(store: &Store, newest: (u64, u64)) -> Result<Self, StoreError> {
        let heads = store.list_module_heads().await?;
        Ok(Self {
            newest,
            read_at: Instant::now(),
            declarations: declarations(&heads),
            heads,
            is_declared: false,
        })
    }

    /// Updates the schedule rows in the database to match the declarations. If a module has changed meanwhile, the store refuses, and the
    /// next check picks that up.
    async fn declare(&mut self, store: &Store) -> Result<(), StoreError> {
        let rows = store.list_schedules().await?;
        for head in &self.heads {
            let declared = self.declarations.iter().filter(|declared| declared.module == head.name);
            let rules: Vec<_> = declared
                .map(|declared| (declared.name.clone(), declared.rule()))
                .collect();
            let stored = rows.iter().filter(|row| row.module == head.name);
            let stored: BTreeSet<_> = stored.map(|row| (row.name.clone(), row.rule.clone())).collect();
            if !stored.iter().eq(&rules) {
                store.declare_schedules(&head.name, &head.digest, &rules).await?;
            }
        }
        self.is_declared = true;
        Ok(())
    }
}

impl Declaration {
    pub(super) fn rule(&self) -> String {
        format!("{} {}", self.schedule.cron.trim(), self.schedule.zone_name())
    }

    pub(super) fn step(&self, row: &ScheduleRow, due_ms: Vec<u64>, until_ms: u64) -> ScheduleStep {
        let name = self.schedule.job.clone();
        ScheduleStep {
            name: self.name.clone(),
            digest: self.digest,
            from_ms: row.done_until_ms,
            until_ms,
            due_ms,
            job: NewJob {
                module: self.module.clone(),
                target: JobTarget::Function { name },
                data: self.schedule.data.to_string(),
                after_ms: 0,
            },
        }
    }
}
