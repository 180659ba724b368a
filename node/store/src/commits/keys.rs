//! Stores commits' idempotency keys. Inserting a key's row locks it, so a second transaction with the same key waits for the first.
//!
//! A key of `once` lasts for ever unless it names a lifetime. When its row expires, the sweep replaces it with one that has only the key's
//! hash and no answer. Until then the row is as the previous release reads and locks it.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_rules::commit::{Commit, CommitKey, Receipt};
use rookery_rules::keys::{ONCE, Purpose, Used};
use rookery_rules::subjects::Subjects;

use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::{Store, StoreError, jobs};

macro_rules! or_lapsed {
    () => {
        "on conflict (namespace, key) do update
         set answer = excluded.answer, expires_at = excluded.expires_at, player = excluded.player, ops_digest = excluded.ops_digest,
             call_digest = excluded.call_digest, is_brief = excluded.is_brief, answer_end = null
         where commit_keys.is_brief = 1 and commit_keys.expires_at <= (select now_ms from clock)
         returning namespace, key"
    };
}

/// Locks idempotency keys by inserting their rows in order, and returns the keys that are new or whose lifetime is over. Each input row is
/// `[namespace, key, answer, player, digest of the operations, digest of the call, how long it is kept, whether that is its lifetime]`.
const LOCK: Sql = Sql {
    sqlite: concat!(
        "insert into commit_keys (namespace, key, answer, player, ops_digest, call_digest, expires_at, is_brief)
         select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, r.value ->> 5,
             (select now_ms from clock) + (r.value ->> 6), r.value ->> 7
         from jsonb_each($1) as r where true ",
        or_lapsed!()
    ),
    postgres: concat!(
        "insert into commit_keys (namespace, key, answer, player, ops_digest, call_digest, expires_at, is_brief)
         select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, (r.v ->> 4)::bigint, (r.v ->> 5)::bigint,
             (select now_ms from clock) + (r.v ->> 6)::bigint, (r.v ->> 7)::bigint
         from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no ",
        or_lapsed!()
    ),
};

/// Reads what is stored under idempotency keys. Each input row is `[namespace, key]`.
const READ: Sql = Sql {
    sqlite: "select k.namespace, k.key, k.answer, k.player, k.ops_digest, k.call_digest from jsonb_each($1) as r
             cross join commit_keys k on k.namespace = r.value ->> 0 and k.key = r.value ->> 1",
    postgres: "select k.namespace, k.key, k.answer, k.player, k.ops_digest, k.call_digest
               from jsonb_array_elements($1::jsonb) as r (v), lateral (
                   select * from commit_keys where namespace = r.v ->> 0 and key = r.v ->> 1 limit 1) as k",
};

/// Stores what locked idempotency keys were used for, or inserts hashes of keys, which never expire. Each input row is the beginning of
/// one for [`LOCK`]. An upsert always finds a row by the index, whatever the planner's statistics say.
const USE: Sql = Sql {
    sqlite: "insert into commit_keys (namespace, key, answer, player, ops_digest, call_digest, expires_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, r.value ->> 5, 9007199254740991
             from jsonb_each($1) as r where true
             on conflict (namespace, key) do update
             set answer = excluded.answer, player = excluded.player, ops_digest = excluded.ops_digest, call_digest = excluded.call_digest",
    postgres: "insert into commit_keys (namespace, key, answer, player, ops_digest, call_digest, expires_at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, (r.v ->> 4)::bigint, (r.v ->> 5)::bigint, 9007199254740991
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (namespace, key) do update
               set answer = excluded.answer, player = excluded.player, ops_digest = excluded.ops_digest, call_digest = excluded.call_digest",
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
                 select namespace, key from commit_keys where expires_at < (select now_ms from clock) limit $1)
             returning namespace, key, player, ops_digest, call_digest, is_brief",
    postgres: "delete from commit_keys where ctid = any (array(
                   select ctid from commit_keys where expires_at < (select now_ms from clock) order by expires_at limit $1
                   for update skip locked))
               returning namespace, key, player, ops_digest, call_digest, is_brief",
};

/// The full name of an idempotency key: its namespace and the key.
pub(super) type Name = (String, String);

/// The columns of a key's row that follow its name in [`USE`].
type Columns = (String, Option<String>, Option<i64>, Option<i64>);

/// The keys whose rows a transaction has inserted.
pub(super) struct Keys {
    new: BTreeMap<Name, Columns>,
    /// The keys that turned out to be known by their hashes.
    hashed: Vec<Name>,
}

impl Keys {
    /// Locks the keys, and tells `subjects` of those that were used before.
    pub(super) async fn lock(
        transaction: &mut Transaction,
        commits: &[&Commit],
        subjects: &mut Subjects,
    ) -> Result<Self, StoreError> {
        // A function's answer is known already, which mostly saves a statement.
        let mut asked: BTreeMap<Name, (Columns, &CommitKey)> = BTreeMap::new();
        for commit in commits {
            for (name, key) in commit.key_names().zip(&commit.keys) {
                let columns = || columns(commit.receipt.as_ref(), commit.player, key.purpose);
                asked.entry(name).or_insert_with(|| (columns(), key));
            }
        }
        let (mut new, mut hashed) = (BTreeMap::new(), Vec::new());
        if !asked.is_empty() {
            let rows = asked
                .iter()
                .map(|((namespace, name), ((answer, player, ops, call), key))| {
                    let is_brief = key.is_brief.then_some(1);
                    (namespace, name, answer, player, ops, call, key.keep_ms, is_brief)
                });
            for row in transaction.rows(&LOCK, vec![Arg::list(rows)]).await? {
                let inserted = asked.remove_entry(&name_of(&row)?);
                new.extend(inserted.map(|(name, (columns, _))| (name, columns)));
            }
        }
        let of_once = new.keys().filter(|(_, key)| key.starts_with(ONCE));
        let mut by_hash = BTreeMap::from_iter(of_once.map(|name| (hash_of(name), name.clone())));
        if !asked.is_empty() || !by_hash.is_empty() {
            let names = Arg::list(asked.keys().chain(by_hash.keys()));
            for row in transaction.rows(&READ, vec![names]).await? {
                let mut name = name_of(&row)?;
                if let Some(plain) = by_hash.remove(&name) {
                    new.remove(&plain);
                    hashed.push(plain.clone());
                    name = plain;
                }
                subjects.used.insert(name, used_of(&row)?);
            }
        }
        Ok(Self { new, hashed })
    }

    /// The length of the answer under a key, if this transaction has inserted it.
    pub(super) fn answer_len(&self, name: &Name) -> Option<usize> {
        self.new.get(name).map(|(answer, ..)| answer.len())
    }

    pub(super) async fn write(self, transaction: &mut Transaction, subjects: &Subjects) -> Result<(), StoreError> {
        let (mut used, mut free) = (Vec::new(), self.hashed);
        for (name, inserted) in self.new {
            let now = subjects.used.get(&name);
            match now.map(|used| columns(Some(&used.receipt), used.player, used.purpose)) {
                Some(columns) if columns == inserted => {}
                Some(columns) => used.push((name, columns)),
                None => free.push(name),
            }
        }
        write_used(transaction, &used).await?;
        if !free.is_empty() {
            transaction.change(&FREE, vec![Arg::list(free)]).await?;
        }
        Ok(())
    }
}

async fn write_used(transaction: &mut Transaction, used: &[(Name, Columns)]) -> Result<(), StoreError> {
    if !used.is_empty() {
        let rows = (used.iter())
            .map(|((namespace, key), (answer, player, ops, call))| (namespace, key, answer, player, ops, call));
        transaction.change(&USE, vec![Arg::list(rows)]).await?;
    }
    Ok(())
}

#[boxed]
impl Store {
    /// Returns what is stored under an idempotency key, or `None` if no commit has used the key.
    #[near]
    pub async fn read_receipt(&self, namespace: &str, key: &str) -> Result<Option<Used>, StoreError> {
        let rows = self
            .read("read_receipt", &READ, vec![Arg::list([(namespace, key)])])
            .await?;
        rows.first().map(used_of).transpose()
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

    /// Deletes at most `limit` expired idempotency keys, and returns how many it deleted. Lasting keys of `once` leave their hashes.
    #[near]
    pub async fn sweep_commit_keys(&self, limit: u32) -> Result<u64, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            let (rows, mut hashes) = (transaction.rows(&SWEEP, args![limit]).await?, Vec::new());
            for row in &rows {
                let (name, no_answer) = (name_of(row)?, Receipt::Data("null".into()));
                if name.1.starts_with(ONCE) && row.get::<Option<i64>>("is_brief")?.is_none() {
                    let columns = columns(Some(&no_answer), row.parse_opt("player")?, purpose_of(row)?);
                    hashes.push((hash_of(&name), columns));
                }
            }
            write_used(transaction, &hashes).await?;
            Ok(rows.len() as u64)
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

/// The name under which a key of `once` lasts. No author's key has a control character, and an erasure keeps all that begins with `once/`.
fn hash_of((namespace, key): &Name) -> Name {
    (namespace.clone(), format!("{ONCE}\u{1}{:032x}", jobs::digest(key)))
}

fn columns(receipt: Option<&Receipt>, player: Option<PlayerId>, Purpose { ops, call }: Purpose) -> Columns {
    let (answer, player) = (receipt.map(encode), player.map(|player| player.to_string()));
    (answer.unwrap_or_default(), player, ops, call)
}

fn purpose_of(row: &Row) -> Result<Purpose, StoreError> {
    let (ops, call) = (row.get("ops_digest")?, row.get("call_digest")?);
    Ok(Purpose { ops, call })
}

fn used_of(row: &Row) -> Result<Used, StoreError> {
    let receipt = serde_json::from_str(&row.get::<String>("answer")?);
    Ok(Used {
        receipt: receipt.map_err(|_| StoreError::Damaged { column: "answer" })?,
        player: row.parse_opt("player")?,
        purpose: purpose_of(row)?,
    })
}
