//! Tests of groups: which are advertised in gossip and for how long, the limit on the keys that they add, and the encoding of their names.

use proptest::prelude::*;

use super::*;

const MANY: usize = 1_000;

fn second(seconds: u64) -> Time {
    Duration::from_secs(seconds)
}

fn stated(groups: &Groups) -> Vec<(String, u32)> {
    groups.stated().map(|(name, count)| (name.to_owned(), count)).collect()
}

#[test]
fn an_empty_group_is_stated_for_ten_more_seconds() {
    let mut groups = Groups::default();
    for _ in 0..2 {
        groups.join(second(0), "room", MANY).unwrap();
    }
    groups.leave(second(1), "room");
    groups.leave(second(2), "room");
    assert_eq!(groups.members("room"), 0);
    assert!(groups.take_changed());
    groups.sweep(second(11));
    assert!(!groups.take_changed());
    assert_eq!(stated(&groups), [("room".to_owned(), 0)]);
    groups.join(second(11), "room", MANY).unwrap();
    groups.sweep(second(20));
    groups.leave(second(20), "room");
    assert_eq!(groups.len(), 1);
    groups.take_changed();
    groups.sweep(second(30));
    assert_eq!(groups.len(), 0);
    assert!(groups.take_changed());
}

#[test]
fn the_stated_count_is_coarse() {
    let mut groups = Groups::default();
    for _ in 0..99 {
        groups.join(second(0), "room", MANY).unwrap();
    }
    assert_eq!(stated(&groups), [("room".to_owned(), 10)]);
    groups.take_changed();
    groups.leave(second(0), "room");
    assert!(!groups.take_changed(), "nobody hears of one member of 99");
    for _ in 0..2 {
        groups.join(second(0), "room", MANY).unwrap();
    }
    assert_eq!(stated(&groups), [("room".to_owned(), 100)]);
    assert!(groups.take_changed());
}

#[test]
fn a_group_that_was_left_makes_room_when_its_deleted_key_is_gone() {
    let mut groups = Groups::default();
    groups.join(second(0), "a", 2).unwrap();
    groups.join(second(0), "b", 2).unwrap();
    let refused = Err(GroupError::TooMany { max: 2 });
    assert_eq!(groups.join(second(0), "c", 2), refused);
    groups.leave(second(0), "b");
    groups.sweep(second(10));
    assert_eq!(groups.join(second(909), "c", 2), refused);
    // Its own key is there already.
    groups.join(second(909), "b", 2).unwrap();
    groups.leave(second(909), "b");
    groups.sweep(second(919));
    assert_eq!(groups.join(second(1_818), "c", 2), refused);
    groups.join(second(1_819), "c", 2).unwrap();
}

/// One generated step: the group's number, whether it is joined or left, and the time since the previous step.
type Happening = (u8, bool, u64);

proptest! {
    /// For any sequence of joins and leaves, gossip advertises every group that has members. It never carries more group keys than the
    /// limit, deleted keys included.
    #[test]
    fn every_group_is_stated_and_what_gossip_carries_is_bounded(
        happenings in prop::collection::vec((0u8..40, any::<bool>(), 0u64..90), 1..600),
    ) {
        const MAX: usize = 12;
        let mut groups = Groups::default();
        let mut now = second(0);
        let mut members: BTreeMap<String, u32> = BTreeMap::new();
        // What gossip carries: each key with when it was deleted.
        let mut carried: BTreeMap<String, Option<Time>> = BTreeMap::new();
        let happenings: Vec<Happening> = happenings;
        for (who, joins, later) in happenings {
            now += second(later);
            let name = format!("group {who}");
            if joins {
                if groups.join(now, &name, MAX).is_ok() {
                    *members.entry(name).or_default() += 1;
                }
            } else if let Some(count) = members.get_mut(&name) {
                groups.leave(now, &name);
                *count -= 1;
                if *count == 0 {
                    members.remove(&name);
                }
            }
            groups.sweep(now);
            let stated: BTreeMap<String, u32> = stated(&groups).into_iter().collect();
            for (name, deleted) in &mut carried {
                if !stated.contains_key(name) {
                    deleted.get_or_insert(now);
                }
            }
            carried.extend(stated.keys().map(|name| (name.clone(), None)));
            carried.retain(|_, deleted| deleted.is_none_or(|deleted| now < deleted + TOMBSTONE_FOR));
            prop_assert!(carried.len() <= MAX, "{} keys", carried.len());
            for (name, count) in &members {
                prop_assert_eq!(stated.get(name), Some(&coarse(*count)), "{}", name);
            }
        }
    }

    #[test]
    fn names_survive_encoding(name in ".*") {
        let encoded = encode(&name);
        prop_assert!(encoded.is_ascii());
        prop_assert_eq!(decode(&encoded), Some(name));
    }

    #[test]
    fn what_decodes_is_the_encoding_of_one_name(text in "[ab%0-9A-F/+]{0,8}|.*") {
        if let Some(name) = decode(&text) {
            prop_assert_eq!(encode(&name), text);
        }
    }
}
