//! Writes a single chat line or stored value. A player's write goes through the group commit, and a match's write is applied as an effect.

use rookery_boxed::boxed;

use super::chat::{Line, NewLine, WrittenLine};
use super::effects::{Change, Changed, Fenced};
use super::grouped::{Key, Kind, Rank};
use super::values::{ValueChange, ValueWrite, WriteOutcome};
use super::{Store, StoreError, chat, values};

const GROUPED_LINE: Kind<Box<Line>, Result<WrittenLine, Fenced>> = Kind {
    operation: "append_line",
    rank: Rank::Line,
    key: |_| None,
    apply: |transaction, writes, _| Box::pin(chat::append_allowed(transaction, writes)),
};

const GROUPED_VALUE: Kind<Box<ValueWrite>, WriteOutcome> = Kind {
    operation: "write_value",
    rank: Rank::Value,
    key: |write| {
        let key = write.key.clone();
        Some(Key::Value(key.module, key.owner, key.collection, key.key))
    },
    apply: |transaction, writes, _| Box::pin(values::write(transaction, writes)),
};

#[boxed]
impl Store {
    /// Writes a chat line and returns its number. Lines of one channel are numbered in the order in which they are queued. A line from a
    /// player who is muted, banned or erased is refused with `Fenced`.
    ///
    /// If this fails with an outage, the line may have been written anyway. Only a line with an effect id is safe to retry.
    #[near]
    pub async fn append_line(&self, line: NewLine) -> Result<Result<WrittenLine, Fenced>, StoreError> {
        let NewLine {
            channel,
            sender,
            text,
            effect,
        } = line;
        let line = Line { channel, sender, text };
        let Some(effect) = effect else {
            let written = self.submit(&GROUPED_LINE, Box::new(line));
            return written.await;
        };
        match self.apply_effect(effect, Change::Line(line)).await? {
            Ok(Changed::Line(written)) => Ok(Ok(written)),
            Ok(Changed::Value(_) | Changed::Commit(_)) => Err(StoreError::Damaged { column: "answer" }),
            Err(fenced) => Ok(Err(fenced)),
        }
    }

    /// Writes or deletes a value if the write's condition is met.
    ///
    /// Repeating a write with an effect id gives the first answer. Without one, repeating a write that expects a
    /// version conflicts with its own first attempt.
    #[near]
    pub async fn write_value(&self, write: ValueWrite) -> Result<Result<WriteOutcome, Fenced>, StoreError> {
        let Some(effect) = write.effect else {
            let written = self.submit(&GROUPED_VALUE, Box::new(write));
            return written.await.map(Ok);
        };
        let ValueWrite { key, value, expect, .. } = write;
        let change = Change::Value(ValueChange { key, value, expect });
        match self.apply_effect(effect, change).await? {
            Ok(Changed::Value(outcome)) => Ok(Ok(outcome)),
            Ok(Changed::Line(_) | Changed::Commit(_)) => Err(StoreError::Damaged { column: "answer" }),
            Err(fenced) => Ok(Err(fenced)),
        }
    }
}
