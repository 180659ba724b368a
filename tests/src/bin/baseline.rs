//! The benchmarks' baseline: what a WebSocket server costs that does nothing else. A bare tokio-tungstenite echo (`/echo`) and room relay
//! (`/room/<name>`: everyone in the room hears everything, its sender too), on one thread, with buffers of 4 KiB, one queue a
//! client and one flush a wake-up. It is part of the bench and no part of the product: no accounts, no protocol, no limit on who may come.
//!
//! Prints `baseline ready client=<addr>` and serves until it is killed. `baseline --make-certificate DIR` writes `cert.pem` and `key.pem`
//! for 127.0.0.1, and `baseline --tls DIR` serves TLS with them, through tokio-rustls.

use std::cell::RefCell;
use std::collections::{HashMap, VecDeque};
use std::future::poll_fn;
use std::path::Path;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use anyhow::Context as _;
use futures_util::{Sink, Stream};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::LocalSet;
use tokio_rustls::TlsAcceptor;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message};

/// The size of each socket's buffers. tungstenite's default of 128 KiB costs 134 KiB a connection and twice the CPU time a message, which
/// would make an unrealistic baseline.
const BUFFER_BYTES: usize = 4 * 1024;

/// The most messages queued for a client. A client that falls further behind is disconnected.
const QUEUE_MAX: usize = 4096;

fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (tls, rest) = match arguments.as_slice() {
        [option, folder] if option == "--make-certificate" => return make_certificate(folder.as_ref()),
        [option, folder, rest @ ..] if option == "--tls" => (Some(acceptor(folder.as_ref())?), rest),
        rest => (None, rest),
    };
    let listen = rest.first().map_or("127.0.0.1:0", String::as_str);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(LocalSet::new().run_until(async move {
        let listener = TcpListener::bind(listen)
            .await
            .with_context(|| format!("cannot listen on {listen}"))?;
        println!("baseline ready client={}", listener.local_addr()?);
        let rooms = Rc::new(Rooms::default());
        loop {
            let (stream, _) = listener.accept().await?;
            stream.set_nodelay(true)?;
            let rooms = Rc::clone(&rooms);
            // A client that goes away is no event for a baseline. Two kinds of task, so that a plain one has no room for TLS.
            match tls.clone() {
                Some(tls) => tokio::task::spawn_local(async move { serve(tls.accept(stream).await?, &rooms).await }),
                None => tokio::task::spawn_local(async move { serve(stream, &rooms).await }),
            };
        }
    }))
}

fn make_certificate(folder: &Path) -> anyhow::Result<()> {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = rcgen::CertificateParams::new(["127.0.0.1".to_owned()])?.self_signed(&key)?;
    std::fs::write(folder.join("cert.pem"), certificate.pem())?;
    Ok(std::fs::write(folder.join("key.pem"), key.serialize_pem())?)
}

fn acceptor(folder: &Path) -> anyhow::Result<TlsAcceptor> {
    let cert = CertificateDer::from_pem_file(folder.join("cert.pem"))?;
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(rookery_gossip::crypto_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![cert], PrivateKeyDer::from_pem_file(folder.join("key.pem"))?)?;
    Ok(Arc::new(config).into())
}

/// The clients of each room, by room name.
#[derive(Default)]
struct Rooms(RefCell<HashMap<String, Room>>);

/// The clients of one room, in the order in which they came.
type Room = Rc<RefCell<Vec<Rc<Client>>>>;

/// One client's queue of outgoing messages, and the waker of the task that sends them.
#[derive(Default)]
struct Client {
    queue: RefCell<VecDeque<Message>>,
    waker: RefCell<Option<Waker>>,
}

impl Client {
    fn tell(&self, message: Message) {
        self.queue.borrow_mut().push_back(message);
        if let Some(waker) = self.waker.borrow_mut().take() {
            waker.wake();
        }
    }
}

async fn serve(stream: impl AsyncRead + AsyncWrite + Unpin, rooms: &Rooms) -> anyhow::Result<()> {
    let config = WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .write_buffer_size(BUFFER_BYTES);
    let mut path = String::new();
    #[allow(clippy::result_large_err)] // The shape of the library's callback.
    let note_path = |request: &Request, response: Response| {
        path = request.uri().path().to_owned();
        Ok(response)
    };
    let mut socket = tokio_tungstenite::accept_hdr_async_with_config(stream, note_path, Some(config)).await?;
    let client = Rc::new(Client::default());
    let room = path.strip_prefix("/room/").map(|name| {
        let room = Rc::clone(rooms.0.borrow_mut().entry(name.to_owned()).or_default());
        room.borrow_mut().push(Rc::clone(&client));
        room
    });
    let outcome = poll_fn(|cx| relay(&mut socket, &client, room.as_ref(), cx)).await;
    if let (Some(room), Some(name)) = (room, path.strip_prefix("/room/")) {
        room.borrow_mut().retain(|other| !Rc::ptr_eq(other, &client));
        if room.borrow().is_empty() {
            rooms.0.borrow_mut().remove(name);
        }
    }
    outcome.map_err(anyhow::Error::from)
}

/// Handles one wake-up of a client's task: reads all incoming messages, writes all queued ones, and flushes once. Returns `Ready` only when
/// the connection ends.
fn relay(
    mut socket: &mut WebSocketStream<impl AsyncRead + AsyncWrite + Unpin>,
    client: &Client,
    room: Option<&Room>,
    cx: &mut Context<'_>,
) -> Poll<Result<(), Error>> {
    // While this client is awake nobody needs to wake it, not even itself: what it tells itself is fed below.
    client.waker.take();
    loop {
        match Pin::new(&mut socket).poll_next(cx) {
            Poll::Ready(Some(Ok(message))) if message.is_text() || message.is_binary() => match room {
                Some(room) => room.borrow().iter().for_each(|other| other.tell(message.clone())),
                None => client.queue.borrow_mut().push_back(message),
            },
            // tungstenite queues the answer to a ping or a close by itself.
            Poll::Ready(Some(Ok(_))) => {}
            Poll::Ready(Some(Err(error))) => return Poll::Ready(Err(error)),
            Poll::Ready(None) => return Poll::Ready(Ok(())),
            Poll::Pending => break,
        }
    }
    if client.queue.borrow().len() > QUEUE_MAX {
        return Poll::Ready(Ok(()));
    }
    client.waker.replace(Some(cx.waker().clone()));
    while !client.queue.borrow().is_empty() {
        ready!(Pin::new(&mut socket).poll_ready(cx))?;
        let Some(message) = client.queue.borrow_mut().pop_front() else {
            break;
        };
        Pin::new(&mut socket).start_send(message)?;
    }
    ready!(Pin::new(&mut socket).poll_flush(cx))?;
    Poll::Pending
}
