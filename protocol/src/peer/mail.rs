//! Defines the mail between matches: messages, and players transferred from one match to another. Mail has its own channel between nodes.
//!
//! The sending match numbers its messages with one counter, which increases across all receivers and incarnations. Acknowledgements are
//! cumulative, so both messages and acknowledgements may be lost or sent twice.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::client::Role;
use crate::output::Attachment;
use crate::{MatchId, PlayerId};

/// A message on the mail channel between nodes, which carries mail between matches.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum MailWord {
    Letter(Box<MailMessage>),
    Receipt(Receipt),
    /// The message was not delivered, because this node does not run the match `target`. The sender should look the match up again.
    NotHere {
        target: MatchId,
        sender: MatchId,
        /// The message's number.
        #[serde(default)]
        number: u64,
    },
}

/// A message from one match to another.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MailMessage {
    #[serde(rename = "f")]
    pub from: MatchId,
    #[serde(rename = "t")]
    pub to: MatchId,
    /// The message's sequence number. 0 for lossy mail, which is unordered and not acknowledged.
    #[serde(rename = "n")]
    pub number: u64,
    /// The number of the previous unacknowledged message to the same match, or 0 if there is none. The receiver delivers that message
    /// first.
    #[serde(rename = "a", default)]
    pub after: u64,
    /// The lowest unacknowledged message number to the receiving match. The receiver may drop its deduplication state for lower numbers.
    #[serde(rename = "h", default)]
    pub held: u64,
    #[serde(rename = "b")]
    pub body: MailBody,
    /// The module and world of the sending match, `from`.
    #[serde(rename = "s", default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<MailSender>,
}

/// Describes the match that sends a message. The match's owner fills it in, so neither the match logic nor a client can forge it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailSender {
    /// The name of the sending match's module.
    #[serde(rename = "m")]
    pub module: String,
    /// The sending match's world, if the match is a zone.
    #[serde(rename = "w", default, skip_serializing_if = "Option::is_none")]
    pub world: Option<String>,
}

/// The content of a message between matches.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum MailBody {
    /// Data for the match logic.
    Tell { data: Bytes },
    /// A player who is transferred to the receiving match.
    Player(Box<TransferredPlayer>),
}

/// A player who is transferred from one match to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferredPlayer {
    pub player: PlayerId,
    pub name: String,
    pub role: Role,
    #[serde(default)]
    pub team: Option<u32>,
    /// The player's last connection.
    #[serde(default)]
    pub attachment: Option<Attachment>,
    /// The player had no connection when the transfer began.
    #[serde(default)]
    pub is_away: bool,
    pub ctx: Bytes,
}

/// Acknowledges messages between two matches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The match that received the messages.
    #[serde(rename = "f")]
    pub from: MatchId,
    /// The match that sent the messages, and gets this receipt.
    #[serde(rename = "t")]
    pub to: MatchId,
    /// All messages up to this number have arrived.
    #[serde(rename = "l")]
    pub last: u64,
    /// The numbers of the messages that were refused, including refused player transfers.
    #[serde(rename = "r", default)]
    pub refused: Vec<u64>,
    /// The reasons for refusals, by message number, where a reason was given.
    #[serde(rename = "w", default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<(u64, String)>,
    /// Whether the receiving match is over, so that messages above `last` will not be delivered.
    #[serde(rename = "o", default)]
    pub is_over: bool,
    /// The epoch of the receiving match's owner.
    #[serde(rename = "e")]
    pub epoch: u64,
}
