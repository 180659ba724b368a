//! Values that JSON would change, and the writes of a `join` that refuses or of a call that makes many, on the mock host.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rookery_sdk::backend::{Backend, Commit};
use rookery_sdk::mock::{Cluster, Host};
use rookery_sdk::prelude::*;

#[derive(Default)]
struct Table {
    failures: Vec<(u32, Failure)>,
}

impl Match for Table {
    fn manifest() -> Manifest {
        Manifest::json("table")
    }

    fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        Ok(Self::default())
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, _: Payload) -> Result<(), Refusal> {
        ctx.commit_keyless(1, Commit::new().add(None, "fees", 10));
        ctx.storage("guests").write_json(2, &player.id, &true, If::Any);
        match player.id.as_str() {
            "ben" => Err(Refusal::new("the table is taken")),
            _ => Ok(()),
        }
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let unfit = BTreeMap::from([("at", [0.5, f64::NAN])]);
        match input.json::<String>().unwrap().as_str() {
            "send" => {
                ctx.send_json(from, &unfit);
                ctx.send_json(from, &Some(None::<u8>));
            }
            "store" => ctx.storage("bags").write_json(3, "ana", &unfit, If::Any),
            "put" => ctx.commit_keyless(3, Commit::new().put(None, "bags", "ana", &unfit)),
            "door" => ctx.mail().transfer_json(3, from, "realm/cave", &unfit),
            "finish" => ctx.finish_json(&unfit),
            _ => {
                (0..300).for_each(|_| ctx.commit_keyless(3, Commit::new().add(None, "rewards", 1)));
                ctx.finish_json("paid");
            }
        }
    }

    fn answer(&mut self, _: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        self.failures.extend(outcome.err().map(|failure| (request, failure)));
    }
}

fn playing() -> (Cluster, Host<Table>, Seat) {
    let cluster = Cluster::new(Backend::new());
    let mut host = Host::<Table>::builder().on(&cluster).start().unwrap();
    let ana = host.join("ana").unwrap();
    (cluster, host, ana)
}

#[test]
fn nan_fails_a_message_alone_and_anything_else_with_its_call() {
    let (_, mut host, ana) = playing();
    host.message(ana, json!("send"));
    assert_eq!(host.heard_json(ana), [json!(null)]);
    assert!(matches!(host.log(), [(_, line)] if line.contains(r#"value["at"][1], which is NaN"#)));
    for order in ["store", "put", "door", "finish"] {
        let (_, mut host, ana) = playing();
        let panic = catch_unwind(AssertUnwindSafe(|| host.message(ana, json!(order)))).unwrap_err();
        assert!(panic.downcast_ref::<String>().unwrap().contains(r#"value["at"][1]"#));
    }
}

#[test]
fn a_refused_join_writes_nothing_and_the_last_call_writes_all() {
    let (cluster, mut host, ana) = playing();
    host.take_requests();
    host.join("ben").unwrap_err();
    assert_eq!((cluster.counter(None, "fees"), host.take_requests()), (10, Vec::new()));
    assert_eq!(host.game().failures, [(1, Failure::Refused), (2, Failure::Refused)]);
    host.message(ana, json!("reward"));
    assert_eq!(cluster.counter(None, "rewards"), 300);
}
