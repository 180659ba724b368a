//! The tables that operators fill with names of their own: modules, queues, worlds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::faults::Faults;
use super::raw::{Node, Raw};
use super::record::RecordShare;
use super::setting::{KeyDoc, Setting, child, section, table_of, words};

section! {
    /// One module's rules.
    Module {
        /// Who may create matches of the module: `clients` (anybody), or `server` (queues, worlds, functions and operators only). When it
        /// is not set, that is `server` for the module of a zone, and `clients` for any other.
        create: Option<Create> = None,
        /// Where the module keeps its values, counters, leaderboards and the keys of its commits; its own name when it is not set. Give
        /// modules the same one if a shop shall spend what a duel awards. What was stored under another stays there.
        namespace: Option<String> = None,
        /// Which of its matches are recorded from start to end: `"all"`, a share such as `"10%"`, or `"failed"`, which keeps only the last
        /// moments of those that fail. When it is not set, `matches.record` applies.
        record: Option<RecordShare> = None,
    }
}

words! {
    /// Who may create matches of a module.
    Create {
        Clients = "clients",
        Server = "server",
    }
}

section! {
    /// One queue of the matchmaker.
    Queue {
        /// The module whose matches are formed. Needed.
        module: Option<String> = None,
        /// The fewest players of a match.
        min_players: u32 = 2,
        /// The most players of a match.
        max_players: u32 = 2,
        /// Players are split evenly into this many teams.
        teams: u32 = 1,
        /// Properties that must be equal in all tickets of a match.
        match_on: Vec<String> = Vec::new(),
        /// Whether anybody may take a free seat in its matches. Otherwise they seat only the players that the matchmaker has sent.
        open: bool = false,
        /// Forms matches of players of like skill, and teams of like strength.
        skill: Skill = Skill::default(),
        /// Forms matches of players who are near the same region.
        rtt: Rtt = Rtt::default(),
        /// How long a match of fewer than `max_players` waits for more. Raise it where full matches matter more than short waits.
        fill_for: Duration = Duration::from_secs(5),
        /// Tickets that may wait; further ones are refused with `queue.full`.
        max_waiting: u32 = 10_000,
        /// How long a ticket waits before it expires.
        expires: Duration = Duration::from_secs(60),
    }
}

section! {
    /// How far apart in skill the players of one match may be.
    Skill {
        /// The ticket property that holds the player's skill. Without it and without `board`, skill does not count.
        property: Option<String> = None,
        /// A leaderboard of the queue's module. The player's score there replaces what the client states for `property`, which then is
        /// the board's name unless it is set.
        board: Option<String> = None,
        /// How far apart in skill two players may be at first.
        window: Option<f64> = None,
        /// By how much the skill window grows while a ticket waits.
        widen: Option<f64> = None,
        /// How often the skill window grows.
        every: Option<Duration> = None,
    }
}

impl Skill {
    /// The name of the property that holds the skill; none if skill does not count.
    pub fn holder(&self) -> Option<&str> {
        self.property.as_deref().or(self.board.as_deref())
    }
}

section! {
    /// How far from a match's region its players may be.
    Rtt {
        /// The longest round trip to a region in which a player may be matched without waiting. Their nearest region is always allowed.
        limit: Duration = Duration::from_millis(50),
        /// By how much the round-trip limit grows while a ticket waits. 0 keeps players in their near regions for good.
        widen: Duration = Duration::from_millis(25),
        /// How often the round-trip limit grows.
        every: Duration = Duration::from_secs(1),
    }
}

section! {
    /// One world: zones, and which of them touch.
    World {
        /// Pairs of zones that players may walk between. They are reported to clients and operators; the module decides who crosses where.
        /// A name that is not a zone only gives a warning, since the zone may be added later.
        neighbours: Vec<Vec<String>> = Vec::new(),
        /// The zone in which players arrive if they name none. By default the first one in alphabetical order.
        entry: Option<String> = None,
        /// Has no effect: every world is restored as a whole after a crash. `false` gives a warning.
        consistent: Option<bool> = None,
        /// The zones: each is a module, or a table of `module` and `params`. A name that ends in `*`, such as `dungeon-*`, stands for zones
        /// on demand.
        zones: BTreeMap<String, Zone> = BTreeMap::new(),
    }
}

impl World {
    /// The zone in which players arrive if they name none.
    pub fn entry_zone(&self) -> Option<&str> {
        let first = || self.standing_zones().next().map(|(name, _)| name.as_str());
        self.entry.as_deref().or_else(first)
    }

    /// The zones that should always run.
    pub fn standing_zones(&self) -> impl Iterator<Item = (&String, &Zone)> {
        self.zones.iter().filter(|(name, _)| !name.ends_with('*'))
    }

    /// Whether the zone should always run.
    pub fn has_standing(&self, zone: &str) -> bool {
        !zone.ends_with('*') && self.zones.contains_key(zone)
    }

    pub fn has_patterns(&self) -> bool {
        self.zones.keys().any(|name| name.ends_with('*'))
    }

    /// Finds the longest on-demand pattern that matches this zone name. Returns the pattern without its `*`, and its settings.
    pub fn pattern_of(&self, zone: &str) -> Option<(&str, &Zone)> {
        let patterns = (self.zones.iter()).filter_map(|(name, rules)| Some((name.strip_suffix('*')?, rules)));
        let fitting = patterns.filter(|(prefix, _)| zone.len() > prefix.len() && zone.starts_with(prefix));
        let longest = fitting.max_by_key(|(prefix, _)| prefix.len());
        longest.filter(|_| is_zone_name(zone) && !self.has_standing(zone))
    }

    /// The zones that `neighbours` lists as adjacent to this one.
    pub fn neighbours_of(&self, zone: &str) -> Vec<String> {
        let beside = |pair: &Vec<String>| match &pair[..] {
            [one, other] if one == zone => Some(other.clone()),
            [one, other] if other == zone => Some(one.clone()),
            _ => None,
        };
        let beside = self.neighbours.iter().filter_map(beside);
        let zones: BTreeSet<String> = beside.filter(|other| self.has_standing(other)).collect();
        zones.into_iter().collect()
    }

    /// Names in `neighbours` that are not zones of this world.
    pub fn strangers(&self) -> BTreeSet<&str> {
        let named = self.neighbours.iter().flatten().map(String::as_str);
        named.filter(|zone| !self.zones.contains_key(*zone)).collect()
    }
}

/// Whether a zone on demand may have this name.
fn is_zone_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
    (1..=64).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// A zone: a match that should always exist, or a pattern for those that exist while they are used.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Zone {
    pub module: String,
    /// The parameters that the match is created with, as JSON. Null if none are set.
    pub params: serde_json::Value,
    /// How many on-demand zones of this pattern may exist at once. Only a pattern (a name that ends in `*`) can set it.
    pub max: Option<u32>,
    pub empty_after: Option<Duration>,
}

impl Zone {
    /// How many on-demand zones of a pattern may exist at once, unless the pattern sets `max`.
    pub const DEFAULT_MAX: u32 = 100;
}

impl Setting for Zone {
    const MAY_BE_PATTERN: bool = true;

    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        if !matches!(raw.node, Node::Table(_)) {
            let module = String::read(raw, at, faults)?;
            return Some(Self {
                module,
                ..Self::default()
            });
        }
        let source = raw.source.clone();
        let mut module = None;
        let mut zone = Self::default();
        for (key, raw) in table_of(raw, at, faults)? {
            let path = child(at, &key);
            match key.as_str() {
                "module" => module = Some(String::read(raw, &path, faults)?),
                "params" => zone.params = json(raw),
                "max" => zone.max = Some(u32::read(raw, &path, faults)?),
                "empty_after" => zone.empty_after = Some(Duration::read(raw, &path, faults)?),
                _ => faults.unknown(&raw.source, &path),
            }
        }
        if module.is_none() {
            faults.value(&source, at, "a zone needs its `module`");
        }
        Some(Self {
            module: module?,
            ..zone
        })
    }

    fn show(&self) -> Option<toml::Value> {
        let mut table = toml::Table::new();
        table.insert("module".into(), self.module.clone().into());
        // TOML has no null. It is left out, as it means that no parameters are set.
        if let Ok(params) = toml::Value::try_from(&self.params) {
            table.insert("params".into(), params);
        }
        for (key, value) in [("max", self.max.show()), ("empty_after", self.empty_after.show())] {
            table.extend(value.map(|value| (key.to_owned(), value)));
        }
        Some(table.into())
    }

    fn list(&self, at: &str, doc: &str, keys: &mut Vec<KeyDoc>) {
        for (key, doc) in [
            ("", doc),
            ("module", "The zone's module."),
            ("params", "What its match is started with."),
            (
                "max",
                "For a pattern: how many of its zones may exist at once. Without it 100.",
            ),
            (
                "empty_after",
                "For a pattern: how long one of its zones stays empty before it ends. Without it `matches.empty_after`.",
            ),
        ] {
            let path = if key.is_empty() { at.to_owned() } else { child(at, key) };
            let doc = doc.to_owned();
            keys.push(KeyDoc {
                path,
                default: None,
                doc,
            });
        }
    }
}

/// Converts a zone's parameters from TOML to the JSON that is passed to the module. A variable or flag contains JSON or else plain text.
fn json(raw: Raw) -> serde_json::Value {
    match raw.node {
        Node::Table(table) => table.into_iter().map(|(key, raw)| (key, json(raw))).collect(),
        Node::Text(text) => serde_json::from_str(&text).unwrap_or(serde_json::Value::String(text)),
        Node::Toml(value) => serde_json::to_value(value).unwrap_or_default(),
    }
}
