//! The naming rules for mods, and the reports that nodes exchange about mods.
//!
//! A mod is named `MODDER.NAME`. The game's own module, namespace, world and match names never contain a dot, so the name alone identifies
//! a mod.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::MatchId;

/// The key in a manifest's `extra` for the game's notes to modders, which cover what its schemas do not.
pub const NOTES_KEY: &str = "for-modders";

/// The maximum lengths of a modder's name and of a mod's name without the modder prefix. Together they fit the module name limit.
pub const MODDER_LEN_MAX: usize = 24;
pub const OWN_NAME_LEN_MAX: usize = 39;

/// The bit pattern that marks a match id as belonging to a mod. It replaces the upper 28 of the id's random bits.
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

/// Returns `prefix.name`, or `name` unchanged if it already starts with `prefix.`.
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

/// Whether a match id has the bit pattern of mods' matches. All of those have it, and by chance one in 2^28 of the game's own does.
pub fn is_marked(id: MatchId) -> bool {
    id.to_u128() & MARK_BITS == MARK
}

/// One node's report on a modder: log lines, running matches, quota usage and errors.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ModderReport {
    pub lines: Vec<ModLine>,
    pub matches: Vec<ModMatch>,
    /// The modder's usage of each quota, by quota name.
    pub used: BTreeMap<String, u64>,
    pub reached: BTreeMap<String, u64>,
    pub trouble: Vec<ModTrouble>,
}

/// A line of a modder's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ModLine {
    /// When the line was logged, in Unix microseconds. It increases from line to line on one node.
    pub at_us: u64,
    /// The mod that the line is about. Empty if it concerns all of the modder's mods.
    pub module: String,
    /// Where the line came from: a match's id, a function's name, or empty.
    pub source: String,
    /// The log level: `debug`, `info`, `warn` or `error`.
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
    /// The module's digest in hex. It distinguishes deploys that have the same version.
    pub digest: String,
    /// The number of connected players.
    pub players: u32,
}

/// How often one kind of error or warning has occurred in a mod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ModTrouble {
    pub module: String,
    pub kind: String,
    pub count: u64,
    /// The message of the most recent occurrence.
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
