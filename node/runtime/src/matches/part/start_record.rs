//! The start record: what a match is started with.

use bytes::Bytes;
use rookery_protocol::client::PayloadCodec;
use rookery_protocol::peer::backfill::Invitee;
use rookery_protocol::{Digest, MatchId};
use serde::{Deserialize, Serialize};

use crate::wasm::limits::Limits;
use crate::wasm::manifest::{Durability, Manifest};

/// What a match is started with. It is constant, except for the fields that come from the module's manifest: an upgrade
/// replaces them by those of the new version, but for the durability.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StartRecord {
    pub match_id: MatchId,
    /// The module's name.
    pub module: String,
    pub digest: Digest,
    pub codec: PayloadCodec,
    pub durability: Durability,
    pub tick_hz: u32,
    pub min_players: u32,
    pub max_players: u32,
    pub max_spectators: u32,
    pub grace_ms: u32,
    pub quick_play: bool,
    pub listed: bool,
    /// The registered name of a zone or another named match.
    pub name: Option<String>,
    /// The creator's parameters, in the module's codec.
    pub params: Bytes,
    pub seed: u64,
    pub limits: Limits,
    pub invited: Vec<Invitee>,
    /// Unix time at match time 0.
    pub unix_start_ms: u64,
    /// How often the match was restored from a state older than its last output.
    pub incarnation: u32,
    /// Whether the match has a password. Its hash is only in the match's database row, so no backup copy or recording has it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_locked: bool,
    /// Whether the match is a zone that holds each player until their `leave` has succeeded. Every zone is, but one that an earlier release
    /// has started may become so only through `Event::Amend`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_consistent: bool,
}

impl StartRecord {
    pub(crate) fn of_manifest(
        match_id: MatchId,
        manifest: &Manifest,
        digest: Digest,
        seed: u64,
        unix_start_ms: u64,
    ) -> StartRecord {
        StartRecord {
            match_id,
            module: manifest.name.clone(),
            digest,
            codec: manifest.codec,
            durability: manifest.durability,
            tick_hz: manifest.tick_hz,
            min_players: manifest.min_players,
            max_players: manifest.max_players,
            max_spectators: manifest.max_spectators,
            grace_ms: manifest.grace_ms,
            quick_play: manifest.quick_play,
            listed: manifest.listed,
            name: None,
            params: Bytes::new(),
            seed,
            limits: Limits::default(),
            invited: Vec::new(),
            unix_start_ms,
            incarnation: 0,
            is_locked: false,
            is_consistent: false,
        }
    }
}
