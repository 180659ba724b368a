//! The closed sets of label values. No label contains an id or text of a user.

pub(super) const MEMBER_STATES: &[&str] = &["joining", "ready", "draining", "leaving", "suspect", "dead"];
pub(super) const STORE_FAULTS: &[&str] = &[
    "unreachable",
    "login",
    "connections",
    "read_only",
    "disk_full",
    "denied",
    "waiting",
    "other",
];
pub(super) const ZONE_STATES: &[&str] = &["running", "moving", "sleeping", "missing"];
pub(super) const DIRECTIONS: &[&str; 2] = &["in", "out"];
pub(super) const PROBES: &[&str] = &["direct", "indirect"];
pub(super) const LOOKUP_ANSWERS: &[&str] = &["hit", "miss"];
pub(super) const ROLES: &[&str] = &["owner", "backup"];

/// Defines a closed set of label values as an enum.
macro_rules! labels {
    ($(#[$doc:meta])* $vis:vis $name:ident { $($variant:ident = $label:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        $vis enum $name {
            $($variant,)*
        }

        impl $name {
            pub(super) const LABELS: &'static [&'static str] = &[$($label),*];

            pub(super) fn label(self) -> &'static str {
                match self {
                    $(Self::$variant => $label,)*
                }
            }
        }
    };
}

labels! {
    /// The rate limit that refused a client.
    pub RateClass {
        Inputs = "inputs", Control = "control", Chat = "chat", Accounts = "accounts",
        Reads = "reads", Searches = "searches", Renames = "renames", Guesses = "guesses",
    }
}
labels! {
    /// What has happened to an account's password, or was tried with it.
    pub PasswordEvent {
        Changed = "changed", Reset = "reset", Removed = "removed", CodeIssued = "code_issued",
        WrongPassword = "wrong_password", WrongCode = "wrong_code",
    }
}
labels! {
    /// The per-player limit that refused a player.
    pub ShareLimit {
        Sessions = "sessions",
        Inputs = "inputs",
        Control = "control",
        Chat = "chat",
        Requests = "requests",
        Time = "time",
        Writes = "writes",
        Calls = "calls",
        Gates = "gates",
    }
}
labels! {
    /// What was delayed because its player exceeded their quota.
    pub SharePause { Request = "request", Socket = "socket", }
}
labels! {
    /// The outcome of checking a player's proof with a sign-in provider.
    pub ProviderOutcome { Accepted = "accepted", Refused = "refused", Unavailable = "unavailable", }
}
labels! {
    /// Where a session was before it resumed here.
    pub ResumedFrom { ThisNode = "this_node", OtherNode = "other_node", }
}
labels! {
    /// Why a match changed its owner while both nodes lived.
    pub MoveReason { Drain = "drain", Rebalance = "rebalance", Operator = "operator", }
}
labels! {
    /// The outcome of a match's upgrade: immediate (`done`, `refused`), or after the match failed under the new version.
    pub UpgradeOutcome { Done = "done", Refused = "refused", Returned = "returned", Stuck = "stuck", }
}
labels! {
    /// The outcome of a commit.
    pub CommitOutcome { Applied = "applied", Repeat = "repeat", Reused = "reused", Stale = "stale", Refused = "refused", }
}
labels! {
    /// The outcome of a call of the gate `join`.
    pub GateOutcome {
        Passed = "passed",
        Refused = "refused",
        Failed = "failed",
    }
}
labels! {
    /// The outcome of a call of a function.
    pub CallOutcome {
        Answered = "answered",
        Refused = "refused",
        Failed = "failed",
        NotFound = "not_found",
        Unavailable = "unavailable",
    }
}
labels! {
    /// The outcome of saving a match's state.
    pub SaveOutcome { Written = "written", Refused = "refused", Failed = "failed", }
}
labels! {
    /// The outcome of one attempt of a job.
    pub JobOutcome { Done = "done", Retried = "retried", Failed = "failed", }
}
labels! {
    /// The outcome of a request to an endpoint. `answered` is any status but a redirect.
    pub EndpointOutcome {
        Answered = "answered",
        Refused = "refused",
        Timeout = "timeout",
        TooLarge = "too_large",
        Unreachable = "unreachable",
        Busy = "busy",
    }
}
labels! {
    /// The outcome of a request to a hook.
    pub HookOutcome { Done = "done", Unverified = "unverified", Invalid = "invalid", Refused = "refused", Failed = "failed", }
}
labels! {
    /// The outcome of compressing a file of a page.
    pub CompressionOutcome { Kept = "kept", Discarded = "discarded", Failed = "failed", }
}
labels! {
    /// The outcome of a public read.
    pub ReadOutcome { Ran = "ran", Cached = "cached", Invalid = "invalid", Refused = "refused", Failed = "failed", }
}
labels! {
    /// Why a match was paused.
    pub PauseReason { TakeOver = "take_over", Move = "move", Backup = "backup", Store = "store", Upgrade = "upgrade", }
}

labels! {
    /// What became of a match whose node stopped.
    pub ParkingOutcome { Parked = "parked", NotParked = "not_parked", Resumed = "resumed", Expired = "expired", }
}

labels! {
    /// How a match fell asleep, or what came of waking it.
    pub SleepOutcome { Saved = "saved", Imaged = "imaged", Woken = "woken", NotWoken = "not_woken", }
}

labels! {
    /// The outcome of a deploy or a rollback through this node.
    pub ReleaseOutcome { Deployed = "deployed", RolledBack = "rolled_back", Unchanged = "unchanged", Refused = "refused", Failed = "failed", }
}

labels! {
    /// The outcome of publishing a module through this node.
    pub Publishing {
        Taken = "taken",
        TooLarge = "too_large",
        Unsigned = "unsigned",
        Invalid = "invalid",
        TooMany = "too_many",
        Failed = "failed",
    }
}
labels! {
    /// Why the operators' listener refused a request.
    pub OpsRefusal { Token = "token", Class = "class", Origin = "origin", Store = "store", }
}
labels! {
    /// How a leaderboard was read.
    pub BoardView { Top = "top", Around = "around", Among = "among", Friends = "friends", Scores = "scores", }
}
labels! {
    /// Why scores were removed from a leaderboard.
    pub ScoreRemoval { Expired = "expired", Operator = "operator", }
}
labels! {
    /// Why a module was compiled.
    pub ModuleWork { Publication = "publication", Ahead = "ahead", Use = "use", }
}
labels! {
    /// Why a published module could not be used here.
    pub ModuleFault { Unsigned = "unsigned", Damaged = "damaged", Invalid = "invalid", Unavailable = "unavailable", }
}
