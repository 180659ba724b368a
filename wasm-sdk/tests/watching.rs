//! Audiences and recordings on the mock host.

use rookery_sdk::backend::{Backend, Call, Error, Viewing, Views};
use rookery_sdk::mock::{CallError, Cluster, Host};
use rookery_sdk::prelude::*;

async fn gate(_: &mut Call, asked: Viewing) -> Result<Views, Error> {
    match (asked.private, asked.running, asked.players.first()) {
        (true, ..) => Err("private".into()),
        (_, false, _) => Ok(Views::All),
        (_, true, Some(first)) => Ok(Views::Seats(vec![first.seat])),
        (_, true, None) => Ok(Views::Audience),
    }
}

struct Pitch;

impl Match for Pitch {
    fn manifest() -> Manifest {
        Manifest::json("pitch").watch_delay_ms(900_000)
    }

    fn start(ctx: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        ctx.keep_recording(u32::MAX);
        ctx.keep_recording(0);
        ctx.mark(&"é".repeat(101));
        ctx.set_timer(1, 10);
        Ok(Self)
    }

    fn timer(&mut self, ctx: &mut Context, id: u32) {
        for _ in 0..2 {
            ctx.mark(&format!("{} watch", ctx.watchers()));
        }
        ctx.set_timer(id, 10);
    }

    fn message(&mut self, _: &mut Context, _: Seat, _: Payload) {}

    fn signal(&mut self, _: &mut Context, signal: Signal) {
        panic!("the match has heard {}", signal.topic);
    }
}

#[test]
fn the_gates_answer_with_the_views() {
    let cluster = Cluster::new(Backend::new().watch_gate(gate).replay_gate(gate));
    let players = json!([{"seat": 3, "player": "bo", "name": "Bo", "role": "player"}]);
    for (name, asked, answer) in [
        ("watch", json!({"running": true}), Ok(json!(true))),
        (
            "watch",
            json!({"running": true, "players": players}),
            Ok(json!({"seats": [3]})),
        ),
        ("replay", json!({}), Ok(json!({"seats": "all"}))),
        (
            "replay",
            json!({"private": true}),
            Err(CallError::Refused("private".into())),
        ),
    ] {
        assert_eq!(cluster.gate("ana", name, asked), answer);
    }
    assert_eq!(Pitch::manifest().watch_delay_ms(900_001).faults().len(), 1);
}

#[test]
fn a_match_knows_its_watchers_and_marks_moments_within_the_bounds() {
    let mut host = Host::<Pitch>::builder().start().unwrap();
    host.advance(10);
    host.set_watchers(12);
    host.advance(10);
    assert_eq!(host.marks(), [(10, "0 watch".to_owned()), (20, "12 watch".to_owned())]);
    host.advance(4_990);
    assert_eq!((host.marks().len(), host.kept_days()), (500, Some(u32::MAX)));
    for (line, part) in ["more than 0 days", "1 to 200 bytes", "at most 500 marks"]
        .into_iter()
        .enumerate()
    {
        assert!(host.log()[line].1.contains(part), "{:?}", host.log());
    }
}
