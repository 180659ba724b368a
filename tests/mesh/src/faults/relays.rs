//! UDP relays between nodes, which a test can cut and slow down. Each node reaches every other through that node's relay, which can drop,
//! delay, reorder or duplicate datagrams. Sockets stay open and nodes are not notified, as with a pulled cable.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::{Network, side_of};
use crate::free_ports;

/// The largest datagram.
const DATAGRAM_MAX: usize = 65_535;

/// The most datagrams that can be held for delayed delivery. Further ones are dropped, as in a router with a full queue.
const LATE_LEN_MAX: usize = 65_536;

/// The loss, delay, duplication and reordering that relays apply to datagrams. Each direction between two nodes has its own random
/// generator, so its nth datagram is treated the same in every run of a seed.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Weather {
    /// The fraction of datagrams that are lost, from 0 to 1.
    pub loss: f64,
    /// The fraction of datagrams that are delivered twice.
    pub duplicate: f64,
    /// The base delay of each datagram.
    pub delay: Duration,
    /// The most extra delay of a datagram. It is drawn for each one, so later datagrams can overtake earlier ones.
    pub jitter: Duration,
    /// The fraction of datagrams that are held back for `held`, so that later ones overtake them.
    pub reorder: f64,
    pub held: Duration,
}

impl Weather {
    /// Draws the delay of each delivered copy of a datagram. The result is empty if the datagram is lost.
    fn fate(&self, random: &mut StdRng) -> Vec<Duration> {
        // All are drawn, so that the fate of one datagram does not shift those of the next.
        let (lost, doubled, held) = (random.random::<f64>(), random.random::<f64>(), random.random::<f64>());
        let jitters = [random.random::<f64>(), random.random::<f64>()];
        if lost < self.loss {
            return Vec::new();
        }
        let held = if held < self.reorder { self.held } else { Duration::ZERO };
        let copies = if doubled < self.duplicate { 2 } else { 1 };
        let late = |jitter: &f64| self.delay + held + self.jitter.mul_f64(*jitter);
        jitters.iter().take(copies).map(late).collect()
    }
}

/// The state shared by all relays: the cuts, the network conditions, and the count of dropped datagrams.
#[derive(Debug)]
struct Sky {
    cuts: Mutex<BTreeSet<(usize, usize)>>,
    ways: Mutex<Ways>,
    dropped: AtomicU64,
    late: mpsc::Sender<Late>,
    stand_ins: Mutex<Vec<StandIn>>,
}

/// A socket that other nodes see as a given node's address: that node's relay, or the socket that forwards its datagrams to one peer.
#[derive(Debug)]
struct StandIn {
    node: usize,
    socket: Arc<UdpSocket>,
    /// For a forwarding socket, the address that it is connected to. `None` for a relay.
    towards: Option<SocketAddr>,
}

#[derive(Debug)]
struct Ways {
    seed: u64,
    everywhere: Weather,
    /// The network conditions of the one-way paths that differ from the default, by sender and receiver.
    weather: BTreeMap<(usize, usize), Weather>,
    random: BTreeMap<(usize, usize), StdRng>,
}

impl Sky {
    fn cuts(&self) -> MutexGuard<'_, BTreeSet<(usize, usize)>> {
        self.cuts.lock().expect("no thread panics holding it")
    }

    fn ways(&self) -> MutexGuard<'_, Ways> {
        self.ways.lock().expect("no thread panics holding it")
    }

    fn stand_ins(&self) -> MutexGuard<'_, Vec<StandIn>> {
        self.stand_ins.lock().expect("no thread panics holding it")
    }

    /// Delivers, delays or drops a datagram, as the cuts and network conditions require. A sender that is not one of the nodes gets no
    /// faults.
    async fn carry(
        &self,
        from: Option<usize>,
        to: Option<usize>,
        datagram: &[u8],
        on: &Arc<UdpSocket>,
        at: Option<SocketAddr>,
    ) {
        let (Some(from), Some(to)) = (from, to) else {
            put(on, at, datagram).await;
            return;
        };
        if self.cuts().contains(&(from, to)) {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        let arrivals = {
            let mut ways = self.ways();
            let Ways {
                seed,
                everywhere,
                weather,
                random,
            } = &mut *ways;
            let weather = weather.get(&(from, to)).unwrap_or(everywhere);
            if *weather == Weather::default() {
                vec![Duration::ZERO]
            } else {
                let seed = *seed ^ (from as u64) << 32 ^ (to as u64) << 48;
                weather.fate(random.entry((from, to)).or_insert_with(|| StdRng::seed_from_u64(seed)))
            }
        };
        if arrivals.is_empty() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
        for late in arrivals {
            if late.is_zero() {
                put(on, at, datagram).await;
                continue;
            }
            let late = Late {
                due: Instant::now() + late,
                datagram: datagram.to_vec(),
                on: Arc::clone(on),
                at,
                way: (from, to),
            };
            if self.late.try_send(late).is_err() {
                self.dropped.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

async fn put(on: &UdpSocket, at: Option<SocketAddr>, datagram: &[u8]) {
    // A datagram that nobody takes is like one that was lost.
    let _ = match at {
        Some(at) => on.send_to(datagram, at).await,
        None => on.send(datagram).await,
    };
}

/// A datagram that is held for delayed delivery.
#[derive(Debug)]
struct Late {
    due: Instant,
    datagram: Vec<u8>,
    on: Arc<UdpSocket>,
    at: Option<SocketAddr>,
    way: (usize, usize),
}

/// Delivers each delayed datagram when it is due.
async fn deliver(sky: std::sync::Weak<Sky>, mut late: mpsc::Receiver<Late>) {
    let mut waiting: BTreeMap<u64, Late> = BTreeMap::new();
    let mut order: BinaryHeap<std::cmp::Reverse<(Instant, u64)>> = BinaryHeap::new();
    let mut number = 0;
    loop {
        let next = order.peek().map(|next| next.0.0);
        let due = async {
            match next {
                Some(due) => sleep_until(due).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = due => {
                let std::cmp::Reverse((_, number)) = order.pop().expect("it was just there");
                let Some(late) = waiting.remove(&number) else { continue };
                let Some(sky) = sky.upgrade() else { return };
                // A link that was cut meanwhile has lost what was on it.
                let is_cut = sky.cuts().contains(&late.way);
                if is_cut {
                    sky.dropped.fetch_add(1, Ordering::Relaxed);
                } else {
                    put(&late.on, late.at, &late.datagram).await;
                }
            }
            came = late.recv() => {
                let Some(came) = came else { return };
                if waiting.len() < LATE_LEN_MAX {
                    order.push(std::cmp::Reverse((came.due, number)));
                    waiting.insert(number, came);
                    number += 1;
                } else if let Some(sky) = sky.upgrade() {
                    sky.dropped.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
    }
}

/// The relays of a cluster's nodes. They run until this is dropped.
#[derive(Debug)]
pub struct Relays {
    /// For each node: the address on which it listens, and the relay address that it advertises.
    nodes: Vec<(SocketAddr, SocketAddr)>,
    sky: Arc<Sky>,
    _tasks: JoinSet<()>,
}

impl Relays {
    /// Starts a relay for each of `nodes` nodes, without any faults.
    pub async fn start(nodes: usize) -> Self {
        Self::seeded(nodes, 1).await
    }

    /// Starts relays without faults. Random faults that are set later derive from `seed`.
    pub async fn seeded(nodes: usize, seed: u64) -> Self {
        let ports = free_ports(nodes);
        let listens: Vec<SocketAddr> = ports
            .iter()
            .map(|port| SocketAddr::from(([127, 0, 0, 1], *port)))
            .collect();
        let (late, late_ones) = mpsc::channel(LATE_LEN_MAX);
        let sky = Arc::new(Sky {
            cuts: Mutex::default(),
            ways: Mutex::new(Ways {
                seed,
                everywhere: Weather::default(),
                weather: BTreeMap::new(),
                random: BTreeMap::new(),
            }),
            dropped: AtomicU64::new(0),
            late,
            stand_ins: Mutex::default(),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(deliver(Arc::downgrade(&sky), late_ones));
        let mut relays = Vec::new();
        for (node, listen) in listens.iter().enumerate() {
            let relay = Arc::new(bind_for_good().await);
            sky.stand_ins().push(StandIn {
                node,
                socket: Arc::clone(&relay),
                towards: None,
            });
            relays.push((*listen, relay.local_addr().expect("it is bound")));
            tasks.spawn(run(relay, node, listens.clone(), Arc::clone(&sky)));
        }
        Self {
            nodes: relays,
            sky,
            _tasks: tasks,
        }
    }

    /// Sets the loss, delay and other conditions between all nodes, replacing those of single directions.
    pub fn weather(&self, weather: Weather) {
        let mut ways = self.sky.ways();
        ways.everywhere = weather;
        ways.weather.clear();
    }

    /// Sets the loss, delay and other conditions for datagrams from `from` to `to`.
    pub fn weather_one_way(&self, from: usize, to: usize, weather: Weather) {
        self.sky.ways().weather.insert((from, to), weather);
    }

    /// Sets whether datagrams for a node are answered by ICMP "port unreachable", as its host does while no process has the port. Without
    /// this a node that was killed is as silent as one whose host is gone.
    pub fn set_port_closed(&self, node: usize, is_closed: bool) {
        for StandIn { socket, towards, .. } in self.sky.stand_ins().iter().filter(|stand_in| stand_in.node == node) {
            // A socket that is connected to itself keeps its port, and the kernel refuses everybody else.
            let itself = socket.local_addr().expect("it is bound");
            let connected = match if is_closed { Some(itself) } else { *towards } {
                Some(address) => rustix::net::connect(socket, &address),
                None => rustix::net::connect_unspec(socket),
            };
            connected.expect("loopback is there");
        }
    }

    /// Datagrams that were dropped so far.
    pub fn dropped(&self) -> u64 {
        self.sky.dropped.load(Ordering::Relaxed)
    }
}

impl Network for Relays {
    fn nodes(&self) -> usize {
        self.nodes.len()
    }

    fn listen(&self, node: usize) -> SocketAddr {
        self.nodes[node].0
    }

    fn advertised(&self, node: usize) -> SocketAddr {
        self.nodes[node].1
    }

    fn enter(&self, _: usize) -> Vec<String> {
        Vec::new()
    }

    fn cut_one_way(&self, from: usize, to: usize) {
        self.sky.cuts().insert((from, to));
    }

    fn heal_one_way(&self, from: usize, to: usize) {
        self.sky.cuts().remove(&(from, to));
    }

    fn partition(&self, sides: &[&[usize]]) {
        let nodes = 0..self.nodes.len();
        let pairs = nodes.clone().flat_map(|from| nodes.clone().map(move |to| (from, to)));
        let apart = pairs.filter(|(from, to)| side_of(sides, *from) != side_of(sides, *to));
        self.sky.cuts().extend(apart);
    }

    fn isolate(&self, node: usize) {
        self.partition(&[&[node]]);
    }

    fn heal_all(&self) {
        self.sky.cuts().clear();
    }
}

/// Binds a free loopback port by its explicit number. A socket whose port the kernel assigned would lose it on being disconnected.
async fn bind_for_good() -> UdpSocket {
    loop {
        let free = std::net::UdpSocket::bind("127.0.0.1:0").and_then(|socket| socket.local_addr());
        if let Ok(socket) = UdpSocket::bind(free.expect("there are free ports")).await {
            return socket;
        }
    }
}

/// Runs one node's relay. Each sender gets its own forwarding socket to the node, on which the node's answers come back.
async fn run(relay: Arc<UdpSocket>, node: usize, listens: Vec<SocketAddr>, sky: Arc<Sky>) {
    let mut ways: BTreeMap<SocketAddr, Arc<UdpSocket>> = BTreeMap::new();
    let mut answering = JoinSet::new();
    let mut datagram = vec![0; DATAGRAM_MAX];
    loop {
        // An error here is of a datagram that nobody took, which is like one that was lost.
        let Ok((length, source)) = relay.recv_from(&mut datagram).await else {
            continue;
        };
        let from = listens.iter().position(|listen| *listen == source);
        let way = match ways.get(&source) {
            Some(way) => Arc::clone(way),
            None => {
                let way = UdpSocket::bind("127.0.0.1:0").await.expect("there are free ports");
                way.connect(listens[node]).await.expect("loopback is there");
                let way = Arc::new(way);
                ways.insert(source, Arc::clone(&way));
                sky.stand_ins().extend(from.map(|from| StandIn {
                    node: from,
                    socket: Arc::clone(&way),
                    towards: Some(listens[node]),
                }));
                let (relay, back, sky) = (Arc::clone(&relay), Arc::clone(&way), Arc::clone(&sky));
                answering.spawn(async move {
                    let mut datagram = vec![0; DATAGRAM_MAX];
                    loop {
                        if let Ok(length) = back.recv(&mut datagram).await {
                            sky.carry(Some(node), from, &datagram[..length], &relay, Some(source))
                                .await;
                        }
                    }
                });
                way
            }
        };
        sky.carry(from, Some(node), &datagram[..length], &way, None).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_the_same_weather_in_every_run() {
        let weather = Weather {
            loss: 0.2,
            duplicate: 0.1,
            delay: Duration::from_millis(5),
            jitter: Duration::from_millis(5),
            reorder: 0.1,
            held: Duration::from_millis(50),
        };
        let fates = |seed| {
            let mut random = StdRng::seed_from_u64(seed);
            (0..1_000).map(|_| weather.fate(&mut random)).collect::<Vec<_>>()
        };
        assert_eq!(fates(7), fates(7));
        assert_ne!(fates(7), fates(8));
        let fates = fates(7);
        let share = |is: fn(&Vec<Duration>) -> bool| fates.iter().filter(|fate| is(fate)).count();
        assert!((150..250).contains(&share(|fate| fate.is_empty())), "a fifth is lost");
        assert!(
            (50..120).contains(&share(|fate| fate.len() == 2)),
            "a tenth of the rest comes twice"
        );
        assert!(
            (50..120).contains(&share(|fate| fate.iter().any(|late| late.as_millis() > 50))),
            "a tenth is held back"
        );
    }

    #[tokio::test]
    async fn a_closed_port_is_reported_and_opens_again_at_the_same_address() {
        let relays = Relays::start(2).await;
        let one = UdpSocket::bind(relays.listen(0)).await.unwrap();
        let other = UdpSocket::bind(relays.listen(1)).await.unwrap();
        one.connect(relays.advertised(1)).await.unwrap();
        relays.set_port_closed(1, true);
        one.send(b"word").await.unwrap();
        one.ready(tokio::io::Interest::ERROR).await.unwrap();
        let error = one.take_error().unwrap().map(|error| error.kind());
        assert_eq!(error, Some(std::io::ErrorKind::ConnectionRefused));
        relays.set_port_closed(1, false);
        one.send(b"again").await.unwrap();
        assert_eq!(other.recv(&mut [0; 16]).await.unwrap(), 5);
    }

    #[tokio::test]
    async fn relays_cut_one_way_and_pairs_and_sides() {
        let relays = Relays::start(3).await;
        let mut sockets = Vec::new();
        for node in 0..3 {
            sockets.push(UdpSocket::bind(relays.listen(node)).await.unwrap());
        }
        // A word goes from one node to another and an answer comes back; which of the two arrived.
        let talk = async |one: usize, other: usize| {
            let mut buffer = [0; 16];
            let wait = Duration::from_millis(300);
            sockets[one].send_to(b"word", relays.advertised(other)).await.unwrap();
            let Ok(Ok((_, source))) = tokio::time::timeout(wait, sockets[other].recv_from(&mut buffer)).await else {
                return (false, false);
            };
            sockets[other].send_to(b"answer", source).await.unwrap();
            let answer = tokio::time::timeout(wait, sockets[one].recv_from(&mut buffer)).await;
            (true, answer.is_ok())
        };
        assert_eq!(talk(0, 1).await, (true, true));
        relays.cut_one_way(1, 0);
        assert_eq!(talk(0, 1).await, (true, false));
        assert_eq!(talk(1, 0).await, (false, false));
        relays.heal_one_way(1, 0);
        relays.cut(0, 1);
        assert_eq!(talk(0, 1).await, (false, false));
        assert_eq!(talk(0, 2).await, (true, true));
        relays.heal(0, 1);
        relays.partition(&[&[0, 1], &[2]]);
        assert_eq!(talk(0, 1).await, (true, true));
        assert_eq!(talk(2, 1).await, (false, false));
        relays.heal_all();
        relays.isolate(1);
        assert_eq!(talk(2, 1).await, (false, false));
        assert_eq!(talk(2, 0).await, (true, true));
        relays.heal_all();
        relays.weather(Weather {
            delay: Duration::from_millis(50),
            ..Weather::default()
        });
        let began = Instant::now();
        assert_eq!(talk(1, 2).await, (true, true));
        assert!(began.elapsed() >= Duration::from_millis(100), "50 ms each way");
        relays.weather_one_way(
            1,
            2,
            Weather {
                loss: 1.0,
                ..Weather::default()
            },
        );
        assert_eq!(talk(1, 2).await, (false, false));
        assert!(relays.dropped() > 4);
    }
}
