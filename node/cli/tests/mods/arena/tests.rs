// Whole matches, played natively on the SDK's mock host.

use super::*;

#[test]
fn a_player_joins_stays_through_an_upgrade_and_leaves() {
    let mut host = mock::Host::<Game>::builder().start().unwrap();
    let ana = host.join("Ana").unwrap();
    host.advance(100);
    host.save_and_load().unwrap();
    assert_eq!(host.seats(), [(ana, Role::Player)]);
    assert!(host.game().state.pilots.contains_key(&ana));
    assert!(host.game().state.ships.contains_key(&ana));
    host.leave(ana, LeaveReason::Left);
    assert!(host.game().state.pilots.is_empty());
    assert!(host.game().state.ships.is_empty());
}

#[test]
fn the_match_takes_an_input_of_each_type() {
    let mut host = mock::Host::<Game>::builder().start().unwrap();
    let ana = host.join("Ana").unwrap();
    let inputs = [
        r#"{ "type": "fly", "x": 0, "y": 0, "aim": 0, "fire": false }"#,
    ];
    for input in inputs {
        host.message(ana, input);
        host.advance(1_000);
    }
    assert_eq!(host.misfits(), [""; 0]);
}
