//! Messages between matches, and players who are transferred from one match to another. They have a channel of their own.
//!
//! The sending match numbers its messages; the numbers rise over all its receivers and incarnations. An acknowledgement is cumulative, so both
//! may be lost with a connection or sent twice.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::client::Role;
use crate::output::Attachment;
use crate::{MatchId, PlayerId};

/// What nodes send each other on the channel of mail.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum MailWord {
    Letter(Box<MailMessage>),
    Receipt(Receipt),
    /// The node does not run the match `target`, which has not got the message: look it up again.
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
    /// 0 for mail that may be lost, which has no order and gets no receipt.
    #[serde(rename = "n")]
    pub number: u64,
    /// The number of the last message before this one to the same match that is not acknowledged; 0 if there is none. The receiver delivers that one
    /// first.
    #[serde(rename = "a", default)]
    pub after: u64,
    /// The lowest number to this match that is not acknowledged. The receiver may forget which messages below it were delivered.
    #[serde(rename = "h", default)]
    pub held: u64,
    #[serde(rename = "b")]
    pub body: MailBody,
    /// What kind of match `from` is.
    #[serde(rename = "s", default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<MailSender>,
}

/// The match that sends a message, as its owner states it. Neither the match logic nor a client has a say in it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailSender {
    /// The name of its module.
    #[serde(rename = "m")]
    pub module: String,
    /// Its world, if it is a zone.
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
    /// The match that sent them, and gets this.
    #[serde(rename = "t")]
    pub to: MatchId,
    /// All messages up to this number have arrived.
    #[serde(rename = "l")]
    pub last: u64,
    /// The numbers of those that were refused, or whose player was.
    #[serde(rename = "r", default)]
    pub refused: Vec<u64>,
    /// Why, for those that have a reason.
    #[serde(rename = "w", default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<(u64, String)>,
    /// The match is over: messages above `last` will not be delivered.
    #[serde(rename = "o", default)]
    pub is_over: bool,
    /// The epoch of the receiving match's owner.
    #[serde(rename = "e")]
    pub epoch: u64,
}
