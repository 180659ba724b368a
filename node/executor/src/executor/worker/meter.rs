//! Measures the CPU time of one piece of work for a mod's match.

use std::time::Duration;

use rookery_config::Quota;
use rookery_mods::Tenancy;
use rookery_runtime::wasm::cpu_time::thread_cpu_time;

/// The thread's CPU time when work for a mod began.
#[derive(Clone, Copy)]
pub(super) struct Meter(Duration);

impl Meter {
    /// Starts measuring CPU time for a mod's match. Returns `None` for the game's own matches, which are not metered.
    pub(super) fn of(tenancy: Option<&Tenancy>) -> Option<Self> {
        tenancy.map(|_| Self(thread_cpu_time()))
    }

    pub(super) fn charge(self, tenancy: Option<&Tenancy>) {
        let used = thread_cpu_time().saturating_sub(self.0);
        tenancy.inspect(|tenancy| tenancy.of().modder().charge(Quota::Cpu, used.as_micros() as u64));
    }
}
