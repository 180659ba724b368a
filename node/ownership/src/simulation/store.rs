//! The simulated database: the rows of nodes and matches, and a clock that can jump.

use std::rc::Rc;

use crate::quorum::Renewal;
use crate::row::{self, Claim, Configuration, FIRST_EPOCH, Row, Swap};
use crate::testing::Life;
use crate::testing::game::Game;

/// A request to the simulated database from one generation of a node.
#[derive(Debug, Clone)]
pub(super) enum Ask {
    Register,
    Renew(Renewal<u8>),
    /// The sender, as a witness, votes to give up this node generation, provided that the number is still that node's latest lease renewal.
    GiveUp(Life, u64),
    /// Reads the rows of all nodes and all matches.
    ReadAll,
    Read(usize),
    Swap(usize, Swap<Life>),
    Claim(usize, Claim<Life>),
    Save(usize, u64, Rc<Game>),
}

#[derive(Debug, Clone)]
pub(super) enum Reply {
    /// The node is now registered with the sender's generation.
    Registered,
    Renewed,
    /// The request was refused, because the node's row has another generation or a later renewal.
    Superseded,
    All(Vec<NodeRow>, Vec<(Row<Life>, bool)>),
    Row(usize, Row<Life>),
    Claimed(usize, Claim<Life>, Row<Life>, Option<Rc<Game>>),
    Saved,
}

pub(super) type NodeRow = row::NodeRow<Life, u8>;

#[derive(Debug)]
pub(super) struct Store {
    /// How far the clock of the database is ahead of the simulation's.
    pub(super) clock_ahead_ms: i64,
    pub(super) nodes: Vec<NodeRow>,
    /// When each node's row was renewed, by the simulation's clock.
    pub(super) renewed_ms: Vec<u64>,
    pub(super) rows: Vec<Row<Life>>,
    saves: Vec<Option<Rc<Game>>>,
}

impl Store {
    pub(super) fn new(nodes: u8, matches: usize, row_of: impl Fn(usize) -> (Life, Option<Life>)) -> Self {
        let rows = (0..matches).map(|game_match| {
            let (owner, backup) = row_of(game_match);
            Row {
                configuration: Configuration {
                    epoch: FIRST_EPOCH,
                    owner,
                    backup,
                },
                incarnation: 0,
                is_over: false,
            }
        });
        Self {
            clock_ahead_ms: 1 << 40,
            nodes: (0..nodes).map(|name| NodeRow::new((name, 1), 0)).collect(),
            renewed_ms: vec![0; nodes.into()],
            rows: rows.collect(),
            saves: vec![None; matches],
        }
    }

    pub(super) fn answer(&mut self, now_ms: u64, from: Life, ask: Ask) -> Reply {
        let clock_ms = now_ms.saturating_add_signed(self.clock_ahead_ms);
        match ask {
            Ask::Register => {
                let row = &mut self.nodes[usize::from(from.0)];
                if row.life.1 < from.1 {
                    *row = NodeRow::new(from, clock_ms);
                }
                if row.life != from {
                    return Reply::Superseded;
                }
                // The node counts its lease from whichever of its requests is answered.
                row.stamp += 1;
                self.renewed_ms[usize::from(from.0)] = now_ms;
                Reply::Registered
            }
            Ask::Renew(renewal) => {
                if !self.nodes[usize::from(from.0)].renew(&from, renewal, clock_ms) {
                    return Reply::Superseded;
                }
                self.renewed_ms[usize::from(from.0)] = now_ms;
                Reply::Renewed
            }
            Ask::GiveUp(life, renewal) => {
                self.nodes[usize::from(life.0)].give_up(&life, renewal, from.0);
                Reply::Saved
            }
            Ask::ReadAll => {
                let is_saved = self.saves.iter().map(Option::is_some);
                Reply::All(self.nodes.clone(), self.rows.iter().cloned().zip(is_saved).collect())
            }
            Ask::Read(index) => Reply::Row(index, self.rows[index].clone()),
            Ask::Swap(index, swap) => {
                self.rows[index].swap(&swap);
                Reply::Row(index, self.rows[index].clone())
            }
            Ask::Claim(index, claim) => {
                let nodes = &self.nodes;
                let stamp_of = |node: &Life| nodes.iter().find(|row| row.life == *node).map(|row| row.stamp);
                self.rows[index].claim(&claim, stamp_of);
                Reply::Claimed(index, claim, self.rows[index].clone(), self.saves[index].clone())
            }
            Ask::Save(index, epoch, game) => {
                let Configuration {
                    epoch: current, owner, ..
                } = self.rows[index].configuration;
                if (current, owner) == (epoch, from) {
                    self.saves[index] = Some(game);
                }
                Reply::Saved
            }
        }
    }
}
