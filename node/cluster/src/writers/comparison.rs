//! Decides whether the database is down for this node alone, so that players are better off on another.
//!
//! Nodes notice the start and end of an outage at different moments, and gossip is delayed. So a peer's claim that it can write proves
//! nothing, and a challenge-response protocol is used instead. A node whose lease renewal has failed publishes a number as its question. A
//! peer echoes the number once it has completed a renewal that began after it saw the question. Proof takes two such answers, between which
//! the node must have kept failing for a while.
//!
//! Invariant: a node steps down only for a peer that has written since the node's own last renewal. So the node that wrote last never steps
//! down.

#![deny(clippy::disallowed_methods)]

#[cfg(test)]
mod tests;

use rookery_config::Timing;
use rookery_store::Renewals;

/// The most challenge numbers that a node echoes at once. They must fit into one gossip value.
const ANSWERS_MAX: usize = 90;

pub(super) type Question = u32;

/// The write challenge and responses that another live node publishes in gossip.
#[derive(Debug, Clone, Default)]
pub(super) struct Peer {
    pub(super) is_ready: bool,
    pub(super) question: Option<Question>,
    pub(super) answers: Vec<Question>,
}

/// What this node should publish in gossip: its write challenge, its responses, and whether it alone cannot write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Statement {
    pub(super) question: Option<Question>,
    pub(super) answers: Vec<Question>,
    pub(super) is_down_here: bool,
}

#[derive(Debug)]
pub(super) struct Comparison {
    /// How much later than the other nodes a node may recover when the database returns.
    grace_ms: u64,
    /// How long a peer's response proves that it can write, counted from when the challenge was issued.
    holds_ms: u64,
    question: Question,
    spell: Option<Spell>,
    /// When the peers' pending challenges were seen, and their numbers. They are answered after this node's next lease renewal.
    seen: Option<(u64, Vec<Question>)>,
    answers: Vec<Question>,
}

/// A period in which this node's lease renewals keep failing, starting after the last successful one.
#[derive(Debug)]
struct Spell {
    confirmed_ms: Option<u64>,
    /// When the current challenge was issued. `None` once it is answered.
    asked_ms: Option<u64>,
    /// When the first response to a challenge was seen in this period of failures.
    first_ms: Option<u64>,
    proven_until_ms: u64,
}

impl Comparison {
    /// Creates the state. `question` is the initial challenge number. It must be random, so that no response meant for another node or an
    /// earlier process matches it.
    pub(super) fn new(timing: &Timing, question: Question) -> Self {
        Self {
            grace_ms: timing.stopped_after_ms(),
            holds_ms: 4 * timing.node.lasts_ms,
            question,
            spell: None,
            seen: None,
            answers: Vec::new(),
        }
    }

    pub(super) fn step(&mut self, now_ms: u64, own: Renewals, peers: &[Peer]) -> Statement {
        let Some(failed_ms) = own.failed_ms else {
            self.spell = None;
            self.answer(now_ms, own.confirmed_ms, peers);
            return Statement {
                answers: self.answers.clone(),
                ..Statement::default()
            };
        };
        (self.seen, self.answers) = (None, Vec::new());
        self.spell.take_if(|spell| spell.confirmed_ms != own.confirmed_ms);
        let spell = self.spell.get_or_insert(Spell {
            confirmed_ms: own.confirmed_ms,
            asked_ms: None,
            first_ms: None,
            proven_until_ms: 0,
        });
        let mut writers = peers.iter().filter(|peer| peer.is_ready && !peer.answers.is_empty());
        if writers.clone().next().is_none() {
            (spell.first_ms, spell.proven_until_ms) = (None, 0);
        }
        let is_answered = |_: &mut u64| writers.any(|peer| peer.answers.contains(&self.question));
        if let Some(asked_ms) = spell.asked_ms.take_if(is_answered) {
            match spell.first_ms {
                None => spell.first_ms = Some(now_ms),
                Some(_) => spell.proven_until_ms = asked_ms + self.holds_ms,
            }
        }
        let is_due = |first_ms: u64| failed_ms >= first_ms + self.grace_ms;
        if spell.asked_ms.is_none() && spell.first_ms.is_none_or(is_due) {
            self.question = self.question.wrapping_add(1);
            spell.asked_ms = Some(now_ms);
        }
        Statement {
            question: Some(self.question),
            answers: Vec::new(),
            is_down_here: now_ms < spell.proven_until_ms,
        }
    }

    fn answer(&mut self, now_ms: u64, confirmed_ms: Option<u64>, peers: &[Peer]) {
        let questions = Vec::from_iter(peers.iter().filter_map(|peer| peer.question).take(ANSWERS_MAX));
        if questions.is_empty() {
            (self.seen, self.answers) = (None, Vec::new());
        } else if let Some((_, seen)) = self.seen.take_if(|(seen_ms, _)| confirmed_ms > Some(*seen_ms)) {
            self.answers = seen;
        }
        if self.seen.is_none() && questions != self.answers {
            self.seen = Some((now_ms, questions));
        }
    }
}
