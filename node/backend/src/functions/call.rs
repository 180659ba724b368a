//! A call of a function, and why it may have no answer.

use std::collections::BTreeMap;

use rookery_config::Config;
use rookery_executor::log_limit::one_line;
use rookery_hosting::declared::{Declared, Kind};
use rookery_hosting::modules::unavailable;
use rookery_protocol::PlayerId;
use rookery_protocol::client::JsonText;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::trap::TrapKind;
use rookery_rules::keys::Calling;
use rookery_runtime::matches::machine::LogLevel;
use rookery_runtime::wasm::Failure;
use rookery_store::{CommitKey, Rejection, StoreError};
use serde::{Deserialize, Serialize};

/// The longest that the idempotency key of a player's call is kept. It is capped because players control how many keys there are.
pub(super) const PLAYERS_KEYS_FOR_MS: u64 = 7 * 86_400_000;

/// The lines that a function has logged.
pub type Log = Vec<(LogLevel, String)>;

/// A call of a function.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Call {
    /// The module's name. For a gate it may be `name@digest`.
    pub module: String,
    pub function: String,
    pub caller: Caller,
    pub data: Option<JsonText>,
    /// An idempotency key of at most 256 bytes. A repeated call of this function by this caller with the same key gets the first answer.
    pub key: Option<String>,
    /// Whether the idempotency key has never been sent before. If so, a call that writes nothing needs no stored receipt.
    pub is_fresh: bool,
}

/// Who calls. This decides which of a module's functions can be called.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Caller {
    Player(Player),
    /// An operator calls, optionally on behalf of a player.
    Operator(Option<Player>),
    Job {
        attempt: u32,
        due_ms: u64,
        /// The player whose erasure also deletes the job. This is not passed to the function.
        player: Option<PlayerId>,
    },
    /// An inbound HTTP hook calls. `name` is the hook's name in the configuration.
    Hook {
        name: String,
        headers: BTreeMap<String, String>,
        body: String,
    },
    Gate(Option<Player>),
    /// An anonymous caller, through a public read. The call changes nothing.
    Read,
}

/// A player, as a function gets it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Player {
    pub id: PlayerId,
    pub name: String,
}

/// Why a call has no answer.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CallError {
    /// There is no such module or function, or not for this caller.
    #[error("{0}")]
    NotFound(Refusal),
    /// The call is malformed.
    #[error("{0}")]
    Invalid(Refusal),
    /// The function has refused with this reason, or a condition of its commit does not hold.
    #[error("refused: {0}")]
    Refused(String),
    /// The function has thrown, exceeded a budget, or made a commit that is malformed.
    #[error("{0}{frames}", frames = .0.frames())]
    Failed(Failure),
    /// A temporary failure, whose code must be a temporary one too. A retry may succeed. The commit may have happened, so the retry needs
    /// the call's idempotency key.
    #[error("{0}")]
    Unavailable(Refusal),
}

impl Caller {
    pub(super) fn player(&self) -> Option<&Player> {
        match self {
            Self::Player(player) => Some(player),
            Self::Operator(player) | Self::Gate(player) => player.as_ref(),
            Self::Job { .. } | Self::Hook { .. } | Self::Read => None,
        }
    }

    /// The player whose erasure removes the call's answer, its jobs, and the texts that it leaves for others.
    pub(super) fn erased_with(&self) -> Option<PlayerId> {
        match self {
            Self::Job { player, .. } => *player,
            Self::Player(_) | Self::Operator(_) | Self::Hook { .. } | Self::Gate(_) | Self::Read => {
                self.player().map(|player| player.id)
            }
        }
    }

    /// The player in whose queue this call waits, if any. Calls of gates skip the queue: a chat line must not wait for a slow purchase.
    pub(super) fn takes_turns(&self) -> Option<PlayerId> {
        self.player()
            .filter(|_| !matches!(self, Self::Gate(_)))
            .map(|player| player.id)
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Player(_) => "player",
            Self::Operator(_) => "operator",
            Self::Job { .. } => "job",
            Self::Hook { .. } => "hook",
            Self::Gate(_) => "gate",
            Self::Read => "read",
        }
    }

    fn kinds(&self) -> &'static [Kind] {
        match self {
            Self::Player(_) | Self::Read => &[Kind::Function],
            Self::Operator(_) => &[Kind::Function, Kind::Job, Kind::Hook],
            Self::Job { .. } => &[Kind::Job],
            Self::Hook { .. } => &[Kind::Hook],
            Self::Gate(_) => &[Kind::Gate],
        }
    }
}

impl Call {
    /// The gate's name, if this is the node's call of a gate: a game function that can refuse a sign-in, a join or the like.
    pub(super) fn gate(&self) -> Option<&str> {
        matches!(self.caller, Caller::Gate(_)).then_some(&self.function)
    }

    /// Whether the call is forbidden to change anything.
    pub(super) fn is_read_only(&self) -> bool {
        matches!(self.caller, Caller::Read)
    }

    /// The idempotency key for the call's commit, if the caller gave one.
    pub(super) fn key(&self, module: &str, config: &Config) -> Result<Option<CommitKey>, CallError> {
        let Some(key) = &self.key else { return Ok(None) };
        let (function, mut keep_ms) = (&self.function, config.backend.keys_for.as_millis() as u64);
        let scope = match &self.caller {
            Caller::Player(player) => {
                keep_ms = keep_ms.min(PLAYERS_KEYS_FOR_MS);
                format!("player/{}/{module}/{function}", player.id)
            }
            Caller::Operator(Some(player)) => format!("operator/{}/{module}/{function}", player.id),
            Caller::Hook { name, .. } => format!("hook/{name}"),
            caller @ (Caller::Operator(None) | Caller::Job { .. } | Caller::Gate(_) | Caller::Read) => {
                format!("{}/{module}/{function}", caller.name())
            }
        };
        let invalid = |why: Rejection| CallError::Invalid(Refusal::new(ErrorCode::BadMessage, why.message));
        CommitKey::chosen(scope, key, keep_ms).map(Some).map_err(invalid)
    }

    /// What makes another call a repeat of this one. A gate's data is the node's, and says nothing about that.
    pub(super) fn calling(&self, module: &str) -> Calling {
        let data = self.data.as_ref().filter(|_| self.gate().is_none());
        let (function, player) = (format!("{module}.{}", self.function), self.caller.player());
        Calling::new(&function, player.map(|it| it.id), data.map_or("null", JsonText::as_str))
    }

    /// The module's name, without a digest.
    pub(super) fn module_name(&self) -> &str {
        self.module.split_once('@').map_or(&self.module, |(name, _)| name)
    }

    /// When the call was due, if it is a job's.
    pub(super) fn due_ms(&self) -> Option<u64> {
        match &self.caller {
            Caller::Job { due_ms, .. } => Some(*due_ms),
            Caller::Player(_) | Caller::Operator(_) | Caller::Hook { .. } | Caller::Gate(_) | Caller::Read => None,
        }
    }

    pub(super) fn is_declared_in(&self, declared: &Declared) -> bool {
        let mut kinds = self.caller.kinds().iter();
        kinds.any(|kind| declared.has(*kind, &self.function))
    }

    /// Serializes the call into the JSON that the guest receives.
    pub(super) fn json(&self, declared: &Declared) -> Result<String, CallError> {
        #[derive(Serialize)]
        struct Guests<'a> {
            kind: Kind,
            name: &'a str,
            caller: &'static str,
            #[serde(skip_serializing_if = "Option::is_none")]
            data: Option<&'a JsonText>,
            #[serde(skip_serializing_if = "Option::is_none")]
            player: Option<&'a Player>,
            #[serde(skip_serializing_if = "Option::is_none")]
            key: Option<&'a str>,
            #[serde(skip_serializing_if = "Option::is_none")]
            attempt: Option<u32>,
            #[serde(skip_serializing_if = "Option::is_none")]
            due: Option<u64>,
            #[serde(skip_serializing_if = "Option::is_none")]
            headers: Option<&'a BTreeMap<String, String>>,
            #[serde(skip_serializing_if = "Option::is_none")]
            body: Option<&'a str>,
        }
        let kinds = self.caller.kinds();
        let Some(&kind) = kinds.iter().find(|kind| declared.has(**kind, &self.function)) else {
            let message = format!("the module has no {} of this name", kinds[0].as_str());
            return Err(CallError::NotFound(Refusal::new(ErrorCode::FunctionNotFound, message)));
        };
        let (attempt, due, headers) = match &self.caller {
            Caller::Job { attempt, due_ms, .. } => (Some(*attempt), Some(*due_ms), None),
            Caller::Hook { headers, .. } => (None, None, Some(headers)),
            Caller::Player(_) | Caller::Operator(_) | Caller::Gate(_) | Caller::Read => (None, None, None),
        };
        let body = match &self.caller {
            Caller::Hook { body, .. } => Some(body.as_str()),
            // An operator calls the hook.
            _ => (kind == Kind::Hook).then(|| self.data.as_ref().map_or("", JsonText::as_str)),
        };
        let json = serde_json::to_string(&Guests {
            kind,
            name: &self.function,
            caller: self.caller.name(),
            data: self.data.as_ref(),
            player: self.caller.player(),
            key: self.key.as_deref(),
            attempt,
            due,
            headers,
            body,
        });
        json.map_err(|error| CallError::Invalid(Refusal::new(ErrorCode::BadMessage, format!("data: {error}"))))
    }

    /// Writes the function's log lines and failure to the node's log. Only a declared function can have run, so its name is safe to log.
    pub(super) fn write_log(&self, log: &Log, error: Option<&CallError>) {
        let (module, function) = (self.module_name(), self.function.as_str());
        let player = self.caller.player().map(|player| tracing::field::display(player.id));
        for (level, line) in log {
            let line = one_line(line);
            match level {
                LogLevel::Debug => tracing::debug!(target: "module", module, function, player, "{line}"),
                LogLevel::Info => tracing::info!(target: "module", module, function, player, "{line}"),
                LogLevel::Warn => tracing::warn!(target: "module", module, function, player, "{line}"),
                LogLevel::Error => tracing::error!(target: "module", module, function, player, "{line}"),
            }
        }
        if let Some(CallError::Failed(failure)) = error {
            let (kind, said, backtrace) = (failure.kind.as_str(), &failure.message, failure.backtrace.join(" < "));
            tracing::warn!(
                module,
                call = function,
                player,
                kind,
                said,
                backtrace,
                "a function failed"
            );
        }
    }
}

impl CallError {
    /// The failure of a function that has made an invalid request to the host.
    pub(super) fn bad_output(message: impl std::fmt::Display) -> Self {
        Self::failed(TrapKind::BadOutput, message)
    }

    pub(super) fn failed(kind: TrapKind, message: impl std::fmt::Display) -> Self {
        Self::Failed(Failure {
            kind,
            message: message.to_string(),
            backtrace: Vec::new(),
            is_system_error: false,
        })
    }

    /// Converts a rejected commit into a call error: a refusal for a failed condition, and a function failure for a malformed commit.
    pub(super) fn of_commit(rejection: &Rejection) -> Self {
        match rejection.is_authors_fault() {
            true => Self::bad_output(format_args!("its commit was refused, {rejection}")),
            false => Self::Refused(rejection.message.clone()),
        }
    }

    /// The error as a player gets it, without anything of the module's code.
    pub fn refusal(self) -> Refusal {
        match self {
            Self::NotFound(refusal) | Self::Invalid(refusal) | Self::Unavailable(refusal) => refusal,
            Self::Refused(reason) => {
                Refusal::new(ErrorCode::FunctionRefused, "the function has refused").with("reason", reason)
            }
            Self::Failed(failure) => {
                let message = "the function has failed, and committed nothing; the node's log says why";
                Refusal::new(ErrorCode::FunctionFailed, message).with("kind", failure.kind.as_str())
            }
        }
    }
}

impl From<StoreError> for CallError {
    fn from(error: StoreError) -> Self {
        Self::Unavailable(unavailable(&error))
    }
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> Self {
        match failure.is_system_error {
            true => Self::Unavailable(Refusal::new(
                ErrorCode::Unavailable,
                "this node has no memory for the call",
            )),
            false => Self::Failed(failure),
        }
    }
}

pub(super) fn busy(message: &str) -> CallError {
    CallError::Unavailable(Refusal::new(ErrorCode::Unavailable, message))
}
