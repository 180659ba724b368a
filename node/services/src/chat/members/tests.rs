use proptest::prelude::*;

use super::*;

fn player(no: u8) -> PlayerId {
    PlayerId::from_u128(u128::from(no))
}

fn node(no: u8) -> NodeName {
    format!("node-{no}").parse().unwrap()
}

#[test]
fn who_comes_and_goes_at_once_is_not_mentioned() {
    let mut members = Members::default();
    members.enter(player(1));
    members.enter(player(2));
    members.leave(player(2));
    let only_one = Change {
        joined: vec![player(1)],
        left: Vec::new(),
    };
    assert_eq!(members.take_change(), only_one);
    assert_eq!(members.take_change_for_nodes(), only_one);
    members.enter(player(1));
    members.leave(player(1));
    assert!(members.take_change().is_empty() && members.take_change_for_nodes().is_empty());
}

#[test]
fn a_player_is_in_while_any_node_says_so() {
    let mut members = Members::default();
    members.replace_remote(&node(1), [player(1), player(2)]);
    members.enter(player(1));
    members.take_change();
    members.remove_node(&node(1));
    assert_eq!(members.take_change().left, [player(2)]);
    assert_eq!(members.all(), [player(1)]);
}

#[test]
fn a_large_channel_is_listed_up_to_a_bound_and_not_told_of_each() {
    let mut members = Members::default();
    members.replace_remote(&node(1), (0..1_500).map(PlayerId::from_u128));
    assert!(members.take_change().is_empty());
    assert_eq!(members.all().len(), LISTED_MAX);
    members.enter(PlayerId::from_u128(2_000));
    assert!(members.take_change().is_empty());
}

#[derive(Debug, Clone)]
enum Step {
    Enter(u8),
    Leave(u8),
    Replace(u8, Vec<u8>),
    ChangeRemote(u8, Vec<u8>, Vec<u8>),
    RemoveNode(u8),
    Notify,
}

fn step() -> impl Strategy<Value = Step> {
    let players = || prop::collection::vec(0..6_u8, 0..4);
    prop_oneof![
        (0..6_u8).prop_map(Step::Enter),
        (0..6_u8).prop_map(Step::Leave),
        (0..3_u8, players()).prop_map(|(node, players)| Step::Replace(node, players)),
        (0..3_u8, players(), players()).prop_map(|(node, joined, left)| Step::ChangeRemote(node, joined, left)),
        (0..3_u8).prop_map(Step::RemoveNode),
        Just(Step::Notify),
    ]
}

proptest! {
    #[test]
    fn what_is_told_adds_up_to_who_is_there(steps in prop::collection::vec(step(), 0..60)) {
        let ids = |players: &[u8]| players.iter().copied().map(player).collect::<Vec<_>>();
        let mut members = Members::default();
        let (mut known, mut known_there) = (BTreeSet::new(), BTreeSet::new());
        for step in steps.into_iter().chain([Step::Notify]) {
            match step {
                Step::Enter(no) => members.enter(player(no)),
                Step::Leave(no) => members.leave(player(no)),
                Step::Replace(no, players) => members.replace_remote(&node(no), ids(&players)),
                Step::ChangeRemote(no, joined, left) => {
                    members.change_remote(&node(no), Change { joined: ids(&joined), left: ids(&left) });
                }
                Step::RemoveNode(no) => members.remove_node(&node(no)),
                Step::Notify => {
                    for (change, known) in [(members.take_change(), &mut known), (members.take_change_for_nodes(), &mut known_there)] {
                        for player in change.joined {
                            prop_assert!(known.insert(player), "told twice of {player}");
                        }
                        for player in change.left {
                            prop_assert!(known.remove(&player), "told of {player}, who was not in");
                        }
                    }
                    prop_assert_eq!(&members.all(), &known.iter().copied().collect::<Vec<_>>());
                    prop_assert_eq!(&members.local(), &known_there.iter().copied().collect::<Vec<_>>());
                }
            }
        }
    }
}
