//! Controls this process, its threads and its child processes, on every operating system.

use std::io::{self, IsTerminal};
use std::process::{Command, ExitCode};

use crate::system;

/// Runs the program. On Windows it first asks for timers of a millisecond, and gives the program a stack as large as elsewhere.
pub fn run_main(main: fn() -> ExitCode) -> ExitCode {
    system::run_main(main)
}

/// Whether standard error is a terminal that shows colours. A console of Windows is switched to them.
pub fn stderr_has_colours() -> bool {
    io::stderr().is_terminal() && system::enable_colours()
}

/// Keeps the terminal's Ctrl-C from reaching a child process, so that the parent decides when it ends. The parent signals that by closing
/// the child's standard input.
pub fn shield_from_ctrl_c(command: &mut Command) {
    system::shield_from_ctrl_c(command);
}

/// Replaces this process by a new one with the same arguments. Returns only if that fails, as it does on Windows.
pub fn start_again() -> io::Error {
    system::start_again()
}

/// Returns a command that starts another process of this program. On Linux it is the same program even after its file was replaced.
pub fn this_program() -> io::Result<Command> {
    let running = std::path::Path::new("/proc/self/exe");
    Ok(match cfg!(target_os = "linux") && running.exists() {
        true => Command::new(running),
        false => Command::new(std::env::current_exe()?),
    })
}

/// Opens a URL in the user's browser, if there is a desktop. It does not wait, and the browser outlives this process.
pub fn open_in_browser(url: &str) {
    let url = url.to_owned();
    let _ = std::thread::Builder::new().spawn(move || system::open_in_browser(&url));
}

/// Permanently lowers the priority of the calling thread by `nice`. Windows lowers it by one fixed step, and macOS not at all.
pub fn lower_thread_priority(nice: i32) -> io::Result<()> {
    system::lower_thread_priority(nice)
}

/// How many files and sockets this process may have open; none if there is no limit.
pub fn open_files_max() -> Option<u64> {
    system::open_files_max()
}

/// Raises [`open_files_max`] as far as allowed. Systems begin with 1,024 or fewer, for the sake of programs that use `select`.
pub fn raise_open_files_max() -> io::Result<()> {
    system::raise_open_files_max()
}

/// The machine's name.
pub fn host_name() -> Option<String> {
    system::host_name()
}
