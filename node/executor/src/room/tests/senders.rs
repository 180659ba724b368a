//! Tests which senders' mail and transfers a room accepts, and what its match logic learns about the sender. Each match is replicated to a
//! backup.

use rookery_protocol::client::Role;
use rookery_protocol::peer::{MailBody, MailMessage, MailSender, TransferredPlayer};
use rookery_test_guest::{breaking_tape, tape};

use super::versions::{Played, compiled};
use super::*;

const SENDER: u128 = 5;

/// Extends the `tape` test guest and compiles it. It appends to its tape the length of each mail's `sender`, and the number of properties
/// of each joining player that has any.
fn counting(guest: Guest) -> Module {
    let append = |what| {
        format!(
            "(i32.store8 offset=8193 (i32.load (i32.const 768)) (local.get {what}))
             (i32.store (i32.const 768) (i32.add (i32.load (i32.const 768)) (i32.const 1)))"
        )
    };
    let join = format!("(if (local.get $extra_len) (then {})) (call $ok)", append("$extra_len"));
    compiled(&guest.on("receive", append("$from_len")).on("join", join))
}

fn of(module: &str, world: Option<&str>) -> Option<MailSender> {
    let (module, world) = (module.to_owned(), world.map(str::to_owned));
    Some(MailSender { module, world })
}

/// Delivers mail as message 1 and a transferred player as message 2. Returns the last number that the receipt acknowledges, and the numbers
/// that were refused.
fn deliver(room: &mut Room, sender: Option<MailSender>) -> (u64, Vec<u64>) {
    let traveller = TransferredPlayer {
        player: player(9),
        name: "p9".into(),
        role: Role::Player,
        team: None,
        attachment: None,
        is_away: false,
        ctx: Bytes::new(),
    };
    let mut out = Vec::new();
    for (number, body) in (1..).zip([
        MailBody::Tell { data: Bytes::new() },
        MailBody::Player(Box::new(traveller)),
    ]) {
        let message = MailMessage {
            from: MatchId::from_u128(SENDER),
            to: room.id(),
            number,
            after: number - 1,
            held: 1,
            body,
            sender: sender.clone(),
        };
        room.take_mail(0, &life("other"), message, &mut out);
    }
    match out.pop() {
        Some(RoomEffect::Receipt { receipt, .. }) => (receipt.last, receipt.refused),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_match_that_accepts_its_namespace_takes_its_module_its_namespace_and_its_world() {
    let [closed, misspelt, open] =
        ["namespace", "namespaces", "any"].map(|value| counting(tape("1").extra("accepts", value)));
    let cases = [
        (&closed, Some("isle"), of("tape", None), true),
        (&closed, Some("isle"), of("shop", None), true),
        (&closed, Some("isle"), of("stranger", Some("isle")), true),
        (&closed, Some("isle"), of("stranger", Some("moor")), false),
        (&closed, Some("isle"), of("stranger", None), false),
        (&closed, None, of("stranger", None), false),
        (&closed, None, None, false),
        (&misspelt, None, of("stranger", None), false),
        (&open, None, of("stranger", None), true),
        (&open, None, None, true),
    ];
    for (module, world, sender, is_taken) in cases {
        let mut played = Played::of(module);
        played.room.config.kin = Kin {
            modules: vec!["shop".into()],
            world: world.map(str::to_owned),
        };
        let refused = if is_taken { vec![] } else { vec![1, 2] };
        assert_eq!(deliver(&mut played.room, sender.clone()), (2, refused), "{sender:?}");
        assert_eq!(played.tape().len(), if is_taken { 2 } else { 0 }, "{sender:?}");
        assert_eq!(played.room.game().part().seat_of(player(9)).is_some(), is_taken);
    }
}

#[test]
fn a_refusal_holds_after_a_take_over_and_under_a_version_that_takes_all() {
    let mut played = Played::of(&counting(tape("1").extra("accepts", "namespace")));
    deliver(&mut played.room, of("stranger", None));
    assert_eq!(played.room.take_counts().mail_refused, 2);
    played.upgrade(&counting(tape("2")));
    played.room = played.copy().0;
    assert_eq!(deliver(&mut played.room, of("stranger", None)), (2, vec![1, 2]));
    assert_eq!(played.tape(), "");
}

#[test]
fn only_a_module_that_asks_is_told_the_senders() {
    let (asks, released) = (counting(tape("1").extra("sender", "module")), counting(tape("1")));
    // An id has 26 characters.
    for (module, told) in [(&asks, [31, 2]), (&released, [26, 1])] {
        let mut played = Played::of(module);
        deliver(&mut played.room, of("shop", None));
        assert_eq!(played.tape().as_bytes(), told);
        played.copy();
    }
}

#[test]
fn a_rollback_to_a_version_that_does_not_ask_gives_it_no_module() {
    let mut played = Played::of(&counting(tape("1")));
    played.upgrade(&counting(breaking_tape("2", 2).extra("sender", "module")));
    deliver(&mut played.room, of("shop", None));
    assert!(played.advance(1_000));
    played.roll_back().unwrap();
    assert_eq!(played.tape().as_bytes(), [26, 1]);
}
