//! The simulated node's driver, which handles its timers, messages and database replies. The real driver does the same with sockets and a
//! database.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::client::{INPUTS_AT_ONCE, Told};
use super::node::{LeaseAsk, MEMORY_MATCH, Running};
use super::store::{Ask, NodeRow, Reply};
use super::world::{EARLY_MS, Event, World};
use crate::audit::Finding;
use crate::quorum::Support;
use crate::row::Row;
use crate::testing::game::Record;
use crate::testing::invariants::Broken;
use crate::testing::{Act, Host, Life};
use crate::{backup, lease, owner};

/// How often a node reads all node and match rows, and saves its matches.
const READ_EVERY_MS: u64 = 1_000;

/// How long a request to the database may take.
const ASK_WITHIN_MS: u64 = 1_000;

/// How long a node must be silent before others consider it dead.
const DEAD_AFTER_MS: u64 = 1_500;
/// How often a node that cannot reach the database asks its witnesses (other nodes) to vouch for it.
const VOUCH_EVERY_MS: u64 = 500;
/// The longest time to rebuild a match from a backup's replica. It exceeds a lease, and two audits of the running matches against their
/// rows.
const REBUILD_MS_MAX: u64 = 4_000;

impl World {
    pub(super) fn tick(&mut self, name: u8) -> Result<(), Broken> {
        let now_ms = self.now_ms;
        let node = &mut self.nodes[usize::from(name)];
        if node.running != Running::Yes && now_ms >= node.until_ms {
            self.resume(name)?;
        }
        if self.nodes[usize::from(name)].running != Running::Yes {
            return Ok(());
        }
        if !self.nodes[usize::from(name)].is_registered {
            self.ask(name, Ask::Register);
            return Ok(());
        }
        let (node, row) = (&self.nodes[usize::from(name)], &self.store.nodes[usize::from(name)]);
        if row.life == node.me && row.is_given_up() && node.clock_ms(now_ms) < node.moment(now_ms, 0).paired_until_ms {
            return Err(Broken::GivenUpHoldsNoLease);
        }
        self.detect(name)?;
        self.keep_lease(name)?;
        self.ask_witnesses(name);
        if now_ms >= self.nodes[usize::from(name)].read_at_ms {
            self.nodes[usize::from(name)].read_at_ms = now_ms + READ_EVERY_MS;
            self.ask(name, Ask::ReadAll);
            self.save(name);
        }
        let is_compiled = now_ms >= self.nodes[usize::from(name)].compiled_at_ms;
        for index in 0..self.heard.len() {
            self.with_host(name, index, |host, moment, out| {
                if is_compiled && !host.is_compiled {
                    host.is_compiled = true;
                    host.step_backup(moment, backup::Input::Ready, out);
                }
                host.wake(moment, out);
            })?;
            self.rebuild(name, index)?;
        }
        Ok(())
    }

    /// Rebuilds a taken-over match from its replica once that is due. The attempt can fail; the replica is then kept for a retry.
    fn rebuild(&mut self, name: u8, index: usize) -> Result<(), Broken> {
        let node = &self.nodes[usize::from(name)];
        if node.hosts[index].rebuilding.is_none() || self.now_ms < node.rebuilt_ms[index] {
            return Ok(());
        }
        if self.is_faulty && self.one_in(4) {
            self.nodes[usize::from(name)].rebuilt_ms[index] = self.now_ms + self.below(REBUILD_MS_MAX);
            return Ok(());
        }
        self.with_host(name, index, Host::rebuilt)
    }

    fn ask_witnesses(&mut self, name: u8) {
        let node = &mut self.nodes[usize::from(name)];
        let (me, clock_ms, renewal) = (node.me, node.clock_ms(self.now_ms), node.support.renewal());
        if clock_ms < node.ask_witnesses_ms || clock_ms + EARLY_MS / 2 < node.support.until_ms() {
            return;
        }
        node.ask_witnesses_ms = clock_ms + VOUCH_EVERY_MS;
        for witness in node.support.witnesses() {
            let to = self.nodes[usize::from(witness)].me;
            self.transmit_between(name, witness, Event::Vouch(me, to, clock_ms, renewal));
        }
    }

    /// Processes the rows of all nodes that node `name` has read. As a witness, it votes to give up nodes that have long been silent.
    fn read_nodes(&mut self, name: u8, rows: &[NodeRow]) {
        let node = &mut self.nodes[usize::from(name)];
        let (me, clock_ms) = (node.me, node.clock_ms(self.now_ms));
        node.watch.read(clock_ms, rows.iter().map(|row| (row.life, row.stamp)));
        rows.iter()
            .filter(|row| row.is_given_up())
            .for_each(|row| node.watch.given_up(&row.life));
        node.witness.read(
            clock_ms,
            rows.iter()
                .map(|row| (row.life, row.renewal.number, row.votes.contains(&name))),
        );
        let silent_ms = |row: &NodeRow| self.now_ms - self.store.renewed_ms[usize::from(row.life.0)];
        let stopped_ms = self.terms.node.lasts_ms * 3 / 5;
        let renewing = rows.iter().filter(|row| row.life == me || silent_ms(row) < stopped_ms);
        node.witnesses = renewing.map(|row| row.life.0).collect();
        for row in rows.iter().filter(|row| row.life != me && row.awaits_vote_of(&name)) {
            if let Some(renewal) = self.nodes[usize::from(name)].witness.give_up(clock_ms, &row.life) {
                self.ask(name, Ask::GiveUp(row.life, renewal));
            }
        }
    }

    /// Finds the matches that the database assigns to this node but that it does not run. Restarts each from its saved state, or marks it
    /// as lost.
    fn audit(&mut self, name: u8, rows: &[(Row<Life>, bool)]) {
        let node = &mut self.nodes[usize::from(name)];
        let ours = |index: &usize| !rows[*index].0.is_over && rows[*index].0.configuration.owner == node.me;
        let stored: BTreeMap<usize, u64> = (0..rows.len())
            .filter(ours)
            .map(|index| (index, rows[index].0.configuration.epoch))
            .collect();
        let epoch_here = |index: usize| Some((index, node.hosts[index].owner.as_ref()?.configuration().epoch));
        let running = (0..rows.len()).filter_map(epoch_here).collect();
        let is_under_way = |index: &usize| node.hosts[*index].has_part(&rows[*index].0);
        // The machines of the matches have followed the rows in all other cases.
        for (index, finding) in node.audit.compare(&running, &stored, is_under_way) {
            let (node, (row, is_saved)) = (&self.nodes[usize::from(name)], &rows[index]);
            if let (Finding::Missing { .. }, Some(claim)) = (finding, node.watch.claim(&node.me, row, *is_saved)) {
                self.ask(name, Ask::Claim(index, claim));
            }
        }
    }

    /// Runs `step` on a node's state for one match, and performs the resulting actions.
    pub(super) fn with_host(
        &mut self,
        name: u8,
        index: usize,
        step: impl FnOnce(&mut Host, lease::Moment, &mut Vec<Act>),
    ) -> Result<(), Broken> {
        let mut acts = Vec::new();
        let node = &mut self.nodes[usize::from(name)];
        let moment = node.moment(self.now_ms, index);
        step(&mut node.hosts[index], moment, &mut acts);
        let me = node.me;
        while !acts.is_empty() {
            for act in std::mem::take(&mut acts) {
                self.tell(|| format!("{me:?} match {index}: {act:?}"));
                match act {
                    Act::Tell { to, message } => {
                        self.transmit_between(name, to.0, Event::Message(me, to, index, message));
                    }
                    Act::Answer { to, answer } => {
                        self.transmit_between(name, to.0, Event::Answer(me, to, index, answer));
                    }
                    Act::Swap(swap) => self.ask(name, Ask::Swap(index, swap)),
                    Act::ReadRow => self.ask(name, Ask::Read(index)),
                    Act::FindBackup { except } => {
                        let found = owner::Input::Found(self.find_backup(name, except));
                        self.nodes[usize::from(name)].hosts[index].step_owner(moment, found, &mut acts);
                    }
                    Act::Cleared { after, up_to } => {
                        self.counts.cleared += up_to - after;
                        let game = &self.nodes[usize::from(name)].hosts[index].game;
                        self.heard[index].clear(game, after, up_to)?;
                    }
                    Act::TookOver { incarnation } => {
                        self.counts.taken_over += 1;
                        let host = &self.nodes[usize::from(name)].hosts[index];
                        // After an exchange the new backup may have taken the match back before this node hears of its swap.
                        if host.rebuilding.as_ref() == Some(&self.store.rows[index].configuration) {
                            self.heard[index].take_over(&host.game, incarnation)?;
                        }
                        if self.is_faulty && self.one_in(3) {
                            self.nodes[usize::from(name)].rebuilt_ms[index] = self.now_ms + self.below(REBUILD_MS_MAX);
                        } else {
                            self.nodes[usize::from(name)].hosts[index].rebuilt(moment, &mut acts);
                        }
                    }
                    Act::Stayed => {}
                }
            }
        }
        Ok(())
    }

    fn find_backup(&mut self, name: u8, except: Option<Life>) -> Option<Life> {
        let peers = &self.nodes[usize::from(name)].peers;
        let may = |life: &Life| life.0 != name && Some(*life) != except && !peers[usize::from(life.0)].is_dead;
        let found: Vec<Life> = peers.iter().map(|peer| peer.life).filter(may).collect();
        let chosen = self.below(found.len().max(1) as u64);
        found.get(chosen as usize).copied()
    }

    fn ask(&mut self, name: u8, ask: Ask) {
        let node = &self.nodes[usize::from(name)];
        let (me, asked_ms) = (node.me, node.clock_ms(self.now_ms));
        self.transmit(Event::Ask(me, asked_ms, ask));
    }

    /// The simulated failure detector: the node declares peers dead that have been silent for a while. After a pause of its own, the node
    /// gives them more time.
    fn detect(&mut self, name: u8) -> Result<(), Broken> {
        let now_ms = self.now_ms;
        for other in 0..self.nodes.len() {
            let Some(theirs) = self.nodes.get(other).filter(|_| other != usize::from(name)) else {
                continue;
            };
            let is_heard = theirs.running == Running::Yes
                && theirs.is_registered
                && now_ms >= self.cut_until_ms[other][usize::from(name)];
            let life = theirs.me;
            let peer = &mut self.nodes[usize::from(name)].peers[other];
            let before = *peer;
            if is_heard {
                (peer.life, peer.heard_ms, peer.is_dead) = (life, now_ms, false);
            } else {
                peer.is_dead = now_ms > peer.heard_ms + DEAD_AFTER_MS;
            }
            if peer.life != before.life || peer.is_dead && !before.is_dead {
                self.declare_dead(name, before.life)?;
            }
        }
        Ok(())
    }

    pub(super) fn declare_dead(&mut self, name: u8, life: Life) -> Result<(), Broken> {
        for index in 0..self.heard.len() {
            self.with_host(name, index, |host, moment, out| host.gone(moment, life, out))?;
        }
        Ok(())
    }

    fn keep_lease(&mut self, name: u8) -> Result<(), Broken> {
        let now_ms = self.now_ms;
        let node = &mut self.nodes[usize::from(name)];
        let clock_ms = node.clock_ms(now_ms);
        if let Some(late) = node.lease_ask.take_if(|ask| clock_ms > ask.asked_ms + ASK_WITHIN_MS) {
            let input = late.checks_ms.map_or(lease::Input::Failed, |_| lease::Input::Unchecked);
            node.lease.step(clock_ms, input, &mut Vec::new());
        }
        if node.lease.next_wake_ms().is_some_and(|wake_ms| clock_ms >= wake_ms) {
            self.step_lease(name, lease::Input::Wake)?;
        }
        Ok(())
    }

    fn step_lease(&mut self, name: u8, input: lease::Input) -> Result<(), Broken> {
        let node = &mut self.nodes[usize::from(name)];
        let clock_ms = node.clock_ms(self.now_ms);
        let mut effects = Vec::new();
        node.lease.step(clock_ms, input, &mut effects);
        for effect in effects {
            let node = &mut self.nodes[usize::from(name)];
            let (checks_ms, ask) = match effect {
                lease::Effect::Renew { asked_ms } => {
                    (None, Ask::Renew(node.support.attempt(asked_ms, node.witnesses.clone())))
                }
                lease::Effect::Check { asked_ms } => (Some(asked_ms), Ask::ReadAll),
                lease::Effect::Open { until_ms } => {
                    node.support.confirm();
                    node.open_until_ms = until_ms;
                    continue;
                }
                lease::Effect::Resume => {
                    for index in 0..self.heard.len() {
                        self.with_host(name, index, Host::resume)?;
                    }
                    continue;
                }
            };
            node.lease_ask = Some(LeaseAsk {
                asked_ms: clock_ms,
                checks_ms,
            });
            self.ask(name, ask);
        }
        Ok(())
    }

    fn save(&mut self, name: u8) {
        for index in 0..self.saved_matches.min(self.heard.len()) {
            let host = &self.nodes[usize::from(name)].hosts[index];
            if let Some(owner) = &host.owner {
                let (epoch, game) = (owner.configuration().epoch, Rc::clone(&host.game));
                self.ask(name, Ask::Save(index, epoch, game));
            }
        }
    }

    pub(super) fn deliver(&mut self, name: u8, event: Event) -> Result<(), Broken> {
        match event {
            Event::Message(from, _, index, message) => self.with_host(name, index, |host, moment, out| {
                host.told(moment, from, message, out);
            }),
            Event::Answer(from, _, index, answer) => self.with_host(name, index, |host, moment, out| {
                host.step_owner(moment, owner::Input::Answer { from, answer }, out);
            }),
            Event::Reply(_, asked_ms, reply) => self.take_reply(name, asked_ms, reply),
            Event::Vouch(from, me, asked_ms, renewal) => {
                let node = &mut self.nodes[usize::from(name)];
                if node.witness.vouch(node.clock_ms(self.now_ms), &from, renewal) {
                    self.transmit_between(name, from.0, Event::Vouched(me, from, asked_ms));
                }
                Ok(())
            }
            Event::Vouched(from, _, asked_ms) => {
                self.nodes[usize::from(name)].support.vouched(from.0, asked_ms);
                (0..self.heard.len()).try_for_each(|index| self.with_host(name, index, Host::resume))
            }
            Event::Inputs(_, client, state) => {
                let (index, id) = (state.game_match, state.id);
                let (chance, newest) = (self.below(1 << 32) as u32, self.heard[index].incarnation());
                self.with_host(name, index, |host, moment, out| {
                    let last = host.game.inputs[usize::from(id)];
                    let inputs = last + 1..=state.acknowledged + INPUTS_AT_ONCE;
                    let is_next = state.incarnation == host.game.incarnation && state.acknowledged <= last;
                    let record = |n| Record {
                        client: id,
                        n,
                        chance,
                        newest,
                    };
                    let records: Vec<Record> = inputs.filter(|_| is_next).map(record).collect();
                    if !records.is_empty() {
                        host.execute(moment, &records, out);
                    }
                })?;
                let told = self.tell_client(name, &state);
                if let Some(told) = told {
                    self.transmit(Event::Told(client, told));
                }
                Ok(())
            }
            Event::Tick(_) | Event::Poll(_) | Event::Ask(..) | Event::Told(..) => unreachable!("not for a node"),
        }
    }

    /// Returns this node's answer to a client's poll, if any.
    fn tell_client(&self, name: u8, client: &super::client::Client) -> Option<Told> {
        let node = &self.nodes[usize::from(name)];
        let host = &node.hosts[client.game_match];
        let game = &host.game;
        let Some(owner) = host.owner.as_ref().filter(|_| game.incarnation >= client.incarnation) else {
            return Some(Told::NotHere);
        };
        if !owner.may_speak(node.moment(self.now_ms, client.game_match)) {
            return None;
        }
        let incarnation = game.incarnation;
        if incarnation > client.incarnation {
            let (seen, n) = (host.cleared, game.input_at(client.id, host.cleared));
            return Some(Told::Reset { incarnation, seen, n });
        }
        let after = client.seen;
        (after <= host.cleared).then(|| Told::Outputs {
            incarnation,
            after,
            outputs: game.outputs_after(after, host.cleared).to_vec(),
        })
    }

    fn take_reply(&mut self, name: u8, asked_ms: u64, reply: Reply) -> Result<(), Broken> {
        let node = &mut self.nodes[usize::from(name)];
        let is_for_lease =
            |ask: &mut LeaseAsk| ask.asked_ms == asked_ms && ask.checks_ms.is_some() == matches!(reply, Reply::All(..));
        match reply {
            Reply::Registered if !node.is_registered => {
                node.is_registered = true;
                node.begin_lease(self.terms, asked_ms);
                node.support = Support::new(name, EARLY_MS, asked_ms);
            }
            Reply::Renewed => {
                if node.lease_ask.take_if(is_for_lease).is_some() {
                    self.step_lease(name, lease::Input::Renewed { asked_ms })?;
                }
            }
            Reply::Registered | Reply::Superseded | Reply::Saved => {}
            Reply::Row(index, row) => {
                self.with_host(name, index, |host, moment, out| host.read(moment, asked_ms, &row, out))?;
            }
            Reply::Claimed(index, claim, row, save) => {
                let host = &mut node.hosts[index];
                if let Some(save) = save {
                    host.claimed(&claim, &row, &save);
                }
            }
            Reply::All(ref lives, ref rows) => {
                let checks_ms = node.lease_ask.take_if(is_for_lease).and_then(|ask| ask.checks_ms);
                self.read_nodes(name, lives);
                for (index, (row, is_saved)) in rows.iter().enumerate() {
                    self.follow_row(name, index, asked_ms, row, *is_saved)?;
                }
                self.audit(name, rows);
                if let Some(asked_ms) = checks_ms {
                    self.step_lease(name, lease::Input::Checked { asked_ms })?;
                }
            }
        }
        Ok(())
    }

    fn follow_row(
        &mut self,
        name: u8,
        index: usize,
        asked_ms: u64,
        row: &Row<Life>,
        is_saved: bool,
    ) -> Result<(), Broken> {
        self.with_host(name, index, |host, moment, out| host.read(moment, asked_ms, row, out))?;
        let node = &self.nodes[usize::from(name)];
        let owner = row.configuration.owner;
        if node.is_gone(owner) {
            self.with_host(name, index, |host, moment, out| host.gone(moment, owner, out))?;
        }
        let node = &self.nodes[usize::from(name)];
        let verdict = node
            .watch
            .verdict(row)
            .filter(|_| index == MEMORY_MATCH && node.is_gone(owner));
        let claim = verdict.or_else(|| node.watch.claim(&node.me, row, is_saved));
        if let Some(claim) = claim.filter(|_| owner != node.me && !node.hosts[index].has_part(row)) {
            self.ask(name, Ask::Claim(index, claim));
        }
        Ok(())
    }
}
