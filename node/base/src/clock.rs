//! The clock of leases. It is monotonic, and it continues while the process or the whole machine is suspended, so that a node that
//! resumes knows at once which leases have expired. It is not the time of day, and differs between machines.

use std::time::Duration;

/// The time in milliseconds.
pub fn boot_ms() -> u64 {
    #[cfg(target_os = "linux")]
    let clock = rustix::time::ClockId::Boottime;
    #[cfg(not(target_os = "linux"))]
    let clock = rustix::time::ClockId::Monotonic;
    let now = rustix::time::clock_gettime(clock);
    Duration::try_from(now).unwrap_or_default().as_millis() as u64
}
