//! What the function of a public read may not do. It reads like any other function, and changes nothing.

use crate::commit::{BadEnd, Commit, Receipt};
use crate::op::{self, Rejection};

/// The answer to a request with an effect outside of the store.
pub fn rejection(request: &str) -> Rejection {
    let op = op::op_of(request).unwrap_or_default();
    Rejection::new(
        "read_only",
        format_args!("a public read changes nothing, so it has no {op}"),
    )
}

/// Returns the answer in the end of a run.
///
/// # Errors
/// The run wants to commit something.
pub fn answer(commit: Commit) -> Result<Receipt, BadEnd> {
    if commit.writes() {
        let message = "a public read changes nothing, so it has no commit";
        return Err(BadEnd::Malformed(Rejection::invalid(message)));
    }
    Ok(commit.receipt.expect("the end of a run has the answer"))
}
