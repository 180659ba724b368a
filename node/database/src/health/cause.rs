//! Diagnoses why a node cannot write to the database, and suggests a fix.

use std::error::Error;
use std::fmt;

use crate::StoreError;
use crate::error::{NO_COMMITS, NO_WRITABLE_HOST};

/// The most characters of the database's error message that are kept.
const SAID_LEN_MAX: usize = 200;

/// Why a node cannot write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    Unreachable,
    Login,
    Connections,
    ReadOnly,
    DiskFull,
    Denied,
    Waiting,
    Other,
}

impl Cause {
    /// The label value for this cause in the metric `rookery_store_fault`.
    pub fn label(self) -> &'static str {
        match self {
            Self::Unreachable => "unreachable",
            Self::Login => "login",
            Self::Connections => "connections",
            Self::ReadOnly => "read_only",
            Self::DiskFull => "disk_full",
            Self::Denied => "denied",
            Self::Waiting => "waiting",
            Self::Other => "other",
        }
    }

    fn remedy(self) -> &'static str {
        match self {
            Self::Unreachable => {
                "check that the database runs, and the way from this node to the host of its store.url"
            }
            Self::Login => "let the database accept connections of the user and password in this node's store.url",
            Self::Connections => "lower store.connections, raise max_connections, or put a pooler in between",
            Self::ReadOnly => "let this node's store.url lead to the primary, and make that and its user writable",
            Self::DiskFull => "free space on the database's disk",
            Self::Denied => "grant the user of this node's store.url the right to read and write all tables",
            Self::Waiting => "check the database's synchronous standby, its disk, and who locks its tables",
            Self::Other => "see the database's log",
        }
    }
}

/// A failure of the database, for operators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnosis {
    pub cause: Cause,
    said: String,
}

impl Diagnosis {
    /// Diagnoses a database error. `otherwise` is the cause to report if the error's code does not identify one.
    pub(super) fn of(error: &StoreError, otherwise: Cause) -> Self {
        let said = match error.reported() {
            Some(reported) => reported.message().to_owned(),
            None => error.source().unwrap_or(error).to_string(),
        };
        let cause = match error.code().as_deref() {
            _ if error.is_disk_full() => Cause::DiskFull,
            Some("28000" | "28P01" | "3D000" | "55000") if otherwise == Cause::Unreachable => Cause::Login,
            Some("53300") => Cause::Connections,
            // The others are SQLite's `READONLY` and its extended codes.
            Some("25006" | "8" | "264" | "520" | "776" | "1032" | "1288" | "1544") => Cause::ReadOnly,
            Some("42501") => Cause::Denied,
            Some("55P03" | "57014" | "5") => Cause::Waiting,
            None if said.ends_with(NO_WRITABLE_HOST) => Cause::ReadOnly,
            None if said.ends_with(NO_COMMITS) => Cause::Waiting,
            None if error.is_late() && otherwise == Cause::Other => Cause::Waiting,
            Some(_) | None => otherwise,
        };
        let said = said.chars().filter(|c| !c.is_control()).take(SAID_LEN_MAX).collect();
        Self { cause, said }
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.said, self.cause.remedy())
    }
}
