//! The example `echo` as a `replicated` match. It has no `save`, so only a copy of its memory carries it to another node.
//!
//! `"grow"` adds 256 KiB that do not compress, of which every later input changes a word. `"count"` is answered with the number of inputs
//! before it, and `"finish"` ends the match with that number.

use rookery_sdk::prelude::*;

const BLOCK_WORDS: usize = 32 << 10;

#[derive(Default)]
struct Mirror {
    inputs: u64,
    blocks: Vec<Vec<u64>>,
}

/// The finalizer of SplitMix64.
fn scramble(number: u64) -> u64 {
    let mixed = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

impl Match for Mirror {
    fn manifest() -> Manifest {
        Manifest::json("mirror")
            .players(1..=1_000)
            .durability(Durability::Replicated)
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        Ok(Self::default())
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        match &input[..] {
            b"\"grow\"" => {
                let words = (self.inputs << 32..).take(BLOCK_WORDS);
                self.blocks.push(words.map(scramble).collect());
            }
            b"\"count\"" => ctx.send_json(from, &self.inputs),
            b"\"finish\"" => ctx.finish_json(&self.inputs),
            all if all.starts_with(b"{\"all\"") => ctx.send(To::Everyone, &input),
            _ => ctx.send(from, &input),
        }
        self.inputs += 1;
        if let Some(word) = (scramble(self.inputs) as usize).checked_rem(self.blocks.len() * BLOCK_WORDS) {
            self.blocks[word / BLOCK_WORDS][word % BLOCK_WORDS] ^= self.inputs;
        }
    }
}

rookery_sdk::export!(Mirror);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inputs_come_back_and_are_counted() {
        let mut host = mock::Host::<Mirror>::start(json!(null)).unwrap();
        let (ana, ben) = (host.join("ana").unwrap(), host.join("ben").unwrap());
        for input in [json!("grow"), json!(7), json!({"all": 1}), json!("count")] {
            host.message(ana, input);
        }
        assert_eq!(host.heard_json(ana), [json!(7), json!({"all": 1}), json!(3)]);
        assert_eq!(host.heard_json(ben), [json!({"all": 1})]);
    }
}
