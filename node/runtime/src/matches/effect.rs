//! Effects: a match's requests to the outside, as data. An effect stays in the outbox of `HostPart` until an event
//! of the match settles it. Whoever performs it uses the id to do so only once.

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::TransferredPlayer;
use rookery_protocol::{PlayerId, Seat};
use serde::{Deserialize, Serialize};

/// Identifies an effect permanently, together with the match's id. Ids sort in the order in which the effects were made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EffectId {
    pub incarnation: u32,
    /// The number of the event that made the effect ([`Record::no`](super::event::Record::no)).
    pub event: u64,
    /// The effect's position among the effects of its event, from 0.
    pub index: u32,
}

/// One request of the guest. A request with a number is answered by an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    Tell {
        request: u32,
        target: String,
        data: Bytes,
    },
    /// Transfers a player to another match. The player has already left this one, so the fields hold all that is needed to seat them in the
    /// other match, or here again.
    Transfer {
        request: u32,
        seat: Seat,
        player: PlayerId,
        name: String,
        role: Role,
        #[serde(default)]
        team: Option<u32>,
        /// The seat's last connection.
        #[serde(default)]
        attachment: Option<Attachment>,
        #[serde(default)]
        is_away: bool,
        target: String,
        ctx: Bytes,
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
    StorageRead {
        request: u32,
        owner: Option<String>,
        collection: String,
        key: String,
    },
    StorageWrite {
        request: u32,
        owner: Option<String>,
        collection: String,
        key: String,
        value: Option<Bytes>,
        version: Option<String>,
    },
    StorageScan {
        request: u32,
        owner: Option<String>,
        collection: String,
        prefix: String,
        limit: u32,
    },
    ContentRead {
        request: u32,
        collection: String,
        key: String,
    },
    /// A request of `backend.wit`. Only the node that performs it reads the JSON.
    Backend {
        request: u32,
        json: String,
        /// The Unix time of the event that made the request.
        at_ms: u64,
    },
}

/// Request numbers from this one up are for requests that a script awaits. Their promises are not part of what `save` returns.
pub const FIRST_AWAITED: u32 = 1 << 31;

/// The fields of a backend request's JSON that the match's owner inspects.
#[derive(Deserialize)]
struct BackendRequest {
    op: String,
    #[serde(default)]
    ops: Vec<BackendRequest>,
}

/// The prefix of a mail's target that marks the mail as lossy, so that it may be dropped. No name begins with U+0000.
const LOSSY: &str = "\0~";

impl Effect {
    /// The number under which the guest expects an answer; none for effects without an answer.
    pub fn request(&self) -> Option<u32> {
        match self {
            Self::Tell { request, .. }
            | Self::Transfer { request, .. }
            | Self::Claim { request, .. }
            | Self::StorageRead { request, .. }
            | Self::StorageWrite { request, .. }
            | Self::StorageScan { request, .. }
            | Self::ContentRead { request, .. }
            | Self::Backend { request, .. } => Some(*request),
            Self::Say { .. } | Self::Release { .. } => None,
        }
    }

    /// Whether a script awaits this effect's answer. Another version of the script could not receive that answer.
    pub fn is_awaited(&self) -> bool {
        !self.is_mail() && self.request().is_some_and(|request| request >= FIRST_AWAITED)
    }

    /// Whether this effect is mail: a message or a player for another match.
    pub fn is_mail(&self) -> bool {
        matches!(self, Self::Tell { .. } | Self::Transfer { .. })
    }

    /// The target of a mail: a match id or a name.
    pub fn mail_target(&self) -> Option<&str> {
        match self {
            Self::Tell { target, .. } | Self::Transfer { target, .. } => Some(target),
            Self::Say { .. }
            | Self::Claim { .. }
            | Self::Release { .. }
            | Self::StorageRead { .. }
            | Self::StorageWrite { .. }
            | Self::StorageScan { .. }
            | Self::ContentRead { .. }
            | Self::Backend { .. } => None,
        }
    }

    fn backend_request(&self) -> Option<BackendRequest> {
        match self {
            Self::Backend { json, .. } => serde_json::from_str(json).ok(),
            _ => None,
        }
    }

    pub(crate) fn is_http(&self) -> bool {
        self.backend_request().is_some_and(|request| request.op == "http")
    }

    /// Whether this effect is a commit, or the write or deletion of a stored value.
    pub(crate) fn is_write(&self) -> bool {
        matches!(self, Self::StorageWrite { .. }) || self.backend_request().is_some_and(|it| it.op == "commit")
    }

    /// Whether this effect is of use although nobody gets its answer.
    pub(crate) fn outlives_match(&self) -> bool {
        matches!(self, Self::Tell { .. } | Self::Say { .. } | Self::Release { .. }) || self.is_write()
    }

    /// Whether this effect writes a stored value, directly or as part of a commit.
    pub(crate) fn writes_value(&self) -> bool {
        let has_put = |request: BackendRequest| request.ops.iter().any(|op| op.op == "put");
        matches!(self, Self::StorageWrite { .. }) || self.backend_request().is_some_and(has_put)
    }

    /// The target and the data of mail that may be lost.
    pub fn as_lossy(&self) -> Option<(&str, &Bytes)> {
        match self {
            Self::Tell { target, data, .. } => Some((target.strip_prefix(LOSSY)?, data)),
            _ => None,
        }
    }

    /// The player who is being transferred, if it is a transfer.
    pub fn traveller(&self) -> Option<TransferredPlayer> {
        match self {
            Self::Transfer {
                player,
                name,
                role,
                team,
                attachment,
                is_away,
                ctx,
                ..
            } => Some(TransferredPlayer {
                player: *player,
                name: name.clone(),
                role: *role,
                team: *team,
                attachment: attachment.clone(),
                is_away: *is_away,
                ctx: ctx.clone(),
            }),
            Self::Tell { .. }
            | Self::Say { .. }
            | Self::Claim { .. }
            | Self::Release { .. }
            | Self::StorageRead { .. }
            | Self::StorageWrite { .. }
            | Self::StorageScan { .. }
            | Self::ContentRead { .. }
            | Self::Backend { .. } => None,
        }
    }

    /// The size of this effect's payload.
    pub fn bytes(&self) -> usize {
        let opt = |text: &Option<String>| text.as_ref().map_or(0, String::len);
        match self {
            Self::Tell { target, data, .. } => target.len() + data.len(),
            Self::Transfer { target, ctx, .. } => target.len() + ctx.len(),
            Self::Say { channel, text } => channel.len() + text.len(),
            Self::Claim { name, .. } | Self::Release { name } => name.len(),
            Self::StorageRead {
                owner, collection, key, ..
            } => opt(owner) + collection.len() + key.len(),
            Self::StorageWrite {
                owner,
                collection,
                key,
                value,
                version,
                ..
            } => {
                let value = value.as_ref().map_or(0, Bytes::len);
                opt(owner) + collection.len() + key.len() + value + opt(version)
            }
            Self::StorageScan {
                owner,
                collection,
                prefix,
                ..
            } => opt(owner) + collection.len() + prefix.len(),
            Self::ContentRead { collection, key, .. } => collection.len() + key.len(),
            Self::Backend { json, .. } => json.len(),
        }
    }
}
