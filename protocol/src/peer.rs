//! Messages between nodes about matches, over the mesh's channels and requests.
//!
//! Two streams run between a gateway (the node that has the player's socket) and an owner (the node that runs the match), for each match:
//! [`Up`] to the owner, with joins, leaves and inputs, and [`Down`] to the gateway, with outputs. Each [`DownFrame`] names the `seq` before
//! it in its stream, so the gateway detects a loss and asks for what is missing ([`UpBody::Resume`]).
//!
//! Messages are MessagePack maps with the names of fields and variants, some of them shortened: these names are on the wire, and a changed
//! one breaks a rolling upgrade. Fields and variants may be added, and unknown fields are skipped. A message that does not decode is
//! dropped and counted. A field called `target` is a match's id, as on the wire.
//!
//! Invariants: a node that is asked for a match that it does not run answers [`Down::NotHere`], and forwards nothing. Anyone who knows a
//! match's id can join it, so a match counts as private unless its owner says that it is public ([`MatchHead`]).

pub mod admission;
pub mod audience;
pub mod backfill;
mod chat;
pub mod failover;
pub mod insight;
pub mod last_view;
mod mail;
pub mod players;
pub mod replication;
pub mod seats;

use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use self::chat::ChatWord;
pub use self::mail::{MailBody, MailMessage, MailSender, MailWord, Receipt, TransferredPlayer};
use crate::client::{ChatLine, JoinRole, LastCommits, ListedMatch, Payload, PayloadCodec, PlayerInfo, Role};
use crate::error::Refusal;
use crate::output::{Attachment, Output, PublishedValue};
use crate::{Digest, GroupId, MatchId, NodeLife, NodeName, PlayerId, Seat, SessionId};

/// The error for bytes that do not decode as a peer message.
#[derive(Debug, thiserror::Error)]
#[error("peer message does not decode")]
pub struct PeerDecodeError(#[from] rmp_serde::decode::Error);

/// Returns the bytes of a peer message.
pub fn encode<T: Serialize>(message: &T) -> Bytes {
    // Room for an input, or a frame with one output.
    let mut bytes = Vec::with_capacity(256);
    rmp_serde::encode::write_named(&mut bytes, message).expect("peer messages have string keys and known lengths");
    bytes.into()
}

/// The maximum nesting depth of a peer message. The protocol's own messages use a tenth of it. An unknown field may hold anything, and
/// skipping one at the library's default depth limit would overflow the stack in an unoptimised build.
const DEPTH_MAX: usize = 128;

/// Reads a peer message.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, PeerDecodeError> {
    decode_borrowed(bytes)
}

/// Like [`decode`], but for a message type that borrows its strings from `bytes`.
pub fn decode_borrowed<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, PeerDecodeError> {
    let mut deserializer = rmp_serde::Deserializer::from_read_ref(bytes);
    deserializer.set_max_depth(DEPTH_MAX);
    Ok(T::deserialize(&mut deserializer)?)
}

/// A message from a gateway to the owner of a match. Messages of one gateway to one owner arrive in order. Those in flight when a
/// connection breaks may be lost, and the gateway resends them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Up {
    /// The match's id.
    #[serde(rename = "m")]
    pub target: MatchId,
    /// The gateway's number for its stream of this match; a higher one replaces the one before.
    #[serde(rename = "s")]
    pub stream: u64,
    #[serde(rename = "b")]
    pub body: UpBody,
}

/// What a gateway asks of an owner.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum UpBody {
    Join(Box<JoinRequest>),
    /// The player gives up the seat. Answered by [`Item::Left`] with `req`.
    Leave {
        req: u64,
        seat: Seat,
        attachment: u64,
    },
    /// An input of a player. `n` is 0 when the client did not number it; `id` is the client's request number, if it wants an answer.
    Input {
        seat: Seat,
        #[serde(rename = "a")]
        attachment: u64,
        n: u64,
        id: Option<i64>,
        #[serde(rename = "d")]
        data: Bytes,
    },
    /// An input that the client sent in a binary synced-state frame. It is acknowledged by the state update that reflects it. `seen_ms` is
    /// the match time that the client was displaying. A retry is sent as [`UpBody::Input`].
    #[serde(rename = "f")]
    FrameInput {
        #[serde(rename = "s")]
        seat: Seat,
        #[serde(rename = "a")]
        attachment: u64,
        n: u64,
        #[serde(rename = "t")]
        seen_ms: Option<u64>,
        #[serde(rename = "d")]
        data: Bytes,
    },
    /// The seat's socket closed. Answered by [`Item::Left`] with `req`; the match keeps the seat for the grace period.
    Detach {
        req: u64,
        seat: Seat,
        attachment: u64,
    },
    /// Reports the seats whose players are connected to this gateway, with their attachment numbers. An owner that had considered the
    /// gateway dead reattaches the seats, and sends each an [`Output`] with [`Joined`], which has everything that the seat missed.
    ///
    /// [`Joined`]: crate::output::Joined
    Here {
        seats: Vec<(Seat, u64)>,
        /// The player and the session of each seat, in the same order: an owner that was restored from an older state may not know them.
        #[serde(default)]
        players: Vec<(PlayerId, SessionId)>,
    },
    /// The gateway lacks outputs after `last`. The owner sends them again from its ring of recent outputs, or resets the stream.
    Resume {
        last: u64,
    },
    /// The gateway has all outputs up to `last`.
    Confirm {
        last: u64,
    },
    /// Subscribes the gateway to the match's stream for watchers, because it has clients who watch the match.
    Watch(audience::Subscription),
}

/// A player who is connected to a gateway asks for a seat.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// The gateway's number for this request. Answers such as [`Item::Refused`] echo it.
    pub req: u64,
    pub player: PlayerId,
    pub name: String,
    pub role: JoinRole,
    pub ctx: WirePayload,
    pub attachment: Attachment,
    /// The player was transferred to this match: their seat exists already, or will in a moment, and they take no new one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_following: bool,
    /// When the client asked.
    pub asked: Asked,
    /// Set if the client is reconnecting to the match. The answer has [`Joined::since`] if every output that the client missed is still
    /// kept.
    ///
    /// [`Joined::since`]: crate::output::Joined::since
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returning: Option<Returning>,
    /// What the module's gate `join` has said.
    pub gate: admission::GateVerdict,
    pub terms: admission::JoinTerms,
}

/// The resume information in the join request of a client that reconnects to a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Returning {
    /// The highest output `seq` that the client has received.
    pub seq: u64,
    /// The previous session, which the joining one resumes. Its connection loses the seat unasked, even if not yet known to be dead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionId>,
    /// Whether the join may only take back the player's existing seat, and never a new one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_seat: bool,
}

/// The tie-breaker between a player's two connections that want one seat: when the client asked, and which rival connection it knows of.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Asked {
    /// How long ago the client asked. A duration and not a time, because nodes' clocks differ.
    #[serde(rename = "t")]
    pub ago_ms: u64,
    /// The attachment number that the owner reported in [`Item::Contested`]. Sending it confirms that the client still wants to take the
    /// seat from that connection.
    #[serde(rename = "o", default, skip_serializing_if = "Option::is_none")]
    pub over: Option<u64>,
}

/// A client's payload before the module's codec is known.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum WirePayload {
    Absent,
    Json(Bytes),
    Raw(Bytes),
}

impl From<Payload> for WirePayload {
    fn from(payload: Payload) -> Self {
        match payload {
            Payload::Absent => WirePayload::Absent,
            Payload::Json(bytes) => WirePayload::Json(bytes),
            Payload::Raw(bytes) => WirePayload::Raw(bytes),
        }
    }
}

impl From<WirePayload> for Payload {
    fn from(payload: WirePayload) -> Self {
        match payload {
            WirePayload::Absent => Payload::Absent,
            WirePayload::Json(bytes) => Payload::Json(bytes),
            WirePayload::Raw(bytes) => Payload::Raw(bytes),
        }
    }
}

/// A message from the owner of a match to one gateway.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Down {
    Frame(DownFrame),
    /// The sender does not run the match, or no longer: the gateway looks it up again and resends in order. `epoch` is the last under which
    /// the sender ran it, 0 if it never did.
    NotHere {
        target: MatchId,
        stream: u64,
        epoch: u64,
    },
    /// The sender is the match's owner now, under this epoch. Sent to every node after a take-over or a move.
    Here {
        target: MatchId,
        epoch: u64,
        incarnation: u64,
    },
    /// The session's player was transferred to the match `target` from the match `from`, but the session has not joined yet. The owner of
    /// `from` may be unable to tell it the destination. Repeated until the session joins or is no longer expected.
    Arrived {
        target: MatchId,
        epoch: u64,
        from: MatchId,
        session: SessionId,
    },
}

/// One frame of the output stream from a match's owner to one gateway.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DownFrame {
    #[serde(rename = "m")]
    pub target: MatchId,
    #[serde(rename = "s")]
    pub stream: u64,
    #[serde(rename = "e")]
    pub epoch: u64,
    /// The highest `seq` sent in this stream before this frame.
    #[serde(rename = "p")]
    pub prev: u64,
    /// The highest `seq` sent in this stream, including this frame.
    #[serde(rename = "l")]
    pub last: u64,
    /// The match's metadata that the gateway needs to encode outputs. Sent with the first join of a stream.
    #[serde(rename = "h", default, skip_serializing_if = "Option::is_none")]
    pub head: Option<Arc<MatchHead>>,
    /// The seats that the stream serves, sent whenever it starts or restarts. Each has the `seq` after which the owner reattached it
    /// because of the gateway's `UpBody::Here`, or 0.
    #[serde(rename = "v", default, skip_serializing_if = "Option::is_none")]
    pub served: Option<Box<[(Seat, u64)]>>,
    #[serde(rename = "i")]
    pub items: Vec<Item>,
    /// Why the match is paused, if it is. A frame with this field has no items, and is not part of the stream's sequence.
    #[serde(rename = "w", default, skip_serializing_if = "Option::is_none")]
    pub waits: Option<String>,
    /// For each listed seat, the speed at which its client should produce paced inputs, in thousandths of the normal rate.
    #[serde(rename = "r", default, skip_serializing_if = "Vec::is_empty")]
    pub paces: Vec<(Seat, u16)>,
}

/// What a gateway needs to know of a match to encode its outputs for clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MatchHead {
    pub module: String,
    pub codec: PayloadCodec,
    pub tick_hz: u32,
    /// Whether the module has synced state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub synced: bool,
    /// Whether the match is public, so that its id may be shown to players who are not in it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub public: bool,
    /// Whether a seat outlives its player's session.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_seats: bool,
}

/// An output, or the answer to something that the gateway sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Item {
    #[serde(rename = "o")]
    Output(Arc<Output>),
    /// The seat's inputs up to `n` are applied; their effects are in outputs up to `seq`.
    #[serde(rename = "a")]
    Ack { seat: Seat, n: u64, seq: u64 },
    /// An input without a number, whose client wanted an answer, was applied.
    Applied { seat: Seat, id: i64 },
    /// The match logic failed on an input. The input counts as applied and has no effect. `n` is 0 for one without a number; then `id` is the
    /// client's request number, if it wants an answer.
    Failed {
        seat: Seat,
        n: u64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        id: Option<i64>,
        /// The kind of trap that aborted the call, such as `time` or `memory`.
        reason: String,
    },
    /// Input `n` has not arrived: the client resends its inputs from there.
    Resend { seat: Seat, n: u64 },
    /// The join `req` was refused.
    Refused { req: u64, refusal: Refusal },
    /// The player whom the join `req` follows has come back, because their transfer was refused.
    Returned { req: u64, reason: String },
    /// The join `req` would take a new seat. The gateway calls the module's gate `join`, and asks again with its verdict.
    AskGate {
        req: u64,
        gated: Box<admission::GatedMatch>,
    },
    /// The join `req` would take a new seat in a match with a password. The gateway checks its client's password against this hash, and
    /// repeats the join if it is right.
    AskPassword { req: u64, hash: String },
    /// The match logic has kicked the player of the join `req` within its `join`. No output follows for that seat.
    Dismissed {
        req: u64,
        dismissal: Box<admission::Dismissal>,
    },
    /// Another connection of the player, with the attachment number `held`, has the seat that the join `req` asks for. If its client still
    /// wants the seat, the gateway repeats the join with that number. This keeps a join whose socket has since closed from taking anyone's
    /// seat.
    ///
    /// Only sent for joins that have [`JoinRequest::asked`]. A `held` of 0 asks the gateway to repeat a join that was waiting for the match
    /// to start.
    Contested { req: u64, held: u64 },
    /// The answer to [`UpBody::Leave`] and [`UpBody::Detach`].
    Left { req: u64, seat: Seat },
    /// Another connection of the same player took the seat from this one.
    Replaced {
        seat: Seat,
        attachment: u64,
        /// Whether the new connection resumed the replaced connection's session, which therefore ends on this gateway.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_resumed: bool,
    },
    /// The match does not know the seat: it was restored from a state that is older than the seat.
    Gone { seat: Seat, attachment: u64 },
    /// The player of the join `req` was transferred to the match `to`, and has a seat there.
    Moved {
        req: u64,
        to: MatchId,
        owner: NodeLife,
        epoch: u64,
    },
    /// The outputs that the seat lacks are no longer kept. It continues from `seq` and `n` with these published values, and the match logic sends
    /// a full view next.
    Reset {
        seat: Seat,
        seq: u64,
        n: u64,
        values: Vec<PublishedValue>,
        /// The players who currently have a seat in the match.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        players: Vec<PlayerInfo>,
    },
    /// The match is over.
    Over(Over),
    /// The next change of the match's synced state, as the crate `rookery-state` encodes it.
    #[serde(rename = "s")]
    Step(Bytes),
    /// A snapshot of the whole synced state, sent whenever the gateway may have missed an update. It is the first item of its frame.
    Snapshot(Bytes),
    /// A batch of events for the match's watchers. It is the only item of each frame in [`audience::STREAM`].
    #[serde(rename = "w")]
    Audience(audience::Installment),
}

/// How a match ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Over {
    Ended {
        result: Bytes,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        commits: Option<LastCommits>,
    },
    Failed {
        reason: String,
    },
    Lost,
}

/// A request from one node to another. An answer that comes after the sender's deadline is ignored.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum PeerRequest {
    /// Start this match: its row in the database has the status `starting` and names the receiver as owner. Answered when it runs, or cannot.
    Start { target: MatchId },
    /// List the receiver's live matches.
    List(ListQuery),
    /// Get the receiver's summary of itself, for `GET /v1/cluster`.
    Summary,
    /// Get the operators' view of one match on the receiver.
    View { target: MatchId },
    /// List the operators' views of the receiver's matches whose ids are above `after`.
    Views {
        after: Option<MatchId>,
        limit: u32,
        /// Only matches of this module.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        module: Option<String>,
    },
    /// End a match that the receiver runs.
    End { target: MatchId },
    /// Put a match that the receiver runs to sleep. It wakes as if it had slept for `skip_ms` longer.
    Sleep { target: MatchId, skip_ms: u64 },
    /// Wake a sleeping match on the receiver.
    Wake { target: MatchId },
    /// Move a match that the receiver runs to the node `to`.
    Move {
        target: MatchId,
        to: NodeName,
        cause: MoveCause,
    },
    /// Compile this module: a match of it is about to be moved to the receiver.
    Prepare { digest: Digest },
    /// Upgrade a match that the receiver runs to this version of its module. Answered when it runs with it, or cannot.
    Upgrade {
        target: MatchId,
        digest: Digest,
        /// Skips the trial run on a copy of the match, and the rollback if the match fails after the upgrade.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        force: bool,
    },
    /// Give the signal `operator` with this JSON text to a match that the receiver runs. Answered after the call.
    Signal { target: MatchId, data: String },
    /// Take over a match that is moved to the receiver: one piece of its encoded [`Handover`], counted from 0. The last piece is answered when the
    /// receiver owns the match, or will not.
    Take {
        target: MatchId,
        epoch: u64,
        piece: u32,
        pieces: u32,
        bytes: Bytes,
    },
    /// Remove a player from a match that the receiver runs.
    Kick {
        target: MatchId,
        player: PlayerId,
        reason: String,
    },
    /// List a player's sessions on the receiver.
    Sessions { player: PlayerId },
    /// End a player's sessions on the receiver. The answer lists the sessions that were ended.
    Disconnect { player: PlayerId, reason: String },
    /// A player was banned, unbanned or erased. A node that misses this reads it from the database within seconds.
    Access(players::PlayerAccess),
    /// These sign-ins were revoked. A node that misses this reads it from the database within seconds.
    SignedOut { families: Vec<String> },
    /// These passwords were changed. A node that misses this reads it from the database within seconds.
    PasswordsChanged { changes: Vec<players::PasswordChange> },
    /// These players are out of their groups. Answered when their sessions on the receiver have left the groups' channels.
    OutOfGroups { removed: Vec<(PlayerId, GroupId)> },
    /// Drain: move everything away and leave the cluster within this time.
    Drain { deadline_ms: u64 },
    /// Deliver messages of a `dm:` channel whose players may be connected to the receiver. Answered once the messages are queued for them.
    /// The request may be repeated.
    Lines { channel: String, lines: Vec<ChatLine> },
    /// Which of these zones the receiver runs, and how many players are in each.
    Zones { targets: Vec<MatchId> },
    /// Ask whether the player has a seat in a match that the receiver runs, or where they were transferred from it.
    Standing { target: MatchId, player: PlayerId },
    /// The seats that these players have in the receiver's matches.
    Seats { players: Vec<PlayerId> },
    /// Get what a player missed after the output `since`, in a match that recently ended on the receiver.
    LastView {
        target: MatchId,
        player: PlayerId,
        since: u64,
    },
    /// Record a match that the receiver runs, or find the kept recording of one that failed, and keep it ready for [`PeerRequest::RecordPiece`].
    Record { target: MatchId },
    /// Fetch one piece, counted from 0, of a recording that `Record` has prepared. The recording is dropped after the last piece.
    RecordPiece { ticket: u64, piece: u32 },
    /// Write the receiver's buffered part of a match's whole recording to the database. Answered when it is written.
    WriteRecording { target: MatchId },
    /// Which node runs this match. Asked of a node that stores the match's directory entry.
    WhereIs { target: MatchId },
    /// Which match has this name, and which node runs it.
    WhoIs { name: String },
    /// Which modules the receiver has compiled.
    Compiled,
    /// Get the receiver's report on a modder. It includes the log lines after `after_us`, or no lines if that is `None`.
    Modder { name: String, after_us: Option<u64> },
    /// How many players are connected to the receiver's matches of each mod.
    ModPlayers,
    /// The sender cannot renew its lease in the database, and asks the receiver to vouch for it, so that its matches can keep running.
    /// `renewal` is the number of its last lease renewal.
    Vouch { life: NodeLife, renewal: u64 },
    /// Ask how far the receiver's database writes have got in its run `of`, and with `with_primary` which PostgreSQL primary it reaches.
    Position {
        of: NodeLife,
        asker: Box<failover::Position>,
        with_primary: bool,
    },
    /// Run a large database operation for a node of the same version with high database latency. The answer is a [`PeerAnswer::Piece`].
    Relayed(Bytes),
    /// Ask how many matches, backups and sessions the receiver has.
    Holdings,
    /// Hand some of the receiver's matches, backups or sessions to other nodes. Answered when as much as possible is done.
    Shed { orders: Vec<Shed> },
    /// Get the lines of a match's log that the receiver has not written to the database yet.
    Log { target: MatchId, after_us: u64 },
    /// Profile a match that the receiver runs for `for_ms`, then answer with the result.
    Profile { target: MatchId, for_ms: u64 },
    /// The synced state of a match that the receiver runs.
    State { target: MatchId },
    /// List the receiver's matches of a module that want more players (backfill), in id order from after `after`, wrapping around.
    Vacancies { module: String, after: Option<MatchId> },
    /// Reserve seats in a match that the receiver runs. Answered when its backup knows of them.
    Reserve(backfill::Reservation),
    /// Get the error and warning counts of each module on the receiver.
    Trouble,
    /// Compile the module that these stored chunks make up: a game release that contains it is about to be activated.
    PrepareRelease {
        digest: Digest,
        chunks: Vec<Digest>,
        signature: Option<String>,
    },
    /// Reload the game releases, which have changed. Answered when the receiver serves them.
    LoadReleases,
}

/// The answer to [`PeerRequest::Holdings`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Holdings {
    pub matches: u64,
    pub sessions: u64,
    /// For each other node, how many of this node's matches have their backup there.
    pub backups: Vec<(NodeName, u64)>,
    pub zone: Option<String>,
    pub region: Option<String>,
    /// For each other region, how many of this node's matches belong there and may be moved there.
    pub abroad: Vec<(String, u64)>,
    /// Whether the node has capacity for more matches and backup replicas.
    pub has_room: bool,
    /// Whether the node accepts players.
    pub is_ready: bool,
    /// The node's `cluster.rebalance` setting.
    pub rebalances: bool,
}

/// One order of [`PeerRequest::Shed`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shed {
    Matches {
        to: NodeName,
        count: u64,
    },
    /// Move the backups of `count` of the receiver's matches from the node `from` to the node `to`.
    Backups {
        from: NodeName,
        to: NodeName,
        count: u64,
    },
    Sessions {
        to: NodeName,
        count: u64,
    },
    /// Move to `to` up to `count` matches that belong in its region. Only a node that has reported such matches gets this order.
    Abroad {
        to: NodeName,
        count: u64,
    },
}

/// Why a match is moved between two running nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveCause {
    Drain,
    Rebalance,
    #[default]
    Operator,
}

/// A match's complete state between two events, sent from its owner to the next owner when the match moves.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Handover {
    pub target: MatchId,
    /// The epoch under which the sender owns the match. The receiver owns it under the next one.
    pub epoch: u64,
    /// The version of the module that saved `state`.
    pub saved_by: String,
    /// The state that the match logic saved.
    pub state: Bytes,
    /// The host's part of the state (seats, timers, published values, recent outputs), encoded.
    pub part: Bytes,
    pub streams: Vec<HandedStream>,
    #[serde(default)]
    pub cause: MoveCause,
}

/// A gateway's stream, which the next owner continues.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandedStream {
    pub gateway: NodeLife,
    pub number: u64,
    /// The highest `seq` that the gateway has confirmed.
    pub confirmed: u64,
    pub seats: Vec<HandedSeat>,
}

/// A seat in a stream that the next owner continues.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandedSeat {
    pub seat: Seat,
    pub role: Role,
    /// The number of the join request that attached the seat to the stream.
    pub req: u64,
    /// The last output `seq` before the seat was attached to the stream.
    pub since: u64,
    /// If the seat was given up, the last `seq` that it gets. Outputs up to that one may still have to be sent.
    pub left_at: Option<u64>,
    /// The last input of a seat that was given up.
    #[serde(default)]
    pub left_n: u64,
    /// The client was in the match before, and gets what it missed after this `seq` with the answer to its join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resumed_from: Option<u64>,
}

/// Which live matches to list.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub struct ListQuery {
    pub module: Option<String>,
    pub label: Vec<(String, String)>,
    pub after: Option<MatchId>,
    pub limit: u32,
    /// If set, lists only matches that `match.quick` may use: joinable, with a free seat, and running this module digest.
    pub quick: Option<Digest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joinable: Option<bool>,
}

/// The answer to a [`PeerRequest`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum PeerAnswer {
    Done,
    Holdings(Holdings),
    /// The answer to `PeerRequest::Shed`: how many matches, backups and sessions were handed to other nodes.
    Shed {
        matches: u64,
        backups: u64,
        sessions: u64,
    },
    Refused(Refusal),
    /// The receiver does not run the match.
    NotHere,
    Listed(Vec<ListedMatch>),
    Summary(NodeSummary),
    View(Box<MatchView>),
    Views(Vec<MatchView>),
    Zones(Box<ZonesHere>),
    /// The directory entry that this node has; it may be stale.
    Whereabouts(Whereabouts),
    Standing(Standing),
    Seats(seats::SeatSurvey),
    LastView(Box<last_view::LastView>),
    Compiled(Vec<Digest>),
    Modder(Box<crate::mods::ModderReport>),
    ModPlayers(Vec<(String, u32)>),
    Position(Box<failover::Position>),
    /// The answer to `PeerRequest::Record`: the recording is ready to be fetched with `ticket`.
    Recorded {
        ticket: u64,
        bytes: u64,
    },
    Piece(Bytes),
    Log(Vec<insight::LogLine>),
    Profile(insight::MatchProfile),
    /// The match's synced state, or `None` if it has none.
    State(Option<insight::HeldState>),
    Vacancies(Vec<backfill::Vacancy>),
    Sessions(Vec<players::PlayerSession>),
    Trouble(Vec<crate::trouble::ModuleTrouble>),
    /// Answers `PeerRequest::LoadReleases`: operator messages about parts of the active game release that the receiver does not apply.
    ReleasesLoaded(Vec<String>),
}

/// Whether a player has a seat in a match, as its owner knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    Seated,
    /// The player is being transferred to another match, which has not accepted or refused them yet.
    OnTheWay,
    /// The player was transferred to the match with the given id.
    Went(MatchId),
    Unknown,
}

/// Which node runs a match, as the directory knows it. It may be stale: only the database decides who owns a match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Whereabouts {
    pub target: MatchId,
    pub owner: NodeLife,
    pub epoch: u64,
    /// How often the match was restored from a state older than outputs that players had seen.
    pub incarnation: u64,
}

/// A player's presence data, which each node that has sessions of the player publishes in the cluster's directory.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PresenceFact {
    #[serde(rename = "s", default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// When the status was set or cleared, in Unix milliseconds; 0 for never.
    #[serde(rename = "t", default)]
    pub status_at: u64,
    /// The public match that the player joined last and is still in, and since when in Unix milliseconds.
    #[serde(rename = "m", default, skip_serializing_if = "Option::is_none")]
    pub target: Option<MatchId>,
    #[serde(rename = "j", default)]
    pub target_at: u64,
}

/// What a node reports of itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeSummary {
    pub sessions: u64,
    pub matches: u64,
    /// How many of the node's matches should have a backup and have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_backup: Option<u64>,
    /// How many of the node's matches have their backup in another region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups_overseas: Option<u64>,
    /// How many of the node's matches have been over for seconds without their end being written to the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_overdue: Option<u64>,
    /// The node's matches that are not being saved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved: Vec<AffectedMatches>,
    /// The node's matches whose mail, transfers or leaves have been pending for a long time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<AffectedMatches>,
    /// Players with a session here.
    pub players: u64,
    /// The players whom this node counts for the cluster's total. Each player online is counted by exactly one node.
    pub players_counted: u64,
    pub version: String,
    /// Why the node is not ready, if it is not.
    pub why: Option<String>,
    /// The resource, such as memory, that the other nodes together would lack to take over this node's matches, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub others_lack: Option<String>,
    /// How many matches the node has taken over but lacks the capacity to run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaiting_room: Option<u64>,
    /// The time by the node's wall clock when it answered, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unix_ms: Option<u64>,
}

/// The matches of one module on one node that share a problem, such as not being saved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AffectedMatches {
    pub module: String,
    pub count: u64,
    /// One of the affected matches. `why` has the reason for its problem.
    pub example: MatchId,
    pub why: String,
}

/// The answer to [`PeerRequest::Zones`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZonesHere {
    /// The zones that the node runs.
    pub zones: Vec<ZoneHere>,
    /// The names of the zones that the cluster leader is moving. Only the leader fills this in.
    pub moving: Vec<String>,
    /// The zones that fail to start, each with the reason. Only the cluster leader fills this in.
    pub trouble: Vec<(String, String)>,
}

/// A zone that runs on the node that reports it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneHere {
    pub target: MatchId,
    pub players: u32,
}

/// A match as operators see it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MatchView {
    #[serde(rename = "match")]
    pub target: MatchId,
    pub module: String,
    pub digest: Digest,
    pub name: Option<String>,
    pub owner: Option<NodeName>,
    pub backup: Option<NodeName>,
    pub epoch: u64,
    /// The match's status: `starting`, `running`, `ended`, `failed` or `lost`.
    pub status: String,
    pub players: u32,
    /// The match's durability: `memory`, `replicated` or `stored`.
    pub durability: String,
    /// Why the match is not being saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsaved: Option<String>,
    pub state_hash: Option<String>,
    /// Once the match is over: its result as text, or why it failed.
    pub outcome: Option<String>,
    /// The latest failed calls of the match logic, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<MatchFailure>,
    /// The match's error and warning counts that may not be in the database yet. Empty when the view is part of a list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trouble: Vec<crate::trouble::Trouble>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<MatchUsage>,
    /// Why the match is paused, while it is: `store` or `backup`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits: Option<String>,
    /// What keeps the match from sleeping, if its module supports sleep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awake: Option<String>,
    /// The version in the module's manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<LastUpgrade>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub label: Vec<(String, String)>,
}

/// What became of the last upgrade of a match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LastUpgrade {
    pub from: Digest,
    pub to: Digest,
    /// The match time of the upgrade.
    pub at_ms: u64,
    pub state: UpgradeState,
    /// How the match was rolled back to the old version, or why it could not be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The first warnings that the new version logged while it loaded the match, such as that fields keep old data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Whether a match has kept the version that it was upgraded to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum UpgradeState {
    /// The upgrade is still being monitored: the match is rolled back if the new version fails.
    Watched,
    Kept,
    /// The new version failed, and the match runs the old one again.
    Returned,
    /// The new version failed, and the match could not be rolled back to the old one.
    Stuck,
}

/// A failed call of the match logic, for its author.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MatchFailure {
    /// The number of the event, and its match time.
    pub event: u64,
    pub at_ms: u64,
    /// The export that was called, and the beginning of its input.
    pub call: String,
    pub input: String,
    /// The kind of trap that aborted the call, as labelled in metrics.
    pub kind: String,
    pub message: String,
    /// The match logic's stack frames, innermost first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backtrace: Vec<String>,
    /// The digest of the module version that failed.
    pub digest: Digest,
    /// Whether the match was rolled back to before the call and went on.
    pub undone: bool,
    /// Why the call could not be undone, so that the match failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why_over: Option<String>,
}

/// A match's resource usage, compared with its limits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MatchUsage {
    /// The number of events that the match has processed, including those before any restore.
    pub events: u64,
    pub budgets: Vec<Budget>,
}

/// One resource limit and its usage. For names that begin with `call_`, the limit applies to a single call, and `used` is the most that one
/// call has used since the match has been on its current node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Budget {
    pub name: String,
    pub used: u64,
    pub limit: u64,
}

impl Budget {
    /// Creates a budget entry from its name, usage and limit.
    pub fn new(name: &str, used: u64, limit: u64) -> Self {
        Self {
            name: name.to_owned(),
            used,
            limit,
        }
    }
}

/// Sent to all nodes after a write of shared content, so that they read what is new. A node that misses it finds out when it next compares
/// versions with the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContentNews {
    /// The current version of the shared content.
    pub version: u64,
}

/// Something about these players (their tickets or parties) changed in the database: the nodes that have their sessions should read it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlayersNews {
    pub players: Vec<PlayerId>,
}

/// The inboxes of these players changed in the database: the nodes that have their sessions should read them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SocialNews {
    pub players: Vec<PlayerId>,
    /// New blocks between players. The receiver enforces them at once, before it reads the database.
    pub blocked: Vec<(PlayerId, PlayerId)>,
    /// Players who are no longer in a group. The receiver removes them from its chat channel at once, before it reads the database.
    pub removed: Vec<(PlayerId, GroupId)>,
}
