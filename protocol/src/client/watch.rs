//! Audiences and replays in the client protocol.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::matches::PlayerInfo;
use super::payload::Payload;
use crate::{MatchId, Seat};

/// `watch.*`: a running match, [seen without a seat](watching.md).
#[derive(Debug, Clone, PartialEq)]
pub enum WatchRequest {
    /// Returns a match's link, by which it can be watched and replayed, but not joined.
    ///
    /// Answered by `watch.linked`. Refused with `match.not_found`.
    Link {
        /// The match's id, name or room code.
        target: String,
    },
    /// Joins a match's audience, or changes the view. `watch.clip` follows. Send it again on each new connection.
    ///
    /// Answered by `watch.joined`. Refused with `match.not_found`, `match.closed`, `match.refused`, `match.too_many`, `forbidden`,
    /// `rate_limited`, `unavailable`.
    Join {
        /// The match's link, id, name or room code.
        target: String,
        /// The seat whose view to take. Default: the audience's view, or the viewer's own seat if they play in the match.
        seat: Option<Seat>,
        /// The match's password, as in `match.join`. Default: none.
        password: Option<String>,
        /// JSON that is passed to the game's `watch` gate, the function that may refuse a watcher. Default: nothing.
        data: Payload,
    },
    /// Leaves a match's audience.
    ///
    /// Answered by `watch.left`. Refused with `match.not_found`.
    Leave {
        /// The match's link.
        target: String,
    },
}

/// The answers and pushes that a match's watchers receive.
#[derive(Debug, Clone, PartialEq)]
pub enum WatchMessage {
    /// A match's link.
    Linked {
        /// The link.
        link: MatchId,
    },
    /// The session watches the match. Clips after this message are of the new view.
    Joined {
        /// The match's link.
        link: MatchId,
        /// The seat whose view the session gets, or 0 for the audience's view.
        seat: Seat,
        /// The seats whose views the session may choose. Absent if it may choose any.
        seats: Option<Vec<Seat>>,
        /// How far the view is behind the match.
        delay_ms: u64,
    },
    /// What has happened in a watched match since the last clip.
    Clip {
        /// The match's link.
        link: MatchId,
        /// The [cues](watching.md#clips): base64 in JSON, `bin` in MessagePack. There may be none.
        data: Bytes,
        /// The size of the audience, on all nodes.
        watchers: u32,
        /// The time between two clips. Show cues that much later, so that they follow each other evenly.
        every_ms: u64,
    },
    /// The session does not watch the match any more. Pushed when the watcher has become one of its players.
    Left {
        /// The match's link.
        link: MatchId,
    },
}

/// `replay.*`: a match's recording, [as a seat or the audience saw it](watching.md#replays).
#[derive(Debug, Clone, PartialEq)]
pub enum ReplayRequest {
    /// Asks for a match's recording. Ask again for the newer marks and players of a running match.
    ///
    /// Answered by `replay.opened`. Refused with `match.not_found`, `match.closed`, `match.refused`, `forbidden`, `rate_limited`,
    /// `unavailable`.
    Open {
        /// The match's link or id, or its name or room code while it runs.
        target: String,
        /// The match's password, as in `match.join`. Default: none.
        password: Option<String>,
        /// JSON that is passed to the game's `replay` gate, the function that may refuse a viewer. Default: nothing.
        data: Payload,
    },
    /// Reads a part of a recording that this connection has opened. After `match.not_joined`, open it again.
    ///
    /// Answered by `replay.clip`. Refused with `match.not_joined`, `match.not_found`, `match.closed`, `module.not_found`, `forbidden`,
    /// `rate_limited`, `unavailable`.
    Read {
        /// The match's link.
        target: String,
        /// The seat whose view to take. Default: the audience's view, which 0 also means.
        seat: Option<Seat>,
        /// The match time at which the clip begins, with the state after all events of that millisecond. A time outside the recording
        /// counts as its nearest end.
        from: u64,
        /// The match time at which the clip should end.
        until: u64,
        /// The `cursor` of the clip that ended at `from`. The new clip then continues that one, unless the node has forgotten the cursor.
        /// Default: the view begins anew.
        cursor: Option<String>,
    },
}

/// Answers about recordings.
#[derive(Debug, Clone, PartialEq)]
pub enum ReplayMessage {
    /// The recording may be read.
    Opened {
        /// The match's link.
        link: MatchId,
        /// The view to begin with: the viewer's own last seat, or 0 for the audience's.
        seat: Seat,
        /// The players and bots whose views may be taken.
        players: Vec<PlayerInfo>,
        /// The moments that the match has marked, in order.
        marks: Vec<Mark>,
        /// The first match time that can be shown.
        start: u64,
        /// The last match time that can be shown.
        end: u64,
        /// Whether the match still runs, so that `end` grows.
        running: bool,
        /// Whether the recording has a [gap](recordings.md#gaps), or has stopped because it reached a limit.
        partial: bool,
    },
    /// A part of a recording.
    Clip {
        /// The [cues](watching.md#clips): base64 in JSON, `bin` in MessagePack. There may be none.
        data: Bytes,
        /// The match time at which the clip ends, which may be earlier than requested.
        until: u64,
        /// The cursor for the next `replay.read`. It can be used once.
        cursor: String,
        /// The last match time that can be shown, as in `replay.opened`.
        end: u64,
        /// Whether the match still runs, as in `replay.opened`.
        running: bool,
    },
}

/// A moment that a match has marked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The match time.
    pub at: u64,
    /// The text that the match gave the mark.
    pub text: String,
}
