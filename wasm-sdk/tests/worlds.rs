//! A zone on the mock host: its commits, lossy mail, refused transfers, the gate `enter`, and its end in a consistent world.

use rookery_sdk::Value;
use rookery_sdk::backend::{Backend, Call, Commit, Committed, Entering, Entrance, Error, decode};
use rookery_sdk::mock::{CallError, Cluster, Host, Request};
use rookery_sdk::prelude::*;

const DOOR: u32 = 1;
const PAY: u32 = 2;

#[derive(Default)]
struct Zone {
    traveller: Option<Seat>,
    events: Vec<String>,
}

fn gold(amount: i64) -> Commit {
    let mut commit = Commit::new();
    commit.add("ana", "gold", amount);
    commit
}

impl Match for Zone {
    fn manifest() -> Manifest {
        Manifest::json("zone")
    }

    fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        Ok(Self::default())
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, data: Payload) -> Result<(), Refusal> {
        assert_eq!(ctx.refusal_reason(), None);
        if player.transferred_from().is_some() {
            ctx.send(player.seat, &data);
        }
        Ok(())
    }

    fn leave(&mut self, ctx: &mut Context, seat: Seat, reason: LeaveReason) {
        self.events.push(format!("{seat} {reason:?}"));
        if reason == LeaveReason::Ended {
            ctx.commit_keyless(PAY, gold(1));
        }
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let (order, amount): (String, i64) = input.json().unwrap();
        match order.as_str() {
            "keyless" => ctx.commit_keyless(PAY, gold(amount)),
            "keyed" => ctx.commit(PAY, "buy", gold(amount)),
            "lossy" => ctx.mail().tell_lossy_json(0, "realm/cave", &amount),
            "tell" => ctx.mail().tell_json(0, "realm/cave", &amount),
            "door" => {
                self.traveller = Some(from);
                ctx.set_joinable(false);
                ctx.mail().transfer_json(DOOR, from, "realm/cave", "bag");
            }
            _ => ctx.finish_json("over"),
        }
    }

    fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        if request == DOOR {
            assert_eq!(outcome, Err(Failure::Refused));
            let reason = ctx.refusal_reason();
            return ctx.send_json(self.traveller.unwrap(), &reason);
        }
        self.events.push(match decode::<Committed>(outcome) {
            Ok(committed) => format!("repeat {}", committed.repeat),
            Err(failed) => failed.code,
        });
    }

    fn signal(&mut self, _: &mut Context, signal: Signal) {
        self.events.push(signal.topic);
    }
}

#[test]
fn a_commit_needs_no_key_and_a_reused_key_is_refused() {
    let cluster = Cluster::new(Backend::new());
    let mut host = Host::<Zone>::builder().on(&cluster).start().unwrap();
    let ana = host.join("ana").unwrap();
    for order in [("keyless", 1), ("keyless", 1), ("keyed", 10), ("keyed", 10)] {
        host.message(ana, json!(order));
    }
    assert!(host.log().is_empty());
    host.message(ana, json!(["keyed", 20]));
    let (new, repeat) = ("repeat false", "repeat true");
    assert_eq!(host.game().events, [new, new, new, repeat, "key_reused"]);
    assert!(matches!(host.log(), [(_, line)] if line.contains("key_reused: the key \"buy\" was used")));
    assert_eq!(cluster.counter("ana", "gold"), 12);
}

#[test]
fn lossy_mail_has_its_plain_target_and_is_listed() {
    let mut host = Host::<Zone>::start(json!(null)).unwrap();
    let ana = host.join("ana").unwrap();
    host.message(ana, json!(["lossy", 1]));
    host.message(ana, json!(["tell", 2]));
    let tell = |number: i64| Request::Tell {
        request: 0,
        target: "realm/cave".into(),
        data: json!(number).into(),
    };
    assert_eq!(host.take_requests(), [tell(1), tell(2)]);
    assert_eq!(host.lossy_mail(), [tell(1)]);
}

#[test]
fn the_reason_of_a_refused_transfer_reaches_the_player_on_their_new_seat() {
    let mut host = Host::<Zone>::start(json!(null)).unwrap();
    let ana = host.join("ana").unwrap();
    host.message(ana, json!(["door", 0]));
    let back = host.refuse_transfer(ana, "the cave is full");
    assert_eq!(host.heard_json(back), [json!("bag"), json!("the cave is full")]);

    host.message(back, json!(["door", 0]));
    host.answer(DOOR, Err(Failure::Refused));
    let again = host.turn_back("ana", "01MOCKMATCH", json!("bag"));
    assert_eq!(host.heard_json(again), [json!("bag"), json!(null)]);
}

#[test]
fn every_seat_leaves_a_consistent_zone_before_its_end() {
    for finishes in [false, true] {
        let cluster = Cluster::new(Backend::new());
        let mut host = Host::<Zone>::builder().on(&cluster).consistent().start().unwrap();
        let ana = host.join("ana").unwrap();
        host.join("ben").unwrap();
        match finishes {
            true => host.message(ana, json!(["finish", 0])),
            false => host.end("operator"),
        }
        let expected = ["1 Ended", "repeat false", "2 Ended", "repeat false", "match.ending"];
        assert_eq!(host.game().events, expected);
    }
    let mut host = Host::<Zone>::start(json!(null)).unwrap();
    host.join("ana").unwrap();
    host.end("operator");
    assert_eq!(host.game().events, ["match.ending"]);
}

#[test]
fn the_gate_enter_names_the_zone_and_the_data() {
    async fn enter(_: &mut Call, entering: Entering) -> Result<Entrance, Error> {
        match entering.zone.as_deref() {
            None => Ok(Entrance::new()
                .zone("cave")
                .data(json!([entering.world, entering.data]))),
            Some("town") => Ok(Entrance::new()),
            Some(_) => Err("closed".into()),
        }
    }
    let cluster = Cluster::new(Backend::new().enter_gate(enter));
    let ask = |input| cluster.gate("ana", "enter", input);
    let chosen = json!({"zone": "cave", "data": ["realm", 7]});
    assert_eq!(ask(json!({"world": "realm", "data": 7})), Ok(chosen));
    assert_eq!(ask(json!({"world": "realm", "zone": "town"})), Ok(Value::Null));
    let refused = CallError::Refused("closed".into());
    assert_eq!(ask(json!({"world": "realm", "zone": "vault"})), Err(refused));
}
