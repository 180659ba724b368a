//! Notifications: their limits, and the operation `notify`.

use rookery_protocol::PlayerId;
use rookery_protocol::client::JsonText;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::op::{self, ReadPlayer, Rejection, check_text};

/// The maximum sizes of a notification's kind and of its data, in bytes.
const KIND_BYTES_MAX: usize = 64;
const DATA_BYTES_MAX: usize = 4 << 10;

/// A notification that is to be sent, and is within the limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Notify {
    pub player: PlayerId,
    pub kind: String,
    pub data: Option<JsonText>,
}

impl Notify {
    /// Creates a notification for `player`, checking the size limits.
    ///
    /// # Errors
    /// `invalid`: the kind or the data is too large.
    pub fn new(player: PlayerId, kind: String, data: Option<JsonText>) -> Result<Self, Rejection> {
        check_text("a notification's kind", &kind, 1..=KIND_BYTES_MAX)?;
        let bytes = data.as_ref().map_or(0, |data| data.as_str().len());
        if bytes > DATA_BYTES_MAX {
            let message = format!("a notification's data is at most {DATA_BYTES_MAX} bytes of JSON, not {bytes}");
            return Err(Rejection::invalid(message));
        }
        Ok(Self { player, kind, data })
    }
}

/// A notification to be written.
#[derive(Debug, Clone)]
pub struct NewNotification {
    pub notify: Notify,
    pub module: Option<String>,
    /// How many of the player's newest notifications are kept.
    pub keep: u32,
    /// The player whose function call sent the notification, if that is not the recipient.
    pub author: Option<PlayerId>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NotifyOp {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    player: String,
    kind: String,
    data: Option<JsonText>,
}

pub(crate) fn read_notify(json: &str, players: ReadPlayer) -> Result<Notify, Rejection> {
    let NotifyOp { player, kind, data, .. } = op::read(json)?;
    Notify::new(players("player", &player)?, kind, data)
}
