//! The steps of `rookery deploy`. It builds a project's web page (`page`), hashes it together with the modules (`bundle`), and uploads what
//! the server does not have yet (`server`, `upload`). Only the last request changes the live game.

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
