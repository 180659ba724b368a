//! Failures: why a call of match logic was aborted, in words for its author. Invariant: the kinds are a closed set
//! (they are the metric's labels), and the message states which limit was exceeded and its value.

use std::fmt;

use rookery_protocol::trap::TrapKind;
use wasmtime::WasmBacktrace;

/// The most stack frames that are kept. An endless recursion has thousands that are all the same.
pub(crate) const FRAMES_MAX: usize = 32;

/// The most stack frames that are printed after an error message.
const FRAMES_SHOWN_MAX: usize = 8;

/// The most characters that are kept of a function's name. Names of generic functions are long.
const NAME_CHARS_MAX: usize = 120;

/// A call that did not return, or that returned something that may not leave the sandbox.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind}: {message}", kind = .kind.as_str())]
pub struct Failure {
    pub kind: TrapKind,
    pub message: String,
    /// The guest's call stack, innermost frame first, one line each. Empty if the guest was not running.
    pub backtrace: Vec<String>,
    /// The operating system refused memory or a mapping. The match logic is not at fault, and the same call may work
    /// later or on another machine.
    pub is_system_error: bool,
}

impl Failure {
    pub(crate) fn new(kind: TrapKind, message: impl fmt::Display) -> Failure {
        Failure {
            kind,
            message: message.to_string(),
            backtrace: Vec::new(),
            is_system_error: false,
        }
    }

    /// Formats the innermost stack frames, each on a new line, for appending to an error message.
    pub fn frames(&self) -> String {
        let frames = self.backtrace.iter().take(FRAMES_SHOWN_MAX);
        frames.map(|frame| format!("\n    at {frame}")).collect()
    }

    /// Makes a failure of an error of wasmtime. `abort_reason` is the host's own reason to abort the call; if there is
    /// one, the error is only its consequence.
    pub(crate) fn from_wasmtime(
        error: &wasmtime::Error,
        abort_reason: Option<Failure>,
        memory_refused: Option<u64>,
    ) -> Failure {
        Failure {
            backtrace: error.downcast_ref().map_or(Vec::new(), frame_lines),
            is_system_error: abort_reason.is_none() && is_system_error(error),
            ..Self::cause(error, abort_reason, memory_refused)
        }
    }

    /// Uses the error that the guest logged just before a deliberate trap as the failure's message. Trailing lines of that error which
    /// begin with `at` are the stack in the guest's own language, and become the backtrace.
    pub(super) fn with_last_words(mut self, error: &wasmtime::Error, words: Option<&str>) -> Failure {
        let is_on_purpose = error.downcast_ref() == Some(&wasmtime::Trap::UnreachableCodeReached);
        let Some(words) = words.filter(|_| is_on_purpose) else {
            return self;
        };
        let lines: Vec<&str> = words.lines().collect();
        let frames = lines.iter().rev().take_while(|line| line.starts_with("    at "));
        let (said, frames) = lines.split_at(lines.len() - frames.count());
        if self.kind == TrapKind::Trap {
            self.message = printable(&said.join(" "));
        }
        if !frames.is_empty() {
            let frames = frames.iter().take(FRAMES_MAX);
            self.backtrace = frames.map(|frame| printable(&frame["    at ".len()..])).collect();
        }
        self
    }

    fn cause(error: &wasmtime::Error, abort_reason: Option<Failure>, memory_refused: Option<u64>) -> Failure {
        if let Some(reason) = abort_reason {
            return reason;
        }
        let trap = error.downcast_ref::<wasmtime::Trap>();
        // Most languages execute `unreachable` when an allocation is refused. If a memory is too large from the start,
        // wasmtime itself returns an error.
        if let Some(limit) = memory_refused
            && trap.is_none_or(|trap| *trap == wasmtime::Trap::UnreachableCodeReached)
        {
            return Failure::new(
                TrapKind::Memory,
                format!("gave up after it was refused memory beyond {limit} bytes"),
            );
        }
        match trap {
            Some(wasmtime::Trap::HostcallFuelExhausted) => {
                Failure::new(TrapKind::Bytes, "more data at once than the host takes from a module")
            }
            Some(trap) => Failure::new(TrapKind::Trap, trap),
            None => Failure::new(TrapKind::Trap, causes(error)),
        }
    }
}

/// Whether the error comes from the operating system or the allocator. A guest cannot cause such an error.
fn is_system_error(error: &wasmtime::Error) -> bool {
    error.is::<rookery_platform::SystemError>() || error.is::<std::io::Error>() || error.is::<wasmtime::OutOfMemory>()
}

/// The error's text without wasmtime's backtrace, which comes first in the chain. Authors get one sentence, and the
/// backtrace beside it. The names in the backtrace are the author's own and may have any length.
fn causes(error: &wasmtime::Error) -> String {
    let backtrace = usize::from(error.downcast_ref::<WasmBacktrace>().is_some());
    let causes: Vec<String> = error.chain().skip(backtrace).map(ToString::to_string).collect();
    causes.join(": ")
}

fn frame_lines(backtrace: &WasmBacktrace) -> Vec<String> {
    let line = |frame: &wasmtime::FrameInfo| match frame.func_offset() {
        Some(offset) => format!("{} +{offset:#x}", function_name(frame)),
        None => function_name(frame),
    };
    let lines = backtrace.frames().iter().map(line);
    lines.skip_while(|line| is_panicking(line)).take(FRAMES_MAX).collect()
}

/// Whether this is one of the functions through which a Rust program goes from a panic to its trap.
fn is_panicking(function: &str) -> bool {
    [
        "__rustc::",
        "__rust_",
        "rust_panic",
        "std::panicking::",
        "core::panicking::",
        "std::sys::",
        "std::process::abort",
    ]
    .iter()
    .any(|start| function.starts_with(start))
}

/// The name of a compiled function, as its author wrote it.
pub(super) fn function_name(frame: &wasmtime::FrameInfo) -> String {
    match frame.func_name() {
        Some(name) => short_name(&format!("{:#}", rustc_demangle::demangle(name))),
        None => format!("function {}", frame.func_index()),
    }
}

pub(super) fn short_name(name: &str) -> String {
    printable(&name.chars().take(NAME_CHARS_MAX).collect::<String>())
}

/// Replaces the control characters in a guest's text with spaces, so that it stays on one line and cannot control a terminal.
fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_operating_system_refuses_is_no_fault_of_the_module() {
        let refused = || wasmtime::Error::from(rookery_platform::SystemError::NOMEM);
        let failures = [
            refused(),
            refused().context("cannot make a memory"),
            std::io::Error::from_raw_os_error(12).into(),
        ];
        for error in failures {
            assert!(Failure::from_wasmtime(&error, None, None).is_system_error, "{error:?}");
        }
        for error in [
            wasmtime::Trap::UnreachableCodeReached.into(),
            wasmtime::format_err!("no such export"),
        ] {
            assert!(!Failure::from_wasmtime(&error, None, None).is_system_error, "{error:?}");
        }
        let cut = Failure::new(TrapKind::Bytes, "too much");
        assert!(!Failure::from_wasmtime(&refused(), Some(cut), None).is_system_error);
    }
}
