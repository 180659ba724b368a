//! The names of mods, and what nodes tell each other of them.
//!
//! A mod is called `MODDER.NAME`. No module, namespace, world or match name of the game has a dot, so the name alone tells the two apart.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::MatchId;

/// The key of a manifest's `extra` under which a game tells modders what its schemas do not.
pub const NOTES_KEY: &str = "for-modders";

/// The longest name of a modder, and of a mod without its prefix. Together they are no longer than any module's name.
pub const MODDER_LEN_MAX: usize = 24;
pub const OWN_NAME_LEN_MAX: usize = 39;

/// The upper 28 random bits of the id of a mod's match.
const MARK: u128 = 0x6d6_f647 << 52;
const MARK_BITS: u128 = 0xfff_ffff << 52;

/// The modder of a module, given as `name` or `name@digest`. None for a module of the game.
pub fn modder_of(module: &str) -> Option<&str> {
    module.split_once('.').map(|(modder, _)| modder)
}

pub fn is_mod(module: &str) -> bool {
    module.contains('.')
}

pub fn is_modder_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_');
    name.len() <= MODDER_LEN_MAX
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(is_allowed)
}

/// The name with this prefix and a dot, unless it begins so already.
pub fn prefixed(prefix: &str, name: &str) -> String {
    match name.strip_prefix(prefix) {
        Some(rest) if rest.starts_with('.') => name.to_owned(),
        Some(_) | None => format!("{prefix}.{name}"),
    }
}

/// A new id for a match of this module.
pub fn match_id(module: &str, unix_ms: u64, random: u128) -> MatchId {
    let random = if is_mod(module) {
        random & !MARK_BITS | MARK
    } else {
        random
    };
    MatchId::from_parts(unix_ms, random)
}

/// Whether an id looks like that of a mod's match. Every mod's does, and by chance one in 2^28 of the game's.
pub fn is_marked(id: MatchId) -> bool {
    id.to_u128() & MARK_BITS == MARK
}

/// What one node knows of a modder.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ModderReport {
    pub lines: Vec<ModLine>,
    pub matches: Vec<ModMatch>,
    /// By the names of quotas.
    pub used: BTreeMap<String, u64>,
    pub reached: BTreeMap<String, u64>,
    pub trouble: Vec<ModTrouble>,
}

/// A line of a modder's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ModLine {
    /// Unix microseconds. It rises from line to line of one node.
    pub at_us: u64,
    /// Empty if the line concerns all mods of the modder.
    pub module: String,
    /// The id of a match, the name of a function, or nothing.
    pub source: String,
    /// `debug`, `info`, `warn` or `error`.
    pub level: String,
    pub text: String,
}

/// A running match of a mod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ModMatch {
    pub id: MatchId,
    pub module: String,
    pub version: String,
    /// In hex. It tells deploys of one version apart.
    pub digest: String,
    /// Those who are connected.
    pub players: u32,
}

/// How often a mod has had one kind of trouble.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ModTrouble {
    pub module: String,
    pub kind: String,
    pub count: u64,
    /// The last one.
    pub example: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_gets_its_prefix_once_and_a_longer_prefix_is_another_one() {
        assert_eq!(prefixed("ana.ctf", "shop"), "ana.ctf.shop");
        assert_eq!(prefixed("ana.ctf", "ana.ctf.shop"), "ana.ctf.shop");
        assert_eq!(prefixed("ana.ctf", "ana.ctf2.shop"), "ana.ctf.ana.ctf2.shop");
        assert_eq!((modder_of("ana.ctf@12ab"), modder_of("arena")), (Some("ana"), None));
    }

    #[test]
    fn only_the_ids_of_mods_are_marked_and_they_keep_their_time() {
        for random in [0, u128::MAX, 0x1234_5678_9abc_def0_1234] {
            let id = match_id("ana.ctf", 1_800_000_000_000, random);
            assert!(is_marked(id) && id.unix_ms() == 1_800_000_000_000);
            assert!(!is_marked(match_id("arena", 1_800_000_000_000, random)));
        }
    }
}
