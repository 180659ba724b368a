//! The stored form of a parked match. Later releases read it, so it follows the same compatibility rules as messages between nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use rookery_executor::executor::{Origin, Restored, SuspendedMatch, SuspendedRoom};
use rookery_executor::room::{RebuildError, Rebuilt, Resumption};
use rookery_protocol::NodeLife;
use rookery_protocol::peer::replication::Snapshot;
use rookery_protocol::peer::{self, HandedStream, UpBody};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::{Image, Module};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ParkedMatch {
    pub(super) room: ParkedRoom,
    pub(super) inputs: Vec<UpBody>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ParkedRoom {
    Snapshot(Snapshot),
    Saved {
        by: String,
        state: Bytes,
        part: Bytes,
        streams: Vec<HandedStream>,
    },
}

/// The size of a match before compression.
pub(super) fn bytes_of(suspended: &SuspendedMatch) -> u64 {
    match &suspended.room {
        SuspendedRoom::Captured(room) => room.bytes() as u64,
        SuspendedRoom::Saved(_, room) => (room.state.len() + room.part.len()) as u64,
    }
}

/// Encodes a match as a [`ParkedMatch`]. This takes milliseconds.
pub(super) fn encode(SuspendedMatch { room, inputs, .. }: SuspendedMatch) -> Bytes {
    let room = match room {
        SuspendedRoom::Captured(room) => ParkedRoom::Snapshot(room.encode()),
        SuspendedRoom::Saved(by, room) => ParkedRoom::Saved {
            by: by.to_string(),
            state: room.state,
            part: room.part,
            streams: room.streams,
        },
    };
    peer::encode(&ParkedMatch { room, inputs })
}

impl ParkedRoom {
    /// The memory needed while the match is rebuilt: its instance, plus a second copy of its state.
    pub(super) fn rebuild_bytes(&self) -> u64 {
        2 * match self {
            Self::Snapshot(snapshot) => Image::instance_bytes(&snapshot.image),
            Self::Saved { state, .. } => state.len() as u64,
        }
    }

    /// Drops the match's output streams to the gateways that `keeps` rejects. The seats behind them wait for their players to return.
    pub(super) fn keep_gateways(&mut self, keeps: impl Fn(&NodeLife) -> bool) {
        match self {
            Self::Snapshot(snapshot) => {
                if let Some(room) = &mut snapshot.since.room {
                    Arc::make_mut(room).streams.retain(|(stream, _)| keeps(&stream.gateway));
                }
            }
            Self::Saved { streams, .. } => streams.retain(|stream| keeps(&stream.gateway)),
        }
    }

    /// Rebuilds the parked match. Its match clock continues where it stopped, and its wall clock is set to `unix_ms`. This takes
    /// milliseconds.
    pub(super) fn rebuild(self, module: &Module, unix_ms: u64) -> Result<Origin, RebuildError> {
        let dated = |part: HostPart, unix_ms| {
            let incarnation = part.start().incarnation;
            part.resumed(incarnation, unix_ms)
        };
        match self {
            Self::Snapshot(mut snapshot) => {
                let now_ms = snapshot.since.now_ms;
                // Only a match that is over has records after its base, and they replay by the old wall clock.
                if snapshot.since.room.as_ref().is_some_and(|room| room.over.is_none()) {
                    let part = HostPart::unpack(snapshot.part)?;
                    let idle_ms = now_ms.saturating_sub(part.now_ms());
                    snapshot.part = dated(part, unix_ms.saturating_sub(idle_ms)).pack().into();
                }
                let modules = BTreeMap::from([(module.digest(), module.clone())]);
                let rebuilt = Box::new(Rebuilt::new(&snapshot, [], &modules)?);
                Ok(Origin::Copy {
                    now_ms: now_ms.max(rebuilt.part().now_ms()),
                    rebuilt,
                    backup: None,
                })
            }
            Self::Saved {
                by,
                state,
                part,
                streams,
            } => Ok(Origin::Saved(Box::new(Restored {
                why: Resumption::Moved,
                saved_by: by,
                state,
                part: dated(HostPart::decode(&part)?, unix_ms),
                streams,
            }))),
        }
    }
}
