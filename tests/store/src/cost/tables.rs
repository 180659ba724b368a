//! Fills every table in the database's catalogue with generated rows, without knowing what the table is for.
//!
//! Each value is an eight-digit number, written as its column's type, so that any two columns can be joined. A table has one part (a block
//! of rows) for each column of its widest key. In that part the column counts up, and most other columns have the single value [`COMMON`].
//! This imitates a large collection, a large group, a long channel or a player with many relations. In one additional part, no two rows
//! share a value.
//!
//! Times always count up. Nulls, and the strings that a `check` allows, come in long runs, which a filter without an index has to scan
//! through.

use rookery_store::copy::TABLES;

use super::exceptions::Exceptions;
use super::meter::{Dialect, Meter};
use crate::{Place, Sql, Statements, Store, args};

/// The number of rows in one part (block of generated rows) of a table.
pub(super) const PART: i64 = 3_000;

/// The number of rows generated for a table that the exceptions file lists as small.
const SMALL: i64 = 6;

const FIRST: i64 = 20_000_000;

/// A value below all generated values. Thousands of rows have `COMMON`, a single row has `RARE`, and `HIGH` is above all values.
pub(super) const LOW: i64 = 10_000_000;
pub(super) const COMMON: i64 = FIRST + PART / 2;
pub(super) const RARE: i64 = COMMON + PART;
pub(super) const HIGH: i64 = 30_000_000;

const DEFINITION: Sql = Sql::both("select sql from sqlite_schema where name = $1");
const COLUMNS: Sql =
    Sql::both("select name, lower(type) as type, \"notnull\", pk from pragma_table_info($1) order by cid");
const UNIQUE: Sql = Sql::both(
    "select group_concat(c.name, ' ') as columns from pragma_index_list($1) i, pragma_index_info(i.name) c
     where i.\"unique\" and c.name is not null group by i.name",
);

pub(super) struct Table {
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
    /// The columns of each unique index.
    keys: Vec<Vec<String>>,
}

pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: Kind,
    /// The texts that a `check` allows, if it lists them.
    pub(super) words: Vec<String>,
    is_nullable: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Number,
    Text,
    Blob,
}

/// Fills the meter's database, and returns its tables.
pub(super) async fn fill(meter: &mut Meter, exceptions: &Exceptions) -> Vec<Table> {
    // The migrations make the same tables in both dialects, and SQLite's catalogue is the easier one to read.
    let place = Place::sqlite();
    let (store, mut tables) = (place.open().await, Vec::new());
    for row in store.read(&TABLES, args![]).await.unwrap() {
        tables.push(Table::read(&store, row.get("name").unwrap()).await);
    }
    store.close().await;
    for table in &tables {
        let booleans = meter.booleans(&table.name).await;
        let insert = |dialect, part, rows| table.insert(dialect, &booleans, exceptions, part, rows);
        if !exceptions.is_small(&table.name) {
            let parts = table.keys.iter().map(Vec::len).max().unwrap_or(1) as i64;
            // The rare values come second in every table, so that they are the same ones.
            for part in 0..=parts {
                meter.script(&insert(meter.dialect(), part, 0..PART)).await;
            }
        } else if meter.is_empty(&table.name).await {
            meter
                .script(&insert(meter.dialect(), 0, PART / 2..PART / 2 + SMALL))
                .await;
        }
        meter.analyze(table).await;
    }
    tables
}

impl Table {
    async fn read(store: &Store, name: String) -> Self {
        let read = async |sql| store.read(sql, args![name.as_str()]).await.unwrap();
        let definition: String = read(&DEFINITION).await[0].get("sql").unwrap();
        let (mut columns, mut primary) = (Vec::new(), Vec::new());
        for row in read(&COLUMNS).await {
            let (name, is_primary): (String, _) = (row.get("name").unwrap(), row.unsigned("pk").unwrap() > 0);
            let listed = definition.split_once(&format!("check ({name} in ("));
            let listed = listed.and_then(|(_, rest)| rest.split(')').next()).unwrap_or_default();
            primary.extend(is_primary.then(|| name.clone()));
            columns.push(Column {
                kind: match &*row.get::<String>("type").unwrap() {
                    "text" => Kind::Text,
                    "blob" => Kind::Blob,
                    _ => Kind::Number,
                },
                words: listed.split('\'').skip(1).step_by(2).map(String::from).collect(),
                is_nullable: row.unsigned("notnull").unwrap() == 0 && !is_primary,
                name,
            });
        }
        let mut keys = Vec::from_iter(Some(primary).filter(|primary| !primary.is_empty()));
        for row in read(&UNIQUE).await {
            let names: String = row.get("columns").unwrap();
            keys.push(names.split(' ').map(String::from).collect());
        }
        Self { name, columns, keys }
    }

    /// Returns the statement that inserts the rows numbered `rows` of one part of the table. Part 1 holds the rare values.
    fn insert(
        &self,
        dialect: Dialect,
        booleans: &[String],
        exceptions: &Exceptions,
        part: i64,
        rows: std::ops::Range<i64>,
    ) -> String {
        let value = |column: &Column| {
            let name = &column.name;
            let is_time = ["at", "until", "us"].contains(&name.rsplit('_').next().unwrap());
            let is_own =
                part == 1 || is_time || exceptions.is_small(&self.name) || exceptions.has_few(&self.name, name);
            let number = if is_own || self.is_unique(name) {
                format!("{} + n", FIRST + part * PART)
            } else if self.counts_in(part, name) {
                format!("{FIRST} + n")
            } else {
                COMMON.to_string()
            };
            match booleans.contains(name) {
                true => "false".into(),
                false => column.value(dialect, &number, part),
            }
        };
        let names: Vec<String> = self
            .columns
            .iter()
            .map(|column| format!("\"{}\"", column.name))
            .collect();
        let values: Vec<String> = self.columns.iter().map(value).collect();
        // The rows are shuffled, as those of a table that is updated.
        format!(
            "with recursive numbers (n) as (select {} union all select n + 1 from numbers where n + 1 < {})
             insert into \"{}\" ({}) select {} from numbers where true order by n * 1237 % {PART} on conflict do nothing",
            rows.start,
            rows.end,
            self.name,
            names.join(", "),
            values.join(", ")
        )
    }

    pub(super) fn is_unique(&self, column: &str) -> bool {
        self.keys.iter().any(|key| *key == [column])
    }

    /// Whether this column counts up in this part of the table, to keep a key unique. A column that a `check` limits to a list of strings
    /// never does.
    fn counts_in(&self, part: i64, name: &str) -> bool {
        let can_count = |name: &&String| {
            self.columns
                .iter()
                .any(|column| column.name == **name && column.words.is_empty())
        };
        self.keys.iter().any(|key| {
            let turn = key
                .iter()
                .rev()
                .filter(can_count)
                .cycle()
                .nth((part as usize).saturating_sub(1));
            turn.is_some_and(|turn| turn == name)
        })
    }
}

impl Column {
    /// Returns the SQL expression for this column's value in generated row `n`.
    fn value(&self, dialect: Dialect, number: &str, part: i64) -> String {
        let mut choices: Vec<String> = self.words.iter().map(|word| format!("'{word}'")).collect();
        if choices.is_empty() {
            choices.push(match (self.kind, dialect) {
                (Kind::Number, _) => number.into(),
                (Kind::Text, _) => format!("cast({number} as text)"),
                (Kind::Blob, Dialect::Sqlite) => format!("unhex(cast({number} as text))"),
                (Kind::Blob, Dialect::Postgres) => format!("decode(cast({number} as text), 'hex')"),
            });
        }
        choices.extend(self.is_nullable.then(|| "null".into()));
        // The name decides on the length and the order of the runs, so that columns differ, and a new one changes no other.
        let (hash, len) = (self.name.bytes().map(i64::from).sum::<i64>(), choices.len() as i64);
        // Where the common row has a null, the rare one has none.
        let first = hash / 2 + i64::from(part == 1);
        let run = PART / len / (1 + hash % 2 * 2);
        let arms = choices
            .iter()
            .enumerate()
            .map(|(at, choice)| format!("when {at} then {choice} "));
        format!("case (n / {run} + {first}) % {len} {}end", arms.collect::<String>())
    }
}
