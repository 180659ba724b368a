//! The listener for clients: HTTP, the upgrade to a WebSocket, and one small task for each socket. The task turns frames into requests, and
//! the frames of an outbox into writes. It knows nothing of matches and players: requests go to a session, behind the traits
//! [`SessionHost`] and [`SessionHandle`]. A client may use [`datagrams`] in addition to its socket, which is transparent to its session.

pub mod affinity;
mod client_address;
mod connection;
mod counters;
pub mod datagrams;
mod direct_read;
mod encryption;
mod framing;
mod gather;
pub mod handshake;
mod host;
pub mod http;
mod idle;
mod intake;
pub mod limits;
mod load_meter;
pub mod outbox;
mod poller;
pub mod proxies;
mod proxy_protocol;
pub mod redirect;
pub mod renewal;
pub mod settings;
mod shared_socket;
mod stream;
pub mod tls;
mod write_queue;
mod writers;

pub use host::{FrameInput, SessionHandle, SessionHost, SocketInfo, StateFrame};
pub use http::serve;
pub use outbox::{Close, Outbox};
pub use settings::Settings;

#[cfg(test)]
mod tests;
