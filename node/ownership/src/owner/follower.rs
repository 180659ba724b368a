//! What an owner knows of one node that has, or gets, a copy of the match: the backup, or the one that shall replace it.

#![deny(clippy::disallowed_methods)]

/// After this time without progress, everything that was not acknowledged is sent again. After the same time once more,
/// the node counts as slow. An owner that was suspended sends again first, too.
pub(super) const ANSWER_WITHIN_MS: u64 = 250;

/// How long a new copy may take: the image crosses the network, and the component may have to be compiled.
pub(super) const COPY_WITHIN_MS: u64 = 20_000;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Follower<N> {
    pub(super) node: N,
    /// The epoch under which it is, or would be, the backup. All its messages carry it.
    pub(super) epoch: u64,
    /// The last event that it has; none before it has an image.
    pub(super) has: Option<u64>,
    /// The event of the last image that was sent to it.
    pub(super) image_sent: u64,
    /// The event of the image that it has.
    pub(super) image: u64,
    /// When its answer is overdue; none while there is nothing to answer.
    pub(super) due_ms: Option<u64>,
    is_resent: bool,
    /// The event after which records were sent again on its request.
    missed: Option<u64>,
    is_slow: bool,
    is_dead: bool,
    /// It shall become the backup as soon as it has everything that was released.
    pub(super) is_close: bool,
}

/// What an owner does about a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Overdue {
    No,
    /// Send everything after this event again.
    Resend(u64),
}

impl<N: PartialEq> Follower<N> {
    /// A node that has everything up to this event.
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

    /// Whether it does not answer in time, or is dead. A slow node may recover.
    pub(super) fn is_lost(&self) -> bool {
        self.is_slow || self.is_dead
    }

    /// Its life is over, or it will never catch up.
    pub(super) fn give_up(&mut self) {
        (self.is_dead, self.due_ms) = (true, None);
    }

    /// A node that gets an image of the match at this event.
    pub(super) fn copying(now_ms: u64, node: N, epoch: u64, at: u64) -> Self {
        Self {
            has: None,
            due_ms: Some(now_ms + COPY_WITHIN_MS),
            ..Self::with(node, epoch, at)
        }
    }

    /// The first event that it may still ask for is the one after this.
    pub(super) fn keeps_from(&self) -> u64 {
        self.has.unwrap_or(self.image_sent)
    }

    /// Records were sent to it.
    pub(super) fn sent(&mut self, now_ms: u64) {
        self.due_ms = self.due_ms.or(Some(now_ms + ANSWER_WITHIN_MS));
    }

    /// It has everything up to this event, of `last`. Returns whether it has just got its first image, and needs what
    /// came since.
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

    /// It lacks the event after this one. A gap is reported with each message that follows it, and filled once.
    pub(super) fn misses(&mut self, after: u64) -> Overdue {
        match self.has {
            Some(has) if self.missed != Some(after) => {
                self.missed = Some(after);
                Overdue::Resend(has.max(after))
            }
            Some(_) | None => Overdue::No,
        }
    }

    /// Time has passed, or the connection to it was lost and is back (`is_broken`).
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
