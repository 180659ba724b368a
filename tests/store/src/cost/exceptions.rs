//! Parses `tests/store/cost.txt`, which explains why a table is small, why no value of a column has many rows, or why a statement may read
//! more than it returns.

use std::collections::BTreeMap;

use super::meter::Dialect;
use super::statements::Statement;
use super::tables::Table;

pub(super) const FILE: &str = "tests/store/cost.txt";

pub(super) struct Exceptions(Vec<Entry>);

struct Entry {
    line: usize,
    kind: Kind,
    subject: String,
}

#[derive(PartialEq)]
enum Kind {
    Small,
    Few,
    /// The statement may be costly on the given database, or on both if `None`.
    Costly(Option<Dialect>),
    Argument(usize, String),
}

impl Exceptions {
    pub(super) fn read() -> Self {
        let text = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/cost.txt")).unwrap();
        let (mut entries, mut has_reason) = (Vec::new(), false);
        for (text, line) in text.lines().zip(1..).filter(|(text, _)| !text.starts_with('#')) {
            if text.trim().is_empty() || !text.starts_with(char::is_whitespace) {
                has_reason = !text.trim().is_empty();
                continue;
            }
            assert!(has_reason, "{FILE}:{line}: a paragraph begins with its reason");
            let entry = Entry::parse(line, text.trim());
            entries.push(
                entry.unwrap_or_else(|| panic!("{FILE}:{line} is no entry: the top of the file has their forms")),
            );
        }
        Self(entries)
    }

    pub(super) fn is_small(&self, table: &str) -> bool {
        self.has(&Kind::Small, table)
    }

    pub(super) fn has_few(&self, table: &str, column: &str) -> bool {
        self.has(&Kind::Few, &format!("{table}.{column}"))
    }

    fn has(&self, kind: &Kind, subject: &str) -> bool {
        self.0
            .iter()
            .any(|entry| entry.kind == *kind && entry.subject == subject)
    }

    /// Returns the line of the exceptions file that allows this statement to be costly, if there is one.
    pub(super) fn allowing(&self, statement: &Statement, dialect: Dialect) -> Option<usize> {
        let allows = |entry: &&Entry| matches!(entry.kind, Kind::Costly(on) if on.is_none_or(|on| on == dialect));
        let mut entries = self.0.iter().filter(allows);
        entries
            .find(|entry| statement.is_called(&entry.subject))
            .map(|entry| entry.line)
    }

    /// Returns the arguments that the exceptions file specifies for a statement, by parameter number.
    pub(super) fn arguments(&self, statement: &Statement) -> BTreeMap<usize, String> {
        let given = |entry: &Entry| match &entry.kind {
            Kind::Argument(number, value) if statement.is_called(&entry.subject) => Some((*number, value.clone())),
            _ => None,
        };
        self.0.iter().filter_map(given).collect()
    }

    /// A message for each entry that names something which does not exist.
    pub(super) fn without_subject(&self, statements: &[Statement], tables: &[Table]) -> Vec<String> {
        let exists = |Entry { kind, subject, .. }: &Entry| match kind {
            Kind::Small => tables.iter().any(|table| table.name == *subject),
            Kind::Few => (tables.iter()).any(|table| {
                (table.columns.iter()).any(|column| format!("{}.{}", table.name, column.name) == *subject)
            }),
            Kind::Costly(_) | Kind::Argument(..) => statements.iter().any(|statement| statement.is_called(subject)),
        };
        let message = |entry: &Entry| {
            format!(
                "There is no {}: rename or remove line {} of {FILE}.",
                entry.subject, entry.line
            )
        };
        self.0.iter().filter(|entry| !exists(entry)).map(message).collect()
    }
}

impl Entry {
    fn parse(line: usize, text: &str) -> Option<Self> {
        let (kind, mut subject) = text.split_once(' ')?;
        let kind = match kind {
            "small" => Kind::Small,
            "few" => Kind::Few,
            "sqlite" => Kind::Costly(Some(Dialect::Sqlite)),
            "postgres" => Kind::Costly(Some(Dialect::Postgres)),
            "both" => Kind::Costly(None),
            "argument" => {
                let argument;
                (argument, subject) = subject.split_once(' ')?;
                let (number, value) = argument.strip_prefix('$')?.split_once('=')?;
                Kind::Argument(number.parse().ok()?, value.into())
            }
            _ => return None,
        };
        let subject = subject.trim().into();
        Some(Self { line, kind, subject })
    }
}
