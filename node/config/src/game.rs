//! Parses the settings that belong to a game and ship with its game releases: queues, worlds, public reads, gates, namespaces, who creates
//! matches, and the page's fallback and headers. They are written and checked as in a node's configuration file.
//!
//! They include no limit, URL, key or secret: of an endpoint or a hook only the name ships. Files that a key names are not read here.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use toml::{Table, Value};

use super::faults::{Faults, Source};
use super::page_headers::{self, PageHeaders};
use super::raw::Raw;
use super::reads::PublicRead;
use super::sections::Config;
use super::setting::{Setting, child};
use super::tables::{Create, Queue, World};
use super::{known_keys, rules, text};

/// The maximum size of the settings text in a game release.
const TEXT_BYTES_MAX: usize = 256 << 10;

/// The most matchmaking queues in a game release. Each costs a lease, a worker and metric series.
const QUEUES_MAX: usize = 256;

/// The most zones in all worlds of a release. Each is a match that never ends.
const ZONES_MAX: usize = 1_024;

/// The most public reads of a release. Each has a cache that anybody can fill.
const READS_MAX: usize = 64;

const PAGE_FALLBACK: &str = "node.page_fallback";
const GATES: &str = "backend.gates";

/// The settings of a game: those of a release, or those in force on a node.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct GameSettings {
    pub queues: BTreeMap<String, Queue>,
    pub worlds: BTreeMap<String, World>,
    pub reads: BTreeMap<String, PublicRead>,
    /// The keys `modules.NAME.create` that are set.
    pub create: BTreeMap<String, Create>,
    /// The keys `modules.NAME.namespace` that are set.
    pub namespaces: BTreeMap<String, String>,
    /// `backend.gates`.
    pub gates: Option<String>,
    /// The endpoints and hooks that the game cannot do without, as their section and their name.
    needs: BTreeSet<(&'static str, String)>,
    /// `node.page_fallback`, without a leading `/` or `./`.
    pub page_fallback: Option<String>,
    pub page_headers: PageHeaders,
}

/// A project's settings file, split into the part that ships with a game release and the keys that do not.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SplitSettings {
    /// The settings text for the game release. It has only the game's keys, and none of the file's comments.
    pub text: String,
    /// The result of parsing `text`.
    settings: GameSettings,
    /// The paths of the keys that do not ship with the game release, such as `endpoints.studio.url`.
    pub not_shipped: Vec<String>,
}

/// A difference between two [`GameSettings`]. It names an entry, such as `queues.duel` or `modules.gems.create`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SettingChange {
    Added(String),
    Changed(String),
    Removed(String),
}

impl GameSettings {
    /// Parses and checks the settings of a game release. Any key that is not a game setting is an error.
    pub fn parse(text: &str) -> Result<Self, Faults> {
        let mut faults = Faults::default();
        if text.len() > TEXT_BYTES_MAX {
            let problem = format!("{} bytes are more than a release's {TEXT_BYTES_MAX}", text.len());
            faults.rule("settings", problem);
            return Err(faults);
        }
        let split = Self::split_text(text, &Source::File(None))?;
        for key in &split.not_shipped {
            faults.rule(key, "a release cannot set this; it belongs in the node's own file");
        }
        faults.is_empty().then_some(split.settings).ok_or(faults)
    }

    /// Reads a file that is written like a node's, and takes the game's settings from it. An unknown key is a fault in any section.
    pub fn split(file: &Path) -> Result<SplitSettings, Faults> {
        let source = Source::File(Some(file.to_owned()));
        let text = text::read(file).map_err(|error| {
            let mut faults = Faults::default();
            faults.value(&source, "", error.to_string());
            faults
        })?;
        let split = Self::split_text(&text, &source)?;
        Self::parse(&split.text).map(|_| split)
    }

    /// The game's settings in a node's own configuration.
    pub fn of(config: &Config) -> Self {
        let modules = || config.modules.by_name.iter();
        let endpoints = config.endpoints.by_name.iter().filter(|(_, it)| !it.dev_only);
        let hooks = config.hooks.by_name.iter().filter(|(_, it)| !it.dev_only);
        Self {
            queues: config.queues.by_name.clone(),
            worlds: config.worlds.by_name.clone(),
            reads: config.reads.by_name.clone(),
            create: (modules().filter_map(|(name, it)| Some((name.clone(), it.create?)))).collect(),
            namespaces: (modules().filter_map(|(name, it)| Some((name.clone(), it.namespace.clone()?)))).collect(),
            gates: config.backend.gates.clone(),
            needs: (endpoints.map(|(name, _)| ("endpoints", name.clone())))
                .chain(hooks.map(|(name, _)| ("hooks", name.clone())))
                .collect(),
            page_fallback: config.page_fallback().map(str::to_owned),
            page_headers: config.node.page_headers.clone(),
        }
    }

    /// Merges these settings of a game release with a node's own configuration. The node's own queue, world or public read completely
    /// replaces the release's entry of the same name.
    #[must_use]
    pub fn under(mut self, config: &Config) -> Self {
        let own = Self::of(config);
        self.queues.extend(own.queues);
        self.worlds.extend(own.worlds);
        self.reads.extend(own.reads);
        self.create.extend(own.create);
        self.namespaces.extend(own.namespaces);
        self.gates = own.gates.or(self.gates);
        self.page_fallback = own.page_fallback.or(self.page_fallback);
        self.page_headers = self.page_headers.under(&own.page_headers);
        self
    }

    /// The namespace in which a module keeps its values, counters and leaderboards.
    pub fn namespace<'a>(&'a self, module: &'a str) -> &'a str {
        self.namespaces.get(module).map_or(module, String::as_str)
    }

    /// The names of the modules that have this namespace, whether or not they are published.
    pub fn modules_in<'a>(&'a self, namespace: &'a str) -> BTreeSet<&'a str> {
        // The module that the namespace is named after needs no key.
        let named = self.namespaces.keys().map(String::as_str).chain([namespace]);
        named.filter(|module| self.namespace(module) == namespace).collect()
    }

    /// The modules whose matches no client may create. A zone trusts the data that a player brings, so its module is among them.
    pub fn created_by_server(&self) -> BTreeSet<&str> {
        let zones = self.worlds.values().flat_map(|world| world.zones.values());
        let named = (zones.map(|zone| name_in(&zone.module))).chain(self.create.keys().map(String::as_str));
        (named.filter(|name| self.create.get(*name) != Some(&Create::Clients))).collect()
    }

    /// Why a node would never call this gate of a module, and what to do about that. `None` if it would.
    pub fn why_uncalled(&self, module: &str, gate: &str) -> Option<String> {
        let of_entry = |world: &World| {
            let zone = world.entry_zone().and_then(|entry| world.zones.get(entry));
            zone.is_some_and(|zone| name_in(&zone.module) == module)
        };
        let of_queue = |queue: &Queue| queue.module.as_deref().map(name_in) == Some(module);
        match (gate, self.gates.as_deref()) {
            ("signIn" | "name" | "chat", None) => Some(format!("write `gates = \"{module}\"` under `[backend]`")),
            ("signIn" | "name" | "chat", Some(other)) if other != module => {
                Some(format!("move it to {other:?}, the module that {GATES} names"))
            }
            ("ticket", _) if !self.queues.values().any(of_queue) => Some("give the module a queue".into()),
            ("enter", _) if !self.worlds.values().any(of_entry) => {
                Some("make the module that of a world's entry zone".into())
            }
            _ => None,
        }
    }

    /// The endpoints and hooks that the game needs and this node lacks, such as `endpoints.studio`.
    pub fn lacking_in(&self, config: &Config) -> Vec<String> {
        let lacking = self.needs.iter().filter(|(section, name)| match *section {
            "endpoints" => !config.endpoints.by_name.contains_key(name),
            _ => !config.hooks.by_name.contains_key(name),
        });
        lacking.map(|(section, name)| child(section, name)).collect()
    }

    /// A key that the previous release of Rookery does not take from a game release, if there is one.
    pub fn newer_key(&self) -> Option<String> {
        let namespaces = self.namespaces.keys().map(|name| format!("modules.{name}.namespace"));
        let open = self.queues.iter().filter(|(_, queue)| queue.open);
        (self.gates.iter().map(|_| GATES.to_owned()))
            .chain(namespaces)
            .chain(open.map(|(name, _)| format!("queues.{name}.open")))
            .next()
    }

    /// The entries that have no effect on a node, because its own configuration sets them differently.
    pub fn overridden_by(&self, config: &Config) -> Vec<String> {
        let changes = Self::of(config).changes_from(self).into_iter();
        let changed = changes.filter_map(|change| match change {
            SettingChange::Changed(entry) => Some(entry),
            SettingChange::Added(_) | SettingChange::Removed(_) => None,
        });
        changed.collect()
    }

    /// What differs from earlier settings, in the order of the entries' names.
    pub fn changes_from(&self, before: &Self) -> Vec<SettingChange> {
        let (old, new) = (before.entries(), self.entries());
        let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
        let change = |name: &String| match (old.get(name), new.get(name)) {
            (None, _) => Some(SettingChange::Added(name.clone())),
            (_, None) => Some(SettingChange::Removed(name.clone())),
            (old, new) => (old != new).then(|| SettingChange::Changed(name.clone())),
        };
        names.into_iter().filter_map(change).collect()
    }

    /// Lists each key that refers to a module, together with its value: a module's name, or `name@digest`.
    pub fn modules_used(&self) -> Vec<(String, &str)> {
        let mut used = Vec::new();
        for (name, queue) in &self.queues {
            used.extend((queue.module.as_deref()).map(|module| (format!("queues.{name}.module"), module)));
        }
        for (name, read) in &self.reads {
            used.extend((read.module.as_deref()).map(|module| (format!("reads.{name}.module"), module)));
        }
        for (world, rules) in &self.worlds {
            for (name, zone) in &rules.zones {
                used.push((format!("worlds.{world}.zones.{name}"), zone.module.as_str()));
            }
        }
        for name in self.create.keys() {
            used.push((format!("modules.{name}.create"), name.as_str()));
        }
        for name in self.namespaces.keys() {
            used.push((format!("modules.{name}.namespace"), name.as_str()));
        }
        used.extend(self.gates.as_deref().map(|module| (GATES.to_owned(), module)));
        used
    }

    fn entries(&self) -> BTreeMap<String, Option<Value>> {
        let queues = (self.queues.iter()).map(|(name, queue)| (child("queues", name), queue.show()));
        let worlds = (self.worlds.iter()).map(|(name, world)| (child("worlds", name), world.show()));
        let reads = (self.reads.iter()).map(|(name, read)| (child("reads", name), read.show()));
        let create = (self.create.iter()).map(|(name, by)| (format!("modules.{name}.create"), by.show()));
        let namespaces = (self.namespaces.iter()).map(|(name, it)| (format!("modules.{name}.namespace"), it.show()));
        let gates = self.gates.iter().map(|module| (GATES.to_owned(), module.show()));
        let page = (self.page_fallback.iter()).map(|file| (PAGE_FALLBACK.to_owned(), file.show()));
        let headers =
            (self.page_headers.iter()).map(|(name, value)| (child(page_headers::KEY, name), Some(value.into())));
        queues
            .chain(worlds)
            .chain(reads)
            .chain(create)
            .chain(namespaces)
            .chain(gates)
            .chain(page)
            .chain(headers)
            .collect()
    }

    fn split_text(text: &str, source: &Source) -> Result<SplitSettings, Faults> {
        let mut faults = Faults::among(known_keys());
        let raw = Raw::from_text(text, source, &mut faults);
        let config = Config::with_defaults(raw, &mut faults);
        rules::check_queues_and_worlds(&config, &mut faults);
        rules::check_backend(&config, &mut faults);
        config.reads.check(&mut faults);
        let settings = Self::of(&config);
        settings.check_for_release(&mut faults);
        if !faults.is_empty() {
            return Err(faults);
        }
        let mut not_shipped = Vec::new();
        let mut table = shipped(text.parse().expect("it was parsed above"), "", &mut not_shipped);
        for (section, name) in &settings.needs {
            if let Value::Table(names) = table.entry(*section).or_insert_with(|| Table::new().into()) {
                names.insert(name.clone(), Table::new().into());
            }
        }
        Ok(SplitSettings {
            text: table.to_string(),
            settings,
            not_shipped,
        })
    }

    fn check_for_release(&self, faults: &mut Faults) {
        let zones = self.worlds.values().map(|world| world.zones.len()).sum();
        for (key, what, count, most) in [
            ("queues", "queues", self.queues.len(), QUEUES_MAX),
            ("worlds", "zones", zones, ZONES_MAX),
            ("reads", "reads", self.reads.len(), READS_MAX),
        ] {
            if count > most {
                faults.rule(key, format!("{count} {what} are more than a release's {most}"));
            }
        }
        self.page_headers.check_for_release(faults);
        let Some(file) = &self.page_fallback else { return };
        let fault = match (rules::is_html(file), rules::is_public(file)) {
            (true, true) => return,
            (false, _) => "is no HTML file",
            (_, false) => "is not among the files that are served",
        };
        let problem = format!("`{file}` {fault}; give its path within the page's folder, such as index.html");
        faults.rule(PAGE_FALLBACK, problem);
    }
}

/// The name in a module's reference, `name` or `name@digest`.
fn name_in(reference: &str) -> &str {
    reference.split_once('@').map_or(reference, |(name, _)| name)
}

/// Returns the keys of the table at the path `at` that ship with a game release, and adds the paths of the rest to `others`.
fn shipped(table: Table, at: &str, others: &mut Vec<String>) -> Table {
    let mut kept = Table::new();
    for (key, value) in table {
        let path = child(at, &key);
        let is_shipped = match path.split('.').collect::<Vec<_>>()[..] {
            ["queues" | "worlds" | "reads", _] => value.is_table(),
            ["modules", _, "create" | "namespace"] | ["node", "page_headers", _, ..] => true,
            _ => path == PAGE_FALLBACK || path == GATES,
        };
        if is_shipped {
            kept.insert(key, value);
        } else if let Value::Table(below) = value {
            let below = shipped(below, &path, others);
            kept.extend((!below.is_empty()).then_some((key, Value::Table(below))));
        } else {
            others.push(path);
        }
    }
    kept
}

#[cfg(test)]
mod tests;
