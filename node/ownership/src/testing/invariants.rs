//! What must hold of one match whatever fails, checked at the moment at which something is released.

use super::game::{Game, Output};

/// A broken invariant, by its name in the documentation of this crate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Broken {
    /// `one_owner_is_heard`
    OneOwnerIsHeard,
    /// `cleared_is_kept`
    ClearedIsKept,
    /// `outputs_follow_each_other`
    OutputsFollowEachOther,
    /// `no_healthy_match_is_written_off`
    NoHealthyMatchIsWrittenOff,
    /// `given_up_holds_no_lease`
    GivenUpHoldsNoLease,
    /// `every_match_goes_on_or_is_lost`
    EveryMatchGoesOnOrIsLost,
}

/// Everything that was ever released of one match, by whomever.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Heard {
    incarnation: u64,
    first: u64,
    outputs: Vec<Output>,
}

impl Heard {
    /// The latest incarnation of which anything was released.
    pub(crate) fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// An owner releases the events `after + 1 ..= up_to`.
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

    /// A node continues the match from its copy, in this incarnation.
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
