//! The smallest example match: it echoes every message. A message that begins with `"all:`, or an object that begins with `"all"`, goes to
//! everyone. The load generator and the delivery tests use it, so it does nothing else.

use rookery_sdk::prelude::*;

struct Echo;

impl Match for Echo {
    fn manifest() -> Manifest {
        // It has no state that anybody would miss.
        Manifest::json("echo")
            .players(1..=1_000)
            .spectators(1_000)
            .durability(Durability::Memory)
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        Ok(Self)
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let to = if input.starts_with(b"\"all:") || input.starts_with(b"{\"all\"") {
            To::Everyone
        } else {
            To::Seat(from)
        };
        ctx.send(to, &input);
    }
}

rookery_sdk::export!(Echo);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_comes_back_to_its_sender_alone_unless_it_is_for_all() {
        let mut host = mock::Host::<Echo>::start(json!(null)).unwrap();
        let (ana, ben) = (host.join("ana").unwrap(), host.join("ben").unwrap());
        host.message(ana, json!({ "k": 1 }));
        host.message(ana, json!("all: hello"));
        host.message(ana, json!({ "all": 2 }));
        assert_eq!(
            host.heard_json(ana),
            [json!({ "k": 1 }), json!("all: hello"), json!({ "all": 2 })]
        );
        assert_eq!(host.heard_json(ben), [json!("all: hello"), json!({ "all": 2 })]);
    }
}
