//! Compares the settings on which all nodes must agree (`rookery_config::agreement`), and reports where they differ. Nothing is refused for
//! it: nodes differ during every rolling change.
//!
//! Each node publishes one gossip entry for each section in which it has such settings: a digest of them all, then one for each key if they
//! fit. A node whose entries have not arrived is left out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_config::agreement::{digest, digests};
use rookery_gossip::MemberState;

use crate::context::NodeContext;
use crate::member::may_answer;

/// The gossip key showing that a node publishes its settings. With a dot and a section's name, it is the key for that section's digests.
const SETTINGS: &str = "settings";

/// The maximum length of one value in gossip.
const FACT_LEN_MAX: usize = 1_000;

/// How soon the settings are compared after members have changed.
const COMPARE_WITHIN: Duration = Duration::from_secs(1);

type Facts = BTreeMap<String, String>;

/// A configuration key that must have the same value on all nodes, but does not.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Difference {
    /// The key's path, or only its section if a node has too many keys there to publish a digest for each.
    pub key: String,
    /// The names of the nodes, in groups with the same value. The largest group is first.
    pub nodes: Vec<Vec<String>>,
}

/// Formats the groups of nodes that share a value: `a, b | c`.
impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups: Vec<String> = self.nodes.iter().map(|group| group.join(", ")).collect();
        f.write_str(&groups.join(" | "))
    }
}

/// Publishes the digests of this node's settings in gossip. Call it before the node is ready: gossip preserves order, so other nodes then
/// see all of them or none.
pub fn state(context: &NodeContext) {
    for (fact, value) in facts_of(&digests(context.config())).iter().rev() {
        if let Err(error) = context.cluster().set_fact(fact, value) {
            tracing::warn!(%error, fact, "a fact cannot be stated");
        }
    }
}

/// Returns the settings that must agree but differ between the nodes that serve players.
pub fn differences(context: &NodeContext) -> Vec<Difference> {
    let members = context.cluster().members().borrow().clone();
    let serving = members
        .iter()
        .filter(|member| may_answer(member.state) && member.state != MemberState::Joining);
    let nodes = serving.map(|member| (member.peer.node.as_str(), &*member.facts));
    compare(nodes.collect())
}

/// Logs each mismatch of settings between nodes when it appears and ends, and updates their metric. Runs until the node stops.
#[boxed]
pub async fn watch(context: Arc<NodeContext>) {
    let (mut before, mut members) = (Vec::new(), context.cluster().members());
    members.mark_changed();
    while members.changed().await.is_ok() {
        beat::within(COMPARE_WITHIN).await;
        members.mark_unchanged();
        let found = differences(&context);
        for difference in found.iter().filter(|difference| !before.contains(*difference)) {
            let (key, nodes) = (&difference.key, difference.to_string());
            tracing::warn!(key, nodes, "a setting differs between nodes: give all the same value");
        }
        for Difference { key, .. } in &before {
            if found.iter().all(|difference| difference.key != *key) {
                tracing::info!(key, "the nodes agree on a setting again");
            }
        }
        context.metrics().settings_differing.set(found.len() as i64);
        before = found;
    }
}

/// Builds the gossip entries for the digests of the settings. A section's value is `digest,key=digest,key=digest`.
fn facts_of(digests: &BTreeMap<String, String>) -> Facts {
    let mut sections = Facts::new();
    for (path, digest) in digests {
        let (section, key) = path.split_once('.').unwrap_or((path, ""));
        *sections.entry(format!("{SETTINGS}.{section}")).or_default() += &format!(",{key}={digest}");
    }
    for keys in sections.values_mut() {
        let all = digest(keys);
        let fits = all.len() + keys.len() <= FACT_LEN_MAX;
        *keys = if fits { all + keys } else { all };
    }
    sections.insert(SETTINGS.into(), "1".into());
    sections
}

fn compare(mut nodes: Vec<(&str, &Facts)>) -> Vec<Difference> {
    nodes.retain(|(_, facts)| facts.contains_key(SETTINGS));
    nodes.sort_unstable_by_key(|(name, _)| *name);
    let facts = nodes.iter().flat_map(|(_, facts)| facts.keys());
    let sections: BTreeMap<&str, &String> = facts
        .filter_map(|fact| Some((fact.strip_prefix(SETTINGS)?.strip_prefix('.')?, fact)))
        .collect();
    let mut found = Vec::new();
    for (section, fact) in sections {
        let stated = nodes
            .iter()
            .map(|(name, facts)| (*name, facts.get(fact).map(String::as_str)));
        let stated: Vec<_> = stated.collect();
        let Some(whole) = difference(section.to_owned(), stated.iter().copied()) else {
            continue;
        };
        if stated
            .iter()
            .any(|(_, text)| text.is_some_and(|text| !text.contains(',')))
        {
            found.push(whole);
            continue;
        }
        let by_key: Vec<_> = stated.iter().map(|(name, text)| (*name, keys_in(*text))).collect();
        let keys: BTreeSet<&str> = by_key.iter().flat_map(|(_, keys)| keys.keys().copied()).collect();
        for key in keys {
            let values = by_key.iter().map(|(name, keys)| (*name, keys.get(key).copied()));
            found.extend(difference(format!("{section}.{key}"), values));
        }
    }
    found
}

fn keys_in(fact: Option<&str>) -> BTreeMap<&str, &str> {
    let entries = fact.unwrap_or_default().split(',');
    entries.filter_map(|entry| entry.split_once('=')).collect()
}

fn difference<'a>(key: String, values: impl Iterator<Item = (&'a str, Option<&'a str>)>) -> Option<Difference> {
    let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for (node, value) in values {
        groups.entry(value).or_default().push(node.to_owned());
    }
    let mut nodes: Vec<_> = groups.into_values().collect();
    nodes.sort_by(|one, other| other.len().cmp(&one.len()).then_with(|| one.cmp(other)));
    (nodes.len() > 1).then_some(Difference { key, nodes })
}

#[cfg(test)]
mod tests {
    use rookery_config::Config;

    use super::*;

    fn stated(text: &str) -> Facts {
        facts_of(&digests(&Config::of_text(text).unwrap()))
    }

    fn said(nodes: &[Facts]) -> Vec<String> {
        let found = compare(["a", "b", "c", "d"].into_iter().zip(nodes).collect());
        found.iter().map(|found| format!("{}: {found}", found.key)).collect()
    }

    #[test]
    fn keys_and_nodes_are_named_and_a_node_without_facts_is_left_out() {
        let usual = stated("modules.vault.namespace = 'bank'\nbackend.gates = 'door'");
        let odd = stated("backend.gates = 'door'\nbackend.keys_for = '1d'");
        assert_eq!(said(&[usual.clone(), Facts::new(), usual.clone()]), [""; 0]);
        assert_eq!(
            said(&[odd, usual.clone(), Facts::new(), usual]),
            ["backend.keys_for: b, d | a", "modules.vault.namespace: b, d | a"]
        );
    }

    #[test]
    fn a_section_with_more_keys_than_a_fact_takes_is_compared_as_a_whole() {
        let many = |count: usize| {
            let lines = (0..count).map(|no| format!("modules.m{no}.namespace = 'bank'\n"));
            stated(&lines.collect::<String>())
        };
        assert!(many(500).values().all(|fact| fact.len() <= FACT_LEN_MAX));
        assert_eq!(said(&[many(500), many(500)]), [""; 0]);
        assert_eq!(said(&[many(500), many(499), many(1)]), ["modules: a | b | c"]);
    }
}
