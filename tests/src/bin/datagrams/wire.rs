//! A player's session: its socket, and with datagrams the same sequencer and WebTransport session as in the Rust client.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use futures_util::{FutureExt, SinkExt, StreamExt};
use rookery_datagrams::webtransport::{Datagrams, Session, dial};
use rookery_datagrams::{Sequencer, Transport, Wires};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use url::Url;

use super::stream::{Stream, connect, guest};

pub(crate) struct Wire {
    sequencer: Sequencer,
    out: Out,
    began: Instant,
    _session: Option<Session>,
}

struct Out {
    socket: WebSocketStream<Stream>,
    datagrams: Option<Datagrams>,
}

impl Wires for Out {
    fn socket(&mut self, frame: &[u8]) {
        let message = match str::from_utf8(frame) {
            Ok(text) => Message::text(text),
            Err(_) => Message::binary(frame.to_vec()),
        };
        // What the kernel does not take now stays in the library's buffer. A failure shows in the next read.
        let _ = self.socket.send(message).now_or_never();
    }

    fn datagram(&mut self, datagram: &[u8]) {
        self.datagrams.iter().for_each(|datagrams| datagrams.send(datagram));
    }
}

impl Wire {
    /// Opens a new guest's session, and returns when it uses this transport.
    pub(crate) async fn open(node: SocketAddr, transport: Transport) -> anyhow::Result<Self> {
        let (token, stream) = (guest(node).await?, connect(node).await?);
        let config = Some(WebSocketConfig::default().read_buffer_size(4_096));
        let (socket, _) =
            tokio_tungstenite::client_async_with_config(format!("ws://{node}/v1/ws"), stream, config).await?;
        let mut wire = Self {
            sequencer: Sequencer::default(),
            out: Out {
                socket,
                datagrams: None,
            },
            began: Instant::now(),
            _session: None,
        };
        wire.sequencer.close();
        let asks = u8::from(transport == Transport::Datagrams);
        let opened = wire
            .ask(json!({"type": "session.open", "token": token, "state": 1, "datagrams": asks}))
            .await?;
        if let Some(offer) = opened.get("datagrams") {
            let (url, hashes, ticket): (String, Vec<String>, String) =
                serde_json::from_value(json!([offer["url"], offer["hashes"], offer["ticket"]]))?;
            let url = Url::parse(&url)?;
            let connection = dial(&url, &hashes, || unreachable!("there are hashes")).await?;
            let session = Session::open(connection, url, &ticket).await?;
            (wire.sequencer, wire.out.datagrams) = (Sequencer::default(), Some(session.datagrams()));
            wire._session = Some(session);
            let _ = timeout(Duration::from_secs(2), wire.next()).await;
        }
        ensure!(wire.transport() == transport, "datagrams do not work");
        Ok(wire)
    }

    pub(crate) fn transport(&self) -> Transport {
        self.sequencer.transport()
    }

    pub(crate) async fn ask(&mut self, mut request: Value) -> anyhow::Result<Value> {
        request["id"] = 1.into();
        self.send(request.to_string().into());
        let answer: Value = serde_json::from_slice(&self.next().await?)?;
        ensure!(answer["id"] == 1 && answer["type"] != "error", "the node sent {answer}");
        Ok(answer)
    }

    pub(crate) fn send(&mut self, frame: Bytes) {
        self.sequencer.push(frame);
        self.sequencer.flush(self.now_ms(), &mut self.out);
    }

    /// Returns the node's next frame. Safe to cancel.
    pub(crate) async fn next(&mut self) -> anyhow::Result<Bytes> {
        loop {
            if let Some(frame) = self.sequencer.next_frame() {
                return Ok(frame);
            }
            let (wake_ms, Out { socket, datagrams }) = (self.sequencer.next_wake(), &mut self.out);
            tokio::select! {
                message = socket.next() => {
                    let message = message.context("the node has closed the socket")??;
                    let frame = (message.is_text() || message.is_binary()).then(|| message.into_data());
                    if let Some(frame) = frame && self.sequencer.take_from_socket(&frame)? {
                        return Ok(frame);
                    }
                }
                Some(datagram) = async { datagrams.as_ref()?.receive().await } => {
                    self.sequencer.take_datagram(self.now_ms(), &datagram)?;
                }
                () = sleep_until(self.began + Duration::from_millis(wake_ms.unwrap_or(0))), if wake_ms.is_some() => {
                    self.sequencer.flush(self.now_ms(), &mut self.out);
                }
            }
        }
    }

    fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }
}
