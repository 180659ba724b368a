//! The configuration of a room, and why a match resumes.

use std::sync::Arc;

use rookery_config::{Config, GameSettings};
use rookery_protocol::NodeName;

/// Identifies the matches that are related to a match, besides those of its own module. It accepts their mail by default.
#[derive(Debug, Clone, Default)]
pub struct Kin {
    /// The other modules in the match's namespace.
    pub modules: Vec<String>,
    /// The match's world, if the match is a zone.
    pub world: Option<String>,
}

/// The world settings that apply to one zone.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ZoneRules {
    /// How long an on-demand zone may stay empty before it ends. `None` for other zones.
    pub empty_after_ms: Option<u64>,
    /// Whether the zone's pattern sets no `empty_after`. If its module can sleep, an empty zone then sleeps instead of ending.
    pub may_stay_empty: bool,
}

/// The settings of all worlds, as they apply to the zones on this node.
#[derive(Debug)]
pub struct WorldRules {
    settings: Arc<GameSettings>,
    empty_after_ms: u64,
}

impl WorldRules {
    pub fn new(config: &Config, settings: Arc<GameSettings>) -> Self {
        Self {
            settings,
            empty_after_ms: config.matches.empty_after.as_millis() as u64,
        }
    }

    /// The rules of the zone with this full name.
    pub fn of(&self, name: &str) -> Option<ZoneRules> {
        let (world, zone) = name.split_once('/')?;
        let world = self.settings.worlds.get(world)?;
        let empty_after = world.pattern_of(zone).map(|(_, pattern)| pattern.empty_after);
        Some(ZoneRules {
            may_stay_empty: empty_after == Some(None),
            empty_after_ms: empty_after
                .map(|after| after.map_or(self.empty_after_ms, |after| after.as_millis() as u64)),
        })
    }
}

/// The configuration of a room: its node and epoch, and the limits and policies for its match.
#[derive(Debug, Clone)]
pub struct RoomConfig {
    pub epoch: u64,
    pub node: NodeName,
    /// The generation of this node, which identifies one run of its process.
    pub generation: u64,
    pub backups: BackupRule,
    /// The match ends when no player has been seated, present or away, for this long; none for zones that should always run.
    pub empty_after_ms: Option<u64>,
    /// Whether `empty_after_ms` is ignored if the match's module can sleep, so that the empty match sleeps instead of ending.
    pub may_stay_empty: bool,
    /// The longest time that a module's manifest may request in place of `empty_after_ms`.
    pub empty_max_ms: u64,
    pub spectators_max: u32,
    /// The hash of the match's password.
    pub password: Option<Box<str>>,
    pub private: bool,
    /// Whether the match seats anybody although the matchmaker has formed it.
    pub is_of_open_queue: bool,
    /// The version of the module, which is saved with the state for the next owner.
    pub version: Arc<str>,
    /// Whether the match may send only while this node's lease holds.
    pub leased: bool,
    /// How often the match is saved; none if it is never saved.
    pub save_every_ms: Option<u64>,
    /// Whether the match's row says that it has a write log.
    pub is_logged: bool,
    /// The rate limit for writing snapshots of the guest's memory to the database. Large snapshots are taken less often.
    pub image_bytes_per_s: u64,
    /// How long seats stay reserved for invited players, counted from when the match starts running.
    pub reserve_ms: u64,
    /// The round trip from this node to the database.
    pub store_distance_ms: u64,
    /// The related modules and world whose mail the match takes, even if its manifest accepts only its namespace.
    pub kin: Kin,
    /// The region in which the match was created, if this node is in a different region.
    pub far_home: Option<Arc<str>>,
}

/// Whether a match gets a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupRule {
    NotWanted,
    /// The match gets a backup whenever another node is available.
    Wanted,
    /// The match's durability asks for a backup, but its module cannot be snapshotted, or this node runs without backups.
    Impossible,
}

impl RoomConfig {
    /// A configuration for tests, in this crate and those above it: the match needs no lease, is not saved, and does not end by itself.
    #[doc(hidden)]
    pub fn of_tests(node: NodeName, epoch: u64) -> Self {
        RoomConfig {
            epoch,
            node,
            generation: 1,
            backups: BackupRule::NotWanted,
            empty_after_ms: None,
            may_stay_empty: false,
            empty_max_ms: 0,
            spectators_max: u32::MAX,
            password: None,
            private: false,
            is_of_open_queue: false,
            version: "1.0.0".into(),
            leased: false,
            save_every_ms: None,
            is_logged: true,
            image_bytes_per_s: 1 << 20,
            reserve_ms: 30_000,
            far_home: None,
            store_distance_ms: 0,
            kin: Kin::default(),
        }
    }
}

/// Why a match resumes from a saved state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resumption {
    /// The match was restored from the database, because its previous owner is gone.
    Restored,
    /// The previous owner handed the match over.
    Moved,
    /// The match continues from a replica of its memory. The match logic notices nothing.
    Copied,
}

impl Resumption {
    /// The reason that the match logic gets after `load`.
    pub(super) fn reason(self) -> Option<&'static str> {
        match self {
            Self::Restored => Some("restored"),
            Self::Moved => Some("moved"),
            Self::Copied => None,
        }
    }
}
