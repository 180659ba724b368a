//! One line or one value: a player's goes through the group commit, and a match's is applied as an effect.

use super::batch::Write;
use super::chat::{Line, NewLine, WrittenLine};
use super::effects::{Change, Changed, Fenced};
use super::values::{ValueChange, ValueWrite, WriteOutcome};
use super::{Store, StoreError};

impl Store {
    /// Writes a line and returns its number. Lines of one channel are numbered in the order in which they are queued. The line
    /// of a player who is muted, banned or erased is fenced.
    ///
    /// If this fails with an outage, the line may have been written all the same. Only an effect may be repeated.
    pub async fn append_line(&self, line: NewLine) -> Result<Result<WrittenLine, Fenced>, StoreError> {
        let NewLine {
            channel,
            sender,
            text,
            effect,
        } = line;
        let line = Line { channel, sender, text };
        let Some(effect) = effect else {
            let written = self.submit("append_line", |reply| Write::Line(Box::new(line), reply));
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
    pub async fn write_value(&self, write: ValueWrite) -> Result<Result<WriteOutcome, Fenced>, StoreError> {
        let Some(effect) = write.effect else {
            let written = self.submit("write_value", |reply| Write::Value(Box::new(write), reply));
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
