//! Splits the plain SQL of a migration into steps that can run while nodes use the database. Each statement is one step.
//!
//! Nothing is run here. A statement is refused unless it is known to block others only briefly, whatever the size of its table.
#![deny(clippy::disallowed_methods)]

use super::tokens::{Token, statements};

/// One statement of a migration, and how it is run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Step<'a> {
    pub(super) sql: &'a str,
    pub(super) kind: Kind<'a>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Kind<'a> {
    /// A statement that finishes quickly once it has locked these tables.
    Brief {
        tables: Vec<&'a str>,
    },
    AddColumn {
        table: &'a str,
    },
    CreateIndex(Index<'a>),
    DropIndex {
        name: &'a str,
    },
    Backfill(Backfill<'a>),
}

/// The parts of `create index`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Index<'a> {
    /// `create index` or `create unique index`.
    pub(super) head: &'a str,
    pub(super) name: &'a str,
    pub(super) table: &'a str,
    /// The part of the `create index` statement that follows the table's name.
    pub(super) definition: &'a str,
    /// The columns and expressions, without the parentheses around them.
    pub(super) keys: &'a str,
    pub(super) condition: Option<&'a str>,
}

/// An `update`, `delete` or `insert … select` that handles each row or group of rows of a table independently, so it can run in batches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Backfill<'a> {
    /// The table whose rows are processed in batches.
    pub(super) table: &'a str,
    pub(super) alias: &'a str,
    /// The table that the statement changes.
    pub(super) target: &'a str,
    pub(super) assigned: Vec<&'a str>,
    /// The columns of `group by`.
    pub(super) groups: Vec<&'a str>,
    head: &'a str,
    condition: Option<&'a str>,
    tail: &'a str,
    has_joins: bool,
}

impl Backfill<'_> {
    /// Returns the statement for those rows of the table that `batch` selects.
    pub(super) fn within(&self, batch: &str) -> String {
        let condition = match self.condition {
            None => String::new(),
            Some(condition) if self.has_joins => format!(" and ({condition})"),
            // Hidden from the planner, which might walk another index through the whole table for each batch.
            Some(condition) => format!(" and coalesce(({condition}), false)"),
        };
        format!("{} where {batch}{condition} {}", self.head, self.tail)
    }
}

/// The error for a migration statement that would block running nodes for a time that grows with the size of its table.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{statement}` cannot run beside working nodes: {advice}")]
pub(super) struct NotGentle {
    statement: String,
    advice: &'static str,
}

/// Advice to a migration's author on what to write instead of a refused statement.
type Advice = &'static str;

const UNKNOWN: Advice = "it is of no kind that is known to be brief. Write one that CONTRIBUTING.md lists under \"A migration\", \
                         or teach it to node/database/src/migrate/step.rs";
const NAME: Advice = "name tables and indexes by one plain word, without quotes or a schema";
const COLUMN: Advice = "a new column is nullable or has a constant default, and has no constraint, which would be checked for every \
                        row. Fill it by an `update`, and make it unique by `create unique index`";
const ALTER: Advice =
    "this rewrites or scans the table under a lock, or breaks older nodes. Add a new column or index instead";
const ROW_BY_ROW: Advice = "it runs in batches, so it must treat each row of its first table by itself, or group the rows by plain \
                            columns of that table. Compute the rest in subqueries";

/// Returns the steps of a script.
pub(super) fn steps(script: &str) -> Result<Vec<Step<'_>>, NotGentle> {
    let mut steps = Vec::new();
    for tokens in statements(script) {
        let top = tokens.iter().copied().filter(|token| token.depth == 0).collect();
        let statement = Statement { script, tokens, top };
        let sql = statement.text(0, statement.top.len());
        let kind = statement.kind().map_err(|advice| NotGentle {
            statement: sql.into(),
            advice,
        })?;
        steps.push(Step { sql, kind });
    }
    Ok(steps)
}

struct Statement<'a> {
    script: &'a str,
    tokens: Vec<Token<'a>>,
    /// The statement's tokens outside of parentheses. The parser's positions are indexes into this list.
    top: Vec<Token<'a>>,
}

impl<'a> Statement<'a> {
    fn kind(&self) -> Result<Kind<'a>, Advice> {
        let brief = |tables| Ok(Kind::Brief { tables });
        // The word that says what is created or dropped.
        let object = self.skip(self.skip(self.skip(1, "or replace"), "unique"), "constraint");
        let word = |at: usize| self.top.get(at).map(|token| token.text.to_ascii_lowercase());
        match (word(0).as_deref(), word(object).as_deref()) {
            (Some("create"), Some("table")) => self.create_table(),
            (Some("create"), Some("index")) => self.create_index(object + 1).map(Kind::CreateIndex),
            (Some("create" | "drop"), Some("trigger")) => {
                let table = self.find(0, "on").map(|on| self.name(on + 1)).transpose()?;
                brief(table.into_iter().collect())
            }
            (Some("create" | "drop"), Some("view" | "function" | "procedure" | "sequence" | "statistics")) => {
                brief(Vec::new())
            }
            (Some("drop"), Some("index")) => match self.skip(2, "if exists") {
                at if at + 1 == self.top.len() => self.name(at).map(|name| Kind::DropIndex { name }),
                _ => Err("write `drop index NAME`, for one index and without `concurrently`"),
            },
            (Some("alter"), Some("table")) => self.alter_table(),
            (Some("update"), _) => self.backfill(1, self.name(1)?),
            (Some("delete"), Some("from")) => self.backfill(2, self.name(2)?),
            (Some("insert"), _) => self.insert(),
            _ => Err(UNKNOWN),
        }
    }

    fn create_table(&self) -> Result<Kind<'a>, Advice> {
        if self.find(0, "as").is_some() {
            return Err("create the table empty, and fill it by `insert … select`");
        }
        let table = self.name(self.skip(2, "if not exists"))?;
        let references = self.tokens.windows(2).filter(|pair| pair[0].is("references"));
        let tables = references.map(|pair| pair[1].text).filter(|other| *other != table);
        Ok(Kind::Brief {
            tables: tables.collect(),
        })
    }

    fn create_index(&self, after_head: usize) -> Result<Index<'a>, Advice> {
        if self.is(after_head, "concurrently") {
            return Err("leave `concurrently` out: it is added where the table has rows");
        }
        let at = self.skip(after_head, "if not exists");
        let open = self.find(at, "(").filter(|_| self.is(at + 1, "on")).ok_or(NAME)?;
        let close = self.top.get(open + 1).ok_or(UNKNOWN)?;
        Ok(Index {
            head: self.text(0, after_head),
            name: self.name(at)?,
            table: self.name(at + 2)?,
            definition: self.text(at + 3, self.top.len()),
            keys: &self.script[self.top[open].end()..close.start],
            condition: self.find(open, "where").map(|at| self.text(at + 1, self.top.len())),
        })
    }

    fn alter_table(&self) -> Result<Kind<'a>, Advice> {
        let table = self.name(2)?;
        if self.find(3, ",").is_some() {
            return Err("write one `alter table` for each change");
        }
        if self.is(3, "add") && !self.is(4, "constraint check unique primary foreign exclude") {
            let definition = self.skip(self.skip(4, "column"), "if not exists") + 1;
            return self.check_column(definition).map(|()| Kind::AddColumn { table });
        }
        let of_column = self.skip(4, "column") + 1;
        let settings = [
            "set storage",
            "set statistics",
            "set default",
            "set (",
            "drop default",
            "drop not null",
        ];
        let is_setting = self.has(3, "set (")
            || (self.is(3, "alter") && settings.iter().any(|setting| self.has(of_column, setting)));
        match is_setting {
            true => Ok(Kind::Brief { tables: vec![table] }),
            false => Err(ALTER),
        }
    }

    fn check_column(&self, definition: usize) -> Result<(), Advice> {
        let scanning = "check unique primary references generated as serial smallserial bigserial";
        let is_required = (definition..self.top.len()).any(|at| self.has(at, "not null"));
        let has_fitting_default = match self.find(definition, "default") {
            None => !is_required,
            Some(at) => {
                let at = self.skip(at + 1, "-");
                let is_literal = |value: &Token| {
                    let is_number = value.text.starts_with(|c: char| c.is_ascii_digit());
                    is_number || value.text.ends_with('\'') || value.is_any("true false")
                };
                let is_value = self.top.get(at).is_some_and(is_literal) || (self.is(at, "null") && !is_required);
                is_value && self.find(at, "(").is_none()
            }
        };
        match has_fitting_default && self.find(definition, scanning).is_none() {
            true => Ok(()),
            false => Err(COLUMN),
        }
    }

    fn insert(&self) -> Result<Kind<'a>, Advice> {
        let target = self.name(self.find(0, "into").ok_or(UNKNOWN)? + 1)?;
        let is_from = |at: &usize| self.is(*at, "from") && !self.is(at - 1, "distinct");
        let from = (1..self.top.len()).find(is_from);
        // The view `clock` has one row.
        let reads_tables = (self.tokens.windows(2))
            .any(|pair| (pair[0].is("from") && !pair[1].is("clock")) || pair[0].is("join"))
            || from.is_some_and(|from| self.find(from, ", on").is_some_and(|at| self.is(at, ",")));
        match from {
            _ if !reads_tables => Ok(Kind::Brief { tables: Vec::new() }),
            Some(from)
                if self
                    .name(from + 1)
                    .is_ok_and(|table| table != target && table != "clock") =>
            {
                self.backfill(from + 1, target)
            }
            Some(_) | None => Err("select from a table, named first, that is not the one which is filled"),
        }
    }

    /// Parses the statement as a backfill that can run in batches. `at` is the position of the table whose rows are batched.
    fn backfill(&self, at: usize, target: &'a str) -> Result<Kind<'a>, Advice> {
        let len = self.top.len();
        let conflict = (at..len).find(|at| self.has(*at, "on conflict")).unwrap_or(len);
        let grouping = self.find(at, "group");
        let end = grouping.unwrap_or(conflict);
        let drops_repeats = self.find(end, "nothing").is_some() || self.has(1, "or ignore");
        let is_distinct = (0..at).any(|at| self.has(at, "select distinct"));
        let across = "with window order limit offset fetch union intersect except right full returning";
        let is_across = (0..len).any(|at| self.is(at, across) && !self.is(at + 1, "("));
        if is_across || (is_distinct && !drops_repeats) || self.has_aggregate(grouping.is_some()) {
            return Err(ROW_BY_ROW);
        }
        let table = self.name(at)?;
        let after_name = self.skip(at + 1, "as");
        let alias = match self.name(after_name) {
            Ok(alias) if !self.is(after_name, "set where join left inner cross natural using on") => alias,
            Ok(_) | Err(_) => table,
        };
        let groups = match grouping {
            Some(at) => self.columns(at + 2, self.find(at, "having").unwrap_or(conflict), alias)?,
            None => Vec::new(),
        };
        let condition = self.find(at, "where").filter(|condition| *condition < end);
        let head_end = condition.unwrap_or(end);
        let is_update = self.is(0, "update");
        let is_assigned = |at: &usize| is_update && self.is(at - 1, "set ,") && self.is(at + 1, "=");
        let joins = if is_update { "from" } else { ", join using" };
        Ok(Kind::Backfill(Backfill {
            table,
            alias,
            target,
            assigned: (at..head_end).filter(is_assigned).map(|at| self.top[at].text).collect(),
            groups,
            head: self.text(0, head_end),
            condition: condition.map(|condition| self.text(condition + 1, end)),
            tail: self.text(end, len),
            has_joins: (at..head_end).any(|at| self.is(at, joins) && !self.is(at - 1, "distinct")),
        }))
    }

    /// The names in a list of columns of one table.
    fn columns(&self, from: usize, to: usize, alias: &str) -> Result<Vec<&'a str>, Advice> {
        let items = self.top.get(from..to).ok_or(UNKNOWN)?.split(|token| token.is(","));
        let column = |item: &[Token<'a>]| match item {
            [name] if name.is_word() => Ok(name.text),
            [table, dot, name] if table.is(alias) && dot.is(".") => Ok(name.text),
            _ => Err(ROW_BY_ROW),
        };
        items.map(column).collect()
    }

    /// Whether the statement itself, as opposed to a subquery, uses an aggregate or window function that spans its rows or groups.
    fn has_aggregate(&self, is_grouped: bool) -> bool {
        let aggregates = "count sum total avg min max bool_and bool_or string_agg array_agg json_agg jsonb_agg group_concat \
                          json_group_array json_group_object";
        let mut subquery = None;
        for (at, token) in self.tokens.iter().enumerate() {
            subquery = subquery.filter(|depth| token.depth >= *depth);
            if subquery.is_none() && token.depth > 0 && token.is("select") {
                subquery = Some(token.depth);
            }
            let is_call = self.tokens.get(at + 1).is_some_and(|next| next.is("("));
            let mut arguments = (self.tokens.iter().skip(at + 2)).take_while(|inner| inner.depth > token.depth);
            // With several arguments, SQLite's `min` and `max` compare these.
            let compares =
                token.is_any("min max") && arguments.any(|inner| inner.is(",") && inner.depth == token.depth + 1);
            let sums_up = is_call && token.is_any(aggregates) && !compares;
            if subquery.is_none() && (token.is("over") || (sums_up && !is_grouped)) {
                return true;
            }
        }
        false
    }

    /// Whether the token at a position is one of these words.
    fn is(&self, at: usize, words: &str) -> bool {
        self.top.get(at).is_some_and(|token| token.is_any(words))
    }

    /// Whether the words of `phrase` appear in sequence, starting at the position `at`.
    fn has(&self, at: usize, phrase: &str) -> bool {
        phrase.split(' ').zip(at..).all(|(word, at)| self.is(at, word))
    }

    /// Returns the position after `phrase` if it starts at `at`, or else `at`.
    fn skip(&self, at: usize, phrase: &str) -> usize {
        match self.has(at, phrase) {
            true => at + phrase.split(' ').count(),
            false => at,
        }
    }

    fn find(&self, from: usize, words: &str) -> Option<usize> {
        (from..self.top.len()).find(|at| self.is(*at, words))
    }

    fn name(&self, at: usize) -> Result<&'a str, Advice> {
        let word = self.top.get(at).filter(|word| word.is_word() && !self.is(at + 1, "."));
        word.map(|word| word.text).ok_or(NAME)
    }

    /// The text from one position up to another.
    fn text(&self, from: usize, to: usize) -> &'a str {
        match self.top.get(from..to) {
            Some([first, .., last]) => &self.script[first.start..last.end()],
            Some([only]) => only.text,
            Some([]) | None => "",
        }
    }
}

#[cfg(test)]
mod tests;
