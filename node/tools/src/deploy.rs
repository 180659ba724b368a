//! The steps of `rookery deploy`: it builds a project's page (`page`), hashes it with the modules (`bundle`), and sends the server what that
//! lacks (`server`, `upload`). Only the last request changes the game.

mod bundle;
mod folder;
mod interrupt;
pub mod page;
mod progress;
mod retry;
mod server;
mod upload;

pub use self::bundle::Bundle;
pub use self::interrupt::Interrupt;
pub use self::retry::retried;
pub use self::server::{Server, printable};
