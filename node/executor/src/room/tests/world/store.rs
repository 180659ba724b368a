//! The database of the simulation. `tests/store` checks that the real ones follow the same rules.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::Entry;
use rookery_store::{JournalPiece, MatchWrite, Title};
use serde_json::Value;

#[derive(Default)]
pub(super) struct Store {
    /// The current epoch of each live zone.
    pub(super) epochs: BTreeMap<MatchId, u64>,
    pub(super) journals: BTreeMap<MatchId, BTreeMap<u64, JournalPiece>>,
    pub(super) receipts: BTreeMap<MatchId, Bytes>,
    pub(super) places: BTreeMap<PlayerId, (Option<MatchId>, u64)>,
    pub(super) bags: BTreeMap<PlayerId, Bytes>,
    /// The items that players have paid for.
    pub(super) charges: Vec<String>,
    applied: BTreeSet<(MatchId, EffectId)>,
}

impl Store {
    /// Returns the version of the player's place row if no live zone holds the player, and otherwise `None`.
    pub(super) fn free_version(&self, player: PlayerId) -> Option<u64> {
        let (holder, version) = self.places.get(&player).copied().unwrap_or_default();
        holder
            .is_none_or(|zone| !self.epochs.contains_key(&zone))
            .then_some(version)
    }

    pub(super) fn write(&mut self, write: MatchWrite) -> Option<Vec<PlayerId>> {
        self.epochs.get(&write.id).filter(|epoch| **epoch == write.epoch)?;
        let (own, mut lost) = (Some(write.id), Vec::new());
        if let Some(piece) = write.piece {
            let journal = self.journals.entry(write.id).or_default();
            journal.retain(|_, _| piece.after > 0);
            journal.insert(piece.after, piece);
        }
        self.receipts
            .extend(write.receipts.map(|receipts| (write.id, receipts)));
        for (player, title) in write.places.wanted {
            let free = self.free_version(player);
            let (holder, version) = self.places.entry(player).or_default();
            let is_got = match title {
                Title::Certain => true,
                Title::SentBy(sender) => free.is_some() || *holder == own || *holder == sender,
                Title::Version(read) => free == Some(read) || *holder == own && *version == read + 1,
            };
            match is_got {
                true => (*version, *holder) = (*version + u64::from(*holder != own), own),
                false => lost.push(player),
            }
        }
        for (player, (holder, _)) in &mut self.places {
            let is_swept = write.places.kept.as_ref().is_some_and(|kept| !kept.contains(player));
            holder.take_if(|zone| *zone == write.id && (is_swept || write.places.freed.contains(player)));
        }
        Some(lost)
    }

    /// Applies a zone's effect idempotently, and returns its answer.
    pub(super) fn perform(&mut self, zone: MatchId, id: EffectId, effect: &Effect) -> Vec<Entry> {
        let is_new = self.applied.insert((zone, id));
        let data = match effect {
            Effect::StorageWrite { owner, value, .. } => {
                if is_new {
                    self.bags
                        .insert(owner.as_ref().unwrap().parse().unwrap(), value.clone().unwrap());
                }
                ""
            }
            Effect::Backend { json, .. } => {
                let commit: Value = serde_json::from_str(json).unwrap();
                self.charges
                    .extend(is_new.then(|| commit["ops"][0]["reason"].as_str().unwrap().to_owned()));
                r#"{"ok":{"results":[{}],"repeat":false}}"#
            }
            other => panic!("{other:?}"),
        };
        vec![Entry {
            key: String::new(),
            data: data.into(),
            version: "1".into(),
        }]
    }
}
