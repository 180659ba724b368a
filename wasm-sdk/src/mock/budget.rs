//! Enforces the node's limits on each call and each match in the mock host, so that a call that exceeds one fails in a test as it would on
//! a node. CPU time and memory are not checked, because native figures are not comparable.

use std::cell::Cell;

pub(crate) use crate::label::{LABEL_KEYS_MAX, LABEL_TEXT_BYTES_MAX};

/// The maximum number of host function calls in one call of match logic.
pub(crate) const HOST_CALLS_MAX: u32 = 10_000;
/// The maximum number of bytes passed to host functions in one call of match logic: payloads, keys, mail and log lines.
pub(crate) const BYTES_MAX: usize = 1 << 20;
/// The maximum number of log lines in one call of match logic.
pub(crate) const LOG_LINES_MAX: u32 = 100;
/// The maximum length of a log line in bytes. Longer lines are truncated.
pub(crate) const LOG_LINE_BYTES_MAX: usize = 4_096;
/// The maximum number of keys that a match may have published at one time.
pub(crate) const PUBLISHED_KEYS_MAX: usize = 1_024;
/// The maximum total size of a match's published keys and values, in bytes.
pub(crate) const PUBLISHED_BYTES_MAX: usize = 1 << 20;
/// The maximum number of unanswered requests of a match.
pub(crate) const REQUESTS_MAX: usize = 256;
/// The maximum total size of a match's unanswered requests, in bytes.
pub(crate) const REQUEST_BYTES_MAX: usize = 4 << 20;
/// The maximum number of timers that a match may have set at one time.
pub(crate) const TIMERS_MAX: usize = 1_024;
/// The maximum number of bots in a match.
pub(crate) const BOTS_MAX: usize = 1_000;
/// The maximum size of the state that `save` returns, in bytes.
pub(crate) const SAVE_BYTES_MAX: usize = 16 << 20;
/// The maximum length of a chain in which the match reacts to a refused request or a `leave` by causing another one.
pub(crate) const FOLLOW_UP_DEPTH_MAX: u32 = 8;

/// Counts how much of its budget the current call has used.
///
/// The counters are `Cell`s, because read-only imports such as the time are charged too.
#[derive(Debug, Default)]
pub(crate) struct Meter {
    host_calls: Cell<u32>,
    bytes: Cell<usize>,
    log_lines: Cell<u32>,
}

impl Meter {
    /// Charges one host call and `bytes` to the current call's budget, failing the call if over a limit. Every import calls this first.
    pub(crate) fn charge(&self, bytes: usize) {
        self.host_calls.update(|calls| calls + 1);
        if self.host_calls.get() > HOST_CALLS_MAX {
            fail(
                "host_calls",
                format_args!("more than {HOST_CALLS_MAX} calls of the host in one call"),
            );
        }
        self.bytes.update(|sum| sum + bytes);
        if self.bytes.get() > BYTES_MAX {
            fail(
                "bytes",
                format_args!("more than {BYTES_MAX} bytes to the host in one call"),
            );
        }
    }

    pub(crate) fn charge_log_line(&self) {
        self.log_lines.update(|lines| lines + 1);
        if self.log_lines.get() > LOG_LINES_MAX {
            fail(
                "log_lines",
                format_args!("more than {LOG_LINES_MAX} log lines in one call"),
            );
        }
    }
}

/// Fails the current call by panicking with the message that a node would give.
pub(crate) fn fail(kind: &str, message: std::fmt::Arguments<'_>) -> ! {
    panic!("{kind}: {message}")
}

/// Returns the message of a panic.
pub(crate) fn words(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the mock's limits against docs/reference/matches.md. The node checks its own limits against the same page.
    #[test]
    fn the_figures_are_those_that_authors_are_told() {
        let page = include_str!("../../../docs/reference/matches.md");
        let mib = |bytes: usize| format!("{} MiB", bytes >> 20);
        for row in [
            format!("| calls of imports | {} |", thousands(HOST_CALLS_MAX as usize)),
            format!(
                "| bytes given to imports (payloads, keys, mail, log lines) | {} |",
                mib(BYTES_MAX)
            ),
            format!(
                "| log lines | {LOG_LINES_MAX}, of {} KiB each |",
                LOG_LINE_BYTES_MAX >> 10
            ),
            format!(
                "| published state of the match | {} keys, {} in all |",
                thousands(PUBLISHED_KEYS_MAX),
                mib(PUBLISHED_BYTES_MAX)
            ),
            format!(
                "| requests not answered yet | {REQUESTS_MAX}, {} in all; further ones are answered `busy`, except",
                mib(REQUEST_BYTES_MAX)
            ),
            format!("| timers set | {} |", thousands(TIMERS_MAX)),
            format!("| bots | {} |", thousands(BOTS_MAX)),
            format!("| label | {LABEL_KEYS_MAX} keys, texts of {LABEL_TEXT_BYTES_MAX} bytes |"),
            format!("| what `save` returns | {} |", mib(SAVE_BYTES_MAX)),
        ] {
            assert!(page.contains(&row), "docs/reference/matches.md does not say {row}");
        }
    }

    fn thousands(number: usize) -> String {
        match number {
            0..1_000 => number.to_string(),
            _ => format!("{},{:03}", number / 1_000, number % 1_000),
        }
    }
}
