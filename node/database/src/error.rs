//! The errors of the store, divided by what a caller would do about them.

mod wire;

use std::sync::Arc;
use std::time::Duration;

/// A refusal or failure of the store. Refusals of one particular operation (a name that is taken, a lost swap) are part
/// of that operation's result type.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// The database did not answer, or not in time. It is unknown whether a write happened; it may be repeated.
    #[error("the store is unavailable")]
    Unavailable {
        #[source]
        cause: Outage,
    },
    /// The queue of writes is full. Nothing was written.
    #[error("the store is busy")]
    Busy,
    /// Two transactions conflicted. Nothing was written; a retry is likely to succeed.
    #[error("the write collided with another one")]
    Collision {
        #[source]
        cause: Arc<sqlx::Error>,
    },
    /// The database refused a statement. Nothing was written.
    #[error("the database refused a statement")]
    Statement {
        #[source]
        cause: Arc<sqlx::Error>,
    },
    /// A row contains a value that no build of ours writes.
    #[error("column {column} holds a value that this build cannot read")]
    Damaged { column: &'static str },
    /// `store.url` is invalid, or names a database that an operator must attend to first.
    #[error("store.url: {problem}")]
    Url { problem: String },
    /// The database could not be opened in time.
    #[error("cannot open the database at {place}: {remedy}")]
    Unreachable {
        place: String,
        remedy: &'static str,
        #[source]
        cause: Outage,
    },
    /// A later release migrated the database, and this build cannot use it any more.
    #[error(
        "the database needs build {min_build} or newer and this is build {build}: upgrade this node, or restore the \
         database from before the upgrade"
    )]
    TooNew { min_build: u64, build: u64 },
}

/// Why the database did not answer.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Outage {
    #[error(transparent)]
    Database(Arc<sqlx::Error>),
    #[error("{operation} took longer than {} s", .deadline.as_secs())]
    Late {
        operation: &'static str,
        deadline: Duration,
    },
    #[error("another process holds the lock file {0}")]
    Locked(String),
    #[error("cannot use {path}")]
    File {
        path: String,
        #[source]
        cause: Arc<std::io::Error>,
    },
    #[error("the store was closed")]
    Closed,
}

impl StoreError {
    #[doc(hidden)]
    pub fn closed() -> Self {
        Self::Unavailable { cause: Outage::Closed }
    }

    #[doc(hidden)]
    pub fn late(operation: &'static str, deadline: Duration) -> Self {
        Self::Unavailable {
            cause: Outage::Late { operation, deadline },
        }
    }

    /// An outage that this side has found. `why` completes "the store …".
    #[doc(hidden)]
    pub fn away(why: &str) -> Self {
        sqlx::Error::Io(std::io::Error::other(format!("it {why}"))).into()
    }

    /// Whether the error is caused by the database, not by the statement.
    pub fn is_unavailable(&self) -> bool {
        matches!(self, Self::Unavailable { .. } | Self::Unreachable { .. })
    }

    /// Whether a write failed for lack of space: PostgreSQL's `disk_full`, or SQLite's `FULL`.
    pub(crate) fn is_disk_full(&self) -> bool {
        let Self::Unavailable {
            cause: Outage::Database(cause),
        } = self
        else {
            return false;
        };
        let code = cause.as_database_error().and_then(|error| error.code());
        matches!(code.as_deref(), Some("53100" | "13"))
    }

    /// Whether the database answers, but has refused this request or given up waiting for its locks. Other requests may
    /// succeed meanwhile.
    pub fn is_about_request(&self) -> bool {
        match self {
            Self::Collision { .. } | Self::Statement { .. } | Self::Damaged { .. } => true,
            // PostgreSQL's lock timeout and statement timeout.
            Self::Unavailable {
                cause: Outage::Database(cause),
            } => {
                let code = cause.as_database_error().and_then(|error| error.code());
                matches!(code.as_deref(), Some("55P03" | "57014"))
            }
            Self::Unavailable { .. }
            | Self::Busy
            | Self::Url { .. }
            | Self::Unreachable { .. }
            | Self::TooNew { .. } => false,
        }
    }

    /// Whether the same request will always fail in the same way, because its own content or a row that it reads is at
    /// fault. All other errors may pass, even those that are not outages: an operator can fix a locked table or a
    /// missing permission, so they are no reason to give up a match.
    pub fn is_lasting(&self) -> bool {
        match self {
            Self::Damaged { .. } => true,
            Self::Statement { cause } => match cause.as_ref() {
                sqlx::Error::Database(error) => is_about_data(error.as_ref()),
                sqlx::Error::Encode(_)
                | sqlx::Error::Decode(_)
                | sqlx::Error::ColumnDecode { .. }
                | sqlx::Error::TypeNotFound { .. } => true,
                _ => false,
            },
            Self::Unavailable { .. }
            | Self::Busy
            | Self::Collision { .. }
            | Self::Url { .. }
            | Self::Unreachable { .. }
            | Self::TooNew { .. } => false,
        }
    }
}

impl From<sqlx::Error> for StoreError {
    fn from(error: sqlx::Error) -> Self {
        let class = match &error {
            sqlx::Error::Database(database) => {
                classify(database.code().as_deref().unwrap_or_default(), database.as_ref())
            }
            sqlx::Error::Io(_)
            | sqlx::Error::Tls(_)
            | sqlx::Error::Protocol(_)
            | sqlx::Error::PoolTimedOut
            | sqlx::Error::PoolClosed
            | sqlx::Error::WorkerCrashed
            | sqlx::Error::BeginFailed => Class::Outage,
            // The remaining errors mean that a statement or a row of ours is wrong. More variants may be added to sqlx's enum.
            _ => Class::Fault,
        };
        let cause = Arc::new(error);
        match class {
            Class::Outage => Self::Unavailable {
                cause: Outage::Database(cause),
            },
            Class::Collision => Self::Collision { cause },
            Class::Fault => Self::Statement { cause },
        }
    }
}

/// Whether the database refused a value: PostgreSQL's error classes 22 (data exception, such as a text with U+0000 or a
/// number out of range), 23 (constraint violation) and 54 (such as a key too long for an index), SQLite's TOOBIG, CONSTRAINT and MISMATCH.
fn is_about_data(error: &dyn sqlx::error::DatabaseError) -> bool {
    let code = error.code().unwrap_or_default();
    if error.try_downcast_ref::<sqlx::sqlite::SqliteError>().is_none() {
        return ["22", "23", "54"].iter().any(|class| code.starts_with(class));
    }
    matches!(code.parse::<u32>().unwrap_or(0) & 0xff, 18..=20)
}

enum Class {
    Outage,
    Collision,
    Fault,
}

fn classify(code: &str, error: &dyn sqlx::error::DatabaseError) -> Class {
    if error.try_downcast_ref::<sqlx::sqlite::SqliteError>().is_none() {
        return match code {
            // Serialisation failure and deadlock.
            "40001" | "40P01" => Class::Collision,
            // Connection failure, lack of resources, cancelled or shut down by the operator (a statement timeout looks
            // the same), lock timeout, idle transaction ended, server became a read-only replica.
            "55P03" | "25P03" | "25006" => Class::Outage,
            crate::gate::MARK_BEHIND => Class::Outage,
            code if ["08", "53", "57"].iter().any(|class| code.starts_with(class)) => Class::Outage,
            _ => Class::Fault,
        };
    }
    // SQLite's primary result code is the low byte of the extended one.
    match code.parse::<u32>().unwrap_or(0) & 0xff {
        // BUSY, LOCKED, NOMEM, READONLY, IOERR, FULL, CANTOPEN, PROTOCOL: the file is at fault, not the statement.
        5 | 6 | 7 | 8 | 10 | 13 | 14 | 15 => Class::Outage,
        _ => Class::Fault,
    }
}
