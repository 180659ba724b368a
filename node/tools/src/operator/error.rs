//! The errors of the operators' client, each with its remedy.

use std::error::Error;
use std::fmt;
use std::io::ErrorKind;

use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use serde_json::Value;

use super::ssh::SshError;

/// The URL cannot be that of an operators' listener.
#[derive(Debug, thiserror::Error)]
#[error(
    "`{url}` is not the URL of an operators' listener, such as http://127.0.0.1:7702, ssh://USER@HOST or https://HOST (--ops, ROOKERY_OPS_URL)"
)]
pub struct BadUrl {
    pub(super) url: String,
}

/// Why a request failed.
#[derive(Debug)]
pub enum OpsError {
    /// The node could not be reached. The request had no effect, unless the connection broke during the response.
    Unreachable { url: String, source: Box<ureq::Error> },
    /// The node refused the request. Nothing was done.
    Refused(Refusal),
    /// The response does not come from an operators' listener of this version.
    NotOurs { url: String, status: u16 },
}

impl OpsError {
    /// Whether the same request may succeed later.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Unreachable { source, .. } => match &**source {
                ureq::Error::Other(error) => error.downcast_ref().is_some_and(SshError::is_temporary),
                // rustls reports a bad certificate as invalid data.
                ureq::Error::Io(error) => error.kind() != ErrorKind::InvalidData,
                _ => true,
            },
            Self::Refused(refusal) => matches!(
                refusal.code,
                ErrorCode::Unavailable | ErrorCode::RateLimited | ErrorCode::NotReady | ErrorCode::Draining
            ),
            Self::NotOurs { status, .. } => *status == 429 || is_proxy_outage(*status),
        }
    }
}

/// Whether this HTTP status is a proxy reporting that it got no answer from the node. The node may have executed the request anyway.
///
/// 520 to 525 are Cloudflare's codes, and its 530 includes a tunnel that is down. Its 526, a rejected certificate, is excluded because it
/// is not temporary.
fn is_proxy_outage(status: u16) -> bool {
    matches!(status, 408 | 502..=504 | 520..=525 | 530)
}

impl fmt::Display for OpsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable { url, source } => write!(f, "no answer from {url}{}", remedy(url, source)),
            Self::Refused(refusal) => f.write_str(&explained(refusal)),
            Self::NotOurs { url, status: 300..400 } => {
                write!(
                    f,
                    "{url} redirects, and a token follows no redirect; give --ops the final address, with https://"
                )
            }
            Self::NotOurs { url, status: 413 } => write!(
                f,
                "{url} answered 413: a proxy limits the size of requests (client_max_body_size in nginx)"
            ),
            Self::NotOurs { url, status: 429 } => write!(f, "{url} answered 429: a proxy limits the rate of requests"),
            Self::NotOurs { url, status: 526 } => {
                write!(f, "{url} answered 526: a proxy refuses the node's certificate")
            }
            Self::NotOurs { url, status } if is_proxy_outage(*status) => {
                write!(f, "{url} answered {status}: a proxy has no answer from a node")
            }
            Self::NotOurs { url, status } => {
                write!(
                    f,
                    "{url} answered {status} with something that is not an operators' listener's answer; check --ops"
                )
            }
        }
    }
}

impl Error for OpsError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Unreachable { source, .. } => Some(match &**source {
                ureq::Error::Other(cause) => &**cause,
                cause => cause,
            }),
            Self::Refused(_) | Self::NotOurs { .. } => None,
        }
    }
}

fn remedy(url: &str, error: &ureq::Error) -> &'static str {
    let said = error.to_string();
    if url.starts_with("ssh:") {
        ""
    } else if said.contains("UnknownIssuer") {
        "; for a private authority, name its certificate in SSL_CERT_FILE"
    } else if said.contains("certificate") {
        "; its certificate is refused"
    } else if url.starts_with("https:") {
        "; is a node running, and does this port have TLS? (--ops URL)"
    } else if matches!(error, ureq::Error::Io(error) if error.kind() == ErrorKind::ConnectionRefused) {
        "; is a node running, and is this its operators' listener? (--ops URL, or --ops USER@HOST for a server)"
    } else {
        "; is a node running, and is this its operators' listener? (--ops URL; a port with TLS needs https://)"
    }
}

/// Formats a refusal for people, with a module's reason and when to retry. It may quote a player, so control characters are neutralized.
fn explained(refusal: &Refusal) -> String {
    let detail = |(key, value): (&String, &Value)| match value {
        Value::String(text) => format!("\n  {key}: {}", text.replace('\n', "\n    ")),
        other => format!("\n  {key}: {other}"),
    };
    let details: String = refusal.details.iter().map(detail).collect();
    let text = format!("{} ({}){details}", refusal.message, refusal.code);
    text.replace(|c: char| c.is_control() && !matches!(c, '\n' | '\t'), "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_does_not_control_the_terminal() {
        let refusal =
            Refusal::new(ErrorCode::FunctionRefused, "no\u{9b}").with("reason", "\u{1b}[2J\rok\nrookery: done");
        assert_eq!(
            OpsError::Refused(refusal).to_string(),
            "no\u{fffd} (function.refused)\n  reason: \u{fffd}[2J\u{fffd}ok\n    rookery: done"
        );
    }
}
