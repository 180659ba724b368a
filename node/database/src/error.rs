//! The errors of the store, divided by what a caller would do about them.

pub(crate) mod class;
mod wire;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use sqlx::error::DatabaseError;

use self::class::Class;

/// The reason passed to [`StoreError::away`] when this node finds that the database does not confirm commits.
pub(crate) const NO_COMMITS: &str = "confirms no commits";
pub(crate) const NO_WRITABLE_HOST: &str = "has no host that takes writes";

/// A refusal or failure of the store. Refusals of one particular operation (a name that is taken, a lost swap) are part
/// of that operation's result type.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// The database did not answer, not in time, or with an error that is no known refusal. It is unknown whether a write
    /// happened; it may be repeated.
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
    /// `store.url` is invalid.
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
    /// Live nodes of a release before the previous one use the database, so no migration has begun.
    #[error(
        "nodes that are too old for a cluster with {} use this database: {nodes}. Nothing was migrated. Upgrade them to {previous} \
         first, one release at a time, or stop them all",
        env!("CARGO_PKG_VERSION")
    )]
    OutdatedNodes { nodes: String, previous: String },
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
    /// A server at a public address has failed the verification of TLS, and was sent no password. The text has the URL to write.
    #[error("{0}")]
    Unverified(String),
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

    /// Builds the error for an outage that this node has detected itself. `why` completes the sentence "the store …".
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
        matches!(self.code().as_deref(), Some("53100" | "13"))
    }

    pub(crate) fn is_late(&self) -> bool {
        matches!(
            self,
            Self::Unavailable {
                cause: Outage::Late { .. }
            } | Self::Busy
        )
    }

    /// Whether the error concerns only this request: the database is answering, but refused the request, failed in it or timed out waiting
    /// for its locks. Other requests may succeed meanwhile.
    pub fn is_about_request(&self) -> bool {
        matches!(self, Self::Damaged { .. } | Self::Statement { .. })
            || self.class().is_some_and(|it| it != Class::Outage)
    }

    /// Whether the database has answered with an error that is neither a known outage nor a conflict. A server that lacks an optional
    /// function may do so with any code. This does not imply that nothing was written.
    #[doc(hidden)]
    pub fn is_objection(&self) -> bool {
        matches!(self.class(), Some(Class::Refusal | Class::Unexplained))
    }

    pub(crate) fn class(&self) -> Option<Class> {
        self.of_driver().map(class::of)
    }

    /// The error as the database or a pooler has reported it.
    pub(crate) fn reported(&self) -> Option<&dyn DatabaseError> {
        self.of_driver()?.as_database_error()
    }

    pub(crate) fn code(&self) -> Option<Cow<'_, str>> {
        self.reported()?.code()
    }

    fn of_driver(&self) -> Option<&sqlx::Error> {
        match self {
            Self::Unavailable {
                cause: Outage::Database(cause),
            }
            | Self::Collision { cause }
            | Self::Statement { cause } => Some(cause),
            Self::Unavailable { .. }
            | Self::Busy
            | Self::Damaged { .. }
            | Self::Url { .. }
            | Self::Unreachable { .. }
            | Self::OutdatedNodes { .. }
            | Self::TooNew { .. } => None,
        }
    }

    /// Whether the same request will always fail in the same way, because its own content or a row that it reads is at
    /// fault. All other errors may be temporary, even those that are not outages: an operator can fix a locked table or a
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
            | Self::OutdatedNodes { .. }
            | Self::TooNew { .. } => false,
        }
    }
}

impl From<sqlx::Error> for StoreError {
    fn from(error: sqlx::Error) -> Self {
        let (class, cause) = (class::of(&error), Arc::new(error));
        match class {
            Class::Outage | Class::Timeout | Class::Unexplained => Self::Unavailable {
                cause: Outage::Database(cause),
            },
            Class::Collision => Self::Collision { cause },
            Class::Refusal => Self::Statement { cause },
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
