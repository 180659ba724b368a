//! A rate limit for the log lines of a match, and an escape that keeps each of them on one line. The executor thread
//! itself formats and writes the lines, into a pipe that another process reads. So a match that logs without end would
//! hold up all others on its thread. How many lines one call may log is limited elsewhere, by the call's budget.
//!
//! Invariant: debug and info lines never use up the limit of warnings and errors.

#![deny(clippy::disallowed_methods)]

use std::borrow::Cow;

use rookery_runtime::matches::machine::LogLevel;

/// The burst size of a match's log rate limit: as many lines as two guest calls may log within their budgets.
const BURST_MAX: u64 = 200;

/// The sustained rate at which a match may log lines.
pub(crate) const LINES_PER_SECOND: u64 = 20;

/// The rate limiter for one match's log lines.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogLimiter {
    warnings: Bucket,
    infos: Bucket,
    /// Lines dropped since the last one that was written.
    dropped: u64,
}

/// A leaky bucket. Its level is in thousandths of a line.
#[derive(Debug, Clone, Copy, Default)]
struct Bucket {
    written_milli: u64,
    at_ms: u64,
}

impl Bucket {
    fn allow(&mut self, now_ms: u64) -> bool {
        let run_off = now_ms.saturating_sub(self.at_ms).saturating_mul(LINES_PER_SECOND);
        self.written_milli = self.written_milli.saturating_sub(run_off);
        self.at_ms = self.at_ms.max(now_ms);
        if self.written_milli + 1_000 > BURST_MAX * 1_000 {
            return false;
        }
        self.written_milli += 1_000;
        true
    }
}

impl LogLimiter {
    /// Whether a line may be written: if so, returns how many lines before it were dropped.
    pub(crate) fn allow(&mut self, now_ms: u64, level: LogLevel) -> Option<u64> {
        let bucket = match level {
            LogLevel::Debug | LogLevel::Info => &mut self.infos,
            LogLevel::Warn | LogLevel::Error => &mut self.warnings,
        };
        if !bucket.allow(now_ms) {
            self.dropped += 1;
            return None;
        }
        Some(std::mem::take(&mut self.dropped))
    }
}

/// Escapes control characters, except tabs. Otherwise a match could end the line and forge another one, or control a
/// terminal.
pub fn one_line(line: &str) -> Cow<'_, str> {
    let ends = |c: char| c.is_control() && c != '\t';
    if !line.contains(ends) {
        return Cow::Borrowed(line);
    }
    let mut escaped = String::with_capacity(line.len() + 16);
    for c in line.chars() {
        match ends(c) {
            true => escaped.extend(c.escape_default()),
            false => escaped.push(c),
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_cannot_look_like_several() {
        assert_eq!(one_line("Ana\tmoved to é4"), "Ana\tmoved to é4");
        assert_eq!(
            one_line("a\r\n2026 ERROR b\u{1b}[2J\u{9b}c"),
            r"a\r\n2026 ERROR b\u{1b}[2J\u{9b}c"
        );
    }

    #[test]
    fn a_flood_of_lines_comes_to_what_may_be_written_and_says_how_many_were_not() {
        let mut lines = LogLimiter::default();
        let mut written = |now_ms: u64, wanted: u64, level: LogLevel| {
            let taken = (0..wanted).filter_map(|_| lines.allow(now_ms, level));
            taken.fold((0, 0), |(written, dropped), before| (written + 1, dropped + before))
        };
        assert_eq!(written(0, 1_000, LogLevel::Info), (BURST_MAX, 0));
        // Errors are still written, and say how many lines are missing.
        assert_eq!(written(0, 10, LogLevel::Error), (10, 800));
        assert_eq!(written(1_000, 100, LogLevel::Info), (LINES_PER_SECOND, 0));
        assert_eq!(written(2_000, 100, LogLevel::Info), (LINES_PER_SECOND, 80));
        assert_eq!(written(60_000, 1_000, LogLevel::Debug), (BURST_MAX, 80));
    }

    #[test]
    fn time_that_runs_back_gives_nothing() {
        let mut lines = LogLimiter::default();
        assert!((0..BURST_MAX).all(|_| lines.allow(5_000, LogLevel::Warn).is_some()));
        assert_eq!(lines.allow(4_000, LogLevel::Warn), None);
        assert_eq!(lines.allow(5_049, LogLevel::Warn), None);
        assert_eq!(lines.allow(5_050, LogLevel::Warn), Some(2));
    }
}
