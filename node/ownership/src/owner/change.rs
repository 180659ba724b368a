//! Changes a match's configuration on its owner: replaces the backup, drops it, or hands the match over. There is one change at a time,
//! each a compare-and-swap that is retried until the database answers.

#![deny(clippy::disallowed_methods)]

use super::follower::Follower;
use super::{Effect, Keeps, Owner, send_image};
use crate::row::{Configuration, Row, Swap};

/// A new backup that lags by at most this many events counts as nearly caught up, since those events are in flight.
const CLOSE_EVENTS: u64 = 64;

/// The pause between two attempts of a compare-and-swap on the match's row. By then the database has answered, or never will.
const SWAP_AGAIN_MS: u64 = 1_000;

/// The pause between two searches for a backup.
const SEEK_AGAIN_MS: u64 = 1_000;

/// How long a match pauses for its backup to take it over, before the move is abandoned.
const YIELD_FOR_MS: u64 = 2_000;

/// A compare-and-swap on the match's row that the database has not answered yet.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Pending<N> {
    pub(super) to: Configuration<N>,
    pub(super) again_ms: u64,
}

/// A move to another node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Moving<N> {
    pub(super) to: N,
    /// The destination must have a snapshot of this event or a later one before it takes over, so that it has little to replay.
    pub(super) image: u64,
    /// Until when the match pauses for the destination to take over. `None` before the destination has been told to.
    pub(super) yields_until_ms: Option<u64>,
}

impl<N: Clone + PartialEq, R: Clone> Owner<N, R> {
    pub(super) fn read(&mut self, now_ms: u64, row: Option<Row<N>>, out: &mut Vec<Effect<N, R>>) {
        let current = row.filter(|row| !row.is_over).map(|row| row.configuration);
        let is_old = |current: &Configuration<N>| current.epoch < self.configuration.epoch;
        if current.as_ref() == Some(&self.configuration) || current.as_ref().is_some_and(is_old) {
            return;
        }
        match self.pending.take() {
            Some(pending) if Some(&pending.to) == current.as_ref() => {
                self.backup = self.candidate.take();
                self.configuration = pending.to;
                self.seek_ms = now_ms + SEEK_AGAIN_MS;
            }
            Some(_) | None => {
                self.is_stopped = true;
                out.push(Effect::Stop);
            }
        }
    }

    pub(super) fn found(&mut self, now_ms: u64, node: Option<N>, out: &mut Vec<Effect<N, R>>) {
        if self.pending.is_some() || self.candidate.is_some() || self.moving.is_some() || !self.is_degraded() {
            return;
        }
        match node {
            // An answer from before this node became the backup. It would drop its copy for the new one.
            Some(node) if self.configuration.backup.as_ref() == Some(&node) => {}
            Some(node) => self.copy_to(now_ms, node, out),
            None if self.backup.is_some() => self.swap(now_ms, out),
            None => {}
        }
    }

    pub(super) fn replace(&mut self, now_ms: u64, node: N, out: &mut Vec<Effect<N, R>>) {
        let is_changing = self.pending.is_some() || self.candidate.is_some() || self.moving.is_some();
        let Configuration { owner, backup, .. } = &self.configuration;
        if !is_changing && self.keeps == Keeps::Backup && node != *owner && backup.as_ref() != Some(&node) {
            self.copy_to(now_ms, node, out);
        }
    }

    pub(super) fn refresh(&mut self, out: &mut Vec<Effect<N, R>>) {
        if let Some(backup) = &mut self.backup {
            send_image(backup, &self.log, out);
        }
    }

    pub(super) fn start_move(&mut self, to: N, out: &mut Vec<Effect<N, R>>) {
        if self.moving.is_some() || to == self.configuration.owner {
            out.push(Effect::Stayed);
            return;
        }
        let is_backup = self.backup.as_ref().is_some_and(|backup| backup.node == to);
        if is_backup {
            self.refresh(out);
        } else if self.pending.is_none() {
            self.candidate = None;
        }
        let image = if is_backup { self.log.up_to() } else { 0 };
        self.moving = Some(Moving {
            to,
            image,
            yields_until_ms: None,
        });
    }

    /// Starts or continues whichever change of the configuration is due. Only one runs at a time.
    pub(super) fn decide(&mut self, now_ms: u64, out: &mut Vec<Effect<N, R>>) {
        if let Some(pending) = &mut self.pending {
            if now_ms >= pending.again_ms {
                pending.again_ms = now_ms + SWAP_AGAIN_MS;
                let (from, to) = (self.configuration.clone(), pending.to.clone());
                out.push(Effect::Swap(Swap { from, to }));
            }
            return;
        }
        let last = self.log.up_to();
        match &mut self.candidate {
            Some(candidate) if candidate.is_lost() => {
                self.candidate = None;
                if self.moving.take().is_some() {
                    out.push(Effect::Stayed);
                }
            }
            Some(candidate) => {
                let has = |event| candidate.has.is_some_and(|has| has >= event);
                // From here on nothing is released that it lacks. Otherwise a busy match would always be ahead.
                candidate.is_close |= has(last.saturating_sub(CLOSE_EVENTS));
                if candidate.is_close && has(self.cleared) {
                    self.swap(now_ms, out);
                }
                return;
            }
            None => {}
        }
        self.continue_move(now_ms, out);
        if self.moving.is_some() {
            return;
        }
        if self.keeps == Keeps::Nothing && self.backup.is_some() {
            self.swap(now_ms, out);
        } else if self.is_degraded() && now_ms >= self.seek_ms {
            self.seek_ms = now_ms + SEEK_AGAIN_MS;
            let except = self.backup.as_ref().map(|backup| backup.node.clone());
            out.push(Effect::FindBackup { except });
        }
    }

    fn continue_move(&mut self, now_ms: u64, out: &mut Vec<Effect<N, R>>) {
        let Some(moving) = &mut self.moving else { return };
        let exchanges = self.keeps == Keeps::Backup;
        match &mut self.backup {
            Some(backup) if backup.node == moving.to => {
                let is_over = moving.yields_until_ms.is_some_and(|until_ms| now_ms >= until_ms);
                if backup.is_lost() || is_over {
                    // It may still take up the offer, so there must be no second one under this epoch.
                    if exchanges && moving.yields_until_ms.is_some() {
                        backup.give_up();
                    }
                    self.moving = None;
                    out.push(Effect::Stayed);
                } else if moving.yields_until_ms.is_none() && backup.image >= moving.image {
                    moving.yields_until_ms = Some(now_ms + YIELD_FOR_MS);
                    let (to, epoch) = (backup.node.clone(), backup.epoch);
                    let last = self.log.up_to();
                    out.push(match exchanges {
                        true => Effect::Exchange { to, epoch, last },
                        false => Effect::Yield { to, epoch, last },
                    });
                }
            }
            Some(_) | None => {
                let to = moving.to.clone();
                self.copy_to(now_ms, to, out);
            }
        }
    }

    fn copy_to(&mut self, now_ms: u64, node: N, out: &mut Vec<Effect<N, R>>) {
        let epoch = self.configuration.epoch + 1;
        let mut candidate = Follower::copying(now_ms, node, epoch, self.log.up_to());
        send_image(&mut candidate, &self.log, out);
        self.candidate = Some(candidate);
    }

    /// Requests the compare-and-swap that makes the candidate the backup. Without a candidate, it leaves the match with no backup.
    fn swap(&mut self, now_ms: u64, out: &mut Vec<Effect<N, R>>) {
        let backup = self.candidate.as_ref().map(|candidate| candidate.node.clone());
        let to = self.configuration.next(self.configuration.owner.clone(), backup);
        let from = self.configuration.clone();
        out.push(Effect::Swap(Swap { from, to: to.clone() }));
        let again_ms = now_ms + SWAP_AGAIN_MS;
        self.pending = Some(Pending { to, again_ms });
    }
}
