//! Defines the reasons why a peer connection fails or is closed, and their texts for the log, `/readyz` and `rookery doctor`.

use std::net::SocketAddr;

use quinn::{ConnectionError, VarInt};

use super::DIAL_TIMEOUT;
use crate::refusal::Refusal;

/// Says why a connection was closed on purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CloseCode {
    /// The node leaves the mesh.
    Leaving,
    /// Another connection is used instead.
    Duplicate,
    /// We dialled ourselves.
    Ourselves,
    /// A newer generation (a later run) of the node is known.
    Superseded,
    /// The cluster's names differ.
    OtherCluster,
    /// This node considers the peer's generation (process run), to which the connection belongs, to have ended.
    Gone,
    /// The received data was malformed.
    Malformed,
    /// Cut by hand, in a test or by an operator.
    Cut,
    /// The certificate does not name the node, or the node holds none of our secrets.
    NotBelieved,
    /// The node has reached its maximum number of peers.
    Crowded,
    /// The application that embeds the mesh does not admit the peer. The close frame carries the reason.
    NotAdmitted,
    /// The peer has acknowledged nothing for too long.
    Silent,
}

impl CloseCode {
    const ALL: [CloseCode; 12] = [
        CloseCode::Leaving,
        CloseCode::Duplicate,
        CloseCode::Ourselves,
        CloseCode::Superseded,
        CloseCode::OtherCluster,
        CloseCode::Gone,
        CloseCode::Malformed,
        CloseCode::Cut,
        CloseCode::NotBelieved,
        CloseCode::Crowded,
        CloseCode::NotAdmitted,
        CloseCode::Silent,
    ];

    /// The QUIC error code for this reason. Codes start at 1, because a connection that is simply dropped closes with 0.
    pub(super) fn wire(self) -> VarInt {
        let index = Self::ALL
            .iter()
            .position(|code| *code == self)
            .expect("every code is listed");
        VarInt::from_u32(index as u32 + 1)
    }

    fn from_wire(code: VarInt) -> Option<Self> {
        let index = usize::try_from(code.into_inner()).ok()?.checked_sub(1)?;
        Self::ALL.get(index).copied()
    }

    /// Closes a connection with this code.
    pub(crate) fn close(self, connection: &quinn::Connection) {
        connection.close(self.wire(), format!("{self:?}").as_bytes());
    }

    /// The code with which the other end closed a connection on purpose.
    pub(crate) fn of(error: &ConnectionError) -> Option<Self> {
        match error {
            ConnectionError::ApplicationClosed(close) => Self::from_wire(close.error_code),
            _ => None,
        }
    }
}

/// Why a dial to a peer failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DialError {
    #[error("{}", .0.in_short())]
    Refused(Refusal),
    #[error("that is this node itself")]
    Ourselves,
    #[error("the peer closed the connection: {0:?}")]
    Closed(CloseCode),
    #[error("{0}")]
    Failed(String),
    #[error("no answer within {} s", DIAL_TIMEOUT.as_secs())]
    TimedOut,
    /// The dial timed out, which is inevitable: this node is bound to the given loopback address and the target is not on loopback.
    #[error("no answer, and this node listens on loopback only ({0})")]
    FromLoopback(SocketAddr),
    #[error("this node listens on {0}, and cannot send to the other IP family")]
    Family(SocketAddr),
    #[error("another dial to that address is under way")]
    UnderWay,
}

impl DialError {
    /// Advice for an operator on how to fix this error, if there is any.
    pub(crate) fn remedy(&self) -> Option<&'static str> {
        match self {
            DialError::Refused(refusal) => refusal.remedy(),
            DialError::TimedOut => Some(
                "check that a node runs there, that this is the port of its listen.peer, and that UDP is open both ways",
            ),
            DialError::FromLoopback(_) | DialError::Family(_) => {
                Some("set listen.peer to [::] and its port, which is every address of both families")
            }
            DialError::Ourselves | DialError::Closed(_) | DialError::Failed(_) | DialError::UnderWay => None,
        }
    }

    /// The cause, followed by its remedy.
    pub(crate) fn explained(&self) -> String {
        match self.remedy() {
            Some(remedy) => format!("{self}; {remedy}"),
            None => self.to_string(),
        }
    }
}

impl From<ConnectionError> for DialError {
    fn from(error: ConnectionError) -> Self {
        match CloseCode::of(&error) {
            Some(CloseCode::Ourselves) => DialError::Ourselves,
            Some(code) => DialError::Closed(code),
            None => DialError::Failed(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn close_codes_survive_the_wire() {
        for code in CloseCode::ALL {
            assert_eq!(CloseCode::from_wire(code.wire()), Some(code));
        }
        assert_eq!(CloseCode::from_wire(VarInt::from_u32(0)), None);
        assert_eq!(CloseCode::from_wire(VarInt::MAX), None);
    }
}
