//! Tests who gets a seat on the mock host: the `join` gate, and what a player receives when the match's `join` refuses them.

use rookery_sdk::Value;
use rookery_sdk::backend::{Backend, Call, Commit, Error, Joining};
use rookery_sdk::mock::{Cluster, Host, JoinError};
use rookery_sdk::prelude::*;

async fn gate(ctx: &mut Call, joining: Joining) -> Result<Option<Value>, Error> {
    ctx.commit.add(None, "asked", 1);
    if ctx.counter(&ctx.player()?.id, "barred").await? > 0 {
        return Err("barred".into());
    }
    let told = json!([joining.match_id, joining.label, joining.role, joining.data]);
    Ok((joining.data != "as it is").then_some(told))
}

#[derive(Default)]
struct Club<const IS_BINARY: bool = false> {
    came: Vec<Payload>,
    absent: Vec<String>,
}

impl<const IS_BINARY: bool> Match for Club<IS_BINARY> {
    fn manifest() -> Manifest {
        let manifest = if IS_BINARY { Manifest::binary } else { Manifest::json };
        manifest("club").players(1..=3).spectators(1)
    }

    fn start(ctx: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        ctx.set_label(&[("mode", "blitz")]);
        Ok(Self::default())
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, data: Payload) -> Result<(), Refusal> {
        self.came.push(data.clone());
        ctx.send(To::Everyone, br#""for all""#);
        ctx.send(To::Seat(player.seat), br#""for you""#);
        match data.json::<String>().as_deref() {
            Ok("refuse") => return Err("not you".into()),
            Ok("kick") => ctx.kick(player.seat, "not you"),
            _ => {}
        }
        ctx.send(To::Seat(player.seat), br#""later""#);
        Ok(())
    }

    fn message(&mut self, _: &mut Context, _: Seat, _: Payload) {
        panic!("a fault");
    }

    fn signal(&mut self, _: &mut Context, signal: Signal) {
        self.absent
            .extend((signal.topic == "invitee.absent").then_some(signal.data));
    }
}

#[test]
fn the_gate_is_asked_once_for_a_new_seat_and_its_data_replaces_the_clients() {
    let cluster = Cluster::new(Backend::new().join_gate(gate));
    let mut host = Host::<Club>::builder().on(&cluster).start().unwrap();
    host.join_as("ana", Role::Spectator, json!(7)).unwrap();
    let ben = host.join_as("ben", Role::Player, json!("as it is")).unwrap();
    assert_eq!(host.join("ben"), Ok(ben));
    host.transfer("cleo", "other", json!("by transfer")).unwrap();
    assert_eq!(host.watch("dan"), Err(JoinError::Full));
    host.undone(|host| host.message(ben, json!(1)));
    let told = json!([host.id(), {"mode": "blitz"}, "spectator", 7]);
    let expected = [told, json!("as it is"), json!("by transfer")].map(Payload::from);
    assert_eq!(host.game().came, expected);
    assert_eq!(cluster.counter(None, "asked"), 2);
}

#[test]
fn whom_the_gate_refuses_never_reaches_the_match_and_loses_their_reservation() {
    let cluster = Cluster::new(Backend::new().join_gate(gate));
    cluster.commit(Commit::new().add("ana", "barred", 1)).unwrap();
    let mut host = Host::<Club>::builder().on(&cluster).invite("ana", 0).start().unwrap();
    let barred = Err(JoinError::Refused("barred".into()));
    assert_eq!(host.watch("ana"), barred);
    assert!(host.game().absent.is_empty());
    assert_eq!([host.join("ana"), host.join("ana")], [barred.clone(), barred]);
    assert_eq!(host.game().absent, [r#"{"player_id":"ana","reason":"kicked"}"#]);
    assert!(host.game().came.is_empty() && host.seats().is_empty());
}

#[test]
fn a_gate_has_binary_data_in_base64() {
    async fn swap(_: &mut Call, joining: Joining) -> Result<Option<Value>, Error> {
        Ok(Some(if joining.data == "/wA=" {
            json!("AP8=")
        } else {
            json!("no base64")
        }))
    }
    let cluster = Cluster::new(Backend::new().join_gate(swap));
    let mut host = Host::<Club<true>>::builder().on(&cluster).start().unwrap();
    host.join_as("ana", Role::Player, vec![255, 0]).unwrap();
    assert!(matches!(host.join("ben"), Err(JoinError::Refused(why)) if why.contains("base64")));
    assert_eq!(host.game().came, [Payload::from(vec![0, 255])]);
}

#[test]
fn whom_join_refuses_or_kicks_has_heard_nothing_that_was_meant_for_the_others() {
    let mut host = Host::<Club>::start(json!(null)).unwrap();
    let ana = host.join("ana").unwrap();
    let ben = host.join_as("ben", Role::Player, json!("kick")).unwrap();
    host.join_as("cleo", Role::Player, json!("refuse")).unwrap_err();
    assert_eq!(host.heard_json(ben), ["for you"]);
    assert!(host.heard(Seat(ben.0 + 1)).is_empty());
    assert_eq!(
        host.heard_json(ana),
        ["for all", "for you", "later", "for all", "for all"]
    );
}
