//! The lines that commands print on standard output.

use std::fmt::Display;
use std::io::Write;

use rookery_server::Addresses;

/// Writes a line to stdout. Errors are ignored, because a reader such as `rookery match list | head` may close the pipe early.
pub fn say(line: impl Display) {
    let _ = writeln!(std::io::stdout().lock(), "{line}");
}

/// The line by which scripts recognize that a node is ready.
pub fn ready_line(addresses: &Addresses) -> String {
    let Addresses {
        name,
        client,
        peer,
        ops,
    } = addresses;
    format!("rookery ready node={name} client={client} peer={peer} ops={ops}")
}
