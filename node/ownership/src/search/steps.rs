//! Computes and caches what one node does with an input in the model checker. A step depends only on the node's part of the match, its
//! leases and the input, and most states differ in something else. So each step is computed once.

use std::collections::HashMap;
use std::rc::Rc;

use super::hashed::{Hashed, Mix, Mixer};
use crate::lease::Moment;
use crate::message::{Answer, ToOwner};
use crate::owner;
use crate::row::{Claim, Row, Swap};
use crate::testing::game::{Game, Record};
use crate::testing::{Act, Host, Life, Message};

/// A message or database request that a node has sent in the model checker.
#[derive(Debug, Hash)]
pub(super) enum Sent {
    Message(Life, Life, Message),
    Answer(Life, Life, ToOwner),
    Swap(Swap<Life>),
    /// A claim of the match by a node that is neither its owner nor its backup.
    Claim(Life, Claim<Life>),
}

/// An input of a node.
#[derive(Debug, Hash)]
pub(super) enum Input<'a> {
    /// A message or an answer arrives. The answer to a claim comes with the match's row.
    Arrived(&'a Hashed<Sent>, Option<&'a Row<Life>>),
    Read(&'a Row<Life>),
    /// The match executes one event.
    Execute {
        chance: u32,
        newest: u64,
    },
    Gone(Life),
    Found(Option<Life>),
    Move(Life),
    /// Time advances to the node's next timeout.
    Wait,
    /// The lease holds again.
    Resume,
}

/// A node's state after one step of the model checker, and the effects of that step.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) host: Hashed<Host>,
    pub(super) sent: Vec<Hashed<Sent>>,
    /// Set if the owner starts looking for a backup. The inner value is the node to exclude.
    pub(super) seeks: Option<Option<Life>>,
    /// The actions that the invariants check: outputs that reach clients, and take-overs from a backup copy.
    pub(super) shown: Vec<Act>,
}

/// A cache of all steps computed so far, by the hash of their inputs.
#[derive(Debug, Default)]
pub(super) struct Steps(HashMap<u64, Rc<Step>, Mix>);

impl Steps {
    /// Returns the cached or newly computed step of a node for one input. `leases` is as in `Condition::leases`.
    pub(super) fn take(&mut self, host: &Hashed<Host>, leases: u8, input: &Input<'_>) -> Rc<Step> {
        let key = Mixer::of(&(host, leases, input));
        let step = || Rc::new(step(Host::clone(&host.value), leases, input));
        Rc::clone(self.0.entry(key).or_insert_with(step))
    }
}

fn step(mut host: Host, leases: u8, input: &Input<'_>) -> Step {
    let until_ms = |holds: bool| if holds { u64::MAX } else { 0 };
    let moment = Moment {
        now_ms: 0,
        alone_until_ms: until_ms(leases == 2),
        paired_until_ms: until_ms(leases > 0),
    };
    let mut acts = Vec::new();
    let out = &mut acts;
    match input {
        Input::Arrived(sent, row) => match &*sent.value {
            Sent::Message(from, _, message) => host.told(moment, *from, message.clone(), out),
            Sent::Answer(from, _, answer) => {
                let (from, answer) = (*from, *answer);
                host.step_owner(moment, owner::Input::Answer { from, answer }, out);
            }
            Sent::Claim(_, claim) => row.iter().for_each(|row| host.claimed(claim, row, &Game::default())),
            Sent::Swap(_) => {}
        },
        Input::Read(row) => host.read(moment, 0, row, out),
        Input::Execute { chance, newest } => {
            let record = Record {
                client: 0,
                n: host.game.inputs[0] + 1,
                chance: *chance,
                newest: *newest,
            };
            host.execute(moment, &[record], out);
        }
        Input::Gone(node) => host.gone(moment, *node, out),
        Input::Found(found) => host.step_owner(moment, owner::Input::Found(*found), out),
        Input::Move(to) => host.step_owner(moment, owner::Input::Move(*to), out),
        Input::Wait => {
            let now_ms = host.next_wake_ms().unwrap_or(0);
            host.wake(Moment { now_ms, ..moment }, out);
            host.rebase(now_ms);
        }
        Input::Resume => host.resume(moment, out),
    }
    summarize(host, acts)
}

fn summarize(host: Host, acts: Vec<Act>) -> Step {
    let (mut sent, mut seeks, mut shown) = (Vec::new(), None, Vec::new());
    for act in acts {
        match act {
            Act::Tell { to, message } => sent.push(Hashed::new(Sent::Message(host.me, to, message))),
            // Others make the owner read the row, and send again what was sent. Both happen without them.
            Act::Answer { to, answer } => {
                if matches!(answer.answer, Answer::Has { .. }) {
                    sent.push(Hashed::new(Sent::Answer(host.me, to, answer)));
                }
            }
            Act::Swap(swap) => sent.push(Hashed::new(Sent::Swap(swap))),
            Act::FindBackup { except } => seeks = Some(except),
            Act::Cleared { .. } | Act::TookOver { .. } => shown.push(act),
            // A node may read the row at any time.
            Act::ReadRow | Act::Stayed => {}
        }
    }
    Step {
        host: Hashed::new(host),
        sent,
        seeks,
        shown,
    }
}
