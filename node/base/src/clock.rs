//! The clock of leases. It is monotonic, and it continues while the process or the whole machine is suspended, so that a node that
//! resumes knows at once which leases have expired. It is not the time of day, and differs between machines.

/// The monotonic time in milliseconds since boot, including any time that the machine was suspended.
pub fn boot_ms() -> u64 {
    rookery_platform::clock::since_boot().as_millis() as u64
}
