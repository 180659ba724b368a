//! Tracks, on a match's owner, the progress of a node that has or is getting a copy: the backup, or the candidate to replace it.

#![deny(clippy::disallowed_methods)]

/// How long a backup may go without acknowledging anything new before all unacknowledged records are resent. After as long again, it counts
/// as slow. So an owner that was suspended also resends before it blames the backup.
pub(super) const ANSWER_WITHIN_MS: u64 = 250;

/// How long a new backup may take to acknowledge its first snapshot, which must cross the network. The module may need compiling too.
pub(super) const COPY_WITHIN_MS: u64 = 20_000;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Follower<N> {
    pub(super) node: N,
    /// The epoch under which this node is, or would become, the backup. All its messages carry that epoch.
    pub(super) epoch: u64,
    /// The last event that the backup has acknowledged. `None` before it has a snapshot.
    pub(super) has: Option<u64>,
    /// The event number of the last snapshot that was sent to the backup.
    pub(super) image_sent: u64,
    /// The event number of the snapshot that the backup has.
    pub(super) image: u64,
    /// When the backup's acknowledgement is overdue. `None` while it has nothing to acknowledge.
    pub(super) due_ms: Option<u64>,
    is_resent: bool,
    /// The event after which records were last resent at the backup's request.
    missed: Option<u64>,
    is_slow: bool,
    is_dead: bool,
    /// Whether this candidate has nearly caught up. It then becomes the backup as soon as it has every event that is cleared for sending.
    pub(super) is_close: bool,
}

/// Whether the owner must resend records to a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Overdue {
    No,
    /// Send everything after this event again.
    Resend(u64),
}

impl<N: PartialEq> Follower<N> {
    /// Creates the state of a backup that already has all events up to `has`.
    pub(super) fn with(node: N, epoch: u64, has: u64) -> Self {
        Self {
            node,
            epoch,
            has: Some(has),
            image_sent: has,
            image: has,
            due_ms: None,
            is_resent: false,
            missed: None,
            is_slow: false,
            is_dead: false,
            is_close: false,
        }
    }

    /// Whether the backup is dead, or does not answer in time. A slow one may recover.
    pub(super) fn is_lost(&self) -> bool {
        self.is_slow || self.is_dead
    }

    /// Marks the backup as dead, because its process has ended or it will never catch up.
    pub(super) fn give_up(&mut self) {
        (self.is_dead, self.due_ms) = (true, None);
    }

    /// Creates the state of a new backup that is being sent a snapshot of event `at`.
    pub(super) fn copying(now_ms: u64, node: N, epoch: u64, at: u64) -> Self {
        Self {
            has: None,
            due_ms: Some(now_ms + COPY_WITHIN_MS),
            ..Self::with(node, epoch, at)
        }
    }

    /// The event after which the owner must keep records, because this backup may still ask for them.
    pub(super) fn keeps_from(&self) -> u64 {
        self.has.unwrap_or(self.image_sent)
    }

    /// Starts the acknowledgement timer, unless it is running, after records were sent to the backup.
    pub(super) fn sent(&mut self, now_ms: u64) {
        self.due_ms = self.due_ms.or(Some(now_ms + ANSWER_WITHIN_MS));
    }

    /// Records that the backup has all events up to `up_to`, where `last` is the owner's latest. Returns whether it has just received its
    /// first snapshot, and so needs the records since.
    pub(super) fn acknowledged(&mut self, now_ms: u64, up_to: u64, image: u64, last: u64) -> bool {
        self.image = self.image.max(image);
        let is_first = self.has.is_none();
        // An answer about an earlier attempt to copy the match here.
        let is_old = is_first && up_to < self.image_sent;
        if is_old || self.has.is_some_and(|has| up_to <= has) {
            return false;
        }
        self.has = Some(up_to);
        self.due_ms = (up_to < last).then_some(now_ms + ANSWER_WITHIN_MS);
        (self.is_resent, self.missed, self.is_slow) = (false, None, false);
        is_first
    }

    /// Handles the backup's report that it lacks the event following `after`. The backup reports a gap with every later message, but the
    /// records are resent only once.
    pub(super) fn misses(&mut self, after: u64) -> Overdue {
        match self.has {
            Some(has) if self.missed != Some(after) => {
                self.missed = Some(after);
                Overdue::Resend(has.max(after))
            }
            Some(_) | None => Overdue::No,
        }
    }

    /// Checks whether the backup's acknowledgement is overdue, and returns what to resend. `is_broken` means that the connection to it was
    /// lost and is back.
    pub(super) fn check(&mut self, now_ms: u64, is_broken: bool) -> Overdue {
        let is_due = self.due_ms.is_some_and(|due_ms| now_ms >= due_ms);
        match self.has {
            Some(has) if self.due_ms.is_some() && (is_broken || is_due && !self.is_resent) => {
                self.due_ms = Some(now_ms + ANSWER_WITHIN_MS);
                (self.is_resent, self.missed) = (true, None);
                Overdue::Resend(has)
            }
            // The image may have been lost on its way.
            None if is_broken => {
                self.give_up();
                Overdue::No
            }
            Some(_) | None => {
                if is_due {
                    (self.is_slow, self.due_ms) = (true, None);
                }
                Overdue::No
            }
        }
    }
}
