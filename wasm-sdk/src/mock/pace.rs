//! Buffers the paced inputs of a mock match until their tick. Unlike a node, it holds none back against jitter, since a test has no jitter.

use std::collections::{BTreeMap, VecDeque};

use rookery_state::steps::StepRule;

use super::Host;
use crate::manifest::Manifest;
use crate::matches::Match;
use crate::payload::Payload;
use crate::types::Seat;

pub(super) struct Input {
    pub(super) n: u32,
    pub(super) seen_at_ms: Option<u64>,
    pub(super) data: Payload,
}

pub(super) struct Pace {
    rule: Option<StepRule>,
    /// Each seat's buffered inputs, each with whether it counts against the pace.
    waiting: BTreeMap<Seat, VecDeque<(Input, bool)>>,
}

impl Pace {
    pub(super) fn new(manifest: &Manifest) -> Self {
        Self {
            rule: StepRule::of_manifest(&manifest.extra, manifest.tick_hz).ok().flatten(),
            waiting: BTreeMap::new(),
        }
    }

    /// Buffers an input until a tick, or returns it if it should be applied now.
    pub(super) fn offer(&mut self, seat: Seat, input: Input) -> Option<Input> {
        let is_step = self.rule.as_ref().is_some_and(|rule| rule.is_step(&input.data));
        if !is_step && self.waiting.get(&seat).is_none_or(VecDeque::is_empty) {
            return Some(input);
        }
        self.waiting.entry(seat).or_default().push_back((input, is_step));
        None
    }
}

impl<M: Match> Host<M> {
    /// Applies the buffered inputs for one tick. The seat that goes first rotates from tick to tick.
    pub(super) fn apply_paced(&mut self) {
        let seats: Vec<Seat> = self.pace.waiting.keys().copied().collect();
        let turns = seats.len() * self.pace.rule.as_ref().map_or(0, StepRule::per_tick) as usize;
        let first = (self.ticks as usize + 1).checked_rem(seats.len()).unwrap_or(0);
        for seat in seats.iter().cycle().skip(first).take(turns) {
            let mut has_stepped = false;
            while !self.ctx.host.is_over
                && self.ctx.host.seats.contains_key(seat)
                && let Some(waiting) = self.pace.waiting.get_mut(seat)
                && waiting.front().is_some_and(|(_, is_step)| !(has_stepped && *is_step))
                && let Some((input, is_step)) = waiting.pop_front()
            {
                has_stepped |= is_step;
                self.apply_input(*seat, input);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::context::Context;
    use crate::types::{Refusal, Setup};

    /// A test match that records each input's type, and `|` for each tick.
    struct Race(String);

    impl Match for Race {
        fn manifest() -> Manifest {
            Manifest::json("race").tick_hz(20).pace(40, &["h"])
        }

        fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
            Ok(Self(String::new()))
        }

        fn message(&mut self, _: &mut Context, _: Seat, input: Payload) {
            self.0 += input.json::<Value>().unwrap()["type"].as_str().unwrap();
        }

        fn tick(&mut self, _: &mut Context, _: u32) {
            self.0 += "|";
        }
    }

    #[test]
    fn steps_wait_for_their_ticks_and_other_inputs_keep_their_place() {
        let mut host = Host::<Race>::start(json!(null)).unwrap();
        let seat = host.join("ana").unwrap();
        for name in ["h", "a", "b", "h", "c", "d", "e"] {
            host.message(seat, json!({ "type": name }));
        }
        assert_eq!(host.game.0, "h");
        host.advance(200);
        assert_eq!(host.game.0, "habh|cd|e||");
    }
}
