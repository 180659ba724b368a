//! The system calls of Windows.

#![allow(unsafe_code)]

pub(crate) mod ownership;

use std::ffi::OsStr;
use std::fs::Metadata;
use std::io;
use std::os::windows::ffi::OsStrExt;
use std::os::windows::fs::MetadataExt;
use std::os::windows::io::AsRawHandle;
use std::os::windows::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::ptr::{null, null_mut};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};
use windows_sys::Win32::Foundation::{FILETIME, HANDLE};
use windows_sys::Win32::Media::timeBeginPeriod;
use windows_sys::Win32::System::Com::{COINIT_APARTMENTTHREADED, COINIT_DISABLE_OLE1DDE, CoInitializeEx};
use windows_sys::Win32::System::Console::{ENABLE_VIRTUAL_TERMINAL_PROCESSING, GetConsoleMode, SetConsoleMode};
use windows_sys::Win32::System::Performance::{QueryPerformanceCounter, QueryPerformanceFrequency};
use windows_sys::Win32::System::Threading::{
    CREATE_NEW_PROCESS_GROUP, GetCurrentProcess, GetCurrentThread, GetProcessTimes, GetThreadTimes,
    PROCESS_POWER_THROTTLING_CURRENT_VERSION, PROCESS_POWER_THROTTLING_IGNORE_TIMER_RESOLUTION,
    PROCESS_POWER_THROTTLING_STATE, ProcessPowerThrottling, SetProcessInformation, SetThreadPriority,
    THREAD_PRIORITY_BELOW_NORMAL,
};
use windows_sys::Win32::UI::Shell::ShellExecuteW;
use windows_sys::Win32::UI::WindowsAndMessaging::SW_SHOWNORMAL;
use windows_sys::core::BOOL;

use crate::paths::variable;
use crate::signals::Signal;

pub(crate) type SystemError = io::Error;

/// The stack size of the main thread, the same as on Linux and macOS. Microsoft's linker would give it only 1 MiB.
const MAIN_STACK_BYTES: usize = 8 << 20;

/// Converts the return value of a Windows call that returns false on failure into an `io::Result`.
fn succeeded(result: BOOL) -> io::Result<()> {
    if result == 0 {
        Err(io::Error::last_os_error())
    } else {
        Ok(())
    }
}

/// Encodes text as null-terminated UTF-16.
fn wide(text: impl AsRef<OsStr>) -> Vec<u16> {
    text.as_ref().encode_wide().chain([0]).collect()
}

/// The time since boot, including standby and hibernation, from the performance counter. `GetTickCount64` would move in 16 ms steps.
pub(crate) fn since_boot() -> Duration {
    let (mut count, mut per_s) = (0, 0);
    // SAFETY: each writes one number. Neither fails.
    unsafe {
        QueryPerformanceCounter(&raw mut count);
        QueryPerformanceFrequency(&raw mut per_s);
    }
    let (count, per_s) = (count.cast_unsigned(), per_s.cast_unsigned());
    Duration::from_secs(count / per_s) + Duration::from_nanos(count % per_s * 1_000_000_000 / per_s)
}

pub(crate) fn process_cpu() -> Duration {
    // SAFETY: this is a constant that stands for the caller.
    cpu(GetProcessTimes, unsafe { GetCurrentProcess() })
}

pub(crate) fn thread_cpu() -> Duration {
    // SAFETY: this is a constant that stands for the caller.
    cpu(GetThreadTimes, unsafe { GetCurrentThread() })
}

type GetTimes = unsafe extern "system" fn(HANDLE, *mut FILETIME, *mut FILETIME, *mut FILETIME, *mut FILETIME) -> BOOL;

fn cpu(get: GetTimes, of: HANDLE) -> Duration {
    let [mut began, mut ended, mut kernel, mut user] = [FILETIME::default(); 4];
    // SAFETY: it writes the four times, or fails and leaves them zero.
    unsafe { get(of, &raw mut began, &raw mut ended, &raw mut kernel, &raw mut user) };
    let units = |time: FILETIME| (u64::from(time.dwHighDateTime) << 32) | u64::from(time.dwLowDateTime);
    Duration::from_nanos((units(kernel) + units(user)) * 100)
}

pub(crate) enum Listener {
    C(CtrlC),
    Break(CtrlBreak),
    Close(CtrlClose),
    Never,
}

impl Listener {
    pub(crate) fn poll_recv(&mut self, cx: &mut Context<'_>) -> Poll<Option<()>> {
        match self {
            Self::C(listener) => listener.poll_recv(cx),
            Self::Break(listener) => listener.poll_recv(cx),
            Self::Close(listener) => listener.poll_recv(cx),
            Self::Never => Poll::Pending,
        }
    }
}

pub(crate) fn listen(to: Signal) -> io::Result<Listener> {
    match to {
        Signal::Interrupt => ctrl_c().map(Listener::C),
        Signal::Terminate => ctrl_break().map(Listener::Break),
        Signal::TerminalClosed => ctrl_close().map(Listener::Close),
        Signal::Reload => Ok(Listener::Never),
    }
}

pub(crate) fn run_main(main: fn() -> ExitCode) -> ExitCode {
    use_fine_timers();
    let thread = std::thread::Builder::new().name("main".into());
    match thread.stack_size(MAIN_STACK_BYTES).spawn(main) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(_) => main(),
    }
}

/// Requests a timer resolution of 1 ms. Waits otherwise end at multiples of 15.6 ms, which is a whole tick of a match at 60 ticks a second.
fn use_fine_timers() {
    // Windows 11 ignores the request of a process whose window is hidden, unless that is turned off. Earlier versions refuse this call.
    let never_ignore = PROCESS_POWER_THROTTLING_STATE {
        Version: PROCESS_POWER_THROTTLING_CURRENT_VERSION,
        ControlMask: PROCESS_POWER_THROTTLING_IGNORE_TIMER_RESOLUTION,
        StateMask: 0,
    };
    let (state, len) = ((&raw const never_ignore).cast(), size_of_val(&never_ignore) as u32);
    // SAFETY: the state is of the type that its class names. The period ends with the process.
    unsafe {
        SetProcessInformation(GetCurrentProcess(), ProcessPowerThrottling, state, len);
        timeBeginPeriod(1);
    }
}

pub(crate) fn enable_colours() -> bool {
    let (console, mut mode) = (io::stderr().as_raw_handle(), 0);
    // SAFETY: both only fail for a handle that is no console's.
    unsafe {
        // A terminal that is no console is the pipe of one such as mintty, which shows colours.
        GetConsoleMode(console, &raw mut mode) == 0
            || SetConsoleMode(console, mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING) != 0
    }
}

pub(crate) fn shield_from_ctrl_c(command: &mut Command) {
    command.creation_flags(CREATE_NEW_PROCESS_GROUP);
}

pub(crate) fn start_again() -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, "on Windows a process cannot replace itself")
}

/// Opens a URL with `ShellExecuteW`. Unlike `cmd /c start`, it interprets no shell syntax and passes none of our pipes to the browser.
pub(crate) fn open_in_browser(url: &str) {
    let (verb, url) = (wide("open"), wide(url));
    // SAFETY: both texts end in a zero, and the other pointers may be null. The thread is this call's own.
    unsafe {
        CoInitializeEx(
            null(),
            (COINIT_APARTMENTTHREADED | COINIT_DISABLE_OLE1DDE).cast_unsigned(),
        );
        ShellExecuteW(null_mut(), verb.as_ptr(), url.as_ptr(), null(), null(), SW_SHOWNORMAL);
    }
}

pub(crate) fn lower_thread_priority(_: i32) -> io::Result<()> {
    // SAFETY: it takes two numbers.
    succeeded(unsafe { SetThreadPriority(GetCurrentThread(), THREAD_PRIORITY_BELOW_NORMAL) })
}

pub(crate) fn open_files_max() -> Option<u64> {
    None
}

pub(crate) fn raise_open_files_max() -> io::Result<()> {
    Ok(())
}

pub(crate) fn host_name() -> Option<String> {
    std::env::var("COMPUTERNAME").ok()
}

pub(crate) fn cache_dir() -> Option<PathBuf> {
    variable("LOCALAPPDATA")
}

pub(crate) fn hosts_file() -> PathBuf {
    let root = variable("SystemRoot").unwrap_or_else(|| r"C:\Windows".into());
    root.join(r"System32\drivers\etc\hosts")
}

pub(crate) fn disk_space(_: &std::path::Path) -> Option<(u64, u64)> {
    None
}

pub(crate) fn version(metadata: &Metadata) -> (u64, u64) {
    (metadata.last_write_time(), metadata.creation_time())
}
