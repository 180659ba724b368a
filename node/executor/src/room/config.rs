//! The configuration of a room, and why a match resumes.

use std::sync::Arc;

use rookery_config::{Config, GameSettings};
use rookery_protocol::NodeName;

/// The matches that belong with a match, besides those of its own module.
#[derive(Debug, Clone, Default)]
pub struct Kin {
    /// The other modules of its namespace.
    pub modules: Vec<String>,
    /// Its world, if it is a zone.
    pub world: Option<String>,
}

/// What the settings of a world say about one of its zones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ZoneRules {
    pub is_consistent: bool,
    /// Only for a zone on demand.
    pub empty_after_ms: Option<u64>,
    /// Its pattern has no `empty_after`, so it sleeps instead of ending if its module does.
    pub may_stay_empty: bool,
}

/// The settings of all worlds, as they hold for the zones of this node.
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
            is_consistent: world.consistent,
            may_stay_empty: empty_after == Some(None),
            empty_after_ms: empty_after
                .map(|after| after.map_or(self.empty_after_ms, |after| after.as_millis() as u64)),
        })
    }
}

/// What a room knows besides its match.
#[derive(Debug, Clone)]
pub struct RoomConfig {
    pub epoch: u64,
    pub node: NodeName,
    /// Which life of the node this is.
    pub generation: u64,
    pub backups: BackupRule,
    /// The match ends when no player has been seated, present or away, for this long; none for zones that should always run.
    pub empty_after_ms: Option<u64>,
    /// That does not hold if its module sleeps.
    pub may_stay_empty: bool,
    /// The most that a manifest may ask for in place of that.
    pub empty_max_ms: u64,
    pub spectators_max: u32,
    /// The hash of the match's password.
    pub password: Option<Box<str>>,
    pub private: bool,
    /// The version of the module, which is saved with the state for the next owner.
    pub version: Arc<str>,
    /// The match may send only while this node's lease holds.
    pub leased: bool,
    /// How often the match is saved; none if it is never saved.
    pub save_every_ms: Option<u64>,
    /// How much the match may write into the store as images. Large ones are taken less often.
    pub image_bytes_per_s: u64,
    /// How long seats are reserved for invited players, from when the match runs.
    pub reserve_ms: u64,
    /// The round trip from this node to the database.
    pub store_distance_ms: u64,
    /// Whose mail it takes although its manifest accepts only its namespace.
    pub kin: Kin,
    /// The region in which the match was created, if this node is in another.
    pub far_home: Option<Arc<str>>,
}

/// Whether a match gets a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupRule {
    NotWanted,
    /// Wherever there is another node.
    Wanted,
    /// Its durability asks for one, but its module cannot be captured, or this node runs without backups.
    Impossible,
}

impl RoomConfig {
    /// For tests of this crate and those above: a match of this node that has no lease, is not saved, and does not end by itself.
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
            version: "1.0.0".into(),
            leased: false,
            save_every_ms: None,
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
    /// From the store: its previous owner is gone.
    Restored,
    /// From its previous owner, which handed it over.
    Moved,
    /// From a copy of its memory. The match logic notices nothing.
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
