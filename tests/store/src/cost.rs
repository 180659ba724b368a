//! Checks that the cost of SQL statements is proportional to the request. Every statement of the store runs against large tables, and must
//! read about as many rows as it returns or changes, unless `tests/store/cost.txt` says why not.
//!
//! The statements are not listed by hand. `statements.rs` finds them in the source, `arguments.rs` makes their arguments from their text,
//! `tables.rs` fills the tables that the catalogue has, and `meter.rs` counts. Nothing depends on a clock or on chance.

mod arguments;
mod exceptions;
mod macros;
mod meter;
mod statements;
mod tables;

use std::fmt::Write;

use self::arguments::Case;
use self::exceptions::Exceptions;
use self::meter::{Dialect, Failure, Meter, Reading};
use self::statements::Statement;
use self::tables::Table;
use super::*;

suite! {
    no_statement_reads_far_more_than_it_returns_or_changes,
    no_statement_about_a_node_reads_the_sleepers,
}

/// A statement may read this many rows, and [`READ_PER_ROW`] more for each that it returns or changes.
const READ_FREE: u64 = 100;
const READ_PER_ROW: u64 = 12;

/// The most rows that a statement may return or change. The test passes one-item lists and small limits, so a statement that exceeds this
/// is unbounded.
const ROWS_MAX: u64 = 1_000;

/// Sample source code to test the checker itself: one statement for each way to cost too much, and one cheap statement. Its macros test
/// macro expansion.
const PLANTED: &str = r#"
    macro_rules! page {
        ($table:literal where $($part:expr),+) => {
            Sql::both(concat!("select 1 from ", $table, " where ", $($part),+, " limit $2"))
        };
    }
    macro_rules! owned { () => { "owner = $1" }; }
    const GOOD: Sql = page!("storage" where owned!(), " order by module, collection, key");
    const SORTS_ALL: Sql = page!("storage" where owned!(), " order by updated_at");
    const HAS_NO_INDEX: Sql = page!("storage" where "version = $1");
    const COUNTS_ALL: Sql = Sql::both("select count(*) from channel_lines where channel = $1");
    const HAS_NO_LIMIT: Sql = Sql::both("delete from ledger where at < (select now_ms from clock) - $1");
    const READS_ALL_FOR_EACH: Sql = Sql {
        sqlite: "select 1 from json_each($1) as p cross join relations r on r.player = p.value ->> 0 where +r.target = p.value ->> 1",
        postgres: "select 1 from jsonb_array_elements($1::jsonb) as p (v) join relations r on r.player = p.v ->> 0
                   where r.target || '' = p.v ->> 1",
    };
    const CANNOT_RUN: &[Step] = &[step("select nothing from players")];
"#;

const ALL_SLEEP: &str = "
    update matches set owner = '_asleep_', owner_generation = 0, backup = null, backup_generation = null, status = 'running',
        kind = 'match', durability = 'stored', name = null, quick_key = null, creator = null, ended_at = null,
        digest = (select min(digest) from matches)";
const TRUE_STATISTICS: &str = "
    alter table matches alter owner reset (n_distinct), alter owner_generation reset (n_distinct);
    reindex index matches_live_digest; analyze matches";

/// The statements that are allowed to read the rows of sleeping matches.
const OF_ALL_MATCHES: &[&str] = &["sleepers.rs COUNT_BEHIND", "modules.rs AWAITING", "upgrades.rs LEFT"];

enum Verdict {
    Cheap,
    Costly(Case, Reading),
    /// The database rejected all of the arguments that were generated for the statement.
    Refused(Case, String),
}

async fn no_statement_reads_far_more_than_it_returns_or_changes(place: &Place) {
    let (exceptions, mut statements) = (Exceptions::read(), statements::of_store());
    let mut meter = Meter::open(place).await;
    let tables = tables::fill(&mut meter, &exceptions).await;
    let mut faults = exceptions.without_subject(&statements, &tables);

    // Writes are rolled back, but leave dead rows behind, and those on the list leave the most.
    statements.sort_by_key(|statement| {
        (
            statement.writes(),
            exceptions.allowing(statement, meter.dialect()).is_some(),
        )
    });
    for statement in &statements {
        let verdict = judge(&mut meter, statement, &tables, &exceptions).await;
        match (verdict, exceptions.allowing(statement, meter.dialect())) {
            (Verdict::Cheap, None) | (Verdict::Costly(..), Some(_)) => {}
            (Verdict::Cheap, Some(line)) => faults.push(format!(
                "{statement} is cheap on {}: remove or narrow line {line} of {}.",
                meter.dialect(),
                exceptions::FILE
            )),
            (Verdict::Costly(case, reading), None) => faults.push(costly(&mut meter, statement, &case, reading).await),
            (Verdict::Refused(case, error), _) => faults.push(refused(&meter, statement, &case, &error)),
        }
    }

    let mut planted = Vec::new();
    for statement in statements::of_files(&[("planted.rs".into(), PLANTED.into())]) {
        planted.push(match judge(&mut meter, &statement, &tables, &exceptions).await {
            Verdict::Cheap => "cheap",
            Verdict::Costly(..) => "costly",
            Verdict::Refused(..) => "refused",
        });
    }
    let dialect = meter.dialect();
    meter.close().await;
    println!("{} statements on {dialect}", statements.len());
    assert!(faults.is_empty(), "{}\n\n{} faults", faults.join("\n\n"), faults.len());
    let expected = ["cheap", "costly", "costly", "costly", "costly", "costly", "refused"];
    assert_eq!(planted, expected, "the test does not tell its planted statements apart");
}

/// When nearly all matches sleep, PostgreSQL's statistics contain a single owner. The planner then expects any owner to have all matches.
async fn no_statement_about_a_node_reads_the_sleepers(place: &Place) {
    let exceptions = Exceptions::read();
    let mut meter = Meter::open(place).await;
    let tables = tables::fill(&mut meter, &exceptions).await;
    for Table { name, .. } in &tables {
        if name != "matches" && !exceptions.is_small(name) {
            meter.script(&format!("delete from \"{name}\"")).await;
        }
    }
    meter.script(ALL_SLEEP).await;
    if meter.dialect() == Dialect::Postgres {
        meter.script(TRUE_STATISTICS).await;
    }
    let (mut faults, mut judged) = (Vec::new(), 0);
    for statement in statements::of_store() {
        let text = statement.text(meter.dialect());
        if !text.split_whitespace().any(|word| word == "matches")
            || !text.contains("owner")
            || OF_ALL_MATCHES.iter().any(|name| statement.is_called(name))
        {
            continue;
        }
        let mut given = exceptions.arguments(&statement);
        if statement.is_called("change_poll.rs CHANGE_POLL") {
            // Asks for all signs.
            given.insert(3, "-1".into());
        }
        let mut has_run = false;
        for case in arguments::cases(&statement, &tables, &given) {
            let Ok(reading) = meter.run(text, &case).await else {
                continue;
            };
            has_run = true;
            if reading.read > allowed(reading).max(tables::PART as u64 / 2) {
                faults.push(costly(&mut meter, &statement, &case, reading).await);
                break;
            }
        }
        judged += u32::from(has_run);
    }
    meter.close().await;
    assert!(judged > 20, "only {judged} statements have run");
    let advice = "This test takes no exceptions from the list: see docs/internals/sleep.md for what helps.";
    assert!(faults.is_empty(), "{}\n\n{advice}", faults.join("\n\n"));
}

async fn judge(meter: &mut Meter, statement: &Statement, tables: &[Table], exceptions: &Exceptions) -> Verdict {
    let text = statement.text(meter.dialect());
    // Such a statement only changes a setting.
    if text.starts_with("set ") {
        return Verdict::Cheap;
    }
    let (mut has_run, mut violation) = (false, None);
    for case in arguments::cases(statement, tables, &exceptions.arguments(statement)) {
        match meter.run(text, &case).await {
            Ok(reading) if reading.rows > ROWS_MAX || reading.read > allowed(reading) => {
                return Verdict::Costly(case, reading);
            }
            Ok(_) => has_run = true,
            // An insert cannot take a key that is there.
            Err(Failure::Violation(error)) => violation = Some(Verdict::Refused(case, error)),
            Err(Failure::Other(error)) => return Verdict::Refused(case, error),
        }
    }
    violation.filter(|_| !has_run).unwrap_or(Verdict::Cheap)
}

fn allowed(reading: Reading) -> u64 {
    READ_FREE + READ_PER_ROW * reading.rows
}

async fn costly(meter: &mut Meter, statement: &Statement, case: &Case, reading: Reading) -> String {
    let (dialect, Reading { read, rows }) = (meter.dialect(), reading);
    let mut message = match rows > ROWS_MAX {
        true => format!("{statement} returns or changes {rows} rows on {dialect}: it has no bound."),
        false => format!(
            "{statement} reads {read} rows on {dialect} to return or change {rows}; {} are allowed.",
            allowed(reading)
        ),
    };
    let text = statement.text(dialect);
    write!(
        message,
        "\n  statement: {}\n  arguments: {case}\n  plan:",
        statements::one_line(text)
    )
    .unwrap();
    for line in meter.plan(text, case).await {
        write!(message, "\n    {line}").unwrap();
    }
    format!(
        "{message}\n  Give it a limit, and an index with the columns that it compares and then those that it orders by. If its cost has\n  \
         another bound, name that in {} above the line below, or list its table there as `small` or its column as `few`.\n    {dialect} {}",
        exceptions::FILE,
        statement.entry()
    )
}

fn refused(meter: &Meter, statement: &Statement, case: &Case, error: &str) -> String {
    format!(
        "{statement} does not run on {}: {error}\n  statement: {}\n  arguments: {case}\n  \
         The arguments are made from its text. If one has the wrong type or form, give it in {}, as a number or a text:\n    \
         argument $1=VALUE {}",
        meter.dialect(),
        statements::one_line(statement.text(meter.dialect())),
        exceptions::FILE,
        statement.entry()
    )
}
