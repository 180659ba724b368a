//! What owners and backups send each other about one match. The driver encodes it, and knows the match and the sender.
//!
//! The transport may lose, delay, repeat and reorder messages. Snapshots are large, so they may take a different channel than appends, in
//! pieces, and count as sent when they have arrived whole.

/// A message from an owner to a node that has, or is getting, a backup copy of the match. `R` is a batch of records, `I` a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ToBackup<R, I> {
    /// The epoch under which the receiver is the backup, or would be.
    pub epoch: u64,
    pub body: Body<R, I>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Body<R, I> {
    /// A snapshot of the match as it was after event `at`.
    Image {
        at: u64,
        image: I,
    },
    Append(Batch<R>),
    /// The owner has stopped after event `last`, and asks the backup to take over.
    Yield {
        last: u64,
    },
    /// The owner has stopped after event `last`, and asks the backup to swap roles with it. It keeps its state at that event as the backup
    /// copy for the next epoch.
    Exchange {
        last: u64,
    },
}

/// Records of the events `after + 1 ..= up_to`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Batch<R> {
    pub after: u64,
    pub up_to: u64,
    pub records: R,
}

/// A backup's answer to a message from the owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ToOwner {
    /// The epoch of the message that this answers.
    pub epoch: u64,
    pub answer: Answer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The backup has every event up to `up_to`, and could continue the match. `image` is the event at which its snapshot was taken.
    Has { up_to: u64, image: u64 },
    /// The backup lacks the event that follows `after`, and asks for a resend from there.
    Lacks { after: u64 },
    /// The backup refuses the message, because the match seems to have another owner. The sender reads the match's row to find out.
    Refused,
}
