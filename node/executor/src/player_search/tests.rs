use rookery_protocol::MatchId;
use rookery_protocol::peer::Standing::{OnTheWay, Seated, Unknown, Went};

use super::Answer::{NoAnswer, NoOwner, Over, Standing};
use super::{Answer, HOPS_MAX, PlayerLocation, PlayerSearch, Step};

fn stop(index: usize) -> MatchId {
    MatchId::from_u128(index as u128)
}

/// Runs a player search from match 0, feeding it these answers. Returns the matches that it asked, and its result.
fn follow(answers: &[Answer]) -> (Vec<usize>, PlayerLocation) {
    let mut search = PlayerSearch::new(stop(0));
    let mut asked = Vec::new();
    for (index, answer) in answers.iter().enumerate() {
        asked.push(search.match_id().to_u128() as usize);
        if let Step::Found(found) = search.on_answer(*answer) {
            assert_eq!(index + 1, answers.len(), "it is found before {answers:?} are all said");
            return (asked, found);
        }
    }
    (asked, search.on_timeout())
}

#[test]
fn a_place_is_told_only_when_its_owner_says_that_the_player_sits_there() {
    let went = |to| Standing(Went(stop(to)));
    let elsewhere = |at| PlayerLocation::Moved(stop(at));
    for (answers, asked, found) in [
        (vec![Standing(Seated)], vec![0], PlayerLocation::SameMatch),
        (vec![went(1), Standing(Seated)], vec![0, 1], elsewhere(1)),
        (vec![went(1), went(2), Standing(Seated)], vec![0, 1, 2], elsewhere(2)),
        // The match that should have the player does not have them any more. It is asked until it knows more, and the
        // search continues from there.
        (
            vec![went(1), NoAnswer, NoAnswer, went(2), Standing(Seated)],
            vec![0, 1, 1, 1, 2],
            elsewhere(2),
        ),
        (vec![NoAnswer, went(1), Standing(Seated)], vec![0, 0, 1], elsewhere(1)),
        (
            vec![
                Standing(OnTheWay),
                went(1),
                Standing(OnTheWay),
                went(2),
                Standing(Seated),
            ],
            vec![0, 0, 1, 1, 2],
            elsewhere(2),
        ),
        // The player came back during the search.
        (
            vec![went(1), went(0), Standing(Seated)],
            vec![0, 1, 0],
            PlayerLocation::SameMatch,
        ),
        // Without an answer of the last match no place is certain.
        (vec![went(1)], vec![0], PlayerLocation::Moving),
        (vec![went(1), NoAnswer], vec![0, 1], PlayerLocation::Moving),
        (vec![went(1), NoOwner], vec![0, 1], PlayerLocation::Moving),
        (vec![went(1), went(0), NoAnswer], vec![0, 1, 0], PlayerLocation::Moving),
        (vec![Standing(OnTheWay)], vec![0], PlayerLocation::Moving),
        (vec![Standing(OnTheWay), NoAnswer], vec![0, 0], PlayerLocation::Moving),
        (vec![Standing(OnTheWay), NoOwner], vec![0, 0], PlayerLocation::Moving),
        // Nothing speaks against joining again.
        (vec![], vec![], PlayerLocation::SameMatch),
        (vec![NoAnswer, NoAnswer], vec![0, 0], PlayerLocation::SameMatch),
        (vec![NoOwner], vec![0], PlayerLocation::SameMatch),
        (vec![Over], vec![0], PlayerLocation::NoMatch),
        (vec![Standing(Unknown)], vec![0], PlayerLocation::NoMatch),
        (vec![went(1), Over], vec![0, 1], PlayerLocation::SameMatch),
        (
            vec![went(1), went(2), Standing(Unknown)],
            vec![0, 1, 2],
            PlayerLocation::SameMatch,
        ),
    ] {
        assert_eq!(follow(&answers), (asked, found), "{answers:?}");
    }
}

#[test]
fn a_circle_is_left_in_the_end() {
    let mut search = PlayerSearch::new(stop(0));
    for hop in 0..HOPS_MAX {
        assert_eq!(search.on_answer(Standing(Went(stop(1 - hop % 2)))), Step::AskNow);
    }
    assert_eq!(
        search.on_answer(Standing(Went(stop(1)))),
        Step::Found(PlayerLocation::SameMatch)
    );
}
