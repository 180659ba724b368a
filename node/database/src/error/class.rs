//! Classifies the errors of the two databases, and of the poolers and proxies in front of PostgreSQL.
//!
//! Invariant: only an error that is listed here as a refusal means that nothing was written. A proxy may send any other code in the place
//! of the answer to a `commit`: those of Neon and Supabase report an outage as `XX000`.

use sqlx::error::DatabaseError;
use sqlx::postgres::{PgDatabaseError, PgSeverity};
use sqlx::sqlite::SqliteError;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    /// The connection, the server or the file is at fault. The outcome is unknown.
    Outage,
    /// The database has given up waiting for a lock or for the statement. The outcome is unknown.
    Timeout,
    /// The code says neither who is at fault nor what the outcome is.
    Unexplained,
    /// Two transactions conflicted. Nothing was written.
    Collision,
    /// The database has refused the statement. Nothing was written.
    Refusal,
}

/// The classes of SQLSTATE with which PostgreSQL refuses a statement for its text, its data or its rights.
const REFUSALS: [&str; 13] = [
    "0A", "21", "22", "23", "25", "27", "2B", "2F", "3F", "42", "44", "54", "P0",
];

pub(super) fn of(error: &sqlx::Error) -> Class {
    match error {
        sqlx::Error::Database(error) => {
            let code = error.code().unwrap_or_default();
            match error.try_downcast_ref::<SqliteError>() {
                Some(_) => of_sqlite(&code),
                None if ends_session(error.as_ref()) => Class::Outage,
                None => of_postgres(&code),
            }
        }
        // A statement or a row of ours is wrong.
        sqlx::Error::InvalidArgument(_)
        | sqlx::Error::RowNotFound
        | sqlx::Error::TypeNotFound { .. }
        | sqlx::Error::ColumnIndexOutOfBounds { .. }
        | sqlx::Error::ColumnNotFound(_)
        | sqlx::Error::ColumnDecode { .. }
        | sqlx::Error::Encode(_)
        | sqlx::Error::Decode(_) => Class::Refusal,
        _ => Class::Outage,
    }
}

/// Whether the server has refused the connection or ends it, with whatever code.
pub(super) fn ends_session(error: &dyn DatabaseError) -> bool {
    let severity = error.try_downcast_ref().map(PgDatabaseError::severity);
    matches!(severity, Some(PgSeverity::Fatal | PgSeverity::Panic))
}

pub(crate) fn of_postgres(code: &str) -> Class {
    match code {
        // Serialisation failure and deadlock.
        "40001" | "40P01" => Class::Collision,
        // A statement timeout looks like a cancellation by the operator.
        "55P03" | "57014" => Class::Timeout,
        // The server takes no writes, or has ended a transaction that took too long.
        "25006" | "25P03" | "25P04" | crate::gate::MARK_BEHIND => Class::Outage,
        _ => match code.get(..2).unwrap_or_default() {
            // The connection, the login, the database's name, a lack of resources, a shutdown, the server's files.
            "08" | "28" | "3D" | "53" | "57" | "58" => Class::Outage,
            class if REFUSALS.contains(&class) => Class::Refusal,
            _ => Class::Unexplained,
        },
    }
}

fn of_sqlite(code: &str) -> Class {
    // The primary result code is the low byte of the extended one.
    match code.parse::<u32>().unwrap_or(0) & 0xff {
        // PERM, BUSY, LOCKED, NOMEM, READONLY, IOERR, FULL, CANTOPEN, PROTOCOL: the file is at fault, not the statement.
        3 | 5 | 6 | 7 | 8 | 10 | 13 | 14 | 15 => Class::Outage,
        // ERROR, TOOBIG, CONSTRAINT, MISMATCH, RANGE, NOTADB.
        1 | 18 | 19 | 20 | 25 | 26 => Class::Refusal,
        _ => Class::Unexplained,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(of: fn(&str) -> Class, codes: &str, expected: Class) {
        for code in codes.split(' ') {
            assert_eq!(of(code), expected, "{code}");
        }
    }

    #[test]
    fn only_a_known_refusal_of_postgres_means_that_nothing_was_written() {
        check(of_postgres, "22021 23505 25P02 42501 42P01 54000 P0001", Class::Refusal);
        check(of_postgres, "40001 40P01", Class::Collision);
        check(of_postgres, "55P03 57014", Class::Timeout);
        let outages = "08006 08007 08P01 25006 25P03 25P04 28000 28P01 3D000 53100 53300 57P01 57P03 58030";
        check(of_postgres, outages, Class::Outage);
        check(
            of_postgres,
            "XX000 XX001 55000 40003 26000 F0000 ZZ999 4 ",
            Class::Unexplained,
        );
    }

    #[test]
    fn only_a_known_refusal_of_sqlite_means_that_nothing_was_written() {
        check(of_sqlite, "1 18 2067 787", Class::Refusal);
        // Full, read-only, moved away, and a failed write and `fsync`.
        check(of_sqlite, "13 8 1032 778 1034", Class::Outage);
        check(of_sqlite, "4 9 11 267 ", Class::Unexplained);
    }
}
