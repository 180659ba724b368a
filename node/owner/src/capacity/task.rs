//! Watches how much of the kernel's limits this process uses, and tells the other nodes when this node takes no new
//! matches.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::context::NodeContext;
use rookery_runtime::wasm::MEMORY_ADDRESS_BYTES;

use super::{Capacity, FULL, Usage, matches_max};
use crate::Executor;

/// How often the usage is checked. A node that starts a thousand matches a second starts 2,000 in between, and has room
/// for 1,600 more than it announces.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Matches that come or go before the mappings are counted again. Counting takes the kernel some milliseconds for ten
/// thousand mappings.
const COUNT_EVERY: u64 = 250;

/// If the limit allows fewer matches than this, a warning is logged at the start.
const MATCHES_EXPECTED: u64 = 10_000;

const LIMIT: &str = "/proc/sys/vm/max_map_count";
const REMEDY: &str = "raise vm.max_map_count (sysctl -w vm.max_map_count=262144), or add nodes";

/// Runs until the node stops. On other systems than Linux there is nothing to measure, and only the configured limit
/// counts.
pub async fn watch(context: Arc<NodeContext>, executor: Executor, capacity: Capacity) {
    let configured = capacity.matches_max().unwrap_or(u64::MAX);
    let mut counted: Option<(u64, u64)> = None;
    let mut is_full = false;
    loop {
        let matches = executor.owned();
        let max = match counted {
            Some((at, max)) if matches.abs_diff(at) < COUNT_EVERY => max,
            Some(_) | None => {
                let usage = tokio::task::spawn_blocking(usage).await.ok().flatten();
                let max = usage.map_or(u64::MAX, |usage| matches_max(usage, matches, MEMORY_ADDRESS_BYTES));
                if counted.is_none() {
                    log_limits(usage, max);
                }
                counted = Some((matches, max));
                max
            }
        };
        capacity.set(max.min(configured));
        let now_full = !capacity.has_room(matches);
        if now_full != is_full {
            is_full = now_full;
            announce(&context, is_full, matches);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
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

fn announce(context: &NodeContext, is_full: bool, matches: u64) {
    match is_full {
        true => {
            tracing::warn!(
                matches,
                "this node takes no new matches: {REMEDY}; or raise limits.matches where it is set"
            );
            if let Err(error) = context.cluster().set_fact(FULL, "1") {
                tracing::warn!(%error, "the others are not told that this node takes no new matches");
            }
        }
        false => {
            tracing::info!(matches, "this node takes new matches again");
            context.cluster().remove_fact(FULL);
        }
    }
}

/// The usage of this process; none if the kernel does not report it.
fn usage() -> Option<Usage> {
    let mappings_max = std::fs::read_to_string(LIMIT).ok()?.trim().parse().ok()?;
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let size = status.lines().find_map(|line| line.strip_prefix("VmSize:"))?;
    let address_kib: u64 = size.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(Usage {
        mappings: mappings()?,
        mappings_max,
        address_bytes: address_kib << 10,
    })
}

/// Counts the lines of the file: each is a mapping.
fn mappings() -> Option<u64> {
    let mut maps = std::fs::File::open("/proc/self/maps").ok()?;
    let (mut buffer, mut lines) = ([0; 64 << 10], 0);
    loop {
        match maps.read(&mut buffer).ok()? {
            0 => return Some(lines),
            len => lines += buffer[..len].iter().filter(|byte| **byte == b'\n').count() as u64,
        }
    }
}
