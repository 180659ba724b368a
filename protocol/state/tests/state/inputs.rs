//! Tests of offering input schemas to clients, and of how the schemas reach a gateway. node/runtime/src/matches/machine/scripts/inputs.rs
//! follows the values from the clients to a match.

use std::sync::Arc;

use rookery_state::inputs::{InputSchema, Packer, Unpacker};
use rookery_state::wire::Input;
use rookery_state::{Replica, Schema};

fn text(name: &str) -> String {
    format!(r#"[{{"type":"go","fields":[{{"name":"{name}","kind":"number"}}]}}]"#)
}

fn offer(gateway: &mut Unpacker, name: &str) -> Packer {
    let frame = gateway.offer(20, &Arc::new(InputSchema::parse(&text(name)).unwrap()));
    Packer::of_offer(&frame).unwrap().unwrap()
}

/// Packs an input at the client and unpacks it at the gateway. Returns whether the gateway accepts it, and if so asserts that it is
/// unchanged.
fn arrives(client: &mut Packer, gateway: &mut Unpacker, name: &str, value: &str) -> bool {
    let json = format!(r#"{{"type":"go","{name}":{value}}}"#);
    let (n, seen_ms, payload) = (9, Some(1 << 40), json.as_bytes());
    let input = Input { n, seen_ms, payload };
    let frame = gateway.unpack(&client.pack(70, input).unwrap());
    (frame.inspect(|frame| assert_eq!((frame.channel, frame.received, frame.input), (20, 70, Some(input))))).is_ok()
}

#[test]
fn an_input_is_read_by_the_offer_that_its_client_has_taken() {
    let gateway = &mut Unpacker::default();
    let [mut x, mut y, mut z] = ["x", "y", "z"].map(|name| offer(gateway, name));
    assert!(arrives(&mut x, gateway, "x", "5"));
    (0..300).for_each(|_| drop(offer(gateway, "z")));
    assert!(arrives(&mut x, gateway, "x", "-0.0"));
    assert!(arrives(&mut y, gateway, "y", "0.25"));
    (0..8).for_each(|version| drop(offer(gateway, &version.to_string())));
    assert!(arrives(&mut y, gateway, "y", "0.26"));
    assert!(!arrives(&mut z, gateway, "z", "1") && !arrives(&mut z, gateway, "z", "2"));
}

#[test]
fn nothing_builds_on_a_damaged_frame() {
    let gateway = &mut Unpacker::default();
    let mut client = offer(gateway, "x");
    assert!(arrives(&mut client, gateway, "x", "5"));
    assert!(gateway.unpack(&[0xC1, 4]).is_err());
    assert!(!arrives(&mut client, gateway, "x", "6"));
    assert!(arrives(&mut offer(gateway, "x"), gateway, "x", "7"));
}

#[test]
fn a_schema_whose_inputs_could_outgrow_a_frame_is_refused() {
    assert!(InputSchema::parse(&text(&"x".repeat(929))).is_ok());
    assert!(InputSchema::parse(&text(&"x".repeat(930))).is_err());
}

#[test]
fn the_schema_follows_the_snapshot_that_older_nodes_read() {
    let replica = Replica::new(Arc::new(Schema::parse(r#"{"tables":[{"key":"none"}]}"#).unwrap()));
    let snapshot = replica.snapshot_with(InputSchema::parse(&text("x")).ok().as_ref());
    assert!(snapshot.starts_with(&replica.snapshot()));
    assert_eq!(
        Replica::from_snapshot_with(&snapshot).unwrap().1.unwrap().text(),
        text("x")
    );
    assert!(Replica::from_snapshot_with(&replica.snapshot()).unwrap().1.is_none());
}
