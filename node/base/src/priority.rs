//! Lowers the priority of a thread whose work must not delay the others.

/// Raises the nice value of the calling thread, for good. It does nothing elsewhere than on Linux: there a priority is one of the whole process.
///
/// # Errors
/// The system's.
pub fn lower_by(nice: i32) -> std::io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{getpriority_process, setpriority_process};
        let thread = Some(rustix::thread::gettid());
        setpriority_process(thread, getpriority_process(thread)? + nice)?;
    }
    #[cfg(not(target_os = "linux"))]
    let _ = nice;
    Ok(())
}
