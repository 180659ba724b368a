//! Notifications in the client protocol: messages to one player that are kept until the player connects.

use serde::{Deserialize, Serialize};

use super::json_text::JsonText;

/// `notification.*`: a player's notifications. Only match logic, functions and operators send them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotificationRequest {
    /// Lists the player's notifications.
    ///
    /// Answered by `notification.listed`.
    List {
        /// Only notifications above this number; 0 lists all that are kept. Default: those not yet read.
        after: Option<u64>,
        /// The largest number of notifications. Default: as [social.md](social.md) says.
        limit: Option<u32>,
    },
    /// Marks notifications as read, for all of the player's devices.
    ///
    /// Answered by `notification.marked`.
    Read {
        /// All notifications up to this number are marked as read.
        number: u64,
    },
}

/// Answers and pushes about notifications.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotificationMessage {
    /// One page of notifications.
    Listed { page: NotificationPage },
    /// The notifications are marked as read.
    Marked {
        /// All notifications up to this number are marked as read. It never decreases.
        read: u64,
    },
    /// A new notification. Those not yet read are pushed again after each `session.open`: skip the numbers that you have seen.
    Received { notification: Notification },
}

/// One notification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Notification {
    /// The notification's number among the player's, from 1.
    pub number: u64,
    /// The kind that the sender gave it, such as `gift`.
    pub kind: String,
    /// The JSON that the sender gave it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<JsonText>,
    /// The module that sent it, if one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub module: Option<String>,
    /// When it was sent, in Unix milliseconds.
    pub at: u64,
}

/// One page of notifications.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NotificationPage {
    /// The notifications, in the order of their numbers.
    pub notifications: Vec<Notification>,
    /// All notifications up to this number are marked as read.
    pub read: u64,
    /// The number of the player's newest notification, or 0.
    pub last: u64,
}
