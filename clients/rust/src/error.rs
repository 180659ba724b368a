//! Errors: the server's codes, and those that the client raises itself.

use std::fmt;

use rookery_protocol::ErrorCode;
use serde_json::{Map, Value};

use crate::machine::Message;

/// The machine-readable kind of an [`Error`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Code {
    /// The server refused the request. `docs/reference/protocol.md` explains each code.
    Server(ErrorCode),
    /// The connection ended before the answer. The request may or may not have been applied.
    ConnectionLost,
    /// The server did not answer in time. The request may or may not have been applied.
    Timeout,
    /// Nobody is signed in, or the session is closed.
    Offline,
    /// Too many inputs are waiting for the match's acknowledgement.
    BacklogFull,
    /// No node answered an account call.
    Network,
    /// A code of a newer server that this version does not know.
    Unknown(String),
}

impl Code {
    /// Returns the code as it is written in the protocol and in the other clients.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Server(code) => code.as_str(),
            Self::ConnectionLost => "connection_lost",
            Self::Timeout => "timeout",
            Self::Offline => "offline",
            Self::BacklogFull => "backlog_full",
            Self::Network => "network",
            Self::Unknown(code) => code,
        }
    }

    fn parse(text: &str) -> Self {
        ErrorCode::parse(text).map_or_else(|| Self::Unknown(text.to_owned()), Self::Server)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl From<ErrorCode> for Code {
    fn from(code: ErrorCode) -> Self {
        Self::Server(code)
    }
}

/// A request failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("{message} ({code})")]
pub struct Error {
    /// The kind of error.
    pub code: Code,
    /// A human-readable description. If the game has refused, it is the game's text.
    pub message: String,
    /// Machine-readable details. The keys depend on the code.
    pub details: Map<String, Value>,
}

impl Error {
    pub(crate) fn new(code: impl Into<Code>, message: impl Into<String>) -> Self {
        Self {
            code: code.into(),
            message: message.into(),
            details: Map::new(),
        }
    }

    /// Reads an `error` of the server.
    pub(crate) fn of_message(mut message: Message) -> Self {
        let details = match message.take_json("details") {
            Value::Object(details) => details,
            _ => Map::new(),
        };
        Self::of_parts(
            message.text("code"),
            message.text("message"),
            details,
            message.is_true("retry"),
        )
    }

    /// Builds an error from a server error's fields. Its `retry` flag goes into the details if this version does not know the code.
    pub(crate) fn of_parts(code: &str, message: &str, mut details: Map<String, Value>, retry: bool) -> Self {
        let code = Code::parse(code);
        if retry && matches!(code, Code::Unknown(_)) {
            details.insert("retry".into(), true.into());
        }
        let is_of_game = details.contains_key("gate") || code.as_str().ends_with(".refused");
        let reason = details.get("reason").and_then(Value::as_str);
        let message = reason
            .filter(|reason| is_of_game && !reason.is_empty())
            .unwrap_or(message)
            .to_owned();
        Self { code, message, details }
    }

    /// Returns how many milliseconds to wait before a retry, if the server specified it.
    pub fn retry_ms(&self) -> Option<u64> {
        self.details.get("retry_ms").and_then(Value::as_u64)
    }

    /// Returns the explanation of a function, a gate or match logic that refused.
    pub fn reason(&self) -> Option<&str> {
        self.details.get("reason").and_then(Value::as_str)
    }

    /// Returns whether the request may have been applied although no answer arrived.
    pub fn is_outcome_unknown(&self) -> bool {
        matches!(self.code, Code::ConnectionLost | Code::Timeout)
    }

    pub(crate) fn is(&self, code: ErrorCode) -> bool {
        self.code == Code::Server(code)
    }

    /// Returns whether the cause is temporary: the same call may succeed later, after [`Error::retry_ms`] if that is set.
    pub fn is_temporary(&self) -> bool {
        match self.code {
            Code::Server(code) => code.is_temporary(),
            Code::Network | Code::ConnectionLost | Code::Timeout | Code::BacklogFull => true,
            Code::Offline => false,
            Code::Unknown(_) => self.details.get("retry") == Some(&Value::Bool(true)),
        }
    }
}
