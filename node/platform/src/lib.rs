//! Contains everything that differs between Linux, macOS and Windows. No other crate of the product has a `cfg` for an operating system.
//!
//! The public modules document what holds on every system, and `unix` and `windows` make the system calls. Linux has fast paths that the
//! others lack. With `ROOKERY_PLATFORM=portable` it does without them, so that the tests can run what the other systems run.

pub mod accounts;
pub mod beat;
pub mod clock;
pub mod instance;
pub mod linux;
pub mod net;
pub mod ownership;
pub mod paths;
pub mod process;
pub mod signals;

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::sync::LazyLock;

#[cfg(unix)]
use unix as system;
#[cfg(windows)]
use windows as system;

/// The environment variable that selects the portable code paths. Code that clears a node's environment must pass it on.
pub const VARIABLE: &str = "ROOKERY_PLATFORM";

/// What wasmtime reports when a system call has failed, if not an `io::Error`.
pub type SystemError = system::SystemError;

/// Whether `ROOKERY_PLATFORM=portable` is set. Every choice is then that of the system with the fewest features.
fn is_portable() -> bool {
    static IS_ASKED: LazyLock<bool> =
        LazyLock::new(|| std::env::var(VARIABLE).is_ok_and(|value| value.trim().eq_ignore_ascii_case("portable")));
    *IS_ASKED
}

/// Whether Linux's fast paths are used: separate epoll sets for clients' sockets, treating a short read as a drained socket, UDP socket
/// options, and `/proc/self/pagemap`.
#[inline]
pub fn has_fast_paths() -> bool {
    cfg!(target_os = "linux") && !is_portable()
}

/// Whether Windows' rules for file names and its coarse CPU clock apply.
#[inline]
fn is_like_windows() -> bool {
    cfg!(windows) || is_portable()
}
