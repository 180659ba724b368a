//! The mock's leaderboards, by the rules of docs/leaderboards.md. Every rank is exact.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::draft::Draft;
use super::wire::{BoardRead, Submit, WHOLE_MAX, check_data, check_text, check_whole, invalid};
use crate::backend::declared::Keep;
use crate::backend::{BoardPage, Failed, Leaderboard, Period, Ranked};

const DAY_MS: i64 = 86_400_000;

/// A board, a bucket and the beginning of a period.
type Table = (String, String, Option<i64>);

#[derive(Clone)]
pub(super) struct Score {
    score: i64,
    at_ms: u64,
    data: Value,
}

#[derive(Default)]
pub(super) struct Boards {
    pub(super) declared: BTreeMap<String, Leaderboard>,
    pub(super) scores: Draft<(Table, String), Score>,
}

impl Boards {
    pub(super) fn submit(&mut self, submit: &Submit, now_ms: u64) -> Result<Value, Failed> {
        check_text("an owner", &submit.owner, 1..=128)?;
        check_text("a bucket", &submit.bucket, 0..=128)?;
        check_whole("a score", submit.score)?;
        check_data("the data of a score", &submit.data, 1 << 10)?;
        let board = self.board(&submit.board)?;
        let from = board.period.map(|period| begins(period, now_ms, 0));
        let key = (
            (submit.board.clone(), submit.bucket.clone(), from),
            submit.owner.clone(),
        );
        let was = self.scores.get(&key);
        let score = match (board.keep, was.map(|was| was.score)) {
            (Keep::Best, Some(was)) if board.is_low_first => was.min(submit.score),
            (Keep::Best, Some(was)) => was.max(submit.score),
            (Keep::Best | Keep::Latest, _) => submit.score,
            (Keep::Sum, was) => (was.or(board.initial).unwrap_or(0) + submit.score).clamp(-WHOLE_MAX, WHOLE_MAX),
        };
        let unchanged = was.filter(|was| was.score == score);
        if unchanged.is_none() || board.keep != Keep::Best {
            let at_ms = unchanged.map_or(now_ms, |was| was.at_ms);
            let data = submit.data.clone();
            self.scores.set(key, Some(Score { score, at_ms, data }));
        }
        Ok(json!({ "score": score }))
    }

    pub(super) fn scores(&self, read: &BoardRead, now_ms: u64) -> Result<Vec<Option<i64>>, Failed> {
        let (board, table) = self.table(read, now_ms)?;
        let found = |owner: &String| self.scores.get(&(table.clone(), owner.clone()));
        let score = |owner| found(owner).map(|found| found.score).or(board.initial);
        Ok(read.owners.iter().map(score).collect())
    }

    /// For the view `friends`, `read.owners` has the player and their friends.
    pub(super) fn page(&self, read: &BoardRead, now_ms: u64) -> Result<BoardPage, Failed> {
        let (board, table) = self.table(read, now_ms)?;
        let view = read.view.as_deref().unwrap_or_default();
        let is_listed = matches!(view, "among" | "friends");
        let limit = read.limit.unwrap_or(if is_listed { 100 } else { 10 });
        if !(1..=100).contains(&limit) {
            return Err(invalid("a limit is 1 to 100"));
        }
        let rows = self.scores.range((table.clone(), String::new())..);
        let rows = rows.take_while(|((other, _), _)| *other == table);
        let mut rows: Vec<_> = rows.map(|((_, owner), score)| (owner, score)).collect();
        rows.retain(|(owner, _)| !is_listed || read.owners.contains(owner));
        let sign = if board.is_low_first { 1 } else { -1 };
        rows.sort_by_key(|(owner, score)| (sign * score.score, score.at_ms, *owner));
        let first = match (view, &read.cursor) {
            ("around", _) => {
                let own = rows.iter().position(|(owner, _)| Some(*owner) == read.owner.as_ref());
                let last_page = rows.len().saturating_sub(limit);
                own.map_or(rows.len(), |own| own.saturating_sub((limit - 1) / 2).min(last_page))
            }
            (_, Some(cursor)) => cursor.parse().map_err(|_| invalid("this is no cursor of a page"))?,
            (_, None) => 0,
        };
        let entries = (1..).zip(&rows).skip(first).take(limit);
        let entries = entries.map(|(rank, (owner, score))| Ranked {
            owner: (*owner).clone(),
            name: Some((*owner).clone()),
            score: score.score,
            rank,
            estimated: false,
            at: score.at_ms,
            data: score.data.clone(),
        });
        let edge = |offset| board.period.map(|period| begins(period, now_ms, offset).max(0) as u64);
        let next = first.saturating_add(limit);
        Ok(BoardPage {
            entries: entries.collect(),
            from: edge(read.period),
            until: edge(read.period + 1),
            cursor: (view == "top" && next < rows.len()).then(|| next.to_string()),
        })
    }

    fn board(&self, name: &str) -> Result<Leaderboard, Failed> {
        let board = self.declared.get(name).copied();
        board.ok_or_else(|| Failed::new("not_found", format!("no module declares the leaderboard {name}")))
    }

    fn table(&self, read: &BoardRead, now_ms: u64) -> Result<(Leaderboard, Table), Failed> {
        let board = self.board(&read.board)?;
        if read.period > 0 || (read.period < 0 && board.period.is_none()) {
            return Err(invalid(format!("{} has no period {}", read.board, read.period)));
        }
        if read.owners.len() > 1_000 && read.view.as_deref() != Some("friends") {
            return Err(invalid("a request has at most 1,000 owners"));
        }
        let from = board.period.map(|period| begins(period, now_ms, read.period));
        Ok((board, (read.board.clone(), read.bucket.clone(), from)))
    }
}

/// Returns when the period begins that is `offset` periods from the one of `now_ms`.
fn begins(period: Period, now_ms: u64, offset: i64) -> i64 {
    let today = now_ms as i64 / DAY_MS;
    let day = match period {
        Period::Day => today + offset,
        // The epoch was a Thursday.
        Period::Week => today - (today + 3) % 7 + 7 * offset,
        Period::Month => {
            let month = (today / 31..).find(|month| first_day(month + 1) > today);
            first_day(month.expect("the months go on") + offset)
        }
    };
    day.saturating_mul(DAY_MS)
}

/// Returns the days from the epoch to the first of a month, counted from January 1970.
fn first_day(month: i64) -> i64 {
    // In years that begin in March the leap day comes last.
    let from_march = month + 1970 * 12 - 2;
    let (year, month) = (from_march.div_euclid(12), from_march.rem_euclid(12));
    365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 - 719_468
}
