//! Opens a session for `rookery call`: signs a guest in and connects. The client library reconnects after a lost connection. Frames from
//! the node are passed on unchanged.

use anyhow::{Context, anyhow};
use bytes::Bytes;
use rookery_client::machine::is_state_frame;
use rookery_client::{Code, Rookery, Tap, Tapped};
use tokio::sync::mpsc;

use super::Call;

/// The WebSocket close code for a connection that ended without a close frame.
const BROKEN: u16 = 1006;

pub(super) enum Received {
    /// The frame as received.
    Frame(String),
    /// A binary frame of synced state.
    State(Bytes),
    /// The connection closed or could not be made. The client will retry.
    Closed(String),
    /// The client has stopped trying to reconnect.
    Offline,
}

/// Creates an account, unless there is a token, and begins to connect. What is received is passed on with the session's `index`.
pub(super) async fn connect(
    url: &str,
    name: &str,
    token: Option<String>,
    options: &Call,
    index: usize,
    received: mpsc::Sender<(usize, Received)>,
) -> anyhow::Result<Rookery> {
    let host = origin(url)?;
    let tap = Tap::new(move |tapped| {
        let what = match tapped {
            Tapped::Opening => return true,
            Tapped::Frame(frame) if is_state_frame(&frame) => Received::State(frame),
            Tapped::Frame(frame) => Received::Frame(String::from_utf8_lossy(&frame).into_owned()),
            Tapped::Closed { code: BROKEN, reason } => Received::Closed(reason),
            Tapped::Closed { code, reason } => Received::Closed(format!("{code} {reason}")),
            Tapped::Offline => Received::Offline,
        };
        received.try_send((index, what)).is_ok()
    });
    let client = Rookery::connect(host.clone()).tap(tap);
    let client = if options.state { client.synced_state() } else { client };
    let Some(token) = token else {
        let signed_in = tokio::time::timeout(options.within, client.guest(name)).await;
        let nobody = || format!("no answer from {host}; is a node running, and is this its client listener?");
        return signed_in.with_context(nobody)?.map_err(|error| match error.code {
            Code::Network => anyhow!("{}: {}", nobody(), error.message),
            _ => anyhow!("{host} makes no guest: {error}"),
        });
    };
    Ok(client.token(token)?)
}

/// The URL is not that of a client listener. Nothing was sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BadUrl {
    #[error("`{0}://` is not spoken here; give ws://host:port or https://host of a node's client listener")]
    Scheme(String),
    #[error("`{0}` has no host and port; give ws://host:port or https://host of a node's client listener")]
    Host(String),
}

/// Converts a URL that the user typed into the origin that the client library expects. A URL with TLS needs no port.
fn origin(url: &str) -> Result<String, BadUrl> {
    match url.split_once("://") {
        Some(("wss" | "https", rest)) => match rest.split('/').next() {
            None | Some("") => Err(BadUrl::Host(url.into())),
            Some(host) => Ok(format!("https://{host}")),
        },
        _ => Ok(format!("http://{}", host(url)?)),
    }
}

/// Extracts `host:port` from a URL as people write it.
fn host(url: &str) -> Result<String, BadUrl> {
    let rest = match url.split_once("://") {
        Some(("ws" | "http", rest)) => rest,
        Some((scheme, _)) => return Err(BadUrl::Scheme(scheme.into())),
        None => url,
    };
    let host = rest.split('/').next().unwrap_or_default();
    if host.starts_with(':') {
        return self::host(&format!("127.0.0.1{host}"));
    }
    match host.rsplit_once(':') {
        Some((name, port)) if !name.is_empty() && port.parse::<u16>().is_ok() => Ok(host.to_owned()),
        _ => Err(BadUrl::Host(url.into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_people_write_them() {
        for url in [
            "ws://127.0.0.1:7700",
            "http://127.0.0.1:7700/",
            "127.0.0.1:7700",
            "ws://127.0.0.1:7700/v1/ws",
        ] {
            assert_eq!(host(url).unwrap(), "127.0.0.1:7700", "{url}");
        }
        assert_eq!(host(":7700").unwrap(), "127.0.0.1:7700");
        assert_eq!(origin("wss://a:1/v1/ws").unwrap(), "https://a:1");
        assert_eq!(origin("https://a/").unwrap(), "https://a");
        for url in ["", "ftp://a:1", "wss://", "ws://a", "a:", ":", "a:70000"] {
            assert!(origin(url).is_err(), "{url}");
        }
    }
}
