//! Enforces that a function which serves a public read is read-only. It can read like any other function, but cannot change anything.

use crate::commit::{BadEnd, Commit, Receipt};
use crate::op::{self, Rejection};

/// Returns the `read_only` error for a request that has a side effect outside the database.
pub fn rejection(request: &str) -> Rejection {
    let op = op::op_of(request).unwrap_or_default();
    Rejection::new(
        "read_only",
        format_args!("a public read changes nothing, so it has no {op}"),
    )
}

/// Extracts the answer from the commit that ends a read-only function's run.
///
/// # Errors
/// The commit contains writes.
pub fn answer(commit: Commit) -> Result<Receipt, BadEnd> {
    if commit.writes() {
        let message = "a public read changes nothing, so it has no commit";
        return Err(BadEnd::Malformed(Rejection::invalid(message)));
    }
    Ok(commit.receipt.expect("the end of a run has the answer"))
}
