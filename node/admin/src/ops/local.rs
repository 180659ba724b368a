//! Decides which accounts of this machine are operators without a token: the node's own user, root, and the members of `ops.group`.
//!
//! Invariant: a connection whose account is unknown is refused.

use axum::extract::ConnectInfo;
use axum::extract::connect_info::Connected;
use axum::http::Extensions;
use axum::serve::IncomingStream;
use rookery_platform::accounts::{Account, Peer};
use tokio::net::TcpListener;

/// The account that has opened a connection. It is determined when the connection is accepted.
#[derive(Debug, Clone)]
pub struct LocalPeer(pub(super) Peer);

impl Connected<IncomingStream<'_, TcpListener>> for LocalPeer {
    fn connect_info(stream: IncomingStream<'_, TcpListener>) -> Self {
        Self(Peer::of(stream.io()))
    }
}

impl LocalPeer {
    /// This process itself, for requests that come through no socket.
    pub const OWN: Self = Self(Peer::Own);

    /// Checks that a request comes from this process's user, from root, or from a member of one of the groups.
    ///
    /// # Errors
    /// A clause that says who has asked instead.
    pub fn check(request: &Extensions, groups: &[String]) -> Result<(), String> {
        let unknown = |why: &dyn std::fmt::Display| format!("the account that asks is unknown ({why})");
        let Some(ConnectInfo(Self(peer))) = request.get() else {
            return Err(unknown(&"it has no connection"));
        };
        // Read for each request, so that a change of the groups needs neither a restart nor a new login.
        let account = match peer {
            Peer::Own => return Ok(()),
            Peer::Other(id) => {
                Account::of(*id).map_err(|error| unknown(&format!("/etc/passwd and /etc/group: {error}")))?
            }
            Peer::Unknown(why) => return Err(unknown(why)),
        };
        match groups.iter().any(|group| account.is_in(group)) {
            true => Ok(()),
            false => Err(format!("the account {account} is no operator")),
        }
    }
}
