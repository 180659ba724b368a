//! Injects faults into the simulation, and heals them.

use super::node::{Node, Running};
use super::world::World;
use crate::testing::Life;
use crate::testing::game::Records;
use crate::testing::invariants::Broken;
use crate::{lease, owner};

/// Faults last from some milliseconds to more than either lease.
const FAULT_MS: [u64; 4] = [300, 2_000, 6_000, 12_000];

impl World {
    pub(super) fn inject_fault(&mut self) -> Result<(), Broken> {
        let name = self.below(self.nodes.len() as u64) as usize;
        let other = self.below(self.nodes.len() as u64) as usize;
        let most_ms = FAULT_MS[self.below(4) as usize];
        let until_ms = self.now_ms + self.below(most_ms);
        let fault = self.below(16);
        self.tell(|| format!("fault {fault} of {name} and {other} until {until_ms}"));
        match fault {
            0 | 1 => self.stop(name, Running::Paused, until_ms),
            2 | 3 => self.stop(name, Running::No, until_ms),
            4 => self.cut_until_ms[name][other] = until_ms,
            5 | 6 => {
                for index in 0..self.nodes.len() {
                    self.cut_until_ms[name][index] = until_ms;
                    self.cut_until_ms[index][name] = until_ms;
                }
            }
            7 => self.store_cut_until_ms[name] = until_ms,
            8 => self.store_away_until_ms = until_ms,
            9 => {
                let by_ms = self.below(7_200_000) as i64 - 3_600_000;
                self.store.clock_ahead_ms += by_ms;
                for node in &mut self.nodes {
                    let clock_ms = node.clock_ms(self.now_ms);
                    node.lease.step(clock_ms, lease::Input::Doubted, &mut Vec::new());
                }
            }
            10 => {
                let by_ms = self.below(500);
                self.nodes[name].jump(by_ms);
            }
            11 => return self.suspect(name, other),
            12 => return self.for_an_owner(owner::Input::Refresh),
            13 => return self.for_an_owner(owner::Input::Replace(self.nodes[name].me)),
            14 => self.cut_off_a_pair(until_ms),
            _ => {
                let to = self.nodes[name].me;
                self.counts.moved += 1;
                return self.for_an_owner(owner::Input::Move(to));
            }
        }
        Ok(())
    }

    /// Cuts a match's owner and backup off from the database, and from some or all other nodes. They can still reach each other.
    fn cut_off_a_pair(&mut self, until_ms: u64) {
        let configuration = &self.store.rows[0].configuration;
        let pair =
            [configuration.owner, configuration.backup.unwrap_or(configuration.owner)].map(|life| usize::from(life.0));
        for other in (0..self.nodes.len()).filter(|other| !pair.contains(other)) {
            let is_cut = !self.one_in(3);
            for name in pair {
                self.store_cut_until_ms[name] = until_ms;
                if is_cut {
                    self.cut_until_ms[name][other] = until_ms;
                    self.cut_until_ms[other][name] = until_ms;
                }
            }
        }
    }

    fn stop(&mut self, name: usize, how: Running, until_ms: u64) {
        let node = &mut self.nodes[name];
        if node.running == Running::Yes {
            (node.running, node.until_ms) = (how, until_ms);
        }
    }

    /// Makes node `name` wrongly declare node `other` dead.
    fn suspect(&mut self, name: usize, other: usize) -> Result<(), Broken> {
        if self.nodes[name].running != Running::Yes || name == other {
            return Ok(());
        }
        self.declare_dead(name as u8, self.nodes[other].me)
    }

    fn for_an_owner(&mut self, input: owner::Input<Life, Records>) -> Result<(), Broken> {
        let index = self.below(self.heard.len() as u64) as usize;
        let owns = |node: &&Node| node.running == Running::Yes && node.hosts[index].owner.is_some();
        let Some(name) = self.nodes.iter().find(owns).map(|node| node.me.0) else {
            return Ok(());
        };
        self.with_host(name, index, |host, moment, out| host.step_owner(moment, input, out))
    }

    /// Resumes a paused node, or restarts a crashed one.
    pub(super) fn resume(&mut self, name: u8) -> Result<(), Broken> {
        let now_ms = self.now_ms;
        let compile_ms = if self.one_in(2) { 0 } else { self.below(1_000) };
        let node = &mut self.nodes[usize::from(name)];
        if node.running == Running::No {
            node.restart(now_ms, self.terms, compile_ms);
            return Ok(());
        }
        node.running = Running::Yes;
        node.peers.iter_mut().for_each(|peer| peer.heard_ms = now_ms);
        for event in std::mem::take(&mut node.waiting) {
            self.deliver(name, event)?;
        }
        Ok(())
    }

    /// Ends all faults. A node that is down may stay so.
    pub(super) fn heal(&mut self) {
        self.is_faulty = false;
        self.cut_until_ms
            .iter_mut()
            .flatten()
            .for_each(|until_ms| *until_ms = 0);
        self.store_cut_until_ms.fill(0);
        self.store_away_until_ms = 0;
        let mut may_stay_down = self.one_in(2);
        for node in &mut self.nodes {
            node.until_ms = match node.running {
                Running::No if std::mem::take(&mut may_stay_down) => u64::MAX,
                Running::No | Running::Paused | Running::Yes => 0,
            };
        }
    }
}
