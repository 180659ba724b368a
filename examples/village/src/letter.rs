//! The messages ("letters") that the zones of a world send each other. They travel by `mail`, in order and once. A zone drops letters that
//! it does not recognize, so that two versions can coexist during an upgrade.

use rookery_sdk::Seat;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Letter {
    /// Lists the players in the sending zone. It replaces that zone's previous list.
    Roster { zone: String, people: Vec<String> },
    /// A non-player character moves into the receiving zone.
    Actor { id: String, room: String },
    /// The answer to `Actor`: the character has arrived, so its old zone may release its name.
    Arrived { id: String },
    /// The answer to `Arrived`: the character's name is released, and the new zone may claim it.
    Free { id: String },
    /// A private message from one player to another. `seat` is the sender's seat in the sending zone.
    Tell {
        seat: Seat,
        from: String,
        to: String,
        text: String,
    },
    /// The answer to `Tell`: the message was delivered.
    Heard { seat: Seat, to: String, text: String },
    /// The answer to `Tell`: nobody of that name is here.
    Missed { seat: Seat, to: String },
    /// A player's message to a non-player character, mailed to that character's name.
    Ask {
        seat: Seat,
        id: String,
        from: String,
        text: String,
    },
    /// A non-player character's answer to `Ask`.
    Reply { seat: Seat, name: String, text: String },
}

/// The data that a player carries along when transferred to another zone. If that zone refuses them, they return with the same data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Passage {
    pub(crate) from: Place,
    pub(crate) to: Place,
    pub(crate) carried: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) zone: String,
    pub(crate) room: String,
}
