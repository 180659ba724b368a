//! Messages between nodes about matches, over the mesh's channels and requests.
//!
//! Two streams run between a gateway (the node that has the player's socket) and an owner (the node that runs the match), for each match:
//! [`Up`] to the owner, with joins, leaves and inputs, and [`Down`] to the gateway, with outputs. Each [`DownFrame`] names the `seq` before it
//! in its stream, so the gateway detects a loss and asks for what is missing ([`UpBody::Resume`]).
//!
//! Messages are MessagePack maps with the names of fields and variants, some of them shortened: these names are on the wire, and a changed one
//! breaks a rolling upgrade. Fields and variants may be added, and unknown fields are skipped. A message that does not decode is dropped and
//! counted. A field called `target` is a match's id, as on the wire.
//!
//! Invariants: a node that is asked for a match that it does not run answers [`Down::NotHere`], and forwards nothing. A match's id admits
//! its holder, so a match counts as private unless its owner says that it is public ([`MatchHead`]).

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

/// Bytes that are no message of this protocol.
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

/// How deep values may be nested. The protocol's own messages have a tenth of it. An unknown field may hold anything, and skipping one as deep as
/// the library allows by default takes more stack than a thread of an unoptimised build has.
const DEPTH_MAX: usize = 128;

/// Reads a peer message.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, PeerDecodeError> {
    decode_borrowed(bytes)
}

/// As [`decode`], for a message that borrows its texts.
pub fn decode_borrowed<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, PeerDecodeError> {
    let mut deserializer = rmp_serde::Deserializer::from_read_ref(bytes);
    deserializer.set_max_depth(DEPTH_MAX);
    Ok(T::deserialize(&mut deserializer)?)
}

/// From a gateway to the owner of a match. Messages of one gateway to one owner arrive in order. Those in flight when a connection breaks may be
/// lost, and the gateway resends them.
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
    /// An input that came in a frame of synced state. The step that shows it acknowledges it. `seen_ms` is the match time that the client was
    /// showing. It is resent as [`UpBody::Input`].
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
    /// The seat's socket closed. Answered by [`Item::Left`] with `req`; the match keeps the seat for the grace.
    Detach {
        req: u64,
        seat: Seat,
        attachment: u64,
    },
    /// The seats whose players are connected to this gateway, with their attachment numbers. An owner that had taken the gateway for dead attaches
    /// them again, and sends each an [`Output`] with [`Joined`], which has all that it missed.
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
    /// The gateway has watchers.
    Watch(audience::Subscription),
}

/// A player who is connected to a gateway asks for a seat.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// Comes back in [`Item::Refused`].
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
    /// The client was in the match before. The answer has [`Joined::since`] if all that it has missed is still kept.
    ///
    /// [`Joined::since`]: crate::output::Joined::since
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returning: Option<Returning>,
    /// What the module's gate `join` has said.
    pub gate: admission::GateVerdict,
    pub terms: admission::JoinTerms,
}

/// What a client that comes back has of the match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Returning {
    /// The highest `seq` that it has.
    pub seq: u64,
    /// The session that goes on in this one. Its connection gives the seat up without being asked, also if nobody has noticed yet that it is dead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionId>,
    /// The player keeps the seat that they have, and gets no new one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_seat: bool,
}

/// What decides between two connections of one player that want the same seat: when the client asked, and which connection it knows of.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Asked {
    /// How long ago the client asked. A duration and not a time, because nodes' clocks differ.
    #[serde(rename = "t")]
    pub ago_ms: u64,
    /// The attachment number that the owner named in [`Item::Contested`]. The client still wants the seat.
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

/// From the owner of a match to one gateway.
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
    /// The player of this session was transferred here from the match `from`, and their session has not followed: the owner of `from` may be unable
    /// to tell it where they went. Repeated until the session follows, or is not expected any more.
    Arrived {
        target: MatchId,
        epoch: u64,
        from: MatchId,
        session: SessionId,
    },
}

/// Part of the stream of one match to one gateway.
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
    /// The highest `seq` of the stream after it.
    #[serde(rename = "l")]
    pub last: u64,
    /// Sent with the first join of a stream.
    #[serde(rename = "h", default, skip_serializing_if = "Option::is_none")]
    pub head: Option<Arc<MatchHead>>,
    /// The seats that the stream serves, whenever it starts or starts again. Each comes with the `seq` behind which the owner has attached
    /// it again on the gateway's report, or with 0.
    #[serde(rename = "v", default, skip_serializing_if = "Option::is_none")]
    pub served: Option<Box<[(Seat, u64)]>>,
    #[serde(rename = "i")]
    pub items: Vec<Item>,
    /// Why the match is paused. Such a frame has no items and is outside the order of the stream.
    #[serde(rename = "w", default, skip_serializing_if = "Option::is_none")]
    pub waits: Option<String>,
    /// How fast the clients of these seats are to make their paced inputs, in thousandths.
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
    /// Whether strangers may be shown the match's id.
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
        /// The trap's kind.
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
    /// The join `req` would take a new seat in a match with a password. The gateway compares its client's with this hash, and asks again if
    /// it is right.
    AskPassword { req: u64, hash: String },
    /// The match logic has kicked the player of the join `req` within its `join`. No output follows for that seat.
    Dismissed {
        req: u64,
        dismissal: Box<admission::Dismissal>,
    },
    /// Another connection of the player, with the attachment number `held`, has the seat that the join `req` asks for. A gateway whose client still
    /// wants it asks again and names that number; so a join whose socket has closed meanwhile takes nobody's seat. Only sent to gateways whose
    /// joins have [`JoinRequest::asked`]. With `held` 0 it asks again for a join that has waited for the match's start.
    Contested { req: u64, held: u64 },
    /// The answer to [`UpBody::Leave`] and [`UpBody::Detach`].
    Left { req: u64, seat: Seat },
    /// Another connection of the same player took the seat from this one.
    Replaced {
        seat: Seat,
        attachment: u64,
        /// The other connection has resumed this one's session, which is over here.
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
        /// Who sits in the match.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        players: Vec<PlayerInfo>,
    },
    /// The match is over.
    Over(Over),
    /// The next change of the match's synced state, as the crate `rookery-state` encodes it.
    #[serde(rename = "s")]
    Step(Bytes),
    /// The whole synced state, whenever the gateway may have missed a step. It leads its frame.
    Snapshot(Bytes),
    /// The only item of each frame in [`audience::STREAM`].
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
    /// Live matches on the receiver.
    List(ListQuery),
    /// What the receiver contributes to `GET /v1/cluster`.
    Summary,
    /// A match on the receiver, as operators see it.
    View { target: MatchId },
    /// Matches on the receiver as operators see them, above the id `after`.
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
        /// Without a trial on a copy, and without a return if the match fails afterwards.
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
    /// The sessions of a player on the receiver.
    Sessions { player: PlayerId },
    /// End the sessions of a player on the receiver. Answered with those that there were.
    Disconnect { player: PlayerId, reason: String },
    /// A player was banned, unbanned or erased. A node that misses this reads it from the store within seconds.
    Access(players::PlayerAccess),
    /// These sign-ins were revoked. A node that misses this reads it from the store within seconds.
    SignedOut { families: Vec<String> },
    /// These passwords were changed. A node that misses this reads it from the store within seconds.
    PasswordsChanged { changes: Vec<players::PasswordChange> },
    /// These players are out of their groups. Answered when their sessions on the receiver have left the groups' channels.
    OutOfGroups { removed: Vec<(PlayerId, GroupId)> },
    /// Drain: move everything away and leave the cluster within this time.
    Drain { deadline_ms: u64 },
    /// Lines of a `dm:` channel whose players may be connected to the receiver. Answered when the lines are queued for them. May be repeated.
    Lines { channel: String, lines: Vec<ChatLine> },
    /// Which of these zones the receiver runs, and how many players are in each.
    Zones { targets: Vec<MatchId> },
    /// Whether this player has a seat in a match that the receiver runs, or where they were transferred from there.
    Standing { target: MatchId, player: PlayerId },
    /// The seats that these players have in the receiver's matches.
    Seats { players: Vec<PlayerId> },
    /// What a player who has the outputs up to `since` has missed of a match that has lately ended on the receiver.
    LastView {
        target: MatchId,
        player: PlayerId,
        since: u64,
    },
    /// Record a match that the receiver runs, or find the kept recording of one that failed, and keep it ready for [`PeerRequest::RecordPiece`].
    Record { target: MatchId },
    /// One piece of a recording that is ready, counted from 0. The recording is dropped after the last one.
    RecordPiece { ticket: u64, piece: u32 },
    /// Write into the store what the receiver has of a match's whole recording. The answer comes when that is done.
    WriteRecording { target: MatchId },
    /// Which node runs this match. Asked of a node that stores the match's directory entry.
    WhereIs { target: MatchId },
    /// Which match has this name, and which node runs it.
    WhoIs { name: String },
    /// Which modules the receiver has compiled.
    Compiled,
    /// What the receiver knows of a modder. The lines of the log are those after this time; none without it.
    Modder { name: String, after_us: Option<u64> },
    /// How many players are connected to the receiver's matches of each mod.
    ModPlayers,
    /// The sender cannot renew its lease, and asks a witness to vouch for it. `renewal` is the number of its last one.
    Vouch { life: NodeLife, renewal: u64 },
    /// How far the writes of this life of the receiver have got, and if wanted, which primary it reaches now.
    Position {
        of: NodeLife,
        asker: Box<failover::Position>,
        with_primary: bool,
    },
    /// A large operation on the database from a far node of the same version. The answer is a [`PeerAnswer::Piece`].
    Relayed(Bytes),
    /// What the receiver has of matches, backups and sessions.
    Holdings,
    /// Give some of them to other nodes. Answered when that is done, as far as it was possible.
    Shed { orders: Vec<Shed> },
    /// The lines of a match's log that the receiver has not written to the store yet.
    Log { target: MatchId, after_us: u64 },
    /// Sample a match that the receiver runs for so long, and answer then.
    Profile { target: MatchId, for_ms: u64 },
    /// The synced state of a match that the receiver runs.
    State { target: MatchId },
    /// The matches of a module on the receiver that ask for players, in the order of their ids, after this one and then from the start.
    Vacancies { module: String, after: Option<MatchId> },
    /// Reserve seats in a match that the receiver runs. Answered when its backup knows of them.
    Reserve(backfill::Reservation),
    /// The trouble of each module on the receiver.
    Trouble,
    /// Compile the module that these stored chunks make up: a release with it is about to be activated.
    PrepareRelease {
        digest: Digest,
        chunks: Vec<Digest>,
        signature: Option<String>,
    },
    /// The releases have changed. Answered when the receiver serves them.
    LoadReleases,
}

/// The answer to [`PeerRequest::Holdings`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Holdings {
    pub matches: u64,
    pub sessions: u64,
    /// How many of its matches have their backup on each other node.
    pub backups: Vec<(NodeName, u64)>,
    pub zone: Option<String>,
    pub region: Option<String>,
    /// How many of its matches belong in each other region, and may be moved there.
    pub abroad: Vec<(String, u64)>,
    /// Whether it takes more matches and copies.
    pub has_room: bool,
    /// Whether it takes players.
    pub is_ready: bool,
    /// Its `cluster.rebalance`.
    pub rebalances: bool,
}

/// One order of [`PeerRequest::Shed`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shed {
    Matches {
        to: NodeName,
        count: u64,
    },
    /// Matches of the receiver that have their backup on `from` get one on `to`.
    Backups {
        from: NodeName,
        to: NodeName,
        count: u64,
    },
    Sessions {
        to: NodeName,
        count: u64,
    },
    /// Matches that belong in the region of `to`. Only a node that has reported such matches gets this order.
    Abroad {
        to: NodeName,
        count: u64,
    },
}

/// Why a match goes to another node while both live.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveCause {
    Drain,
    Rebalance,
    #[default]
    Operator,
}

/// A match on its way from its owner to the next one: its whole state between two events.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Handover {
    pub target: MatchId,
    /// The epoch under which the sender owns the match. The receiver owns it under the next one.
    pub epoch: u64,
    /// The version of the module that saved it.
    pub saved_by: String,
    /// What the match logic saved.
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
    /// The number of the join request that attached it.
    pub req: u64,
    /// The last `seq` before it was attached.
    pub since: u64,
    /// The last `seq` that a seat gets that was given up: outputs up to there may still have to be sent.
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
    /// Only those that `match.quick` may use: joinable, with room, of this digest.
    pub quick: Option<Digest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joinable: Option<bool>,
}

/// The answer to a [`PeerRequest`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum PeerAnswer {
    Done,
    Holdings(Holdings),
    /// How much of an order to shed was carried out.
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
    /// The recording is ready under this number.
    Recorded {
        ticket: u64,
        bytes: u64,
    },
    Piece(Bytes),
    Log(Vec<insight::LogLine>),
    Profile(insight::MatchProfile),
    /// None for a match without synced state.
    State(Option<insight::HeldState>),
    Vacancies(Vec<backfill::Vacancy>),
    Sessions(Vec<players::PlayerSession>),
    Trouble(Vec<crate::trouble::ModuleTrouble>),
    /// What the receiver does not take from the active release, in sentences for an operator.
    ReleasesLoaded(Vec<String>),
}

/// Whether a player has a seat in a match, as its owner knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    Seated,
    /// The player is being transferred to another match, which has not accepted or refused them yet.
    OnTheWay,
    /// The player was transferred to this match.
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
    #[serde(default)]
    pub incarnation: u64,
}

/// What a node with sessions of a player publishes of that player in the directory.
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
    /// Its matches that should have a backup and have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_backup: Option<u64>,
    /// Its matches whose backup is in another region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups_overseas: Option<u64>,
    /// Its matches that have been over for seconds, and whose ends are not written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_overdue: Option<u64>,
    /// Its zones and `stored` matches that are not being saved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved: Vec<AffectedMatches>,
    /// Its zones and `stored` matches of which images are stored in place of states.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub saved_as_images: Vec<AffectedMatches>,
    /// Its matches whose mail, transfers or leaves have waited for long.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<AffectedMatches>,
    /// Players with a session here.
    #[serde(default)]
    pub players: u64,
    /// The players whom this node counts for the cluster's total. Each player online is counted by exactly one node.
    #[serde(default)]
    pub players_counted: u64,
    #[serde(default)]
    pub version: String,
    /// Why the node is not ready, if it is not.
    #[serde(default)]
    pub why: Option<String>,
    /// What the other nodes together lack to take over its matches, if anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub others_lack: Option<String>,
    /// Matches that it took over and has no room to run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaiting_room: Option<u64>,
    /// The time by the node's wall clock when it answered, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unix_ms: Option<u64>,
}

/// The matches of one module on one node that have something in common.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AffectedMatches {
    pub module: String,
    pub count: u64,
    /// One of them, and its reason.
    pub example: MatchId,
    pub why: String,
}

/// The answer to [`PeerRequest::Zones`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZonesHere {
    /// The zones that the node runs.
    pub zones: Vec<ZoneHere>,
    /// From the leader: the names of zones that it is moving.
    #[serde(default)]
    pub moving: Vec<String>,
    /// From the leader: zones that do not start, and why.
    #[serde(default)]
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
    /// `starting`, `running`, `ended`, `failed` or `lost`.
    pub status: String,
    pub players: u32,
    /// `memory`, `replicated` or `stored`.
    pub durability: String,
    /// Why a zone or a `stored` match is not being saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsaved: Option<String>,
    /// Why images of it are stored in place of its state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved_as_images: Option<String>,
    pub state_hash: Option<String>,
    /// Why it failed, or its outcome as text, when it is over.
    #[serde(default)]
    pub outcome: Option<String>,
    /// The latest failed calls of the match logic, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<MatchFailure>,
    /// The counts that the store may lack. A list of views has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trouble: Vec<crate::trouble::Trouble>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<MatchUsage>,
    /// Why the match is paused, while it is: `store` or `backup`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits: Option<String>,
    /// What keeps it awake, if its module sleeps.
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
    /// How the match returned, or why it could not.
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
    /// The match would still return to the old version if the new one failed.
    Watched,
    Kept,
    /// The new version failed, and the match runs the old one again.
    Returned,
    /// The new version failed, and the match could not return.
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
    /// The trap's kind, as in metrics.
    pub kind: String,
    pub message: String,
    /// Where the match logic was, innermost first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backtrace: Vec<String>,
    /// Which version of the module it was.
    pub digest: Digest,
    /// Whether the match was rolled back to before the call and went on.
    pub undone: bool,
    /// Why it was not, and the match failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why_over: Option<String>,
}

/// What a match uses of its limits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MatchUsage {
    /// Events so far, over all incarnations.
    pub events: u64,
    pub budgets: Vec<Budget>,
}

/// One limit and its use. Budgets whose names begin with `call_` are of single calls: the most that one call has used since the match runs on its
/// node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Budget {
    pub name: String,
    pub used: u64,
    pub limit: u64,
}

impl Budget {
    /// One budget.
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
    /// The version that content has now.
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
    /// New blocks. They hold before anything is read.
    #[serde(default)]
    pub blocked: Vec<(PlayerId, PlayerId)>,
    /// Players who are out of a group. They leave its channel before anything is read.
    #[serde(default)]
    pub removed: Vec<(PlayerId, GroupId)>,
}
