//! Detects whether this node alone cannot write to the database. This is the driver of `writers/comparison.rs`, and gossip carries its
//! challenges and responses. While all nodes can write, nothing is published.

mod comparison;

use std::sync::Arc;

use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_gossip::{Member, MemberState};

use self::comparison::{Comparison, Peer, Question};
use crate::facts::{UNWRITABLE, WRITE_ANSWERS, WRITE_QUESTION};
use crate::member::{LocalMember, may_answer};

#[boxed]
impl LocalMember {
    /// Keeps checking whether this node alone cannot write to the database, until the node stops.
    pub async fn compare_writes(self: Arc<Self>) {
        let (cluster, timing) = (self.context.cluster(), self.context.config().timing());
        let mut comparison = Comparison::new(&timing, rand::random());
        loop {
            beat::next().await;
            // It must notice a refusal while that stands, also if nobody asks.
            self.shut_out();
            let (members, me) = (cluster.members().borrow().clone(), self.context.local().name.as_str());
            let others = members
                .iter()
                .filter(|member| member.peer.node.as_str() != me && may_answer(member.state));
            let peers = Vec::from_iter(others.filter_map(peer));
            let renewals = self.context.store().renewals();
            let statement = comparison.step(boot_ms(), renewals, &peers);

            let is_alone = statement.is_down_here;
            match (self.set_down_here(is_alone), is_alone) {
                (false, true) => tracing::error!(why = self.down_here(), "this node takes no new players"),
                (true, false) if renewals.failed_ms.is_none() => tracing::info!("this node writes again"),
                (true, false) => tracing::warn!("no other ready node writes either: this node takes players again"),
                (true, true) | (false, false) => {}
            }
            let answers = Vec::from_iter(statement.answers.iter().map(Question::to_string)).join(",");
            for (fact, value) in [
                (WRITE_QUESTION, statement.question.as_ref().map(Question::to_string)),
                (WRITE_ANSWERS, Some(answers).filter(|answers| !answers.is_empty())),
                (UNWRITABLE, is_alone.then(|| "1".to_owned())),
            ] {
                if self.find_own_fact(fact) == value {
                    continue;
                }
                match value.map(|value| cluster.set_fact(fact, &value)) {
                    Some(Ok(())) => {}
                    Some(Err(error)) => tracing::warn!(%error, fact, "a fact cannot be stated"),
                    None => cluster.remove_fact(fact),
                }
            }
        }
    }

    fn find_own_fact(&self, fact: &str) -> Option<String> {
        self.find(&self.context.local().name)?.facts.get(fact).cloned()
    }
}

/// None for a member that neither asks nor answers, as all do while they write.
fn peer(member: &Member) -> Option<Peer> {
    let (question, answers) = (member.facts.get(WRITE_QUESTION), member.facts.get(WRITE_ANSWERS));
    question.or(answers)?;
    let answers = answers.into_iter().flat_map(|answers| answers.split(','));
    Some(Peer {
        is_ready: member.state == MemberState::Ready,
        question: question.and_then(|question| question.parse().ok()),
        answers: answers.filter_map(|answer| answer.parse().ok()).collect(),
    })
}
