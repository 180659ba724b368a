//! The requests and answers of the routes of players. Times are Unix milliseconds.

use rookery_protocol::client::JsonText;
use rookery_protocol::{MatchId, PlayerId, SessionId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A page of players.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct PlayerPage {
    pub players: Vec<PlayerSummary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// A player, with the sanctions that are in force.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerSummary {
    pub player: PlayerId,
    pub name: String,
    pub created_at: u64,
    /// When the player last had a session. During a session it may be up to an hour old.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_at: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ban: Option<SanctionView>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mute: Option<SanctionView>,
}

/// A ban or a mute.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SanctionView {
    pub reason: String,
    /// When the sanction ends. Null if it has no end.
    pub until: Option<u64>,
    /// The operator who imposed the sanction.
    pub author: String,
    pub at: u64,
}

/// A player's account, sessions and live matches.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerView {
    #[serde(flatten)]
    pub summary: PlayerSummary,
    /// Whether the player is a guest, with neither a password nor a provider.
    pub guest: bool,
    pub credentials: Vec<CredentialView>,
    /// The player's latest 100 sign-ins.
    pub sign_ins: Vec<SignInView>,
    /// The history of the player's password, the newest first: the last 20 events of each kind.
    pub password_events: Vec<PasswordEventView>,
    pub sessions: Vec<SessionView>,
    /// The live matches in which the player has or had a seat, except zones that they have left.
    pub matches: Vec<LiveMatchView>,
    /// The player's zone in each world that they are in.
    pub places: Vec<PlaceView>,
    /// The nodes that did not answer. Sessions on them are missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

/// The zone that holds a player: they have a seat in it, or are still leaving it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlaceView {
    pub world: String,
    /// The zone's name within the world.
    pub zone: String,
    #[serde(rename = "match")]
    pub id: MatchId,
}

/// A way to sign in, without its secret.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CredentialView {
    /// `device`, `password` or `external`.
    pub kind: String,
    /// The provider, or the external issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// The player's id at the provider, or their registered name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    pub created_at: u64,
}

/// A sign-in, which lasts as long as its refresh token.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SignInView {
    pub created_at: u64,
    pub refreshed_at: u64,
    pub expires_at: u64,
}

/// A change of a player's password, or the issue of a reset code.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PasswordEventView {
    /// `changed`, `reset`, `removed` or `code_issued`.
    pub event: String,
    pub at: u64,
    /// Who has issued the code: `operator:` or `module:`, and the name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// When the issued code expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<u64>,
}

/// A code with which a player sets a new password, once. It is shown only here.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct IssuedCode {
    pub player: PlayerId,
    pub code: String,
    pub expires_at: u64,
}

/// A session that has a socket.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SessionView {
    pub session: SessionId,
    pub node: String,
    pub opened_at: u64,
    /// The matches in which it has a seat.
    pub matches: Vec<MatchId>,
}

/// A live match of a player.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct LiveMatchView {
    #[serde(rename = "match")]
    pub id: MatchId,
    pub module: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    pub owner: String,
    pub created_at: u64,
}

/// A ban or a mute to be imposed. It replaces the one in force.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SanctionRequest {
    /// The reason, which is shown to the player.
    #[schemars(length(min = 1, max = 500))]
    pub reason: String,
    /// When the sanction ends. Without it the sanction has no end.
    #[serde(default)]
    pub until: Option<Moment>,
}

/// A time in Unix milliseconds, or as an RFC 3339 text.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "until: Unix milliseconds, or a text such as 2030-01-31T12:00:00Z"
)]
pub enum Moment {
    UnixMs(u64),
    Text(String),
}

/// A ban or a mute that is in force now.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Imposed {
    pub player: PlayerId,
    #[serde(flatten)]
    pub sanction: SanctionView,
    /// The nodes that have not confirmed the sanction. Sessions there go on until those nodes read it in the database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

/// An order to end a player's sessions.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DisconnectRequest {
    /// The reason, which is shown to the player.
    #[serde(default)]
    #[schemars(length(min = 1, max = 500))]
    pub reason: Option<String>,
}

/// How many sessions were ended.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Disconnected {
    pub sessions: u64,
    /// The nodes that did not answer. Sessions on them may go on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

/// The progress of an erasure.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Erased {
    pub player: PlayerId,
    /// Whether the erasure is complete. If not, the nodes continue it by themselves; repeat the request to wait for the end.
    pub done: bool,
    /// The rows that this request has deleted or emptied, besides those of the account.
    pub removed: u64,
    /// The nodes that have not confirmed the erasure. Sessions there go on until those nodes read it in the database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

/// A page of a player's values.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerValues {
    pub values: Vec<PlayerValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// A stored value.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerValue {
    /// The namespace of the module that stores the value; empty for the player's own values.
    pub module: String,
    pub collection: String,
    pub key: String,
    pub version: String,
    pub updated_at: u64,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub value: Option<JsonText>,
    /// The value in base64, in place of `value` if it is not JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_base64: Option<String>,
}

/// A value to be stored for a player.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PutPlayerValue {
    /// A module or its namespace; empty for the player's own values.
    #[serde(default)]
    pub module: String,
    pub collection: String,
    pub key: String,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub value: Option<JsonText>,
    /// A module's binary value in base64, in place of `value`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_base64: Option<String>,
    /// The version that the value must have; empty if it must be absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// The version of a value that was stored.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerValueStored {
    pub version: String,
    /// A warning for each zone that holds the player and so may overwrite the value.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The answer to the deletion of a value.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerValueDeleted {
    /// A warning for each zone that holds the player and so may write the value again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A page of a player's counters.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerCounters {
    pub counters: Vec<PlayerCounter>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// A counter of a player.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerCounter {
    pub namespace: String,
    pub name: String,
    pub value: i64,
}

/// A page of a player's scores.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerScores {
    pub scores: Vec<PlayerScore>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// A score of a player.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerScore {
    pub namespace: String,
    pub board: String,
    /// When the period begins; 0 on a board without periods.
    pub period: i64,
    pub bucket: String,
    pub score: i64,
    pub at: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<JsonText>,
}

/// A page of the chat lines that a player has written, the newest first.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerLines {
    pub lines: Vec<PlayerLine>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// A line that a player has written.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PlayerLine {
    /// The chat channel. A direct conversation is `dm:` and the ids of both players, with a colon between them.
    pub channel: String,
    /// The line's number in its channel.
    pub message: u64,
    pub text: String,
    pub at: u64,
}

/// Lines of one channel, the oldest first.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ChannelLines {
    pub lines: Vec<ChannelLine>,
}

/// A line of a channel.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ChannelLine {
    pub message: u64,
    pub from: String,
    /// The sender's present name, if that is a player.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    pub text: String,
    pub at: u64,
}

/// Deserializes an optional field so that an explicit JSON `null` counts as a value, not as absent.
fn present<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<JsonText>, D::Error> {
    JsonText::deserialize(from).map(Some)
}
