//! Why a call of match logic was aborted. The runtime reports it, journals store it, and metrics count it.

use serde::{Deserialize, Serialize};

/// Why a call was aborted. The metric label is [`TrapKind::as_str`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TrapKind {
    Trap,
    Time,
    Memory,
    HostCalls,
    Bytes,
    LogLines,
    BadOutput,
}

impl TrapKind {
    /// All kinds, so that their metrics can be registered at start-up.
    pub const ALL: [TrapKind; 7] = [
        Self::Trap,
        Self::Time,
        Self::Memory,
        Self::HostCalls,
        Self::Bytes,
        Self::LogLines,
        Self::BadOutput,
    ];

    /// The number of the kind in journals. Numbers are never reused.
    pub fn code(self) -> u8 {
        match self {
            Self::Trap => 0,
            Self::Time => 1,
            Self::Memory => 2,
            Self::HostCalls => 3,
            Self::Bytes => 4,
            Self::LogLines => 5,
            Self::BadOutput => 6,
        }
    }

    /// The kind that has this number in journals.
    pub fn of_code(code: u8) -> Option<TrapKind> {
        Self::ALL.into_iter().find(|kind| kind.code() == code)
    }

    /// The kind as a metric label and in messages.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Trap => "trap",
            Self::Time => "time",
            Self::Memory => "memory",
            Self::HostCalls => "host_calls",
            Self::Bytes => "bytes",
            Self::LogLines => "log_lines",
            Self::BadOutput => "bad_output",
        }
    }
}
