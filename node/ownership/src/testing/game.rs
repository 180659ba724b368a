//! A minimal match for tests. It records each client's inputs, and each output depends on all earlier events.

use std::rc::Rc;

pub(crate) const CLIENTS: usize = 2;

/// The record of one event: input `n` of a client. `chance` differs in every execution, like random numbers and times in a real match, so
/// two executions of the same input can be told apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Record {
    pub(crate) client: u8,
    pub(crate) n: u16,
    pub(crate) chance: u32,
    /// The latest incarnation (restart) of the match that had sent any output when this event was executed.
    pub(crate) newest: u64,
}

pub(crate) type Records = Rc<[Record]>;

/// The output that all clients receive for one event. `sum` is a checksum of all events up to this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Output {
    pub(crate) sum: u64,
    pub(crate) client: u8,
    pub(crate) n: u16,
    /// The latest incarnation that had sent any output when the event was executed. See [`Record::newest`].
    pub(crate) newest: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Game {
    pub(crate) incarnation: u64,
    /// The number of the event just before the first entry of `outputs`.
    pub(crate) first: u64,
    pub(crate) outputs: Vec<Output>,
    /// The number of each client's last input. `first_inputs` holds those numbers from before the first entry of `outputs`.
    pub(crate) inputs: [u16; CLIENTS],
    pub(crate) first_inputs: [u16; CLIENTS],
}

impl Game {
    /// The number of the last event.
    pub(crate) fn events(&self) -> u64 {
        self.first + self.outputs.len() as u64
    }

    pub(crate) fn apply(&mut self, record: Record) {
        let Record {
            client,
            n,
            chance,
            newest,
        } = record;
        let last = &mut self.inputs[usize::from(client)];
        assert_eq!(n, *last + 1, "inputs are applied in their order, each once");
        *last = n;
        let before = self.outputs.last().map_or(1, |output| output.sum);
        let what = u64::from(chance) << 32 | u64::from(n) << 8 | u64::from(client);
        let sum = (before.rotate_left(23) ^ what).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.outputs.push(Output { sum, client, n, newest });
    }

    /// Returns the outputs of the events after `event`, up to and including `up_to`.
    pub(crate) fn outputs_after(&self, event: u64, up_to: u64) -> &[Output] {
        let index = |event: u64| event.saturating_sub(self.first) as usize;
        &self.outputs[index(event)..index(up_to)]
    }

    /// Returns the number of the client's last input in the events up to `event`.
    pub(crate) fn input_at(&self, client: u8, event: u64) -> u16 {
        let outputs = self.outputs_after(self.first, event.max(self.first));
        let last = outputs.iter().rev().find(|output| output.client == client);
        last.map_or(self.first_inputs[usize::from(client)], |output| output.n)
    }

    /// The match as it continues from this state, in a new incarnation.
    pub(crate) fn restored(&self, incarnation: u64) -> Game {
        Game {
            incarnation,
            first: self.events(),
            outputs: Vec::new(),
            inputs: self.inputs,
            first_inputs: self.inputs,
        }
    }
}
