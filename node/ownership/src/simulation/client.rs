//! A simulated client. It sends numbered inputs, asks for the outputs that it has not received, and checks them.

use crate::testing::game::Output;
use crate::testing::invariants::Broken;

/// The most inputs that a client has in flight at once.
pub(super) const INPUTS_AT_ONCE: u16 = 3;

#[derive(Debug, Clone)]
pub(super) struct Client {
    pub(super) game_match: usize,
    /// The client's number within its match.
    pub(super) id: u8,
    /// The node that the client believes to own its match.
    pub(super) at: u8,
    pub(super) incarnation: u64,
    pub(super) seen: u64,
    pub(super) acknowledged: u16,
    pub(super) heard_ms: u64,
    /// When an input was last acknowledged. `longest_wait_ms` is the longest time between two acknowledgements.
    pub(super) acknowledged_ms: u64,
    pub(super) longest_wait_ms: u64,
}

/// An owner's answer.
#[derive(Debug, Clone)]
pub(super) enum Told {
    NotHere,
    Outputs {
        incarnation: u64,
        after: u64,
        outputs: Vec<Output>,
    },
    /// The match was restored from a state older than outputs that were already sent. It continues from event `seen`, and from the client's
    /// input `n`.
    Reset {
        incarnation: u64,
        seen: u64,
        n: u16,
    },
}

impl Client {
    /// Handles an owner's answer. Returns whether the client should ask another node.
    pub(super) fn hear(&mut self, now_ms: u64, told: Told) -> Result<bool, Broken> {
        match told {
            Told::NotHere => return Ok(true),
            Told::Reset { incarnation, seen, n } if incarnation > self.incarnation => {
                (self.incarnation, self.seen, self.acknowledged) = (incarnation, seen, n);
            }
            Told::Outputs {
                incarnation,
                after,
                outputs,
            } if incarnation == self.incarnation => {
                for (event, output) in (after + 1..).zip(outputs) {
                    if event != self.seen + 1 {
                        continue;
                    }
                    self.seen = event;
                    if output.client == self.id {
                        if output.n != self.acknowledged + 1 {
                            return Err(Broken::OutputsFollowEachOther);
                        }
                        self.acknowledged = output.n;
                        self.longest_wait_ms = self.longest_wait_ms.max(now_ms - self.acknowledged_ms);
                        self.acknowledged_ms = now_ms;
                    }
                }
            }
            // An answer from before a reset.
            Told::Reset { .. } | Told::Outputs { .. } => return Ok(false),
        }
        self.heard_ms = now_ms;
        Ok(false)
    }
}
