//! Applies a batch of changes to stored values in order, with at most three statements. It locks the values, evaluates the changes in
//! memory, and writes each value's final state. A batch may change one value several times.

use std::collections::BTreeMap;

use rookery_rules::values::{Columns, Locked};

use crate::StoreError;
use crate::sql::{Arg, Database, Sql, Transaction};
use crate::tombstones::Excluded;
use crate::values::{DELETE_ANYTHING, ValueChange, WRITE_ANYTHING, WriteOutcome, key_columns, may_be_in, new_version};

/// Locks values in the order of the rows, each `[module, owner, collection, key]`, and returns their versions. An absent
/// value cannot be locked, so it gets a row with an empty version, which the transaction replaces or deletes.
const LOCK: Sql = Sql {
    sqlite: "insert into storage (module, owner, collection, key, value, version, updated_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, x'', '', 0 from json_each($1) as r where true
             on conflict (module, owner, collection, key) do update set updated_at = storage.updated_at
             returning module, owner, collection, key, version",
    postgres: "insert into storage (module, owner, collection, key, value, version, updated_at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, '', '', 0
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (module, owner, collection, key) do update set updated_at = storage.updated_at
               returning module, owner, collection, key, version",
};

/// Returns the outcome of each change.
pub(super) async fn apply(
    database: &Database,
    transaction: &mut Transaction,
    changes: &[&ValueChange],
) -> Result<Vec<WriteOutcome>, StoreError> {
    // To delete a value under a key that the database cannot hold is no error: the value is absent.
    let may_exist = |change: &&&ValueChange| change.value.is_some() || may_be_in(database, &change.key);
    let keys = changes.iter().filter(may_exist).map(|change| change.key.columns());
    let mut values = lock(transaction, keys.collect()).await?;
    let outcomes = changes
        .iter()
        .map(|change| match values.get_mut(&change.key.columns()) {
            Some(locked) => locked.change(change, new_version),
            None => Locked::default().change(change, new_version),
        })
        .collect();
    let owners = changes.iter().map(|change| change.key.owner_text()).collect();
    let erased = Excluded::erased(transaction, owners).await?;
    write(transaction, &values, &erased).await?;
    Ok(outcomes)
}

pub(crate) async fn lock(
    transaction: &mut Transaction,
    keys: Vec<Columns>,
) -> Result<BTreeMap<Columns, Locked>, StoreError> {
    let mut values: BTreeMap<Columns, Locked> = keys.into_iter().map(|key| (key, Locked::default())).collect();
    if !values.is_empty() {
        for row in transaction.rows(&LOCK, vec![Arg::list(values.keys())]).await? {
            let locked = values.get_mut(&key_columns(&row)?);
            let locked = locked.ok_or(StoreError::Damaged { column: "key" })?;
            locked.version = Some(row.get::<String>("version")?).filter(|version| !version.is_empty());
        }
    }
    Ok(values)
}

/// Writes the final state of each locked value. An erased player's values are deleted, as if they had been written just before the erasure.
pub(crate) async fn write(
    transaction: &mut Transaction,
    values: &BTreeMap<Columns, Locked>,
    erased: &Excluded,
) -> Result<(), StoreError> {
    let (mut written, mut absent) = (Vec::new(), Vec::new());
    for (columns @ [module, owner, collection, key], locked) in values {
        match (&locked.version, &locked.written) {
            _ if erased.has(owner) => absent.push(columns),
            (Some(version), Some(value)) => written.push((module, owner, collection, key, hex::encode(value), version)),
            (Some(_), None) => {}
            (None, _) => absent.push(columns),
        }
    }
    if !written.is_empty() {
        transaction.rows(&WRITE_ANYTHING, vec![Arg::list(written)]).await?;
    }
    if !absent.is_empty() {
        transaction.rows(&DELETE_ANYTHING, vec![Arg::list(absent)]).await?;
    }
    Ok(())
}
