//! Chat's part of the client protocol.

use std::sync::Arc;

/// `channel.*`: a client's chat requests. All refusals name the channel in `details.channel`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChannelRequest {
    /// Joins a channel. After the answer, every message above its `last` arrives as `channel.message`, once and in
    /// order, including the session's own.
    ///
    /// Answered by `channel.joined`. Refused with `channel.invalid`, `channel.forbidden`, `channel.too_many`.
    Join {
        /// `room:<name>` (1 to 64 characters) is open to everyone. `match:<id>` is for sessions with a seat in that
        /// match; they leave it when the seat is freed. `world:<name>` is open to everyone, for a configured world.
        /// `dm:<player>` is a direct conversation, which each side names by the other's id; it needs no join, because
        /// all sessions of both players receive it. `group:<id>` is for the members of a group.
        channel: String,
        /// The number of the last message that the client has. Stored messages above it are delivered first: the newest 500, up to
        /// 256 KiB. A number above `last` counts as `last`. In a `dm:`, missed messages arrive before later ones and
        /// are not repeated; a refused join does not interrupt delivery. Default: no old messages.
        since: Option<u64>,
    },
    /// Sends a chat message. It needs no join. If the answer is `unavailable`, the message may still have been stored.
    ///
    /// Answered by `channel.sent`. Refused with `channel.invalid`, `channel.forbidden`, `too_large`, `rate_limited`.
    Send {
        /// The channel's name, as in `channel.join`.
        channel: String,
        /// The text: not blank, at most `chat.text_max` bytes, without control characters other than tab and line end.
        text: String,
    },
    /// Reads a channel's history. Messages are kept for `chat.keep`, up to `chat.keep_lines` in a channel.
    ///
    /// Answered by `channel.messages`. Refused with `channel.invalid`, `channel.forbidden`.
    History {
        /// The channel's name, as in `channel.join`.
        channel: String,
        /// Only messages below this number. Default: the newest.
        before: Option<u64>,
        /// The page size: at most 200 messages and 256 KiB. Only an empty page marks the end. Default: 50.
        limit: Option<u32>,
    },
    /// Leaves a channel. Leaving twice is no error.
    ///
    /// Answered by `channel.left`. Refused with `channel.invalid`.
    Leave {
        /// The channel's name, as in `channel.join`.
        channel: String,
    },
}

/// The chat answers and pushes that a client receives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChannelMessage {
    /// The session is in the channel.
    Joined {
        /// The channel, as the client named it.
        channel: String,
        /// The number of the channel's last message.
        last: u64,
        /// The players who are in the channel on any node, at most 1,000. For a `dm:`, its two players.
        members: Vec<String>,
        /// `true` when more messages were missed than are delivered.
        truncated: bool,
    },
    /// The message is stored.
    Sent {
        /// The channel, as the client named it.
        channel: String,
        /// The message's number.
        message: u64,
        /// When it was written, in Unix milliseconds.
        at: u64,
    },
    /// A page of a channel's history.
    History {
        /// The channel, as the client named it.
        channel: String,
        /// The messages, in the order of their numbers.
        messages: Vec<ChatLine>,
    },
    /// The session is not in the channel.
    Left {
        /// The channel, as the client named it.
        channel: String,
    },
    /// A message in a channel that the session has joined. It is sent after it is stored.
    Line {
        /// The channel, as this player names it.
        channel: String,
        line: ChatLine,
    },
    /// Players joined or left the channel. Sent for channels of up to 200 members, in batches of 100 ms. Members listed
    /// in `channel.joined` are not reported again.
    Members {
        /// The channel, as this player names it.
        channel: String,
        /// The players who joined.
        joined: Vec<String>,
        /// The players who left.
        left: Vec<String>,
    },
}

/// One chat message.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ChatLine {
    /// The message's number in the channel, from 1 without gaps.
    #[serde(rename = "n")]
    pub message: u64,
    /// The sender: a player's id, or `match:<id>` for a match. Outside of its own channel a private match is `match:private`.
    #[serde(rename = "f")]
    pub from: Arc<str>,
    /// The text.
    #[serde(rename = "t")]
    pub text: Arc<str>,
    /// When it was written, in Unix milliseconds by the database's clock.
    #[serde(rename = "a")]
    pub at: u64,
}
