//! Watches how much of its limits this process uses, and tells the other nodes what it has room for.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::facts::{FULL, HEADROOM, NO_COPIES, UNWRITABLE};
use rookery_cluster::member::node_id;
use rookery_executor::Executor;
use rookery_platform::clock::process_cpu;
use rookery_runtime::wasm::MEMORY_ADDRESS_BYTES;

use super::{Capacity, LAST_PERCENT, Usage, machine, matches_leaving, matches_max, plannable};

/// How often the usage is checked. A node that starts a thousand matches a second has room for 1,600 more than it announces.
const LOOK_EVERY: Duration = beat::BEAT;

/// In every how many checks a node without matches and copies reads its limit of memory, which takes several files.
const IDLE_LIMIT_LOOKS: u64 = 10;

/// Matches that come or go before the mappings are counted again. Counting takes the kernel some milliseconds for ten
/// thousand mappings.
const COUNT_EVERY: u64 = 250;

/// Over about how many checks the use of the processors is averaged. Compiling a module should not count as load.
const CPU_LOOKS: u64 = 10;

/// If the limit allows fewer matches than this, a warning is logged at the start.
const MATCHES_EXPECTED: u64 = 10_000;

const REMEDY: &str = "raise vm.max_map_count (sysctl -w vm.max_map_count=262144), or add nodes";

/// Runs until the node stops. On other systems than Linux there is nothing to measure, and only the configured limits
/// count.
#[boxed]
pub async fn watch(context: Arc<NodeContext>, executor: Executor, capacity: Capacity) {
    let configured = Some(context.config().limits.memory.bytes()).filter(|bytes| *bytes > 0);
    let processors = std::thread::available_parallelism().map_or(1, |count| count.get());
    capacity.0.lock().cpu_max_milli = processors as u64 * 1_000;
    let (mut counted_at, mut is_full, mut cpu) = (None::<u64>, false, (Instant::now(), process_cpu()));
    let mut memory_max = None;
    for look in 0..u64::MAX {
        let matches = executor.owned();
        if counted_at.is_none_or(|at| matches.abs_diff(at) >= COUNT_EVERY) {
            let usage = tokio::task::spawn_blocking(machine::usage).await.ok().flatten();
            let max = usage.map_or(u64::MAX, |usage| matches_max(usage, matches, MEMORY_ADDRESS_BYTES));
            let last = usage.map_or(u64::MAX, |usage| {
                matches_leaving(LAST_PERCENT, usage, matches, MEMORY_ADDRESS_BYTES)
            });
            if counted_at.replace(matches).is_none() {
                log_limits(usage, max);
            }
            let mut figures = capacity.0.lock();
            (figures.kernel_max, figures.kernel_last) = (max, last);
        }
        if matches > 0 || capacity.0.lock().reserve.bytes > 0 || look.is_multiple_of(IDLE_LIMIT_LOOKS) {
            memory_max = configured.or_else(machine::memory_max);
            context.mods().set_node_memory(memory_max);
        }
        let before = std::mem::replace(&mut cpu, (Instant::now(), process_cpu()));
        let cpu_milli = cpu.1.saturating_sub(before.1).as_micros() / (cpu.0 - before.0).max(LOOK_EVERY).as_millis();
        let figures = {
            let mut figures = capacity.measured();
            figures.memory_max = memory_max.map(plannable);
            figures.of_mods = context.mods().running_len();
            figures.cpu_milli = (figures.cpu_milli * (CPU_LOOKS - 1) + cpu_milli as u64) / CPU_LOOKS;
            if matches == 0 {
                figures.memory_idle = figures.memory_used.saturating_sub(figures.reserve.held_bytes);
            }
            *figures
        };
        let (now_ms, metrics) = (boot_ms(), context.metrics());
        metrics.memory_limit.set(memory_max.unwrap_or(0) as i64);
        metrics
            .memory_planned
            .set((figures.memory_used + figures.reserve.bytes) as i64);
        state(&context, HEADROOM, Some(&figures.headroom(now_ms, matches).to_string()));
        state(&context, NO_COPIES, (!figures.takes_copies(now_ms)).then_some("1"));
        if is_full == figures.has_room(now_ms, matches) {
            is_full = !is_full;
            match is_full {
                true if matches >= figures.matches_max() => tracing::warn!(
                    matches,
                    "this node takes no new matches: {REMEDY}; or raise limits.matches where it is set"
                ),
                true => tracing::warn!(
                    matches,
                    used_bytes = figures.memory_used,
                    reserve_bytes = figures.reserve.bytes,
                    memory_max,
                    "this node takes no new matches: add nodes or memory (limits.memory)"
                ),
                false => tracing::info!(matches, "this node takes new matches again"),
            }
        }
        state(&context, FULL, (is_full || cannot_write(&context)).then_some("1"));
        beat::within(LOOK_EVERY).await;
    }
}

/// A match cannot start on a node that cannot write its row.
fn cannot_write(context: &NodeContext) -> bool {
    let members = context.cluster().members().borrow().clone();
    let own = node_id(&context.local().name).and_then(|node| members.get(&node));
    own.is_some_and(|own| own.facts.contains_key(UNWRITABLE))
}

fn log_limits(usage: Option<Usage>, matches_max: u64) {
    let Some(Usage { mappings_max, .. }) = usage else {
        return;
    };
    if matches_max < MATCHES_EXPECTED {
        tracing::warn!(
            matches_max,
            mappings_max,
            "the kernel's limit on mappings allows this node few matches: {REMEDY}"
        );
    } else {
        tracing::info!(
            matches_max,
            mappings_max,
            "beyond so many matches new ones go to other nodes; vm.max_map_count allows more"
        );
    }
}

fn state(context: &NodeContext, fact: &str, value: Option<&str>) {
    let Some(value) = value else {
        return context.cluster().remove_fact(fact);
    };
    if let Err(error) = context.cluster().set_fact(fact, value) {
        tracing::warn!(%error, fact, "the others are not told what this node has room for");
    }
}
