//! Works out which items were added to or removed from a list in a frame. Frames address lists by index, so items are recognized by their
//! values. The cost is linear in the number of changed indexes. The rules are those of `clients/typescript/src/state/items.ts`.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rookery_state::schema::{Field, TableSchema};
use serde_json::Value;

use super::paths;

/// A list's items at the indexes that a frame changed.
pub(super) type Items<'a> = BTreeMap<usize, &'a Value>;

/// A comparison key for each list index: two keys are equal if the values are.
type Names = BTreeMap<usize, String>;

/// Maps a list index after the frame to the index that its item had before.
type Origins = BTreeMap<usize, usize>;

/// Returns the old indexes of removed items, and the indexes of added ones. A replacement at the same index counts as a change instead.
pub(super) fn gone_and_came(table: &TableSchema, before: &Items<'_>, after: &Items<'_>) -> (Vec<usize>, Vec<usize>) {
    let names = |path: &[String]| {
        let name = |item: &Value| paths::at(item, path).map(Value::to_string).unwrap_or_default();
        [before, after].map(|items| {
            items
                .iter()
                .map(|(place, item)| (*place, name(item)))
                .collect::<Names>()
        })
    };
    let mut origins = pairs(&names(&[]), &Origins::new());
    let by_field = |field: &Field| {
        let names = names(&field.path);
        let are_distinct = |names: &Names| names.values().collect::<BTreeSet<_>>().len() == names.len();
        names.iter().all(are_distinct).then(|| pairs(&names, &origins))
    };
    let fields = (table.fields.iter()).filter(|field| !field.is_smooth && !field.path.is_empty());
    // Items that have changed are known by `id`, or by the field that finds the most of them, and of such fields by the one that moves the fewest.
    let score = |found: &Origins| (found.len(), found.iter().filter(|(to, from)| to == from).count());
    let by_id = fields.clone().find(|field| field.path == ["id"]).and_then(by_field);
    let best = by_id.or_else(|| fields.rev().filter_map(by_field).max_by_key(score));
    origins.extend(best.unwrap_or_default());
    let kept: BTreeSet<usize> = origins.values().copied().collect();
    let has_left = |place: &usize| before.contains_key(place) && !kept.contains(place);
    let has_come = |place: &usize| after.contains_key(place) && !origins.contains_key(place);
    (
        (before
            .keys()
            .copied()
            .filter(|place| has_left(place) && !has_come(place)))
        .collect(),
        (after
            .keys()
            .copied()
            .filter(|place| has_come(place) && !has_left(place)))
        .collect(),
    )
}

/// Pairs unmatched old and new list items that have the same comparison key: first those at the same index, then the rest in order.
fn pairs([before, after]: &[Names; 2], known: &Origins) -> Origins {
    let taken: BTreeSet<&usize> = known.values().collect();
    let (mut found, mut waiting) = (Origins::new(), BTreeMap::<&str, VecDeque<usize>>::new());
    for (place, name) in before.iter().filter(|(place, _)| !taken.contains(place)) {
        if after.get(place) == Some(name) && !known.contains_key(place) {
            found.insert(*place, *place);
        } else {
            waiting.entry(name).or_default().push_back(*place);
        }
    }
    for (place, name) in after {
        if !known.contains_key(place)
            && !found.contains_key(place)
            && let Some(from) = waiting.get_mut(name.as_str()).and_then(VecDeque::pop_front)
        {
            found.insert(*place, from);
        }
    }
    found
}
