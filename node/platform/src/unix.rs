//! The system calls of Linux and macOS. Where the two differ, a comment names Apple's manual page.

pub(crate) mod ownership;

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::time::{ClockId, clock_gettime};
use tokio::signal::unix::{SignalKind, signal};

use crate::signals::Signal;

pub(crate) type SystemError = rustix::io::Errno;
pub(crate) type Listener = tokio::signal::unix::Signal;

#[cfg(target_os = "linux")]
const SINCE_BOOT: ClockId = ClockId::Boottime;
/// The clock that keeps running while the system is asleep. On macOS the monotonic clock does; see clock_gettime(3).
#[cfg(not(target_os = "linux"))]
const SINCE_BOOT: ClockId = ClockId::Monotonic;

/// The fallback limit on open files. macOS may refuse an unlimited number, but accepts `OPEN_MAX`; see setrlimit(2).
const OPEN_MAX: u64 = 10_240;

#[inline]
fn read(clock: ClockId) -> Duration {
    clock_gettime(clock).try_into().unwrap_or_default()
}

#[inline]
pub(crate) fn since_boot() -> Duration {
    read(SINCE_BOOT)
}

pub(crate) fn process_cpu() -> Duration {
    read(ClockId::ProcessCPUTime)
}

#[inline]
pub(crate) fn thread_cpu() -> Duration {
    read(ClockId::ThreadCPUTime)
}

pub(crate) fn listen(to: Signal) -> io::Result<Listener> {
    signal(match to {
        Signal::Interrupt => SignalKind::interrupt(),
        Signal::Terminate => SignalKind::terminate(),
        Signal::TerminalClosed | Signal::Reload => SignalKind::hangup(),
    })
}

pub(crate) fn run_main(main: fn() -> ExitCode) -> ExitCode {
    main()
}

pub(crate) fn enable_colours() -> bool {
    true
}

pub(crate) fn shield_from_ctrl_c(command: &mut Command) {
    command.process_group(0);
}

pub(crate) fn start_again() -> io::Error {
    match std::env::current_exe() {
        Ok(program) => Command::new(program).args(std::env::args_os().skip(1)).exec(),
        Err(error) => error,
    }
}

pub(crate) fn open_in_browser(url: &str) {
    let mut command = Command::new(if cfg!(target_os = "macos") { "open" } else { "xdg-open" });
    command.arg(url).process_group(0);
    let _ = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
}

#[cfg(target_os = "linux")]
pub(crate) fn lower_thread_priority(nice: i32) -> io::Result<()> {
    use rustix::process::{getpriority_process, setpriority_process};
    let thread = Some(rustix::thread::gettid());
    Ok(setpriority_process(thread, getpriority_process(thread)? + nice)?)
}

/// Does nothing on macOS, where `nice` affects the whole process and background threads get throttled disk and network (setpriority(2)).
#[cfg(not(target_os = "linux"))]
pub(crate) fn lower_thread_priority(_: i32) -> io::Result<()> {
    Ok(())
}

pub(crate) fn open_files_max() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

pub(crate) fn raise_open_files_max() -> io::Result<()> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current == maximum {
        return Ok(());
    }
    let raise_to = |current| setrlimit(Resource::Nofile, Rlimit { current, maximum });
    // Node.js, which may be the parent, has raised it further already.
    Ok(raise_to(maximum).or_else(|_| raise_to(current.map(|current| current.max(OPEN_MAX))))?)
}

pub(crate) fn host_name() -> Option<String> {
    let from_command = |_| Ok(String::from_utf8_lossy(&Command::new("hostname").output()?.stdout).into_owned());
    let name: io::Result<String> = crate::linux::read("/proc/sys/kernel/hostname").or_else(from_command);
    name.ok()
}

pub(crate) fn cache_dir() -> Option<PathBuf> {
    let below_home = if cfg!(target_os = "macos") {
        "Library/Caches"
    } else {
        ".cache"
    };
    Some(crate::paths::variable("HOME")?.join(below_home))
}

pub(crate) fn hosts_file() -> PathBuf {
    "/etc/hosts".into()
}

pub(crate) fn disk_space(path: &std::path::Path) -> Option<(u64, u64)> {
    let disk = rustix::fs::statvfs(path).ok().filter(|disk| disk.f_blocks > 0)?;
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    Some((bytes(disk.f_bavail), bytes(disk.f_blocks)))
}

pub(crate) fn version(metadata: &Metadata) -> (u64, u64) {
    (metadata.ctime().cast_unsigned(), metadata.ctime_nsec().cast_unsigned())
}
