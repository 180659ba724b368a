//! Computes a short digest of each setting on which all nodes of a cluster must agree, so that nodes can compare them.
//!
//! Only digests leave this file, so no secret does. Equivalent spellings have the same digest: a default that is written out, another unit
//! or order, a secret in a file.

mod classes;

use std::collections::BTreeMap;

use toml::Value;

use self::classes::{CLASSES, Class};
use super::setting::{Setting, child};
use super::{Config, Create, Secret};

/// Returns a digest for each non-default key that must be the same on all nodes, by path, such as `modules.vault.namespace`.
pub fn digests(config: &Config) -> BTreeMap<String, String> {
    let (mut config, mut digests) = (config.clone(), BTreeMap::new());
    for (name, module) in &mut config.modules.by_name {
        module.namespace.take_if(|namespace| namespace == name);
        // The previous release states no digest for it.
        module.create.take_if(|create| *create == Create::Clients);
    }
    for world in config.worlds.by_name.values_mut() {
        // Nor for this.
        world.consistent.take_if(|is_consistent| !*is_consistent);
    }
    for (name, hook) in &mut config.hooks.by_name {
        hook.function.take_if(|function| function == name);
    }
    let Some(shown) = config.show() else { return digests };
    let secrets = secrets(&config);
    for key in Config::reference() {
        if !CLASSES.contains(&(key.path.as_str(), Class::MustAgree)) {
            continue;
        }
        for (path, value) in find(&shown, &key.path) {
            let is_covered = path
                .rsplit_once('.')
                .is_some_and(|(parent, _)| digests.contains_key(parent));
            if !is_covered && Some(value.to_string()) != key.default {
                let text = secrets.get(&path).cloned().unwrap_or_else(|| plain(value));
                digests.insert(path.clone(), digest(&format!("{path}={text}")));
            }
        }
    }
    digests
}

/// Returns eight hexadecimal digits of the text's SHA-256. That is enough to tell two values apart, and too little to recover a secret.
pub fn digest(text: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    hex::encode(&digest.as_ref()[..4])
}

/// Returns the values whose paths match `pattern`, each with its full path. `<name>` in the pattern matches any table.
fn find<'a>(shown: &'a Value, pattern: &str) -> Vec<(String, &'a Value)> {
    pattern.split('.').fold(vec![(String::new(), shown)], |found, part| {
        let mut below = Vec::new();
        for (at, value) in found {
            for (key, value) in value.as_table().into_iter().flatten() {
                if key == part || part == "<name>" && value.is_table() {
                    below.push((child(&at, key), value));
                }
            }
        }
        below
    })
}

/// Formats a value in a canonical form for hashing. Lists are sorted and deduplicated, since all lists among the compared keys are sets.
fn plain(value: &Value) -> String {
    let Some(items) = value.as_array() else {
        return value.to_string();
    };
    let mut items: Vec<String> = items.iter().map(plain).collect();
    items.sort_unstable();
    items.dedup();
    format!("[{}]", items.join(","))
}

/// Returns the real values of the secrets that [`Setting::show`] masks.
fn secrets(config: &Config) -> BTreeMap<String, String> {
    let mut secrets = BTreeMap::new();
    let text = |secret: &Option<Secret>| secret.as_ref().map_or("", Secret::expose).to_owned();
    for (name, endpoint) in &config.endpoints.by_name {
        let url = endpoint.base().map_or_else(|_| text(&endpoint.url), String::from);
        let headers = endpoint.headers.0.iter();
        let headers = headers.map(|(name, value)| format!("{name}: {}\n", value.expose()));
        secrets.insert(format!("endpoints.{name}.url"), url);
        secrets.insert(format!("endpoints.{name}.secret"), text(&endpoint.secret));
        secrets.insert(format!("endpoints.{name}.headers"), headers.collect());
    }
    for (name, hook) in &config.hooks.by_name {
        secrets.insert(format!("hooks.{name}.secret"), text(&hook.secret));
    }
    secrets
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_key_is_classed_once() {
        let keys: BTreeSet<String> = Config::reference().into_iter().map(|key| key.path).collect();
        let classed: BTreeSet<String> = CLASSES.iter().map(|(path, _)| (*path).to_owned()).collect();
        let wrong: Vec<_> = keys.symmetric_difference(&classed).collect();
        assert!(wrong.is_empty(), "add or remove in agreement/classes.rs: {wrong:?}");
        assert_eq!(classed.len(), CLASSES.len(), "a key is listed twice");
    }

    fn differing(one: &str, other: &str) -> Vec<String> {
        let [one, other] = [one, other].map(|text| digests(&Config::of_text(text).unwrap()));
        let paths: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
        let differs = |path: &&String| one.get(*path) != other.get(*path);
        paths.into_iter().filter(differs).cloned().collect()
    }

    #[test]
    fn a_difference_is_named_by_its_key() {
        for (key, one, other) in [
            ("modules.vault.namespace", "'bank'", "'vault'"),
            ("backend.keys_for", "'1d'", "'90d'"),
            ("backend.gates", "'a'", "'b'"),
            ("endpoints.shop.events", "['match.ended']", "[]"),
            ("endpoints.shop.url", "'https://a.example'", "'https://b.example'"),
            ("endpoints.shop.secret", "'one'", "'other'"),
            ("endpoints.shop.headers", "{ a = 'one' }", "{ a = 'other' }"),
            ("hooks.paid.secret", "'one'", "'other'"),
            ("queues.duel.skill.window", "1", "2"),
            ("worlds.w.zones.a", "'one'", "{ module = 'one', params = 1 }"),
        ] {
            assert_eq!(differing(&format!("{key} = {one}"), &format!("{key} = {other}")), [key]);
        }
    }

    #[test]
    fn the_same_in_other_words_is_no_difference_and_neither_is_what_may_differ() {
        for (one, other) in [
            ("backend.keys_for = '2160h'", ""),
            ("backend.keys_for = '1d'", "backend.keys_for = '24h'"),
            ("modules.vault.namespace = 'vault'", ""),
            ("endpoints.a.modules = ['x', 'y']", "endpoints.a.modules = 'y, x'"),
            (
                "endpoints.a.url = 'https://A.example'",
                "endpoints.a.url = 'https://a.example/'",
            ),
            ("worlds.w.zones.a = 'm'", "worlds.w.zones.a.module = 'm'"),
            ("endpoints.a.at_once = 1\nlimits.matches = 5\nnode.zone = 'a'", ""),
        ] {
            assert_eq!(differing(one, other), [""; 0], "{one}");
        }
    }

    #[test]
    fn every_secret_that_must_agree_is_compared_by_its_value() {
        let mut compared = 0;
        for (path, _) in CLASSES.iter().filter(|(_, class)| *class == Class::MustAgree) {
            let path = path.replace("<name>", "x");
            let Ok(config) = Config::of_text(&format!("{path} = 'one'")) else {
                continue;
            };
            if config
                .show()
                .is_some_and(|shown| shown.to_string().contains(Secret::MASK))
            {
                assert!(secrets(&config).contains_key(&path), "{path}");
                compared += 1;
            }
        }
        assert!(compared >= 3);
    }
}
