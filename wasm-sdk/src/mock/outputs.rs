//! The messages and requests of a mock match, as a test sees them.

use crate::payload::Payload;
use crate::types::{Seat, To};

/// A message that the match sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// The recipients, as the match named them.
    pub to: To,
    /// The payload.
    pub data: Payload,
    /// The seats that received the message.
    pub heard_by: Vec<Seat>,
}

/// A request that the match made: mail, chat, storage, content or backfill.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are the parameters of the calls of the same name")]
pub enum Request {
    Tell {
        request: u32,
        target: String,
        data: Payload,
    },
    Transfer {
        request: u32,
        seat: Seat,
        target: String,
        ctx: Payload,
    },
    Say {
        channel: String,
        text: String,
    },
    Claim {
        request: u32,
        name: String,
    },
    Release {
        name: String,
    },
    Read {
        request: u32,
        owner: Option<String>,
        collection: String,
        key: String,
    },
    Write {
        request: u32,
        owner: Option<String>,
        collection: String,
        key: String,
        value: Option<Payload>,
        version: Option<String>,
    },
    Scan {
        request: u32,
        owner: Option<String>,
        collection: String,
        prefix: String,
        limit: u32,
    },
    Content {
        request: u32,
        collection: String,
        key: String,
    },
    /// The match asked the matchmaker for more players.
    Backfill {
        seats: u32,
    },
    EndBackfill,
}
