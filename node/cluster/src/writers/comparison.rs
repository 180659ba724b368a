//! Decides whether the database is down for this node alone, so that players are better off on another.
//!
//! Nodes notice an outage and its end at different moments, and gossip is late. So a peer's word that it writes proves nothing, and this is
//! a challenge and response instead. A node whose renewal has failed states a number as its question. A peer repeats the number once it has
//! made a renewal that began after it saw the question. Two answers count, between which the node has gone on failing for a while.
//!
//! Invariant: a node steps back only for a peer that has written since its own last renewal. So the node that wrote last never does.

#![deny(clippy::disallowed_methods)]

#[cfg(test)]
mod tests;

use rookery_config::Timing;
use rookery_store::Renewals;

/// The questions that fit into one fact.
const ANSWERS_MAX: usize = 90;

pub(super) type Question = u32;

/// What another living node states.
#[derive(Debug, Clone, Default)]
pub(super) struct Peer {
    pub(super) is_ready: bool,
    pub(super) question: Option<Question>,
    pub(super) answers: Vec<Question>,
}

/// What this node states.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Statement {
    pub(super) question: Option<Question>,
    pub(super) answers: Vec<Question>,
    pub(super) is_down_here: bool,
}

#[derive(Debug)]
pub(super) struct Comparison {
    /// How long a node may lag behind the others when the database returns.
    grace_ms: u64,
    /// How long an answer counts, from when its question was asked.
    holds_ms: u64,
    question: Question,
    spell: Option<Spell>,
    /// The questions that the next renewal answers, and when they were seen.
    seen: Option<(u64, Vec<Question>)>,
    answers: Vec<Question>,
}

/// The time since the last confirmed renewal, while later ones fail.
#[derive(Debug)]
struct Spell {
    confirmed_ms: Option<u64>,
    /// When the question was asked, until it is answered.
    asked_ms: Option<u64>,
    /// When the first answer was seen.
    first_ms: Option<u64>,
    proven_until_ms: u64,
}

impl Comparison {
    /// `question` is a random number, so that no answer to another node or life fits.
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
