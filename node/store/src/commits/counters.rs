//! Locks and writes the counters of commits. Each change leaves a line in the ledger, in the same transaction.

use rookery_rules::commit::Commit;
use rookery_rules::counters::Counters;
pub use rookery_rules::counters::{SeenCounter, check_counter};

use crate::StoreError;
use crate::sql::{Arg, Sql, Transaction};
use crate::tombstones::Excluded;

/// Locks counters in the order of the input rows, each `[namespace, owner, name]`. A missing counter gets a placeholder row with no ledger
/// lines, which the transaction later updates or deletes.
const LOCK: Sql = Sql {
    sqlite: "insert into counters (namespace, owner, name, value, lines)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, 0, 0 from jsonb_each($1) as r where true
             on conflict (namespace, owner, name) do update set lines = counters.lines
             returning namespace, owner, name, value, lines",
    postgres: "insert into counters (namespace, owner, name, value, lines)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, 0, 0
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (namespace, owner, name) do update set lines = counters.lines
               returning namespace, owner, name, value, lines",
};

/// Writes counters, each `[namespace, owner, name, value, lines]`, and their lines, each `[[namespace, owner, name], number, amount, value,
/// reason, source, author]`, in one round trip.
const WRITE: Sql = Sql {
    sqlite: "insert into counters (namespace, owner, name, value, lines)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4 from jsonb_each($1) as r where true
             on conflict (namespace, owner, name) do update set value = excluded.value, lines = excluded.lines;
             insert into ledger (namespace, owner, name, number, amount, value, reason, source, author, at)
             select r.value ->> '$[0][0]', r.value ->> '$[0][1]', r.value ->> '$[0][2]', r.value ->> 1, r.value ->> 2,
                 r.value ->> 3, r.value ->> 4, r.value ->> 5, r.value ->> 6, (select now_ms from clock)
             from jsonb_each($2) as r",
    postgres: "with changed as (
                   insert into counters (namespace, owner, name, value, lines)
                   select r.v ->> 0, r.v ->> 1, r.v ->> 2, (r.v ->> 3)::bigint, (r.v ->> 4)::bigint
                   from jsonb_array_elements($1::jsonb) as r (v)
                   on conflict (namespace, owner, name) do update set value = excluded.value, lines = excluded.lines)
               insert into ledger (namespace, owner, name, number, amount, value, reason, source, author, at)
               select r.v -> 0 ->> 0, r.v -> 0 ->> 1, r.v -> 0 ->> 2, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint,
                   (r.v ->> 3)::bigint, r.v ->> 4, r.v ->> 5, r.v ->> 6, (select now_ms from clock)
               from jsonb_array_elements($2::jsonb) as r (v)",
};

/// Deletes counters. Each input row is `[namespace, owner, name]`.
const DELETE: Sql = Sql {
    sqlite: "delete from counters where (namespace, owner, name) in (
                 select value ->> 0, value ->> 1, value ->> 2 from json_each($1))",
    postgres: "delete from counters where ctid = any (array(
                   select c.ctid from jsonb_array_elements($1::jsonb) as r (v), lateral (
                       select ctid from counters
                       where namespace = r.v ->> 0 and owner = r.v ->> 1 and name = r.v ->> 2 limit 1) as c))",
};

pub(super) async fn lock(transaction: &mut Transaction, commits: &[&Commit]) -> Result<Counters, StoreError> {
    let mut counters = Counters::named_by(commits);
    if !counters.is_empty() {
        for row in transaction.rows(&LOCK, vec![Arg::list(counters.keys())]).await? {
            let counter = counters.get_mut(&[row.get("namespace")?, row.get("owner")?, row.get("name")?]);
            let counter = counter.ok_or(StoreError::Damaged { column: "name" })?;
            (counter.value, counter.lines) = (row.get("value")?, row.unsigned("lines")?);
            counter.is_stored = counter.lines > 0;
        }
    }
    Ok(counters.into())
}

pub(super) async fn write(
    transaction: &mut Transaction,
    mut counters: Counters,
    erased: &Excluded,
) -> Result<(), StoreError> {
    counters.lines.retain(|([_, owner, _], ..)| !erased.has(owner));
    let (mut changed, mut absent) = (Vec::new(), Vec::new());
    for (name @ [namespace, owner, counter_name], counter) in counters.draft.rows() {
        if counter.is_changed && !erased.has(owner) {
            changed.push((namespace, owner, counter_name, counter.value, counter.lines));
        } else if !counter.is_stored {
            absent.push(name);
        }
    }
    if !changed.is_empty() {
        transaction
            .change(&WRITE, vec![Arg::list(changed), Arg::list(&counters.lines)])
            .await?;
    }
    if !absent.is_empty() {
        transaction.change(&DELETE, vec![Arg::list(absent)]).await?;
    }
    Ok(())
}
