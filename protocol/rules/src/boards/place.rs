//! Encodes a score's place: a binary sort key that orders scores by rank, the same in both databases whatever their collation.
//!
//! A place is `namespace 0 board 0 period bucket 0 score time owner`, and no text in it contains U+0000. So a board, a period and a ranking
//! are each one range of one index. A cursor is a place without the parts that the request names anyway.

use std::ops::Range;

use super::{Board, Order, Ranking};
use crate::op::NAME_BYTES_MAX;

/// The maximum size of a cursor before it is hex-encoded: three 8-byte numbers and an owner.
const CURSOR_BYTES_MAX: usize = 24 + NAME_BYTES_MAX;

/// Returns bytes that sort as the numbers do.
fn sorting(number: i64) -> [u8; 8] {
    (number ^ i64::MIN).to_be_bytes()
}

/// Returns the range of all sort keys that begin with these bytes followed by a 0 byte.
fn below(name: &[u8]) -> Range<Vec<u8>> {
    [name, &[0]].concat()..[name, &[1]].concat()
}

/// Returns the range that contains the sort keys (places) of all scores of a leaderboard.
pub fn of_board(namespace: &str, board: &str) -> Range<Vec<u8>> {
    below(&[namespace.as_bytes(), &[0], board.as_bytes()].concat())
}

impl Board {
    /// Returns the range of sort keys (places) of the periods that are no longer kept. `None` for a board without periods.
    pub fn expired(&self) -> Option<Range<Vec<u8>>> {
        let length = self.definition.period?;
        let start = of_board(&self.namespace, &self.name).start;
        let end = [&start[..], &sorting(length.start(self.now_ms, -length.kept()))].concat();
        Some(start..end)
    }

    /// Returns a cursor's ranking, and the first sort key (place) after it. A cursor stays in its period even after the next begins.
    pub fn after_cursor<'a>(&'a self, bucket: &'a str, cursor: &str) -> Option<(Ranking<'a>, Vec<u8>)> {
        if cursor.len() > 2 * CURSOR_BYTES_MAX {
            return None;
        }
        let byte = |at| u8::from_str_radix(cursor.get(at..at + 2)?, 16).ok();
        let bytes: Vec<u8> = (0..cursor.len()).step_by(2).map(byte).collect::<Option<_>>()?;
        let (period, rest) = bytes.split_first_chunk().filter(|(_, rest)| rest.len() >= 16)?;
        let mut kept = (0..).map_while(|back: i64| self.ranking(bucket, -back).ok());
        let ranking = kept.find(|ranking| sorting(ranking.period) == *period)?;
        let after = [&ranking.places().start, rest, &[0]].concat();
        Some((ranking, after))
    }
}

impl Ranking<'_> {
    /// Returns the range that contains the sort keys (places) of this ranking's scores.
    pub fn places(&self) -> Range<Vec<u8>> {
        let board = of_board(&self.board.namespace, &self.board.name).start;
        below(&[&board[..], &sorting(self.period), self.bucket.as_bytes()].concat())
    }

    /// Returns a score's place: the binary key by which it sorts in this ranking.
    pub fn place(&self, score: i64, at_ms: i64, owner: &str) -> Vec<u8> {
        [self.places().start, self.within(score, at_ms, owner)].concat()
    }

    pub(super) fn cursor(&self, score: i64, at_ms: i64, owner: &str) -> String {
        let bytes = [sorting(self.period).to_vec(), self.within(score, at_ms, owner)].concat();
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    fn within(&self, score: i64, at_ms: i64, owner: &str) -> Vec<u8> {
        let score = match self.board.definition.order {
            Order::High => !score,
            Order::Low => score,
        };
        [&sorting(score), &sorting(at_ms), owner.as_bytes()].concat()
    }
}
