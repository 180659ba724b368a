//! Error codes that clients see. Short, stable, documented; never renamed, never given a new meaning.

use std::fmt;

mod details;

macro_rules! error_codes {
    ($($(#[$doc:meta])* $name:ident = $text:literal,)*) => {
        /// Why a request was refused, as clients see it.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ErrorCode {
            $($(#[$doc])* $name,)*
        }

        impl ErrorCode {
            /// Every code, in the order of the documentation.
            pub const ALL: &'static [ErrorCode] = &[$(ErrorCode::$name),*];

            /// The code on the wire.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(ErrorCode::$name => $text,)*
                }
            }

            /// The code with this text; none for a code that this version does not know.
            pub fn parse(text: &str) -> Option<Self> {
                match text {
                    $($text => Some(ErrorCode::$name),)*
                    _ => None,
                }
            }
        }
    };
}

// Of each code the first paragraph says what it means, and the second what a client should do. docs/reference/protocol.md shows both.
error_codes! {
    /// The frame is malformed, or a field is missing or invalid; `message` has the details. The 20th malformed frame
    /// within a minute closes the socket.
    ///
    /// Fix the request. Retrying it unchanged fails again.
    BadMessage = "bad_message",
    /// No request has this `type`.
    ///
    /// Do not retry. The node may run an older version.
    UnknownType = "unknown_type",
    /// A size limit was exceeded: by a frame (the socket is then closed with 1009), a chat message, a status, or the
    /// number of watched players. `details.max` has the limit, where one applies.
    ///
    /// Send less data.
    TooLarge = "too_large",
    /// The token is missing, expired or revoked, or the name or password is wrong. Every request before `session.open`
    /// also gets this code.
    ///
    /// Refresh the access token or sign in again, then open the session.
    Unauthenticated = "unauthenticated",
    /// The player is not allowed to do this. For example: the module does not allow `match.create` or `match.quick`, a
    /// module's storage is read-only for players, only the party's leader may do it, or a newer connection of the
    /// player has the seat. If one of the game's gates refused, `details.reason` has its explanation.
    ///
    /// Do not retry.
    Forbidden = "forbidden",
    /// The session (for account calls: the IP address) exceeded a rate in `limits.*`, or the player exceeded their quota on the node, whose
    /// configuration key is in `details.setting`. A limited chat message always gets this answer. Limited inputs without `id` may be
    /// dropped without one; `match.resend` then asks again for the numbered ones.
    ///
    /// Wait for `details.retry_ms`, then retry.
    RateLimited = "rate_limited",
    /// The node has not joined its cluster yet, or the cluster refuses it. A database outage does not cause this code.
    ///
    /// Open the session on another node, or retry shortly.
    NotReady = "not_ready",
    /// The node is draining and opens no more sessions. The socket is closed with 1001.
    ///
    /// Open the session on one of `details.nodes`.
    Draining = "draining",
    /// The database or another node cannot be reached. A write may still have been applied. An input that arrives out of order also gets
    /// this code, with the expected number in `details.n`.
    ///
    /// Retry shortly, after `details.retry_ms` if present. For inputs, resend from `details.n`.
    Unavailable = "unavailable",
    /// An internal server error. The node's log has the details.
    ///
    /// Report it to the operator.
    Internal = "internal",
    /// No match has this id or name.
    ///
    /// Look for another match.
    MatchNotFound = "match.not_found",
    /// No seat is free.
    ///
    /// Join another match, or try again later.
    MatchFull = "match.full",
    /// The match accepts no more players, or is over. If it is over, `details.status` is `ended`, `failed` or `lost`.
    /// While its record is kept (`matches.records_for`), its players also get `details.result` as in `match.ended`
    /// (base64 text for `binary` modules, in MessagePack too) or `details.reason` as in `match.failed`.
    ///
    /// Look for another match.
    MatchClosed = "match.closed",
    /// The match logic rejected the player, or rejected the `params` at its start. `details.reason` has its
    /// explanation.
    ///
    /// Show the reason to the player, or change the request.
    MatchRefused = "match.refused",
    /// The session has no seat in the match.
    ///
    /// Join it first.
    MatchNotJoined = "match.not_joined",
    /// The session has joined `limits.matches_per_session` matches, or the player has created
    /// `limits.created_per_player` live matches, or the player already has a seat in another zone of the world, through
    /// any session (`details.zone`, `details.match`).
    ///
    /// Leave a match first, or let the match logic transfer the player to the next zone.
    MatchTooMany = "match.too_many",
    /// The match logic failed on the input or the join, and the call was undone; `details.reason` says how. The input
    /// still counts as applied and is acknowledged. An input that is pending when the match fails permanently also gets
    /// this code.
    ///
    /// Continue with the next input.
    MatchInputFailed = "match.input_failed",
    /// The client cancelled the join with `match.abort` before it reached the match.
    ///
    /// Join again if the seat is still wanted.
    Aborted = "aborted",
    /// No module of this name or version is published.
    ///
    /// Ask for another module.
    ModuleNotFound = "module.not_found",
    /// The module cannot be used, or it failed when the match was created. `details.reason` says why.
    ///
    /// Report it to the module's author.
    ModuleInvalid = "module.invalid",
    /// The module is not signed by a key that the cluster trusts ([signatures](operator-api.md#signatures)).
    /// `details.reason` is `unsigned`, `other_key` or `malformed`.
    ///
    /// Use another module, or retry after it has been signed.
    ModuleUnsigned = "module.unsigned",
    /// Operators only: the limit on modules or on versions of one module (`details.limit`) is reached.
    ///
    /// Remove some first.
    ModuleTooMany = "module.too_many",
    /// Operators only: the version cannot be removed, because live matches run it or it is the module's current
    /// version.
    ///
    /// End the matches, or publish a newer version.
    ModuleInUse = "module.in_use",
    /// The name belongs to a live match (`details.match` is its id), to an account, or to a group.
    ///
    /// Join that match, or choose another name.
    NameTaken = "name.taken",
    /// The queue does not exist, or the player has no such ticket: it was used or cancelled, or it expired and the
    /// player was notified.
    ///
    /// Join a queue again.
    QueueUnknown = "queue.unknown",
    /// The queue has reached its limit of waiting tickets (`details.max_waiting`).
    ///
    /// Try again later.
    QueueFull = "queue.full",
    /// The player (`details.ticket`) or a member of the party (`details.player`) already has a ticket in this queue.
    ///
    /// Keep that ticket, or cancel it with `queue.leave` first.
    QueueAlreadyWaiting = "queue.already_waiting",
    /// No party has this code, the player is not in a party, or the named player is not a member.
    ///
    /// Check the code or the player's id.
    PartyNotFound = "party.not_found",
    /// The party is full, or is larger than a team of the queue (`details.members_max`).
    ///
    /// Use a smaller party.
    PartyFull = "party.full",
    /// The channel's name is malformed, or names a world or player that does not exist.
    ///
    /// Fix the name.
    ChannelInvalid = "channel.invalid",
    /// Only players with a seat in a match, or members of a group, may use its channel.
    ///
    /// Join the match or the group first.
    ChannelForbidden = "channel.forbidden",
    /// The session has joined `limits.channels_per_session` channels.
    ///
    /// Leave a channel first.
    ChannelTooMany = "channel.too_many",
    /// The value does not have the expected version. `details.version` is the current one, or `""` if there is no
    /// value.
    ///
    /// Read the value again, and retry with its version.
    StorageConflict = "storage.conflict",
    /// There is no such value.
    ///
    /// Treat the value as not set.
    StorageNotFound = "storage.not_found",
    /// The value is larger than `limits.storage_value`, or the player already has `limits.storage_values` values.
    ///
    /// Store less, or delete other values.
    StorageTooLarge = "storage.too_large",
    /// A zone of the world is not running; `details.why` has the reason.
    ///
    /// Try again after `details.retry_ms`.
    WorldNotOnline = "world.not_online",
    /// There is no such world, or it has no such zone.
    ///
    /// Call `world.list` for the worlds and zones that exist.
    WorldNotFound = "world.not_found",
    /// Operators only: no node has this name.
    ///
    /// Check the name with `rookery status`.
    NodeNotFound = "node.not_found",
    /// The module has no function of this name that the caller may call.
    ///
    /// Check the name against the module's `functions`.
    FunctionNotFound = "function.not_found",
    /// The function refused the call, and nothing was written. `details.reason` has its explanation.
    ///
    /// Show the reason to the player, or change the request.
    FunctionRefused = "function.refused",
    /// The function threw an error or exceeded a limit, and nothing was written.
    ///
    /// Report it to the module's author.
    FunctionFailed = "function.failed",
    /// The module declares no leaderboard of this name.
    ///
    /// Check the name against the module's `leaderboards`.
    LeaderboardNotFound = "leaderboard.not_found",
    /// No player has this id.
    ///
    /// Check the id.
    PlayerNotFound = "player.not_found",
    /// No group has this id. A group may have been dissolved.
    ///
    /// Look for another group with `group.list`.
    GroupNotFound = "group.not_found",
    /// A limit on friends, invitations, blocks, groups or a group's members is reached.
    ///
    /// Remove some first, or choose another group.
    RelationFull = "relation.full",
    /// Account calls only: the node has no sign-in provider of this name. `details.providers` has the names of those that it has.
    ///
    /// Check the name against the node's configuration.
    ProviderUnknown = "provider.unknown",
    /// Account calls only: nothing was linked or unlinked, and `details.reason` says why.
    ///
    /// Tell the player, who may sign in to the other account instead.
    AccountConflict = "account.conflict",
}

impl ErrorCode {
    /// Returns whether the error is temporary, so that the same request may succeed later. Clients get this as the field `retry`.
    pub fn is_temporary(self) -> bool {
        matches!(
            self,
            Self::RateLimited
                | Self::NotReady
                | Self::Draining
                | Self::Unavailable
                | Self::Internal
                | Self::QueueFull
                | Self::WorldNotOnline
        )
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl serde::Serialize for ErrorCode {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> serde::Deserialize<'de> for ErrorCode {
    /// Deserializes an error code. An unknown code, from a newer version, becomes `internal`.
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <std::borrow::Cow<'de, str>>::deserialize(deserializer)?;
        Ok(Self::parse(&text).unwrap_or(Self::Internal))
    }
}

/// An error to send to a client: a code, a human-readable message, and machine-readable details (a JSON object).
#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Refusal {
    /// The machine-readable error code.
    pub code: ErrorCode,
    /// A human-readable message. It may change from version to version.
    pub message: String,
    /// Machine-readable details. Which keys are present depends on the code.
    #[serde(default, deserialize_with = "details::read")]
    pub details: serde_json::Map<String, serde_json::Value>,
}

impl Refusal {
    /// A refusal without details.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            details: serde_json::Map::new(),
        }
    }

    /// Adds a key and value to the refusal's `details`.
    pub fn with(mut self, key: &str, value: impl Into<serde_json::Value>) -> Self {
        self.details.insert(key.into(), value.into());
        self
    }

    /// Returns the body of an HTTP answer with this refusal. Unlike the form that nodes send each other, it has `retry`.
    pub fn for_clients(&self) -> serde_json::Value {
        let Self { code, message, details } = self;
        serde_json::json!({"code": code, "message": message, "details": details, "retry": code.is_temporary()})
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for Refusal {}
