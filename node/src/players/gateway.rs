//! The listener for clients: HTTP, the upgrade to a WebSocket, and one small task for each socket. The task turns
//! frames into requests, and the frames of an outbox into writes. It knows nothing of matches and players: requests go
//! to a session, behind the two traits of [`connection`].

pub mod affinity;
mod client_address;
pub mod connection;
mod gather;
pub mod handshake;
pub mod http;
mod idle;
pub mod limits;
pub mod outbox;
mod plain_socket;
mod poller;
pub mod proxies;
mod proxy_protocol;
pub mod renewal;
pub mod settings;
mod stream;
pub mod tls;
mod writers;

pub use connection::{SessionHandle, SessionHost, SocketInfo};
pub use http::serve;
pub use outbox::{Close, Outbox};
pub use settings::Settings;

#[cfg(test)]
mod tests;
