//! The state of the model checker: a cluster of three nodes with one match. It holds each node's state, everything that was ever sent, and
//! how many faults may still happen.
//!
//! Nothing that was sent is ever removed. A message or a swap may take effect at any later time, several times or never,
//! which covers loss, delay, repetition and reordering.

use super::hashed::{Hashed, Mixer};
use super::steps::{Input, Sent, Step, Steps};
use crate::row::{Claim, Configuration, FIRST_EPOCH, Row};
use crate::testing::invariants::{Broken, Heard};
use crate::testing::{Act, Host, Life};

pub(super) const NODES: usize = 3;

/// How many events and faults may still happen in the search. Each fault uses up one of `faults` and one of its own kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Bounds {
    /// How many more events may be executed.
    pub(super) events: u8,
    pub(super) faults: u8,
    pub(super) of_kind: [u8; KINDS],
}

/// The kinds of faults.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    /// A node crashes permanently.
    Crash,
    /// A node considers another one dead, rightly or not.
    Verdict,
    /// A state machine's timeout fires because nothing has arrived.
    Wait,
    /// A lease runs out: that of matches without a backup first, then that of pairs.
    Lapse,
    /// The owner is told to move the match to another node.
    Move,
}

pub(super) const KINDS: usize = 5;

impl Bounds {
    fn allow(&self, fault: Fault) -> bool {
        self.faults > 0 && self.of_kind[fault as usize] > 0
    }

    fn take(&mut self, fault: Fault) {
        self.faults -= 1;
        self.of_kind[fault as usize] -= 1;
        if self.faults == 0 {
            self.of_kind = [0; KINDS];
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Condition {
    is_crashed: bool,
    /// Which of the node's leases are valid: 2 for both, 1 for only that of matches with a backup, 0 for none.
    leases: u8,
    /// The stamp of the node's last lease renewal. A renewal changes it only if a pending claim depends on it.
    stamp: u64,
    /// Set while the node is looking for a backup. The inner value is the node to exclude.
    seeks: Option<Option<Life>>,
}

#[derive(Debug, Clone, Hash)]
pub(super) struct State {
    hosts: [Hashed<Host>; NODES],
    conditions: [Condition; NODES],
    row: Row<Life>,
    /// Everything that was sent and can still take effect, sorted by hash.
    sent: Vec<Hashed<Sent>>,
    heard: Hashed<Heard>,
    bounds: Bounds,
}

/// One transition of the model checker, such as a delivery, a crash or a timeout.
#[derive(Debug, Clone)]
pub(super) enum Action {
    Execute(usize),
    Happen(Hashed<Sent>),
    Read(usize),
    Gone(usize, Life),
    Crash(usize),
    Wait(usize),
    Lapse(usize),
    Renew(usize),
    Claim(usize),
    Found(usize, Option<Life>),
    Move(usize, Life),
}

fn life(index: usize) -> Life {
    (index as u8, 1)
}

impl State {
    pub(super) fn new(bounds: Bounds) -> Self {
        let configuration = Configuration {
            epoch: FIRST_EPOCH,
            owner: life(0),
            backup: Some(life(1)),
        };
        let hosts = std::array::from_fn(|index| {
            let mut host = Host::new(life(index));
            if index == 0 {
                host.start(configuration.clone(), Default::default());
            }
            Hashed::new(host)
        });
        let condition = Condition {
            is_crashed: false,
            leases: 2,
            stamp: 0,
            seeks: None,
        };
        Self {
            hosts,
            conditions: [condition; NODES],
            row: Row {
                configuration,
                incarnation: 0,
                is_over: false,
            },
            sent: Vec::new(),
            heard: Hashed::new(Heard::default()),
            bounds,
        }
    }

    pub(super) fn fingerprint(&self) -> u64 {
        Mixer::of(self)
    }

    /// Everything that can happen next.
    pub(super) fn actions(&self, out: &mut Vec<Action>) {
        let bounds = &self.bounds;
        for index in 0..NODES {
            let condition = &self.conditions[index];
            if condition.is_crashed {
                continue;
            }
            let host = &self.hosts[index].value;
            let others = || (0..NODES).filter(move |other| *other != index).map(life);
            let owns = host.owner.is_some();
            if owns && bounds.events > 0 {
                out.push(Action::Execute(index));
            }
            if let Some(except) = condition.seeks {
                let found = others().filter(|other| Some(*other) != except).map(Some);
                out.extend(found.chain([None]).map(|found| Action::Found(index, found)));
            }
            if bounds.allow(Fault::Verdict) && (owns || host.backup.is_some()) {
                out.extend(others().map(|other| Action::Gone(index, other)));
            }
            if bounds.allow(Fault::Move) && owns {
                out.extend(others().map(|other| Action::Move(index, other)));
            }
            if bounds.allow(Fault::Crash) {
                out.push(Action::Crash(index));
            }
            if bounds.allow(Fault::Wait) && host.next_wake_ms().is_some() {
                out.push(Action::Wait(index));
            }
            if bounds.allow(Fault::Lapse) && condition.leases > 0 && (owns || host.backup.is_some()) {
                out.push(Action::Lapse(index));
            }
            if condition.leases < 2 {
                out.push(Action::Renew(index));
            }
            if self.row.incarnation == 0 && !host.has_part(&self.row) && self.is_abandoned(index) {
                out.push(Action::Claim(index));
            }
            out.push(Action::Read(index));
        }
        out.extend(self.sent.iter().cloned().map(Action::Happen));
    }

    /// Whether this node may claim the match: neither the owner nor the backup can hold a lease.
    fn is_abandoned(&self, index: usize) -> bool {
        let Configuration { owner, backup, .. } = self.row.configuration;
        let most = if backup.is_some() { 0 } else { 1 };
        let is_over = |node: &Life| {
            let condition = &self.conditions[usize::from(node.0)];
            condition.is_crashed || condition.leases <= most
        };
        let mut nodes = std::iter::once(owner).chain(backup);
        !self.row.is_over && backup != Some(life(index)) && nodes.all(|node| node == life(index) || is_over(&node))
    }

    /// The state after `action`. `None` if the action changes nothing.
    pub(super) fn after(&self, action: &Action, steps: &mut Steps) -> Result<Option<State>, Broken> {
        let (index, input) = match action {
            Action::Happen(sent) => match &*sent.value {
                Sent::Message(_, to, _) | Sent::Answer(_, to, _) => (usize::from(to.0), Input::Arrived(sent, None)),
                Sent::Swap(_) | Sent::Claim(..) => return self.after_change(action, steps).map(Some),
            },
            Action::Read(index) => (*index, Input::Read(&self.row)),
            _ => return self.after_change(action, steps).map(Some),
        };
        let host = &self.hosts[index];
        let step = steps.take(host, self.conditions[index].leases, &input);
        let is_known = |sent: &Hashed<Sent>| self.place_of(sent).is_ok();
        let does_nothing = step.shown.is_empty() && step.seeks.is_none() && step.sent.iter().all(is_known);
        if does_nothing && step.host.hash == host.hash {
            return Ok(None);
        }
        let mut next = self.clone();
        next.perform(index, &step)?;
        next.tidy();
        Ok(Some(next))
    }

    /// The state after an action that can change more than one node's state machines, such as the row, a lease or the remaining bounds.
    fn after_change(&self, action: &Action, steps: &mut Steps) -> Result<State, Broken> {
        let mut next = self.clone();
        match action {
            Action::Happen(sent) => match &*sent.value {
                Sent::Message(..) | Sent::Answer(..) => {}
                Sent::Swap(swap) => next.row.swap(swap),
                Sent::Claim(claimer, claim) => {
                    let stamp_of = |node: &Life| Some(self.conditions[usize::from(node.0)].stamp);
                    next.row.claim(claim, stamp_of);
                    let row = next.row.clone();
                    next.step(usize::from(claimer.0), &Input::Arrived(sent, Some(&row)), steps)?;
                }
            },
            Action::Execute(index) => {
                next.bounds.events -= 1;
                let newest = self.heard.value.incarnation();
                let chance = ((self.row.incarnation << 8) + *index as u64) as u32;
                next.step(*index, &Input::Execute { chance, newest }, steps)?;
            }
            Action::Read(index) => next.step(*index, &Input::Read(&self.row), steps)?,
            Action::Gone(index, node) => {
                next.bounds.take(Fault::Verdict);
                next.step(*index, &Input::Gone(*node), steps)?;
            }
            Action::Crash(index) => {
                next.bounds.take(Fault::Crash);
                next.hosts[*index] = Hashed::new(Host::new(life(*index)));
                next.conditions[*index] = Condition {
                    is_crashed: true,
                    leases: 0,
                    stamp: self.conditions[*index].stamp,
                    seeks: None,
                };
            }
            Action::Wait(index) => {
                next.bounds.take(Fault::Wait);
                next.step(*index, &Input::Wait, steps)?;
            }
            Action::Lapse(index) => {
                next.bounds.take(Fault::Lapse);
                next.conditions[*index].leases -= 1;
            }
            Action::Renew(index) => next.renew(*index, steps)?,
            Action::Claim(index) => {
                let from = self.row.configuration.clone();
                let members = std::iter::once(from.owner).chain(from.backup);
                let silent = members.map(|node| (node, Some(self.conditions[usize::from(node.0)].stamp)));
                let silent = silent.collect();
                let to = Some(from.next(life(*index), None));
                next.send(&Hashed::new(Sent::Claim(life(*index), Claim { from, to, silent })));
            }
            Action::Found(index, found) => {
                next.conditions[*index].seeks = None;
                next.step(*index, &Input::Found(*found), steps)?;
            }
            Action::Move(index, to) => {
                next.bounds.take(Fault::Move);
                next.step(*index, &Input::Move(*to), steps)?;
            }
        }
        next.tidy();
        Ok(next)
    }

    /// A node renews its lease. The rows of its matches are read before it holds again.
    fn renew(&mut self, index: usize, steps: &mut Steps) -> Result<(), Broken> {
        let row = self.row.clone();
        self.step(index, &Input::Read(&row), steps)?;
        self.conditions[index].leases = 2;
        let now = (life(index), Some(self.conditions[index].stamp));
        let depends = |sent: &Hashed<Sent>| match &*sent.value {
            Sent::Claim(_, claim) => claim.silent.contains(&now),
            Sent::Message(..) | Sent::Answer(..) | Sent::Swap(_) => false,
        };
        self.conditions[index].stamp += u64::from(self.sent.iter().any(depends));
        self.step(index, &Input::Resume, steps)
    }

    fn step(&mut self, index: usize, input: &Input<'_>, steps: &mut Steps) -> Result<(), Broken> {
        let step = steps.take(&self.hosts[index], self.conditions[index].leases, input);
        self.perform(index, &step)
    }

    fn perform(&mut self, index: usize, step: &Step) -> Result<(), Broken> {
        let host = &step.host.value;
        if host.owner.is_none() {
            self.conditions[index].seeks = None;
        } else if step.seeks.is_some() {
            self.conditions[index].seeks = step.seeks;
        }
        for act in &step.shown {
            if let Act::Cleared { after, up_to } = act {
                let mut heard = Heard::clone(&self.heard.value);
                heard.clear(&host.game, *after, *up_to)?;
                self.heard = Hashed::new(heard);
            } else if let Act::TookOver { incarnation } = act {
                self.heard.value.take_over(&host.game, *incarnation)?;
            }
        }
        step.sent.iter().for_each(|sent| self.send(sent));
        self.hosts[index] = step.host.clone();
        Ok(())
    }

    fn place_of(&self, sent: &Hashed<Sent>) -> Result<usize, usize> {
        self.sent.binary_search_by_key(&sent.hash, |sent| sent.hash)
    }

    fn send(&mut self, sent: &Hashed<Sent>) {
        if let Err(place) = self.place_of(sent) {
            self.sent.insert(place, sent.clone());
        }
    }

    /// Forgets what can have no effect any more, so that fewer states differ.
    fn tidy(&mut self) {
        let Self {
            hosts,
            conditions,
            row,
            sent,
            ..
        } = self;
        let is_up = |node: &Life| !conditions[usize::from(node.0)].is_crashed;
        sent.retain(|sent| match &*sent.value {
            Sent::Message(_, to, _) => is_up(to),
            Sent::Answer(_, to, answer) => {
                let owner = hosts[usize::from(to.0)].value.owner.as_ref();
                owner.is_some_and(|owner| owner.configuration().epoch <= answer.epoch)
            }
            Sent::Swap(swap) => swap.from.epoch >= row.configuration.epoch,
            Sent::Claim(claimer, claim) => claim.from == row.configuration && is_up(claimer),
        });
    }
}
