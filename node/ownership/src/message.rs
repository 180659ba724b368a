//! What owners and backups send each other about one match. The driver encodes it, and knows the match and the sender.
//!
//! The transport may lose, delay, repeat and reorder messages. Images are large, so they may take another way than
//! appends, in pieces, and count as sent when they have arrived whole.

/// From an owner to a node that has a copy of the match, or gets one. `R` is a batch of records, `I` an image.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ToBackup<R, I> {
    /// The epoch under which the receiver is the backup, or would be.
    pub epoch: u64,
    pub body: Body<R, I>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Body<R, I> {
    /// The match as it was after event `at`.
    Image {
        at: u64,
        image: I,
    },
    Append(Batch<R>),
    /// The owner has stopped before the event after `last`: the backup shall take over.
    Yield {
        last: u64,
    },
    /// The owner has stopped before the event after `last`, and keeps the match as it is then as a copy under the next
    /// epoch: the backup shall take over, with the owner as its backup.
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

/// The answer to the owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ToOwner {
    /// The epoch of the message that this answers.
    pub epoch: u64,
    pub answer: Answer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The backup has every event up to this one, and could continue the match. `image` is the event of its image.
    Has { up_to: u64, image: u64 },
    /// The backup lacks the event after this one.
    Lacks { after: u64 },
    /// The match seems to have another owner. The row will tell.
    Refused,
}
