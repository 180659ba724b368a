//! Checks the invariants of one match that must hold under any fault. They are checked whenever outputs are cleared for sending.

use super::game::{Game, Output};

/// A violated invariant, named as in this crate's documentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Broken {
    /// Violates `one_owner_is_heard`: clients got two outcomes of one event, or new output of a superseded incarnation of the match.
    OneOwnerIsHeard,
    /// `cleared_is_kept`
    ClearedIsKept,
    /// Violates `outputs_follow_each_other`: a client's inputs were not acknowledged in order and exactly once.
    OutputsFollowEachOther,
    /// Violates `no_healthy_match_is_written_off`: a match was lost or reset while its owner was renewing its lease.
    NoHealthyMatchIsWrittenOff,
    /// Violates `given_up_holds_no_lease`: a node's replicated matches could still run after its witnesses had voted to give it up.
    GivenUpHoldsNoLease,
    /// Violates `every_match_goes_on_or_is_lost`: after the faults ended, a match neither ran normally nor was marked as over.
    EveryMatchGoesOnOrIsLost,
}

/// The outputs of one match that any owner has cleared for sending.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Heard {
    incarnation: u64,
    first: u64,
    outputs: Vec<Output>,
}

impl Heard {
    /// The latest incarnation of the match that has cleared any output for sending.
    pub(crate) fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// Records that an owner clears the events `after + 1 ..= up_to` for sending, and checks them against earlier outputs.
    pub(crate) fn clear(&mut self, game: &Game, after: u64, up_to: u64) -> Result<(), Broken> {
        if game.incarnation < self.incarnation {
            // What its backup had acknowledged before may come late, as a message may. Nothing new may come.
            let outputs = game.outputs_after(after.max(game.first), up_to);
            let is_new = outputs.iter().any(|output| output.newest > game.incarnation);
            return if is_new { Err(Broken::OneOwnerIsHeard) } else { Ok(()) };
        }
        if game.incarnation > self.incarnation {
            (self.incarnation, self.first) = (game.incarnation, game.first);
            self.outputs.clear();
        }
        let after = after.max(self.first);
        for (event, output) in (after..).zip(game.outputs_after(after, up_to)) {
            match self.outputs.get((event - self.first) as usize) {
                Some(heard) if heard != output => return Err(Broken::OneOwnerIsHeard),
                Some(_) => {}
                None => self.outputs.push(*output),
            }
        }
        Ok(())
    }

    /// Checks that a backup that takes over in this incarnation has every event that was cleared for sending.
    pub(crate) fn take_over(&self, game: &Game, incarnation: u64) -> Result<(), Broken> {
        if game.incarnation != incarnation {
            return Err(Broken::ClearedIsKept);
        }
        let Some(last) = self.outputs.last().filter(|_| game.incarnation == self.incarnation) else {
            return Ok(());
        };
        match game.outputs.get(self.outputs.len() - 1) {
            Some(output) if output == last => Ok(()),
            Some(_) | None => Err(Broken::ClearedIsKept),
        }
    }
}
