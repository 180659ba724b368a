//! The budgets of calls and matches. They are stored in the match's start record, because a replay on another node,
//! with another configuration, must stop at the same place.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::manifest::Manifest;

/// The size of the guest's stack. An executor thread needs this much, plus about 256 KiB for the host's own frames.
pub(crate) const WASM_STACK_BYTES: usize = 512 << 10;

/// The largest initial memory of a script's match. CLI commands allow any module this much, as they do not know the operator's limit.
pub const INITIAL_MEMORY_BYTES_MAX: u64 = 1 << 30;

/// Suggests a value of `limits.match_memory` that leaves headroom for a match whose initial memory is `initial_bytes`.
pub(super) fn ample_memory_bytes(initial_bytes: u64) -> u64 {
    (initial_bytes + (16 << 20)).next_multiple_of(64 << 20)
}

/// Returns advice on raising the limit if a match's initial memory exceeds `limit_bytes`. `None` if it fits.
pub fn lack_of_memory(initial_bytes: u64, limit_bytes: u64) -> Option<String> {
    let limit = format!("{} MiB", limit_bytes as f64 / f64::from(1 << 20));
    (initial_bytes > limit_bytes).then(|| memory_advice(initial_bytes, &limit))
}

/// Returns advice on raising the limit if a match's initial memory exceeds the default memory limit. `None` if it fits.
pub(super) fn lack_of_default_memory(initial_bytes: u64) -> Option<String> {
    let limit_bytes = Limits::default().memory_bytes;
    (initial_bytes > limit_bytes)
        .then(|| memory_advice(initial_bytes, &format!("{} MiB by default", limit_bytes >> 20)))
}

fn memory_advice(initial_bytes: u64, limit: &str) -> String {
    format!(
        "a match begins with {} MiB of memory, and limits.match_memory is {limit}: write `match_memory = \"{}MiB\"` under `[limits]` in \
         each node's configuration, and in world.toml for `rookery dev`",
        initial_bytes.div_ceil(1 << 20),
        ample_memory_bytes(initial_bytes) >> 20
    )
}

/// The budgets of a match. Those "per call" start anew with each call of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Limits {
    /// Per call: CPU time of the calling thread in microseconds. Time in which the thread was not scheduled does not
    /// count, so a busy machine aborts no calls.
    pub call_cpu_us: u64,
    /// The CPU time limit for a call of `start`, `save` or `load`, in microseconds. `None` if they get the same as other calls.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_cpu_us: Option<u64>,
    /// The most CPU time per call that a manifest may request instead of `call_cpu_us` or `state_cpu_us`. `None` if it may only lower them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_max_us: Option<u64>,
    /// The most bytes in all linear memories of the match together.
    pub memory_bytes: u64,
    /// The most elements in all WebAssembly tables of the match together.
    pub table_elements: u64,
    /// The most core instances, the most memories and the most tables. A component of one module needs three or four.
    pub instances: u32,
    /// The most host function calls in one guest call.
    pub host_calls: u32,
    /// Per call: bytes that the guest passes to host functions (payloads, keys, log lines, mail). Also the limit for
    /// one result.
    pub bytes_out: u64,
    /// The maximum size of the state that `save` returns.
    pub save_bytes: u64,
    /// The most log lines in one guest call.
    pub log_lines: u32,
    /// The most keys that a match may have published at one time.
    pub published_keys: u32,
    /// The maximum total size of all published keys and values.
    pub published_bytes: u64,
    /// The most effects (requests to the outside, such as database writes) that may be pending at one time.
    pub outbox: u32,
    /// The maximum total payload size of all pending effects.
    pub outbox_bytes: u64,
    /// Whether writes may exceed `outbox` and `outbox_bytes`: all those of a call that began with room, and those of the match's last
    /// calls. The budgets of a call bound them. The previous release replays a match without that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub takes_all_writes: bool,
    /// The most timers that may be set at one time.
    pub timers: u32,
    /// The match fails once this many calls are aborted within `traps_window_ms`. Until then, an aborted call is only undone.
    pub traps_max: u32,
    /// The window in which aborted calls are counted against `traps_max`, in match time.
    pub traps_window_ms: u64,
    /// The size of the guest's stack. The engine is always compiled for [`WASM_STACK_BYTES`]. It is recorded here because match
    /// logic can observe at which depth a recursion fails.
    pub wasm_stack_bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            call_cpu_us: 250_000,
            state_cpu_us: Some(2_000_000),
            cpu_max_us: Some(5_000_000),
            memory_bytes: 64 << 20,
            table_elements: 100_000,
            instances: 64,
            host_calls: 10_000,
            bytes_out: 1 << 20,
            save_bytes: 16 << 20,
            log_lines: 100,
            published_keys: 1_024,
            published_bytes: 1 << 20,
            outbox: 256,
            outbox_bytes: 4 << 20,
            takes_all_writes: true,
            timers: 1_024,
            traps_max: 50,
            traps_window_ms: 60_000,
            wasm_stack_bytes: WASM_STACK_BYTES as u64,
        }
    }
}

/// The CPU time limits for calls of one module version. A call that exceeds its limit is aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CpuBudgets {
    pub call: Duration,
    /// The CPU time limit for a call of `start`, `save` or `load`.
    pub state: Duration,
}

impl Limits {
    /// Sets the CPU time limit of every call to `cpu_us`, even if the manifest requests more.
    pub fn set_cpu_us(&mut self, cpu_us: u64) {
        (self.call_cpu_us, self.state_cpu_us, self.cpu_max_us) = (cpu_us, None, None);
    }

    /// Computes a module's CPU budgets: its manifest's request, capped at the allowed maximum, or else these limits' own values.
    pub(crate) fn cpu(&self, manifest: &Manifest) -> CpuBudgets {
        let granted = |asked_ms: Option<u32>, usual_us: u64| {
            let max_us = self.cpu_max_us.unwrap_or(0).max(usual_us);
            asked_ms.map_or(usual_us, |ms| (u64::from(ms) * 1_000).min(max_us))
        };
        let call_us = granted(manifest.cpu_ms(), self.call_cpu_us);
        let state_us = self.state_cpu_us.unwrap_or(self.call_cpu_us).max(call_us);
        CpuBudgets {
            call: Duration::from_micros(call_us),
            state: Duration::from_micros(granted(manifest.state_cpu_ms(), state_us)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_gets_the_time_that_it_asks_for_up_to_the_operators_cap() {
        let granted = |limits: &Limits, call: &str, state: &str| {
            let extra = vec![("cpu-ms".into(), call.into()), ("state-cpu-ms".into(), state.into())];
            let budgets = limits.cpu(&Manifest {
                extra,
                ..Manifest::unknown()
            });
            (budgets.call.as_millis(), budgets.state.as_millis())
        };
        let usual = Limits::default();
        assert_eq!(granted(&usual, "", "0"), (250, 2_000));
        assert_eq!(granted(&usual, " 20 ", "100"), (20, 100));
        assert_eq!(granted(&usual, "3000", ""), (3_000, 3_000));
        assert_eq!(granted(&usual, "60000", "60000"), (5_000, 5_000));
        // The row of a match that an earlier version has created.
        let earlier: Limits = serde_json::from_str(r#"{"call_cpu_us":10000}"#).unwrap();
        assert_eq!(granted(&earlier, "", ""), (10, 10));
        assert_eq!(granted(&earlier, "5", "500"), (5, 10));
    }

    /// Checks that the authors' reference page lists the default limits. The SDK checks that page against its mock host's budgets.
    #[test]
    fn the_page_for_authors_has_these_figures() {
        let page = include_str!("../../../../docs/reference/matches.md");
        let limits = Limits::default();
        let mib = |bytes: u64| format!("{} MiB", bytes >> 20);
        for row in [
            format!(
                "| processor time | {} ms; {} s for `start`, `save` and `load`",
                limits.call_cpu_us / 1_000,
                limits.state_cpu_us.unwrap() / 1_000_000
            ),
            format!(
                "| memory of the match | {} (`limits.match_memory`), {} table elements |",
                mib(limits.memory_bytes),
                thousands(limits.table_elements)
            ),
            format!("| stack | {} KiB of the engine's", limits.wasm_stack_bytes >> 10),
            format!("| calls of imports | {} |", thousands(limits.host_calls.into())),
            format!("(payloads, keys, mail, log lines) | {} |", mib(limits.bytes_out)),
            format!("| log lines | {}, of 4 KiB each |", limits.log_lines),
            format!(
                "| published state of the match | {} keys, {} in all |",
                thousands(limits.published_keys.into()),
                mib(limits.published_bytes)
            ),
            format!(
                "| requests not answered yet | {}, {} in all;",
                limits.outbox,
                mib(limits.outbox_bytes)
            ),
            format!("| timers set | {} |", thousands(limits.timers.into())),
            format!("| what `save` returns | {} |", mib(limits.save_bytes)),
        ] {
            assert!(page.contains(&row), "docs/reference/matches.md does not say {row}");
        }
    }

    fn thousands(number: u64) -> String {
        match number {
            0..1_000 => number.to_string(),
            _ => format!("{},{:03}", number / 1_000, number % 1_000),
        }
    }
}
