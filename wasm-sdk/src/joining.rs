//! Sees to it that a `join` which refuses keeps nothing that it has charged: its writes wait for its outcome, and so do the requests that
//! follow them. The component and the mock host share this code.

use crate::context::{Context, Host};
use crate::matches::Match;
use crate::payload::Payload;
use crate::types::{Failure, Player, Refusal};

/// A request that waits for the outcome of a `join`.
pub(crate) struct Held {
    /// Its number, if it is a write or a commit.
    write: Option<u32>,
    make: Box<dyn FnOnce(&mut Host) + Send>,
}

impl Context {
    /// Makes a request to storage or the backend. `write` is the number of a write or a commit.
    pub(crate) fn request(&mut self, write: Option<u32>, make: impl FnOnce(&mut Host) + Send + 'static) {
        match self.held.as_mut().filter(|held| write.is_some() || !held.is_empty()) {
            Some(held) => {
                let make = Box::new(make);
                held.push(Held { write, make });
            }
            None => make(&mut self.host),
        }
    }

    /// Calls the match's `join`. If it refuses, its writes are not made, and are answered with [`Failure::Refused`].
    pub(crate) fn join(
        &mut self,
        game: &mut impl Match,
        player: &Player,
        data: Payload,
        is_back: bool,
    ) -> Result<(), Refusal> {
        // The join of a traveller who has come back cannot be refused.
        self.held = (!is_back).then(Vec::new);
        let joined = game.join(self, player, data);
        for Held { write, make } in self.held.take().unwrap_or_default() {
            match write.filter(|_| joined.is_err()) {
                Some(request) => game.answer(self, request, Err(Failure::Refused)),
                None => make(&mut self.host),
            }
        }
        joined
    }
}
