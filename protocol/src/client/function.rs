//! The backend's part of the client protocol: functions and counters.

use super::payload::{Payload, PayloadOut};

/// `function.*`: calls of a module's functions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FunctionRequest {
    /// Calls one of a module's [functions](functions.md) as this player. Its writes are committed together with its answer.
    ///
    /// A call with a `key` is idempotent: a repeat, on any node, gets the first answer. So generate a random key for each call and send it
    /// with `fresh`. After a reconnect or `unavailable`, send the call again with the same key and without `fresh`. A refusal, by the
    /// function or of its commit, also counts as an answer. After a `function.*` error, no earlier attempt can still commit. Other errors
    /// apply only to the attempt that got them.
    ///
    /// Answered by `function.result`. Refused with `function.not_found`, `function.refused`, `function.failed`, `module.not_found`,
    /// `module.unsigned`, `module.invalid`, `too_large`, `rate_limited`, `unavailable`.
    Call {
        /// The module's name.
        module: String,
        /// The function's name.
        function: String,
        /// The argument: JSON, whatever the module's codec. Default: `null`.
        data: Payload,
        /// The call's idempotency key, at most 256 bytes. It holds for this player and function, for 7 days. Default: none, and every
        /// request is a separate call.
        key: Option<String>,
        /// Whether this `key` was never sent before. If so, the node stores no answer for a call that writes nothing. Default: `false`.
        fresh: bool,
    },
}

/// Answers of functions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FunctionMessage {
    /// The function returned, and its writes are committed.
    Result {
        /// The value that the function returned: JSON, whatever the module's codec.
        data: PayloadOut,
    },
}

/// `counter.*`: a player's counters. Only match logic, functions and operators change them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CounterRequest {
    /// Lists the player's own counters, such as currencies.
    ///
    /// Answered by `counter.listed`. Refused with `module.not_found`.
    List {
        /// The module in whose namespace the counters are.
        module: String,
    },
}

/// Answers about counters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CounterMessage {
    /// The player's counters.
    Listed {
        /// The values by name. A counter that was never changed is absent, and counts as 0.
        counters: Vec<(String, i64)>,
    },
}
