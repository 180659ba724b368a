//! The session part of the client protocol: opening a session, and resuming one after a reconnect.

use super::payload::{PayloadCodec, PayloadOut};
use crate::{MatchId, Seat};

/// The fields of `session.open`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SessionOpen {
    /// An access token. A valid `resume.token` replaces one that has expired. Default: none.
    pub token: Option<String>,
    /// The previous session, when reconnecting. Default: none.
    pub resume: Option<Resume>,
    /// 1 asks for [synced state](#synced-state) in binary frames. Default: 0, which delivers the state's rows as published values.
    pub state: u64,
    /// The URL that the client connected to. If it is given, the node may offer a direct connection to [the owner of the client's
    /// matches](load-balancers.md#the-direct-way). Default: none.
    pub via: Option<String>,
    /// 1 asks for [datagrams](datagrams.md#the-protocol) beside the socket. Default: 0.
    pub datagrams: u64,
}

/// How to reach the node by WebTransport. Nothing changes on the socket for a client that does not connect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatagramOffer {
    /// The URL to connect to, with `?ticket=` and the ticket appended.
    pub url: String,
    /// The SHA-256 hashes of the certificates that the node may present, in hexadecimal. If the list is empty, a certificate authority has
    /// signed the node's certificate.
    pub hashes: Vec<String>,
    /// A token that ties one WebTransport connection to this socket. It is valid once, for 10 s, and on this node only.
    pub ticket: String,
}

/// The session to resume, and what the client has already received.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Resume {
    /// The `resume_token` of the previous session.
    pub token: String,
    /// The matches that the client was in, by id, each with the highest `seq` without `key` that it has received.
    /// `session.opened` reports them under `matches` and `gone`. Default: none.
    pub matches: Vec<(String, u64)>,
    /// The channels that the client was in, each with the number of the last message that it has received. They are
    /// joined as by `channel.join` with that number as `since`. The answers arrive as pushes without `id`, errors with
    /// `details.channel`. Default: none.
    pub channels: Vec<(String, u64)>,
    /// 1 asks for the last state of a match that has ended meanwhile. It is then reported under `matches`, and what was missed
    /// follows with its end. A session with `state` gets that for matches with synced state in any case. Default: 0.
    pub last: u64,
    /// The matches whose `match.settled` the client still awaits, by id, each with the `receipt` of its `match.ended`. Default: none.
    pub unconfirmed: Vec<(String, u64)>,
}

/// A match in which a resumed session still has its seat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResumedMatch {
    /// The match's id.
    pub target: MatchId,
    /// The player's seat.
    pub seat: Seat,
    /// The client will receive the outputs with a `seq` above this one.
    pub seq: u64,
    /// The number of the seat's last applied input: resend the inputs above it.
    pub n: u64,
    /// How payloads of the match are written.
    pub codec: PayloadCodec,
}

/// A match that the client named in `resume.matches` and that this session has no seat in.
#[derive(Debug, Clone, PartialEq)]
pub struct GoneMatch {
    /// The match, as the client named it.
    pub target: String,
    /// Why the session has no seat. `join_again`: it is unknown whether the player still has a seat, and `match.join` finds out. This is
    /// reported when the match's owner does not answer within a second, for all matches beyond the first 64, and for all when
    /// `resume.token` is no longer valid. `moved`: the player was transferred to the match `to`; join that one. `moving`: the player was
    /// transferred, but the destination was not known within a second; name the match again in another `session.open` shortly. `ended`,
    /// `failed`, `lost`: the match is over.
    pub why: String,
    /// The match's result, as in `match.ended`. Only its players get it.
    pub result: Option<PayloadOut>,
    /// The match that the player was transferred to.
    pub to: Option<MatchId>,
}
