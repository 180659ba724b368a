//! Test support shared by the simulation and the state search: a test match, a minimal node driver, and the invariants.

pub(crate) mod game;
pub(crate) mod invariants;

use std::rc::Rc;

use self::game::{Game, Record, Records};
use crate::backup::{self, Backup, Promoted};
use crate::lease::Moment;
use crate::message::{Body, ToBackup, ToOwner};
use crate::owner::{self, Keeps, Owner};
use crate::row::{Claim, Configuration, FIRST_EPOCH, Row, Swap};

/// One run of a node's process: the node's name and its generation.
pub(crate) type Life = (u8, u8);
pub(crate) type Message = ToBackup<Records, Rc<Game>>;

/// An external action that the driver must perform for one match.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Act {
    Tell {
        to: Life,
        message: Message,
    },
    Answer {
        to: Life,
        answer: ToOwner,
    },
    Swap(Swap<Life>),
    ReadRow,
    FindBackup {
        except: Option<Life>,
    },
    /// The outputs of the events after `after`, up to `up_to`, are newly cleared for sending.
    Cleared {
        after: u64,
        up_to: u64,
    },
    /// This node has taken over the match from its replica.
    TookOver {
        incarnation: u64,
    },
    Stayed,
}

/// One node's state for one match, as its owner or its backup.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Host {
    pub(crate) me: Life,
    pub(crate) owner: Option<Owner<Life, Records>>,
    pub(crate) backup: Option<Backup<Life, Records, Rc<Game>>>,
    /// The match itself, while this node owns it.
    pub(crate) game: Rc<Game>,
    pub(crate) cleared: u64,
    pub(crate) is_compiled: bool,
    pub(crate) keeps: Keeps,
    /// Whether a take-over completes only when the test calls [`Host::rebuilt`].
    pub(crate) is_slow: bool,
    /// The configuration of a match that was taken over and does not run yet.
    pub(crate) rebuilding: Option<Configuration<Life>>,
}

impl Host {
    pub(crate) fn new(me: Life) -> Self {
        Self {
            me,
            owner: None,
            backup: None,
            game: Rc::default(),
            cleared: 0,
            is_compiled: true,
            keeps: Keeps::Backup,
            is_slow: false,
            rebuilding: None,
        }
    }

    /// Starts a match, or continues one from a saved state.
    pub(crate) fn start(&mut self, configuration: Configuration<Life>, game: Rc<Game>) {
        self.owner = Some(Owner::new(configuration, game.events(), self.keeps));
        self.cleared = game.events();
        self.rebuilding = None;
        self.game = game;
    }

    /// Whether the node owns the match, or has a replica that the match's row may name as the backup. A replica for a later epoch does not
    /// count: its owner died before the row named it.
    pub(crate) fn has_part(&self, row: &Row<Life>) -> bool {
        let epoch = row.configuration.epoch;
        self.owner.is_some()
            || self.rebuilding.is_some()
            || self.backup.as_ref().is_some_and(|backup| backup.epoch() <= epoch)
    }

    /// Executes these events as one batch, if this node owns the match and may execute.
    pub(crate) fn execute(&mut self, moment: Moment, records: &[Record], out: &mut Vec<Act>) {
        if !self.owner.as_ref().is_some_and(Owner::may_execute) {
            return;
        }
        let game = Rc::make_mut(&mut self.game);
        records.iter().for_each(|record| game.apply(*record));
        let (events, bytes) = (records.len() as u32, records.len() * 100);
        let records = records.into();
        self.step_owner(moment, owner::Input::Executed { events, bytes, records }, out);
    }

    /// Feeds an input to the owner's state machine, if this node owns the match.
    pub(crate) fn step_owner(&mut self, moment: Moment, input: owner::Input<Life, Records>, out: &mut Vec<Act>) {
        let Some(owner) = &mut self.owner else { return };
        let mut effects = Vec::new();
        owner.step(moment, input, &mut effects);
        for effect in effects {
            let mut tell = |to, epoch, body| {
                let message = ToBackup { epoch, body };
                out.push(Act::Tell { to, message });
            };
            match effect {
                owner::Effect::Append { to, epoch, batch } => tell(to, epoch, Body::Append(batch)),
                owner::Effect::SendImage { to, epoch, at } => {
                    assert_eq!(at, self.game.events(), "an image is of this moment");
                    let image = Rc::clone(&self.game);
                    tell(to, epoch, Body::Image { at, image });
                }
                owner::Effect::Yield { to, epoch, last } => tell(to, epoch, Body::Yield { last }),
                owner::Effect::Exchange { to, epoch, last } => {
                    assert_eq!(last, self.game.events(), "the copy is of this moment");
                    tell(to, epoch, Body::Exchange { last });
                    let image = Rc::clone(&self.game);
                    self.backup = Some(Backup::for_exchange(moment.now_ms, self.me, to, epoch + 1, last, image));
                    self.step_backup(moment, backup::Input::Ready, out);
                }
                owner::Effect::Clear { up_to } => {
                    let after = self.cleared;
                    if up_to > after {
                        self.cleared = up_to;
                        out.push(Act::Cleared { after, up_to });
                    }
                }
                owner::Effect::Swap(swap) => out.push(Act::Swap(swap)),
                owner::Effect::ReadRow => out.push(Act::ReadRow),
                owner::Effect::FindBackup { except } => out.push(Act::FindBackup { except }),
                owner::Effect::Stayed => out.push(Act::Stayed),
                owner::Effect::Stop => self.stop(),
            }
        }
    }

    fn stop(&mut self) {
        (self.owner, self.game, self.cleared) = (None, Rc::default(), 0);
        self.backup.take_if(|backup| backup.is_promoted());
    }

    /// Feeds an input to the backup's state machine, if this node is the match's backup.
    pub(crate) fn step_backup(
        &mut self,
        moment: Moment,
        input: backup::Input<Life, Records, Rc<Game>>,
        out: &mut Vec<Act>,
    ) {
        let Some(backup) = &mut self.backup else { return };
        let mut effects = Vec::new();
        backup.step(moment, input, &mut effects);
        for effect in effects {
            match effect {
                backup::Effect::Answer { to, answer } => out.push(Act::Answer { to, answer }),
                backup::Effect::ReadRow => out.push(Act::ReadRow),
                backup::Effect::Swap(swap) => out.push(Act::Swap(swap)),
                backup::Effect::Own(promoted) => self.take_over(moment, promoted, out),
                backup::Effect::Drop => self.backup = None,
            }
        }
    }

    fn take_over(&mut self, moment: Moment, promoted: Promoted<Life, Records, Rc<Game>>, out: &mut Vec<Act>) {
        let mut game = promoted.image.unwrap_or_default();
        for batch in &promoted.journal {
            assert_eq!(batch.after, game.events(), "records follow each other");
            let game = Rc::make_mut(&mut game);
            batch.records.iter().for_each(|record| game.apply(*record));
        }
        assert_eq!(promoted.executed, game.events());
        (self.owner, self.rebuilding) = (None, Some(promoted.configuration));
        (self.game, self.cleared) = (game, 0);
        out.push(Act::TookOver {
            incarnation: promoted.incarnation,
        });
        if !self.is_slow {
            self.rebuilt(moment, out);
        }
    }

    /// Completes a take-over: the replica has been rebuilt into a running match, and this node becomes its owner.
    pub(crate) fn rebuilt(&mut self, moment: Moment, out: &mut Vec<Act>) {
        if let Some(configuration) = self.rebuilding.take() {
            self.owner = Some(Owner::new(configuration, self.game.events(), self.keeps));
            self.step_owner(moment, owner::Input::Wake, out);
        }
    }

    /// Handles a replication message from an owner.
    pub(crate) fn told(&mut self, moment: Moment, from: Life, message: Message, out: &mut Vec<Act>) {
        self.open_backup(moment, from, message.epoch, out);
        self.step_backup(moment, backup::Input::Message { from, message }, out);
    }

    fn open_backup(&mut self, moment: Moment, from: Life, epoch: u64, out: &mut Vec<Act>) {
        if self.backup.is_none() {
            self.backup = Some(Backup::new(moment.now_ms, self.me, from, epoch));
            if self.is_compiled {
                self.step_backup(moment, backup::Input::Ready, out);
            }
        }
    }

    /// Handles the match's row as read from the database by a request sent at `asked_ms`.
    pub(crate) fn read(&mut self, moment: Moment, asked_ms: u64, row: &Row<Life>, out: &mut Vec<Act>) {
        let Configuration { epoch, owner, backup } = row.configuration;
        self.rebuilding.take_if(|ours| row.is_over || epoch > ours.epoch);
        if !row.is_over && epoch == FIRST_EPOCH && backup == Some(self.me) {
            self.open_backup(moment, owner, epoch, out);
        }
        self.step_owner(moment, owner::Input::Row(Some(row.clone())), out);
        let row = Some(row.clone());
        self.step_backup(moment, backup::Input::Row { asked_ms, row }, out);
    }

    /// Handles the result of this node's claim. If it succeeded, the match continues here from the saved state.
    pub(crate) fn claimed(&mut self, claim: &Claim<Life>, row: &Row<Life>, saved: &Game) {
        if !row.is_over && Some(&row.configuration) == claim.to.as_ref() && self.owner.is_none() {
            self.start(row.configuration.clone(), Rc::new(saved.restored(row.incarnation)));
        }
    }

    /// Tells the match's state machines that the cluster has declared `node` dead, rightly or not.
    pub(crate) fn gone(&mut self, moment: Moment, node: Life, out: &mut Vec<Act>) {
        self.step_owner(moment, owner::Input::Gone(node), out);
        self.step_backup(moment, backup::Input::Gone(node), out);
    }

    /// Wakes the match's state machines when the node's expired lease is valid again.
    pub(crate) fn resume(&mut self, moment: Moment, out: &mut Vec<Act>) {
        self.step_owner(moment, owner::Input::Wake, out);
        self.step_backup(moment, backup::Input::Wake, out);
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        let owner_ms = self.owner.as_ref().and_then(Owner::next_wake_ms);
        let backup_ms = self.backup.as_ref().and_then(Backup::next_wake_ms);
        owner_ms.into_iter().chain(backup_ms).min()
    }

    /// Shifts all times so that `now_ms` becomes zero. States that differ only in when they were reached then compare equal.
    pub(crate) fn rebase(&mut self, now_ms: u64) {
        if let Some(owner) = &mut self.owner {
            owner.rebase(now_ms);
        }
        if let Some(backup) = &mut self.backup {
            backup.rebase(now_ms);
        }
    }

    pub(crate) fn wake(&mut self, moment: Moment, out: &mut Vec<Act>) {
        let is_due = |wake_ms: Option<u64>| wake_ms.is_some_and(|wake_ms| wake_ms <= moment.now_ms);
        if is_due(self.owner.as_ref().and_then(Owner::next_wake_ms)) {
            self.step_owner(moment, owner::Input::Wake, out);
            let next_ms = self.owner.as_ref().and_then(Owner::next_wake_ms);
            assert!(!is_due(next_ms), "a wake-up leads to the next one at once: {self:?}");
        }
        if is_due(self.backup.as_ref().and_then(Backup::next_wake_ms)) {
            self.step_backup(moment, backup::Input::Wake, out);
            let next_ms = self.backup.as_ref().and_then(Backup::next_wake_ms);
            assert!(!is_due(next_ms), "a wake-up leads to the next one at once: {self:?}");
        }
    }
}
