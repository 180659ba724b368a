//! Gives the fuzz targets in `tests/fuzz` access to this crate's decoders. It is not part of the public API. Each function takes arbitrary bytes
//! from a peer, and panics if the decoder breaks an invariant. Each `…_seeds` function returns valid inputs as a seed corpus.

mod written;

use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use bytes::Bytes;
use chitchat::transport::{Socket, Transport};
use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, ChitchatMessage, Deserializable, FailureDetectorConfig, Serializable,
    spawn_chitchat,
};
use tokio::runtime::Builder;
use tokio::sync::Notify;

use crate::broadcast::{read_broadcast, write_broadcast};
use crate::control::{decode_suspect, encode_suspect};
use crate::directory::{Directory, Key, Message};
use crate::discovery::Target;
use crate::frame::{Decoder, Encoder};
use crate::gossip_filter::life_limiter::LifeLimiter;
use crate::gossip_filter::{self, InvalidGossip};
use crate::group;
use crate::identity::{Identity, Life, NodeId, Peer};
use crate::inbound::BoxFuture;
use crate::member::{Member, MemberState, Members};
use crate::own;
use crate::quic::hello::Hello;
use crate::quic::{name, tls};
use crate::view::{self, Report, View};

pub(crate) use self::written::Written;

/// Fuzzes the frame decoder. The first byte chooses how the rest is split into chunks, and every split must give the same messages.
pub fn frames(input: &[u8]) {
    const LEN_MAX: usize = 1_000;
    let Some((&cut, stream)) = input.split_first() else {
        return;
    };
    let read = |chunk_len: usize| {
        let mut decoder = Decoder::new(LEN_MAX);
        let mut messages = Vec::new();
        for chunk in stream.chunks(chunk_len.max(1)) {
            decoder.feed(Bytes::copy_from_slice(chunk));
            loop {
                match decoder.next() {
                    Ok(Some(message)) => messages.push(message),
                    Ok(None) => break,
                    Err(_) => return (messages, true),
                }
            }
        }
        (messages, false)
    };
    let whole = read(stream.len());
    assert_eq!(whole, read(usize::from(cut)), "cutting changes what is read");
    let mut encoder = Encoder::default();
    for message in &whole.0 {
        assert!(message.len() <= LEN_MAX);
        encoder.push(message.clone());
    }
    assert!(
        stream.starts_with(&encoder.take().concat()),
        "what was read is not what was written"
    );
}

/// Returns seed inputs for `frames`: valid length-prefixed messages.
pub fn frames_seeds() -> Vec<Vec<u8>> {
    let long = [7; 300];
    let streams: [&[&[u8]]; 3] = [&[b"one", b"", b"three"], &[b"four", &long], &[]];
    let write = |messages: &&[&[u8]]| {
        let mut encoder = Encoder::default();
        messages
            .iter()
            .for_each(|message| encoder.push(Bytes::copy_from_slice(message)));
        [&[5][..], &encoder.take().concat()].concat()
    };
    streams.iter().map(write).collect()
}

/// Fuzzes the decoder of broadcasts. Whatever decodes must encode back to the same bytes.
pub fn broadcast(input: &[u8]) {
    if let Some((group, message)) = read_broadcast(Bytes::copy_from_slice(input)) {
        assert_eq!(write_broadcast(&group, &message), input);
    }
}

/// Returns seed inputs for `broadcast`: valid encoded broadcasts.
pub fn broadcast_seeds() -> Vec<Vec<u8>> {
    [("content", &b"\x81\xa7version\x07"[..]), ("räume", b""), ("", b"x")]
        .map(|(group, message)| write_broadcast(group, message).to_vec())
        .into()
}

/// Fuzzes the decoder of indirect probe requests. Whatever decodes must survive a round trip.
pub fn probe_for(input: &[u8]) {
    if let Some((life, addr)) = decode_suspect(input) {
        assert_eq!(decode_suspect(&encode_suspect(&life, addr)), Some((life, addr)));
    }
}

/// Returns seed inputs for `probe_for`: valid indirect probe requests.
pub fn probe_for_seeds() -> Vec<Vec<u8>> {
    ["127.0.0.1:7701", "[::1]:7701", "[fe80::1%3]:65535"]
        .iter()
        .filter_map(|addr| addr.parse().ok())
        .map(|addr| encode_suspect(&life("n-1", u64::MAX), addr))
        .collect()
}

/// Fuzzes the parsing of a peer's certificate, as it happens before verification.
pub fn certificate(input: &[u8]) {
    let names = name::read(input);
    if let Some((identity, _)) = tls::identify(input) {
        let names = names.expect("whoever is identified has names");
        assert!(
            names
                .subject
                .common_name
                .is_some_and(|name| name.starts_with(identity.peer.node.as_str()))
        );
    }
}

/// Returns seed inputs for `certificate`: certificates as a node presents them.
pub fn certificate_seeds() -> Vec<Vec<u8>> {
    let leaf = |common_name: &str| {
        let mut params = rcgen::CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, common_name);
        params
            .distinguished_name
            .push(rcgen::DnType::OrganizationName, "rookery");
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).ok()?;
        Some(params.self_signed(&key).ok()?.der().to_vec())
    };
    ["n1|7|127.0.0.1:7701|host:7701", "rookery mesh 00112233"]
        .into_iter()
        .filter_map(leaf)
        .collect()
}

/// Fuzzes parsing the hello of a peer with an operator's certificate, and the TLS server name that an unauthenticated client requests.
pub fn hello(input: &[u8]) {
    if let Some(hello) = Hello::read(input) {
        assert!(!hello.cluster.contains(char::is_control), "it goes into the log");
        assert!(hello.secrets.iter().all(|secret| tls::is_fingerprint(secret)));
        let again = Hello::read(&hello.write()).expect("what was read can be read again");
        assert_eq!(again, hello);
        assert_eq!(again.identity(), hello.identity());
    }
    if let Some((_, fingerprint)) = std::str::from_utf8(input).ok().and_then(tls::authority_in) {
        assert!(tls::is_fingerprint(fingerprint));
    }
}

/// Returns seed inputs for `hello`: a valid hello message, and a valid TLS server name.
pub fn hello_seeds() -> Vec<Vec<u8>> {
    let local = "n1".parse().ok().map(|node| Identity {
        peer: Peer {
            node,
            generation: 7,
            addr: "host:7701".into(),
        },
        gossip_addr: SocketAddr::from(([127, 0, 0, 1], 7701)),
    });
    let fingerprint = "0123456789abcdef".to_owned();
    let hello = local.map(|local| Hello::new(&local, "rookery", vec![fingerprint.clone()]).write());
    let name = format!("{fingerprint}.pki.rookery.internal");
    hello.into_iter().chain([name.into_bytes()]).collect()
}

/// Fuzzes the parsing of seed, group and node names, as an operator or the console enters them.
pub fn names(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    if let Some(target) = Target::parse(text) {
        let again = match &target {
            Target::Address(addr) => addr.to_string(),
            Target::Host { host, port } => format!("{host}:{port}"),
            Target::Service(name) => name.clone(),
        };
        assert_eq!(Target::parse(&again), Some(target));
    }
    if let Some(name) = group::decode(text) {
        assert_eq!(group::decode(&group::encode(&name)), Some(name));
    }
    assert_eq!(group::decode(&group::encode(text)).as_deref(), Some(text));
    if let Ok(node) = text.parse::<NodeId>() {
        assert_eq!(node.as_str(), text);
    }
}

/// Returns seed inputs for `names`: valid seed, group and node names.
pub fn names_seeds() -> Vec<Vec<u8>> {
    let texts = [
        "127.0.0.1:7701",
        "[::1]:7701",
        "seed.example:7701",
        "_rookery._udp.example.",
        "room:r%c3%a4uber/h%C3%B6hle",
        "n-1",
    ];
    texts.map(|text| text.as_bytes().to_vec()).into()
}

/// Fuzzes the parsing of the keys that a node publishes in gossip. The input is lines of `key=value`.
pub fn statement(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let stated: Vec<(String, String)> = text
        .split('\n')
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect();
    let mut view = View::new(life("here", 1), 1_000);
    let mut effects = Vec::new();
    let there = Identity {
        peer: Peer {
            node: node("there"),
            generation: 1,
            addr: "there:1".into(),
        },
        gossip_addr: SocketAddr::from(([127, 0, 0, 1], 1)),
    };
    view.step(Duration::ZERO, view::Input::Connected(there.clone()), &mut effects);
    let report = Report {
        life: there.peer.life(),
        gossip_addr: there.gossip_addr,
        live: true,
        heard: true,
        stated: Some(stated),
    };
    view.step(Duration::from_secs(1), view::Input::Gossip(vec![report]), &mut effects);
    let own = member("here", 1, MemberState::Ready);
    let members = view.members(own);
    let shown = members.get(&node("there")).expect("it is connected and live");
    assert!(
        !matches!(shown.state, MemberState::Suspect | MemberState::Dead),
        "nobody calls itself dead"
    );
    view.group_nodes();
}

/// Returns seed inputs for `statement`: the gossip keys of well-behaved nodes.
pub fn statement_seeds() -> Vec<Vec<u8>> {
    let state = format!("{}=ready\n{}=host:7701", own::STATE_KEY, own::ADDR_KEY);
    let facts = format!(
        "{0}version=1.0\n{0}load=12\n{1}room%3aa=10\n{1}empty=0",
        own::FACT_PREFIX,
        own::GROUP_PREFIX
    );
    vec![
        state.clone().into(),
        facts.clone().into(),
        format!("{state}\n{facts}").into(),
    ]
}

/// Fuzzes the handling of a directory message, by a directory that already holds, replicates and watches some keys.
pub fn directory(input: &[u8]) {
    let Ok(message) = Message::decode(input) else { return };
    let encoded = message.encode();
    assert_eq!(Message::decode(&encoded).expect("it was just written"), message);
    let now = Duration::from_secs(100);
    let mut directory = Directory::new(life("here", 7), 100);
    let lives = [("here", 7), ("there", 5), ("yonder", 3)];
    let by_node = lives.map(|(name, generation)| (node(name), member(name, generation, MemberState::Ready)));
    directory.members(
        now,
        &Members {
            by_node: by_node.into(),
        },
    );
    for name in 0..4u8 {
        directory.hold(now, Key::new(1, &[name]), 1, Bytes::from_static(b"x"));
        directory.watch(now, Key::new(1, &[name + 2]));
    }
    let mut now = now;
    for (name, generation) in [
        ("there", 5),
        ("there", 4),
        ("yonder", 3),
        ("stranger", u64::MAX),
        ("here", 7),
    ] {
        directory.message(now, &life(name, generation), message.clone());
        now += Duration::from_secs(9);
        directory.wake(now);
        // What it has to say comes to an end, and can be read.
        for _ in 0..1_000 {
            for (_, sent) in directory.take_messages(now) {
                assert_eq!(Message::decode(&sent.encode()).expect("it was just written"), sent);
            }
        }
        assert!(!directory.has_messages(), "a thousand messages were not enough");
    }
    for key in (0..6).map(|name| Key::new(1, &[name])) {
        directory.seen(key);
        directory.kept(now, key);
    }
    assert!(directory.stats().kept <= 100);
}

/// Returns seed inputs for `directory`: valid directory messages.
pub fn directory_seeds() -> Vec<Vec<u8>> {
    let now = Duration::from_secs(1);
    let lives = [("here", 7), ("there", 5)];
    let members = Members {
        by_node: lives
            .map(|(name, generation)| (node(name), member(name, generation, MemberState::Ready)))
            .into(),
    };
    let [mut here, mut there] = lives.map(|(name, generation)| Directory::new(life(name, generation), 100));
    here.members(now, &members);
    there.members(now, &members);
    for name in 0..3u8 {
        here.hold(now, Key::new(1, &[name]), 1, Bytes::from_static(b"where"));
        here.watch(now, Key::new(1, &[name]));
        there.hold(now, Key::new(1, &[name]), 2, Bytes::new());
    }
    let mut seeds = Vec::new();
    for round in 0..40 {
        let now = now + Duration::from_secs(round);
        if round == 20 {
            here.release(now, Key::new(1, &[0]));
            here.unwatch(now, Key::new(1, &[1]));
        }
        here.wake(now);
        there.wake(now);
        for (from, to, life) in [(&mut here, &mut there, life("here", 7))] {
            for (_, message) in from.take_messages(now) {
                seeds.push(message.encode().to_vec());
                to.message(now, &life, message);
            }
        }
        for (_, message) in there.take_messages(now) {
            seeds.push(message.encode().to_vec());
            here.message(now, &life("there", 5), message);
        }
    }
    let distinct: BTreeSet<Vec<u8>> = seeds.into_iter().collect();
    distinct.into_iter().collect()
}

/// Fuzzes the checks and decoding that a gossip message passes before the library handles it. Returns a label for the outcome.
pub fn message(input: &[u8]) -> &'static str {
    match GossipReader::new("here", 7).read(input) {
        Ok(ChitchatMessage::Syn { .. }) => "syn",
        Ok(ChitchatMessage::SynAck { .. }) => "syn-ack",
        Ok(ChitchatMessage::Ack { .. }) => "ack",
        Ok(ChitchatMessage::BadCluster) => "bad cluster",
        Err(why) => why,
    }
}

/// Returns seed inputs for `message`: gossip messages as the library sends them.
pub fn message_seeds() -> Vec<Vec<u8>> {
    conversation()
}

/// Fuzzes the gossip library with the messages that the bytes describe (`Script`). The library must keep running, and this node must still
/// be able to change its keys. Returns how many messages the library received and sent.
pub fn talk(input: &[u8]) -> (usize, usize) {
    let messages = Script(input).messages();
    static FIRST: LazyLock<Option<Vec<u8>>> = LazyLock::new(|| conversation().into_iter().next());
    let first = FIRST.clone().expect("who meets somebody says something");
    block_on(async {
        let (wire, handle) = gossiping("here", 7, messages).await;
        wire.until_idle(&handle).await;
        {
            let gossip = handle.chitchat();
            let mut gossip = gossip.lock().await;
            gossip.self_node_state().set("st", "draining");
            assert_eq!(gossip.self_node_state().get("st"), Some("draining"));
            let states = gossip.node_states().iter();
            states.for_each(|(_, state)| assert!(state.num_key_values() < 100_000));
        }
        // Somebody who knows nothing yet gets to hear everything.
        wire.push(Bytes::from(first));
        wire.until_idle(&handle).await;
        let counts = wire.counts();
        assert!(handle.shutdown().await.is_ok(), "gossip has ended");
        counts
    })
}

/// Returns seed inputs for `talk`: scripts of gossip exchanges.
pub fn talk_seeds() -> Vec<Vec<u8>> {
    let raw = |message: Vec<u8>| {
        let len = u16::try_from(message.len()).unwrap_or(u16::MAX).to_le_bytes();
        [&[Script::RAW][..], &len, &message].concat()
    };
    let mut seeds: Vec<Vec<u8>> = conversation().into_iter().map(raw).collect();
    // A digest that names three lives, then what one of them states, in order and out of order.
    seeds.push(vec![0, 3, 1, 1, 1, 0, 2, 2, 2, 1, 0, 3, 4, 3, 2, 0, 1]);
    seeds.push(vec![
        0, 1, 1, 1, 1, 0, 0, 2, 4, 0, 1, 1, 0, 0, 1, 0, 0, 1, 0, 1, 1, 1, 2, 0, 2, 4,
    ]);
    seeds.push(vec![1, 1, 1, 1, 1, 0, 0, 3, 0, 1, 1, 0, 0, 1, 2, 0, 3, 1, 2, 2]);
    seeds
}

/// Turns fuzzer bytes into gossip messages. Nearly every byte chooses among valid values and boundary values.
struct Script<'a>(&'a [u8]);

impl Script<'_> {
    const NODES: [&'static str; 6] = ["here", "there", "yonder", "crash-loop", "a b", ""];
    const GENERATIONS: [u64; 6] = [7, 5, 3, 1, 0, u64::MAX];
    const NUMBERS: [u64; 10] = [0, 1, 2, 3, 4, 9, 1_000, 1 << 62, u64::MAX - 1, u64::MAX];
    const KEYS: [&'static str; 8] = ["st", "addr", "f/version", "g/room", "", "ä", "f/ä", "\u{7f}"];
    /// The most messages that one fuzzer script produces.
    const MESSAGES_MAX: usize = 64;
    /// The script opcode for a raw message: two bytes of length follow, then the message.
    const RAW: u8 = 4;

    fn messages(mut self) -> Vec<Bytes> {
        let mut messages = Vec::new();
        while !self.0.is_empty() && messages.len() < Self::MESSAGES_MAX {
            messages.push(self.message().into());
        }
        messages
    }

    fn message(&mut self) -> Vec<u8> {
        let head = |kind| Written::head(kind);
        match self.byte() % 6 {
            0 => self.digest(head(written::SYN)).text("rookery").0,
            1 => {
                let digest = self.digest(head(written::SYN_ACK));
                self.blocks(digest).0
            }
            2 => self.blocks(head(written::ACK)).0,
            3 => head(written::BAD_CLUSTER).0,
            Self::RAW => {
                let len = usize::from(u16::from_le_bytes([self.byte(), self.byte()]));
                let (raw, rest) = self.0.split_at(len.min(self.0.len()));
                self.0 = rest;
                raw.to_vec()
            }
            _ => {
                // A node that starts again and again.
                let lives: Vec<_> = (0..u64::from(self.byte()) * 4)
                    .map(|life| ("crash-loop", life, [1, 0, 1]))
                    .collect();
                head(written::SYN).digest(&lives).text("rookery").0
            }
        }
    }

    fn digest(&mut self, out: Written) -> Written {
        let count = self.byte() % 8;
        let lives: Vec<_> = (0..count)
            .map(|_| {
                (
                    self.of(&Self::NODES),
                    self.of(&Self::GENERATIONS),
                    [self.number(), self.number(), self.number()],
                )
            })
            .collect();
        out.digest(&lives)
    }

    fn blocks(&mut self, out: Written) -> Written {
        let mut ops = Written::default();
        for _ in 0..self.byte() % 12 {
            ops = match self.byte() % 4 {
                0 => ops.node(
                    self.of(&Self::NODES),
                    self.of(&Self::GENERATIONS),
                    [self.number(), self.number()],
                ),
                1 | 2 => {
                    let (key, value) = (self.text(), self.text());
                    ops.key_value(&key, &value, self.number(), self.byte() % 4)
                }
                _ => ops.max_version(self.number()),
            };
        }
        out.blocks(&ops, self.byte() % 2 == 1)
    }

    fn text(&mut self) -> String {
        match self.byte() {
            long @ 240.. => "v".repeat(usize::from(long - 239) * 4_000),
            other => Self::KEYS[usize::from(other) % Self::KEYS.len()].to_owned(),
        }
    }

    fn number(&mut self) -> u64 {
        self.of(&Self::NUMBERS)
    }

    fn of<T: Copy>(&mut self, values: &[T]) -> T {
        values[usize::from(self.byte()) % values.len()]
    }

    /// The next byte; 0 after the last one.
    fn byte(&mut self) -> u8 {
        let Some((first, rest)) = self.0.split_first() else {
            return 0;
        };
        self.0 = rest;
        *first
    }
}

/// Returns the gossip messages that two nodes exchange when they first meet.
fn conversation() -> Vec<Vec<u8>> {
    block_on(async {
        let (a, gossip_a) = gossiping("there", 5, Vec::new()).await;
        let (b, gossip_b) = gossiping("yonder", 3, Vec::new()).await;
        let mut messages = Vec::new();
        // An error would mean that gossip has ended, which the next line finds.
        let _ = gossip_a.gossip(SocketAddr::from(([127, 0, 0, 1], 3)));
        for _ in 0..3 {
            a.until_idle(&gossip_a).await;
            for message in a.take_sent() {
                b.push(message.clone().into());
                messages.push(message);
            }
            b.until_idle(&gossip_b).await;
            for message in b.take_sent() {
                a.push(message.clone().into());
                messages.push(message);
            }
        }
        messages
    })
}

fn block_on<T>(run: impl Future<Output = T>) -> T {
    let runtime = Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime without IO needs nothing").block_on(run)
}

fn node(name: &str) -> NodeId {
    name.parse().expect("a name of ours")
}

fn life(name: &str, generation: u64) -> Life {
    Life {
        node: node(name),
        generation,
    }
}

fn member(name: &str, generation: u64, state: MemberState) -> Member {
    let peer = Peer {
        node: node(name),
        generation,
        addr: format!("{name}:1"),
    };
    Member {
        peer,
        state,
        facts: Arc::default(),
        departed: false,
        mesh_version: 1,
        rtt: None,
    }
}

/// Starts the gossip library on a test transport that feeds it `messages`.
async fn gossiping(name: &str, generation: u64, messages: Vec<Bytes>) -> (Arc<TestWire>, ChitchatHandle) {
    let port = u16::try_from(generation).unwrap_or(1);
    let addr = SocketAddr::from(([127, 0, 0, 1], port));
    let interval = Duration::from_secs(3_600);
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(name, generation, addr),
        cluster_id: "rookery".into(),
        gossip_interval: interval,
        listen_addr: addr,
        seed_nodes: Vec::new(),
        failure_detector_config: FailureDetectorConfig::new(8.0, 10, interval, interval, interval),
        marked_for_deletion_grace_period: interval,
        catchup_callback: None,
        extra_liveness_predicate: None,
    };
    let wire = Arc::new(TestWire {
        reader: Mutex::new(GossipReader::new(name, generation)),
        inbox: Mutex::new(messages.into()),
        sent: Mutex::default(),
        heard: Mutex::new(0),
        wake: Notify::new(),
        idle: Notify::new(),
    });
    let keys = [
        ("st", "ready"),
        ("addr", "host:7701"),
        ("f/version", "1.0"),
        ("g/room", "10"),
    ];
    let keys = keys.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let handle = spawn_chitchat(config, keys, &TestTransport(wire.clone())).await;
    (wire, handle.expect("the transport opens"))
}

struct TestWire {
    reader: Mutex<GossipReader>,
    inbox: Mutex<VecDeque<Bytes>>,
    sent: Mutex<Vec<Vec<u8>>>,
    heard: Mutex<usize>,
    wake: Notify,
    idle: Notify,
}

impl TestWire {
    fn push(&self, message: Bytes) {
        self.inbox
            .lock()
            .expect("nothing panics under this lock")
            .push_back(message);
        self.wake.notify_one();
    }

    fn take_sent(&self) -> Vec<Vec<u8>> {
        std::mem::take(&mut *self.sent.lock().expect("nothing panics under this lock"))
    }

    fn counts(&self) -> (usize, usize) {
        let heard = *self.heard.lock().expect("nothing panics under this lock");
        (heard, self.sent.lock().expect("nothing panics under this lock").len())
    }

    /// Waits until the gossip library has received all messages. Panics if its task ends first.
    async fn until_idle(&self, handle: &ChitchatHandle) {
        let ended = handle.termination_watcher();
        tokio::select! {
            () = self.idle.notified() => {}
            why = ended => panic!("gossip has ended: {why:?}"),
        }
    }
}

struct TestTransport(Arc<TestWire>);

impl Transport for TestTransport {
    fn open<'life, 'future>(&'life self, _: SocketAddr) -> BoxFuture<'future, anyhow::Result<Box<dyn Socket>>>
    where
        'life: 'future,
        Self: 'future,
    {
        let socket: Box<dyn Socket> = Box::new(TestSocket(self.0.clone()));
        Box::pin(std::future::ready(Ok(socket)))
    }
}

struct TestSocket(Arc<TestWire>);

impl Socket for TestSocket {
    fn send<'life, 'future>(
        &'life mut self,
        _: SocketAddr,
        message: ChitchatMessage,
    ) -> BoxFuture<'future, anyhow::Result<()>>
    where
        'life: 'future,
        Self: 'future,
    {
        let bytes = message.serialize_to_vec();
        self.0.sent.lock().expect("nothing panics under this lock").push(bytes);
        Box::pin(std::future::ready(Ok(())))
    }

    fn recv<'life, 'future>(&'life mut self) -> BoxFuture<'future, anyhow::Result<(SocketAddr, ChitchatMessage)>>
    where
        'life: 'future,
        Self: 'future,
    {
        Box::pin(async {
            loop {
                let message = self.0.inbox.lock().expect("nothing panics under this lock").pop_front();
                let Some(message) = message else {
                    self.0.idle.notify_one();
                    self.0.wake.notified().await;
                    continue;
                };
                let mut reader = self.0.reader.lock().expect("nothing panics under this lock");
                if let Ok(message) = reader.read(&message) {
                    *self.0.heard.lock().expect("nothing panics under this lock") += 1;
                    return Ok((SocketAddr::from(([127, 0, 0, 1], 3)), message));
                }
            }
        })
    }
}

/// Applies the checks that a gossip message passes before it reaches the library, as `transport.rs` does.
struct GossipReader {
    local: Life,
    lives: LifeLimiter,
}

impl GossipReader {
    fn new(name: &str, generation: u64) -> Self {
        Self {
            local: life(name, generation),
            lives: LifeLimiter::default(),
        }
    }

    fn read(&mut self, bytes: &[u8]) -> Result<ChitchatMessage, &'static str> {
        let bytes = &gossip_filter::check(&self.local, 1, bytes).map_err(|refusal| match refusal {
            InvalidGossip::Malformed => "malformed",
            InvalidGossip::NodeName { .. } => "node name",
            InvalidGossip::TooMuch { .. } => "too much",
            InvalidGossip::Key { .. } => "key",
            InvalidGossip::Value { .. } => "value",
            InvalidGossip::Version { .. } => "version",
            InvalidGossip::Ourselves => "ourselves",
        })?;
        self.lives.admit(Duration::ZERO, bytes).map_err(|_| "too many lives")?;
        ChitchatMessage::deserialize(&mut &bytes[..]).map_err(|_| "unread")
    }
}
