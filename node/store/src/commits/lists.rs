//! Loads the rows of the lists that functions have read, so that `rookery_rules::lists` can check them.
//!
//! Invariant: the rows are read last, when the transaction has all its locks. They are not locked, and are never written back.

use std::collections::BTreeSet;

use rookery_rules::commit::Commit;
use rookery_rules::counters::Counter;
use rookery_rules::lists::{self, Part};
use rookery_rules::subjects::Subjects;
use rookery_rules::values::Locked;

use super::scores::Stored;
use crate::sql::{Arg, Sql, Transaction, args};
use crate::{StoreError, boards, ledger, relations, values};

/// The most scopes that a transaction locks one by one. All connections share PostgreSQL's table of locks, which by default has 64 for each.
const SCOPES_MAX: usize = 128;

/// Locks scopes in the order of the rows, each `[scope, 1 if exclusively]`. On SQLite the writer excludes all others anyway.
const LOCK: Sql = Sql {
    sqlite: "select 1",
    postgres: "select case when (v ->> 1)::bigint = 1 then pg_advisory_xact_lock(hashtextextended(v ->> 0, 16))
                   else pg_advisory_xact_lock_shared(hashtextextended(v ->> 0, 16)) end
               from (select v from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no) as scopes",
};

/// Locks the scopes of the commits that have read lists. The empty scope contains all others.
pub(super) async fn lock(transaction: &mut Transaction, commits: &[&Commit]) -> Result<(), StoreError> {
    let mut scopes = lists::scopes(commits);
    if !scopes.is_empty() {
        let are_many = scopes.len() > SCOPES_MAX;
        scopes.retain(|_, _| !are_many);
        scopes.insert(String::new(), are_many);
        let rows = scopes
            .into_iter()
            .map(|(scope, is_written)| (scope, u8::from(is_written)));
        transaction.rows(&LOCK, vec![Arg::list(rows)]).await?;
    }
    Ok(())
}

/// Adds the rows of the commits' lists to `subjects`, with a statement for each list.
pub(super) async fn load(
    transaction: &mut Transaction,
    commits: &[&Commit],
    (subjects, stored): (&mut Subjects, &mut Stored),
) -> Result<(), StoreError> {
    let named = (commits.iter()).flat_map(|commit| commit.lists().map(|list| (&commit.namespace, list)));
    // A list that has grown still shows that when all rows that these commits lock are left out.
    let spare: usize = commits.iter().map(|commit| commit.ops.len() + commit.seen.len()).sum();
    for (namespace, list) in BTreeSet::from_iter(named) {
        let limit = list.len + spare as u32;
        match &list.part {
            Part::Values(prefix, span) => {
                for (columns, version) in values::versions(transaction, prefix, span, limit).await? {
                    let (version, written) = (Some(version), None);
                    subjects.values.load(columns, Locked { version, written });
                }
            }
            Part::Counters(owner) => {
                let args = args![namespace.as_str(), owner.as_str(), "", limit];
                for row in transaction.rows(&ledger::COUNTERS, args).await? {
                    let counter = Counter {
                        is_stored: true,
                        ..Counter::default()
                    };
                    let name = [namespace.clone(), owner.clone(), row.get("name")?];
                    subjects.counters.draft.load(name, counter);
                }
            }
            Part::Scores(ranked) => {
                for row in boards::listed(transaction, namespace, ranked, limit).await? {
                    stored.load(&row, &mut subjects.scores)?;
                }
            }
            Part::Relations(side, span) => {
                for (player, target, link) in relations::listed(transaction, *side, &span.after, limit).await? {
                    subjects.social.graph.load_listed(player, target, link);
                }
            }
        }
    }
    Ok(())
}
