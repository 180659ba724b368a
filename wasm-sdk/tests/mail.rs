//! Tests on the mock host which senders a match accepts mail and transfers from, and what it learns about the sender.

use rookery_sdk::prelude::*;

#[derive(Default)]
struct Zone<const IS_OPEN: bool> {
    senders: Vec<String>,
}

impl<const IS_OPEN: bool> Match for Zone<IS_OPEN> {
    fn manifest() -> Manifest {
        match IS_OPEN {
            true => Manifest::json("zone"),
            false => Manifest::json("zone").accepts(Accepts::Namespace),
        }
    }

    fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        Ok(Self::default())
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, _: Payload) -> Result<(), Refusal> {
        assert_eq!(ctx.sender_module(), None);
        self.senders
            .push(player.transferred_from_module().unwrap_or("client").into());
        Ok(())
    }

    fn receive(&mut self, ctx: &mut Context, sender: &str, _: Payload) {
        self.senders
            .push(format!("{sender} of {}", ctx.sender_module().unwrap()));
    }
}

#[test]
fn a_match_takes_any_module_and_is_told_which() {
    let mut host = mock::Host::<Zone<true>>::start(json!(null)).unwrap();
    host.receive_from("a", "stranger", json!(1)).unwrap();
    host.transfer_from("ana", "a", "stranger", json!(1)).unwrap();
    host.join("ben").unwrap();
    assert_eq!(host.game().senders, ["a of stranger", "stranger", "client"]);
}

#[test]
fn a_match_that_accepts_its_namespace_refuses_the_others() {
    let mut host = mock::Host::<Zone<false>>::builder().kin("shop").start().unwrap();
    assert!(host.receive_from("a", "stranger", json!(1)).is_err());
    assert!(host.transfer_from("ana", "a", "stranger", json!(1)).is_err());
    host.receive("b", json!(1));
    host.transfer_from("ana", "c", "shop", json!(1)).unwrap();
    assert_eq!(host.game().senders, ["b of zone", "shop"]);
}
