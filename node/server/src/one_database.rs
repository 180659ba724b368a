//! Decides whether a peer uses the same database as this node. `one_database/task.rs` reads the rows.
//!
//! Each run of a node registers in the database before its mesh starts, with a generation taken from the database's clock. So a node finds
//! the row of every peer that started after it, unless that peer uses another database. A copy counts as another database: what registers
//! there is not in the original.
//!
//! The row of a peer that started earlier proves less, because the newer node may have started on a restored backup or a promoted standby
//! that the older node has not noticed yet. So on PostgreSQL only the older node checks, which is enough to keep the two apart. If the
//! result is unclear, the peer is admitted and checked again later, unless it was refused before or would replace a running node.

#![deny(clippy::disallowed_methods)]

// The driver has a clock.
#[allow(clippy::disallowed_methods)]
mod task;

pub(super) use self::task::Admission;

/// The advice for an operator whose nodes use different databases.
pub(super) const REMEDY: &str = "set store.url of all nodes to the same database, and to no copy of it";

/// How long a peer gets to rewrite its node row after a database failover lost it. It does so within one lease, or loses its matches.
const MENDED_WITHIN_MS: u64 = 30_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Admit,
    Refuse,
    /// It is not yet clear which database the peer uses. Admit it, and check again later.
    Undecided,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Sqlite,
    Postgres,
}

/// What this node's database shows of a peer. Times are by its clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    /// The generation in the peer's row in the table of nodes. `None` if there is no row.
    pub(super) registered: Option<u64>,
    /// Whether the database accepts writes. If not, it may be a standby whose data lags behind.
    pub(super) takes_writes: bool,
    pub(super) now_ms: u64,
    /// When this node last found itself connected to a different database server, or found writes missing.
    pub(super) changed_ms: Option<u64>,
}

/// Whether a node of generation `own` checks the database of a peer of generation `peer` at all. On PostgreSQL only the older node checks.
pub(super) fn judges(kind: Kind, own: u64, peer: u64) -> bool {
    kind == Kind::Sqlite || own <= peer
}

/// Decides whether the peer with this generation uses this node's database. `reading` is `None` while the database does not answer.
pub(super) fn judge(generation: u64, reading: Option<Reading>) -> Verdict {
    let Some(reading) = reading else {
        return Verdict::Undecided;
    };
    let may_have_lost_it = |changed_ms| generation <= changed_ms && reading.now_ms < changed_ms + MENDED_WITHIN_MS;
    // A later generation means that this life was replaced, which the mesh finds out by itself.
    if reading.registered >= Some(generation) {
        Verdict::Admit
    } else if !reading.takes_writes || reading.changed_ms.is_some_and(may_have_lost_it) {
        Verdict::Undecided
    } else {
        Verdict::Refuse
    }
}

/// Returns the final verdict on a peer. `Undecided` becomes `Refuse` if this run of the peer was refused `before`, or if it `would_replace`
/// a running node of the same name.
pub(super) fn settle(verdict: Verdict, before: Option<Verdict>, would_replace: bool) -> Verdict {
    match verdict {
        Verdict::Undecided if would_replace || before == Some(Verdict::Refuse) => Verdict::Refuse,
        Verdict::Admit | Verdict::Refuse | Verdict::Undecided => verdict,
    }
}

/// Formats the message that two nodes use different databases. Both nodes log it, so it names both.
pub(super) fn problem(one: &str, other: &str, evidence: &str) -> String {
    format!("{one} and {other} use different databases: {evidence}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEADY: Reading = Reading {
        registered: None,
        takes_writes: true,
        now_ms: 10_000,
        changed_ms: None,
    };

    #[test]
    fn a_peer_is_refused_unless_its_life_has_registered_here() {
        let of = |registered| judge(5_000, Some(Reading { registered, ..STEADY }));
        assert_eq!(of(Some(5_000)), Verdict::Admit);
        assert_eq!(of(Some(5_001)), Verdict::Admit);
        assert_eq!(of(None), Verdict::Refuse);
        // The node was started again on a copy.
        assert_eq!(of(Some(4_000)), Verdict::Refuse);
    }

    #[test]
    fn a_database_that_is_down_or_a_standby_refuses_nobody() {
        assert_eq!(judge(5_000, None), Verdict::Undecided);
        let takes_writes = false;
        assert_eq!(
            judge(5_000, Some(Reading { takes_writes, ..STEADY })),
            Verdict::Undecided
        );
    }

    #[test]
    fn doubt_lets_in_neither_who_was_refused_nor_who_would_end_a_running_node() {
        use Verdict::{Admit, Refuse, Undecided};
        assert_eq!(settle(Undecided, Some(Undecided), false), Undecided);
        assert_eq!(settle(Undecided, Some(Refuse), false), Refuse);
        assert_eq!(settle(Undecided, None, true), Refuse);
        assert_eq!(settle(Admit, Some(Refuse), true), Admit);
    }

    #[test]
    fn a_failover_excuses_only_rows_from_before_it_and_only_for_a_while() {
        let changed_ms = Some(6_000);
        let of = |generation, now_ms| {
            judge(
                generation,
                Some(Reading {
                    now_ms,
                    changed_ms,
                    ..STEADY
                }),
            )
        };
        assert_eq!(of(5_000, 10_000), Verdict::Undecided);
        assert_eq!(of(7_000, 10_000), Verdict::Refuse);
        assert_eq!(of(5_000, 6_000 + MENDED_WITHIN_MS), Verdict::Refuse);
    }

    #[test]
    fn of_any_two_nodes_one_judges_and_on_postgres_it_is_the_elder() {
        assert!(judges(Kind::Postgres, 1, 2) && !judges(Kind::Postgres, 2, 1));
        assert!(judges(Kind::Postgres, 2, 2));
        assert!(judges(Kind::Sqlite, 1, 2) && judges(Kind::Sqlite, 2, 1));
    }
}
