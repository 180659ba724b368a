//! Joins while a match loads and after the grace period, and labels that players type, on the mock host.

use rookery_sdk::Value;
use rookery_sdk::backend::{Backend, Call, Error, Joining};
use rookery_sdk::mock::{Cluster, Host, JoinError};
use rookery_sdk::prelude::*;

const LOADING: u32 = 7;

/// A test match that loads a map at its start, and closes itself after each join.
struct Room<const OPTS_IN: bool = true> {
    joins: Vec<(Option<u32>, Option<Seat>)>,
}

impl<const OPTS_IN: bool> Match for Room<OPTS_IN> {
    fn manifest() -> Manifest {
        let manifest = Manifest::json("room").spectators(1);
        if OPTS_IN {
            manifest.come_back().start_timer(LOADING)
        } else {
            manifest
        }
    }

    fn start(ctx: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        ctx.try_set_label(&[("id", &ctx.match_id())])?;
        ctx.storage("maps").read(1, "forest");
        ctx.set_timer(LOADING, 5_000);
        Ok(Self { joins: Vec::new() })
    }

    fn answer(&mut self, ctx: &mut Context, _: u32, _: Result<Vec<Entry>, Failure>) {
        ctx.cancel_timer(LOADING);
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, data: Payload) -> Result<(), Refusal> {
        if let Some((key, value, count)) = data.json::<Option<(String, String, usize)>>()? {
            ctx.try_set_label(&vec![(key.as_str(), value.as_str()); count])?;
        }
        self.joins.push((player.team, player.previous_seat()));
        ctx.set_joinable(false);
        Ok(())
    }
}

#[test]
fn nobody_gets_a_seat_until_the_start_timer_is_cancelled_or_fires() {
    let [mut answered, mut late] = [(); 2].map(|()| Host::<Room>::start(json!(null)).unwrap());
    late.advance(4_999);
    for joined in [
        late.join("ana"),
        late.watch("ana"),
        late.transfer("ana", "other", json!(null)),
    ] {
        assert!(joined.unwrap_err().to_string().contains("has not finished"));
    }
    late.advance(1);
    answered.answer(1, Ok(Vec::new()));
    assert_eq!([answered.join("ana"), late.join("ana")], [Ok(Seat(1)), Ok(Seat(1))]);
}

#[test]
fn a_player_whose_grace_period_ran_out_comes_back_to_a_closed_match_through_its_gate() {
    async fn gate(ctx: &mut Call, _: Joining) -> Result<Option<Value>, Error> {
        ctx.commit.add(None, "asked", 1);
        Ok(None)
    }
    let cluster = Cluster::new(Backend::new().join_gate(gate));
    let mut host = Host::<Room>::builder().on(&cluster).invite("ana", 1).start().unwrap();
    let first = host.join("ana").unwrap();
    host.leave(first, LeaveReason::TimedOut);
    assert_eq!(host.join("ben"), Err(JoinError::Closed));
    assert_eq!(host.transfer("ana", "other", json!(null)), Err(JoinError::Closed));
    host.join_as("ana", Role::Player, json!("no label")).unwrap_err();
    let second = host.join("ana").unwrap();
    assert_eq!(host.game().joins, [(Some(1), None), (Some(1), Some(first))]);
    assert_eq!(cluster.counter(None, "asked"), 3);
    host.leave(second, LeaveReason::Left);
    assert_eq!(host.join("ana"), Err(JoinError::Closed));
}

#[test]
fn without_the_options_no_join_waits_and_a_closed_match_stays_closed() {
    let mut host = Host::<Room<false>>::start(json!(null)).unwrap();
    let ana = host.join("ana").unwrap();
    host.leave(ana, LeaveReason::TimedOut);
    assert_eq!(host.join("ana"), Err(JoinError::Closed));
}

#[test]
fn a_label_over_a_limit_is_an_error_and_changes_nothing() {
    let mut host = Host::<Room<false>>::start(json!(null)).unwrap();
    let (longest, too_long) = ("é".repeat(128), "é".repeat(129));
    for (label, why) in [
        (
            json!(["name", too_long, 1]),
            "`name` of a label has at most 256 bytes, not 258",
        ),
        (
            json!([too_long, "", 1]),
            "a key of a label has at most 256 bytes, not 258",
        ),
        (json!(["name", "", 17]), "a label has at most 16 keys, not 17"),
    ] {
        assert_eq!(
            host.join_as("ana", Role::Player, label),
            Err(JoinError::Refused(why.into()))
        );
        assert_eq!(host.label("id"), Some(host.id()));
    }
    host.join_as("ana", Role::Player, json!([longest, longest, 16]))
        .unwrap();
    assert_eq!(host.label(&longest), Some(longest.as_str()));
}
