//! The exit codes that several commands share.

/// `EX_USAGE` of sysexits.h: the command line or the configuration is wrong.
pub const EXIT_USAGE: u8 = 64;

/// `EX_IOERR` of sysexits.h: a node has stopped and lost matches, or their last events, that their settings should have preserved.
pub(crate) const EXIT_MATCHES_LOST: u8 = 74;
