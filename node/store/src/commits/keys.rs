//! Stores commits' idempotency keys. Inserting a key's row locks it, so a second transaction with the same key waits for the first.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_rules::commit::{Commit, Receipt};
use rookery_rules::subjects::Subjects;

use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::{Store, StoreError};

/// Locks idempotency keys by inserting their rows in order, and returns the keys that are new. Each input row is `[namespace, key, answer,
/// how long it is kept, player]`.
const LOCK: Sql = Sql {
    sqlite: "insert into commit_keys (namespace, key, answer, expires_at, player)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, (select now_ms from clock) + (r.value ->> 3), r.value ->> 4
             from jsonb_each($1) as r where true on conflict do nothing returning namespace, key",
    postgres: "insert into commit_keys (namespace, key, answer, expires_at, player)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, (select now_ms from clock) + (r.v ->> 3)::bigint, r.v ->> 4
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict do nothing returning namespace, key",
};

/// Reads the stored answer and digest of idempotency keys. Each input row is `[namespace, key]`.
const READ: Sql = Sql {
    sqlite: "select k.namespace, k.key, k.answer, k.ops_digest from jsonb_each($1) as r
             cross join commit_keys k on k.namespace = r.value ->> 0 and k.key = r.value ->> 1",
    postgres:
        "select k.namespace, k.key, k.answer, k.ops_digest from jsonb_array_elements($1::jsonb) as r (v), lateral (
                   select * from commit_keys where namespace = r.v ->> 0 and key = r.v ->> 1 limit 1) as k",
};

/// Stores the answers of locked idempotency keys. Each input row is `[namespace, key, answer, digest]`. The rows already exist, but an
/// upsert always finds them by the index, whatever the planner's statistics say.
const ANSWER: Sql = Sql {
    sqlite: "insert into commit_keys (namespace, key, answer, ops_digest, expires_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, 0 from jsonb_each($1) as r where true
             on conflict (namespace, key) do update set answer = excluded.answer, ops_digest = excluded.ops_digest",
    postgres: "insert into commit_keys (namespace, key, answer, ops_digest, expires_at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, (r.v ->> 3)::bigint, 0 from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (namespace, key) do update set answer = excluded.answer, ops_digest = excluded.ops_digest",
};

/// Deletes idempotency keys, so that they can be used again. Each input row is `[namespace, key]`.
const FREE: Sql = Sql {
    sqlite: "delete from commit_keys where (namespace, key) in (select value ->> 0, value ->> 1 from json_each($1))",
    postgres: "delete from commit_keys where ctid = any (array(
                   select k.ctid from jsonb_array_elements($1::jsonb) as r (v), lateral (
                       select ctid from commit_keys where namespace = r.v ->> 0 and key = r.v ->> 1 limit 1) as k))",
};

const REOPEN: Sql = Sql::both("delete from commit_keys where namespace = $1 and key = $2 and answer = $3");

const REPLACE: Sql = Sql::both("update commit_keys set answer = $4 where namespace = $1 and key = $2 and answer = $3");

const SWEEP: Sql = Sql {
    sqlite: "delete from commit_keys where (namespace, key) in (
                 select namespace, key from commit_keys where expires_at < (select now_ms from clock) limit $1)",
    postgres: "delete from commit_keys where ctid = any (array(
                   select ctid from commit_keys where expires_at < (select now_ms from clock) order by expires_at limit $1))",
};

/// The full name of an idempotency key: its namespace and the key.
pub(super) type Name = (String, String);

/// The keys whose rows a transaction has inserted, each with the answer in its row.
pub(super) struct Keys(BTreeMap<Name, String>);

impl Keys {
    /// Locks the keys, and gives `subjects` the receipts and digests of those that were used before.
    pub(super) async fn lock(
        transaction: &mut Transaction,
        commits: &[&Commit],
        subjects: &mut Subjects,
    ) -> Result<Self, StoreError> {
        // A function's answer is known already, which mostly saves a statement.
        let mut asked: BTreeMap<Name, (String, u64, Option<PlayerId>)> = BTreeMap::new();
        for commit in commits {
            for (name, key) in commit.key_names().zip(&commit.keys) {
                let answer = || commit.receipt.as_ref().map(encode).unwrap_or_default();
                asked
                    .entry(name)
                    .or_insert_with(|| (answer(), key.keep_ms, commit.player));
            }
        }
        let mut inserted = BTreeMap::new();
        if !asked.is_empty() {
            let rows = asked
                .iter()
                .map(|((namespace, key), (answer, keep_ms, player))| (namespace, key, answer, keep_ms, player));
            for row in transaction.rows(&LOCK, vec![Arg::list(rows)]).await? {
                inserted.extend(
                    asked
                        .remove_entry(&name_of(&row)?)
                        .map(|(name, (answer, ..))| (name, answer)),
                );
            }
        }
        if !asked.is_empty() {
            // A key that was swept between the two statements has no row to lock, and its commit counts as new.
            for row in transaction.rows(&READ, vec![Arg::list(asked.keys())]).await? {
                let (name, digest) = (name_of(&row)?, row.get::<Option<i64>>("ops_digest")?);
                subjects.digests.extend(digest.map(|digest| (name.clone(), digest)));
                subjects.receipts.insert(name, receipt_of(&row)?);
            }
        }
        Ok(Self(inserted))
    }

    /// The length of the answer under a key, if this transaction has inserted it.
    pub(super) fn answer_len(&self, name: &Name) -> Option<usize> {
        self.0.get(name).map(String::len)
    }

    pub(super) async fn write(self, transaction: &mut Transaction, subjects: &Subjects) -> Result<(), StoreError> {
        let (mut answered, mut free) = (Vec::new(), Vec::new());
        for (name @ (namespace, key), inserted) in &self.0 {
            let digest = subjects.digests.get(name);
            match subjects.receipts.get(name).map(encode) {
                Some(answer) if answer == *inserted && digest.is_none() => {}
                Some(answer) => answered.push((namespace, key, answer, digest)),
                None => free.push((namespace, key)),
            }
        }
        if !answered.is_empty() {
            transaction.change(&ANSWER, vec![Arg::list(answered)]).await?;
        }
        if !free.is_empty() {
            transaction.change(&FREE, vec![Arg::list(free)]).await?;
        }
        Ok(())
    }
}

#[boxed]
impl Store {
    /// Returns the receipt (the stored first answer) for an idempotency key, or `None` if no commit has used the key.
    #[near]
    pub async fn read_receipt(&self, namespace: &str, key: &str) -> Result<Option<Receipt>, StoreError> {
        let rows = self
            .read("read_receipt", &READ, vec![Arg::list([(namespace, key)])])
            .await?;
        rows.first().map(receipt_of).transpose()
    }

    /// Replaces the receipt `old` of a call that did not take effect, or frees its idempotency key if `new` is `None`. Returns false if the
    /// key has a different receipt by now.
    pub async fn replace_receipt(
        &self,
        (namespace, key): (&str, &str),
        old: &Receipt,
        new: Option<&Receipt>,
    ) -> Result<bool, StoreError> {
        self.replace_answer((namespace, key), encode(old), new.map(encode))
            .await
    }

    #[near]
    async fn replace_answer(
        &self,
        (namespace, key): (&str, &str),
        old: String,
        new: Option<String>,
    ) -> Result<bool, StoreError> {
        let sql = if new.is_some() { &REPLACE } else { &REOPEN };
        let mut args = args![namespace, key, old];
        args.extend(new.map(Arg::from));
        self.write("commit", async |transaction| {
            Ok(transaction.change(sql, args).await? > 0)
        })
        .await
    }

    /// Deletes at most `limit` expired idempotency keys, and returns how many it deleted.
    #[near]
    pub async fn sweep_commit_keys(&self, limit: u32) -> Result<u64, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            transaction.change(&SWEEP, args![limit]).await
        })
        .await
    }
}

fn name_of(row: &Row) -> Result<Name, StoreError> {
    Ok((row.get("namespace")?, row.get("key")?))
}

fn encode(receipt: &Receipt) -> String {
    serde_json::to_string(receipt).expect("a receipt is plain data")
}

fn receipt_of(row: &Row) -> Result<Receipt, StoreError> {
    serde_json::from_str(&row.get::<String>("answer")?).map_err(|_| StoreError::Damaged { column: "answer" })
}
