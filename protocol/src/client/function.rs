//! The backend's part of the client protocol: functions and counters.

use super::payload::{Payload, PayloadOut};

/// `function.*`: calls of a module's functions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FunctionRequest {
    /// Calls one of a module's [functions](functions.md) as this player. Its writes are committed together with its answer.
    ///
    /// A call with a `key` counts once: a repeat, on any node, gets the first answer. So draw a random key for each call and send it with
    /// `fresh`. After a reconnect or `unavailable`, send the call again with the same key and without `fresh`. A refusal is an answer
    /// too, also that of the commit. After an error `function.*` no earlier attempt commits. Other errors speak only of their own attempt.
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
        /// The key under which the call counts once, for this player and function, for 7 days. At most 256 bytes. Default: none, and
        /// every request is a call of its own.
        key: Option<String>,
        /// Whether this key was never sent before. The node then keeps no receipt of a call that has nothing to write. Default: `false`.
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
