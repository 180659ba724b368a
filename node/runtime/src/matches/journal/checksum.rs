//! Computes the checksum of an event's outputs and effects.

use rookery_protocol::output::{Audience, Body, Output};
use xxhash_rust::xxh3::xxh3_64;

use crate::matches::effect::Effect;

/// A checksum of an event's results: runs with the same outputs and effects have the same checksum. What it
/// covers is listed here explicitly, because the encodings of outputs and effects get new fields. The connection of a
/// seat is not covered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Checksum(u64);

impl Checksum {
    /// The checksum of an event without outputs or effects.
    pub(crate) const EMPTY: Checksum = Checksum(0);

    /// The checksum's value, as it is stored in a journal record.
    pub(crate) fn value(self) -> u64 {
        self.0
    }

    pub(crate) fn number(&mut self, number: u64) {
        // The multiplier is 2^64 divided by the golden ratio. The rotation keeps the high bits from being lost.
        self.0 = (self.0.rotate_left(23) ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    }

    /// Adds some bytes.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.number(xxh3_64(bytes));
    }

    fn text(&mut self, text: &str) {
        self.bytes(text.as_bytes());
    }

    fn opt_text(&mut self, text: Option<&str>) {
        self.number(u64::from(text.is_some()));
        self.text(text.unwrap_or_default());
    }

    /// Adds an output.
    pub(crate) fn output(&mut self, output: &Output) {
        self.number(output.seq);
        self.number(output.at_ms);
        match &output.audience {
            Audience::Everyone => self.number(0),
            Audience::Players => self.number(1),
            Audience::Spectators => self.number(2),
            Audience::One(seat) => self.number(3 | u64::from(*seat) << 8),
            Audience::Except(seat) => self.number(4 | u64::from(*seat) << 8),
            Audience::Some(seats) => {
                self.number(5 | (seats.len() as u64) << 8);
                seats.iter().for_each(|seat| self.number(u64::from(*seat)));
            }
        }
        match &output.body {
            Body::Data { data } => self.bytes(data),
            Body::Published { key, data } => {
                self.text(key);
                self.number(u64::from(data.is_some()));
                self.bytes(data.as_deref().unwrap_or_default());
            }
            Body::Players {
                joined,
                left,
                away,
                back,
            } => {
                for player in joined {
                    self.number(1 | u64::from(player.seat) << 8);
                    self.text(&player.player);
                    self.text(&player.name);
                    self.number(player.role as u64);
                }
                for departure in left {
                    self.number(2 | u64::from(departure.seat) << 8);
                    self.number(departure.reason as u64);
                }
                away.iter().for_each(|seat| self.number(3 | u64::from(*seat) << 8));
                back.iter().for_each(|seat| self.number(4 | u64::from(*seat) << 8));
            }
            Body::Kicked { reason } => self.text(reason),
            Body::Transferring => self.number(7),
            Body::Joined(joined) => {
                self.number(joined.n);
                for player in &joined.players {
                    self.number(u64::from(player.seat));
                    self.text(&player.player);
                }
                for value in &joined.values {
                    self.number(value.seq);
                    self.text(&value.key);
                    self.bytes(&value.data);
                }
                joined.missed.iter().for_each(|missed| self.number(missed.seq));
            }
        }
    }

    /// Adds a request to the outside.
    pub(crate) fn effect(&mut self, effect: &Effect) {
        self.number(u64::from(effect.request().unwrap_or(0)));
        match effect {
            Effect::Tell { target, data, .. } => {
                self.number(1);
                self.text(target);
                self.bytes(data);
            }
            Effect::Transfer {
                seat,
                player,
                name,
                role,
                target,
                ctx,
                ..
            } => {
                self.number(2 | u64::from(*seat) << 8);
                self.bytes(&player.to_u128().to_le_bytes());
                self.text(name);
                self.number(*role as u64);
                self.text(target);
                self.bytes(ctx);
            }
            Effect::Say { channel, text } => {
                self.number(3);
                self.text(channel);
                self.text(text);
            }
            Effect::Claim { name, .. } => {
                self.number(4);
                self.text(name);
            }
            Effect::Release { name } => {
                self.number(5);
                self.text(name);
            }
            Effect::StorageRead {
                owner, collection, key, ..
            } => {
                self.number(6);
                self.opt_text(owner.as_deref());
                self.text(collection);
                self.text(key);
            }
            Effect::StorageWrite {
                owner,
                collection,
                key,
                value,
                version,
                ..
            } => {
                self.number(7 | u64::from(value.is_some()) << 8);
                self.opt_text(owner.as_deref());
                self.text(collection);
                self.text(key);
                self.bytes(value.as_deref().unwrap_or_default());
                self.opt_text(version.as_deref());
            }
            Effect::StorageScan {
                owner,
                collection,
                prefix,
                limit,
                ..
            } => {
                self.number(8 | u64::from(*limit) << 8);
                self.opt_text(owner.as_deref());
                self.text(collection);
                self.text(prefix);
            }
            Effect::ContentRead { collection, key, .. } => {
                self.number(9);
                self.text(collection);
                self.text(key);
            }
            Effect::Backend { json, .. } => {
                self.number(10);
                self.text(json);
            }
        }
    }
}
