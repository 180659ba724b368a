//! Limits how many past lines one answer contains, when a client joins a channel or reads its history. It does no IO.
#![deny(clippy::disallowed_methods)]

use rookery_protocol::client::ChatLine;

/// The most missed lines that are sent after the answer to a join.
pub(super) const MISSED_MAX: u32 = 500;

/// The most lines in one answer to `channel.history`.
pub(super) const HISTORY_MAX: u32 = 200;
pub(super) const HISTORY: u32 = 50;

/// The most bytes of past lines sent at once: a quarter of what a socket's outbox holds.
pub(super) const PAST_BYTES_MAX: usize = 256 << 10;

/// Drops the oldest lines until at most `count_max` lines and [`PAST_BYTES_MAX`] bytes are left.
pub(super) fn keep_newest(lines: &mut Vec<ChatLine>, count_max: usize) {
    let mut bytes = 0;
    let fits = |line: &&ChatLine| {
        bytes += line.text.len() + line.from.len();
        bytes <= PAST_BYTES_MAX
    };
    let kept = lines.iter().rev().take(count_max).take_while(fits).count();
    lines.drain(..lines.len() - kept);
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn the_newest_lines_are_kept() {
        let line = |message, bytes| ChatLine {
            message,
            from: Arc::from(""),
            text: Arc::from("x".repeat(bytes)),
            at: 0,
        };
        let mut lines: Vec<_> = (1..=9).map(|number| line(number, 1)).collect();
        keep_newest(&mut lines, 4);
        assert!(lines.iter().map(|line| line.message).eq(6..=9));
        let mut lines: Vec<_> = (1..=9).map(|number| line(number, PAST_BYTES_MAX / 2)).collect();
        keep_newest(&mut lines, 100);
        assert!(lines.iter().map(|line| line.message).eq(8..=9));
    }
}
