//! Finds other nodes: decides when to resolve each source (a seed or DNS name) and which addresses to dial. Does no I/O; the look-ups are
//! in [`dns`]. Sources are resolved periodically for as long as the node runs, and more often while it is alone, so that a node that lost
//! all peers finds them again. A failing source is always reported.
//!
//! When an address is dialled does not depend on how many sources name it:
//! - An address that is connected, or is our own, is not dialled.
//! - Addresses that were never dialled come first, seeds before DNS results. Then comes the least recently dialled.
//! - An address that did not answer backs off for 2 s, doubling with each failure: up to the poll interval for a seed, and up to six
//!   intervals for a DNS result. While the node is alone, it is retried every 2 s.
//! - An address whose node said goodbye counts as having just failed. So does one where that same process answers again, since it is
//!   shutting down. Only a different process clears that state. A restarted seed that knows no peers is thus found again within a poll
//!   interval.
//! - An address that led back to this node is retried after 2 s, backing off up to a minute, because a virtual address may lead elsewhere
//!   next time.
#![deny(clippy::disallowed_methods)]

// The driver has a clock.
#[allow(clippy::disallowed_methods)]
pub mod dns;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

/// A point in time, as the duration since an origin that the caller chooses.
pub type Time = Duration;

/// How often seeds and DNS names are resolved and dialled while this node has no peers.
const POLL_ALONE: Duration = Duration::from_secs(2);

/// The maximum backoff for an address that led back to this node.
const OURSELVES_WAIT_MAX: Duration = Duration::from_secs(60);

/// The maximum backoff for an address whose node said goodbye, while this node has no peers.
const DEPARTED_WAIT_ALONE_MAX: Duration = Duration::from_secs(4);

/// The maximum backoff for an address from a DNS name, in poll intervals. It is long because records of dead nodes linger.
const NAMED_WAIT_MAX: u32 = 6;

/// The minimum time between two warnings about the same failing seed or DNS name.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// The most seeds that operators can add at run time. Beyond it, the oldest added seed is dropped.
const ADDED_MAX: usize = 64;

/// The most addresses kept per seed or DNS name. If a look-up returns more, those that have answered are preferred.
const ADDRESSES_MAX: usize = 1_024;

/// How many dials may start per wake-up while the node has no peers. Wake-ups come five times a second while dials are waiting, so a
/// thousand addresses, of which perhaps only one answers, take 25 s. A node with peers dials less: gossip finds the members, and dials only
/// have to find nodes not yet in this cluster.
const DIALS_ALONE: usize = 8;
const DIALS_OTHERWISE: usize = 1;

/// Converts an IPv4-mapped address (`::ffff:a.b.c.d`), as a dual-stack socket reports it, to plain IPv4.
pub fn canonical(addr: SocketAddr) -> SocketAddr {
    match addr.ip().to_canonical() {
        IpAddr::V4(ip) => (ip, addr.port()).into(),
        IpAddr::V6(_) => addr,
    }
}

/// Whether a discovery source is a seed or a DNS name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SourceKind {
    /// A seed: the address of one node through which to join the cluster.
    Seed,
    /// A DNS name that stands for many nodes.
    Dns,
}

impl SourceKind {
    /// Returns the kind in lower case, as metrics carry it.
    pub fn as_str(self) -> &'static str {
        match self {
            SourceKind::Seed => "seed",
            SourceKind::Dns => "dns",
        }
    }

    /// Returns what an operator can do about a name of this kind that does not resolve.
    pub fn remedy(self) -> &'static str {
        match self {
            SourceKind::Seed => "check the name in cluster.seeds, which must resolve on this machine",
            SourceKind::Dns => "check the name in cluster.dns, which must resolve on this machine",
        }
    }
}

/// Describes the state of one seed or DNS name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceStatus<L> {
    /// The seed or DNS name, as it was configured.
    pub source: String,
    /// Whether it is a seed or a DNS name.
    pub kind: SourceKind,
    /// The addresses from the source's last successful look-up, in sorted order.
    pub addresses: Vec<AddressStatus<L>>,
    /// Why the source's last look-up failed, or why none of its addresses answers. `None` if all is well or nothing was tried yet.
    pub last_error: Option<String>,
    /// Failed look-ups and dials since the start.
    pub failures: u64,
}

/// Describes the state of one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressStatus<L> {
    /// The address.
    pub addr: SocketAddr,
    /// Whether the address is this node's own, or led back to this node when it was last dialled.
    pub is_ourselves: bool,
    /// The node process (life) that last answered at this address. `None` if none did, or only this node.
    pub answered_by: Option<L>,
    /// How long ago a node last answered at this address. Zero while that node is connected.
    pub answered_ago: Option<Duration>,
    /// Why the last dial failed. `None` if it succeeded or none was made.
    pub last_error: Option<String>,
    /// Whether a node answered the last dial, but does not accept this node as a member of its cluster.
    pub refused: bool,
    /// Whether the last dial was refused although both nodes have the same cluster secret and name.
    pub not_admitted: bool,
    /// The number of consecutive failed dials.
    pub failures: u32,
}

/// The parsed form of a seed or DNS name: what to resolve.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Address(SocketAddr),
    /// A host name to resolve through A and AAAA records, and a port.
    Host {
        host: String,
        port: u16,
    },
    /// A service name to resolve through SRV records.
    Service(String),
}

impl Target {
    /// Reads `host:port`, `[v6]:port`, or `_service._proto.name`.
    pub fn parse(text: &str) -> Option<Self> {
        if let Ok(addr) = text.parse::<SocketAddr>() {
            return (addr.port() != 0).then_some(Target::Address(canonical(addr)));
        }
        if text.starts_with('_') && !text.contains(':') {
            let labels = text.trim_end_matches('.').split('.');
            return (labels.clone().count() >= 3 && labels.into_iter().all(|label| !label.is_empty()))
                .then(|| Target::Service(text.to_owned()));
        }
        let (host, port) = text.rsplit_once(':')?;
        // Rust's numbers may begin with a plus; ports do not.
        let digits = port.bytes().all(|byte| byte.is_ascii_digit());
        let port: u16 = port.parse().ok().filter(|port| digits && *port != 0)?;
        if let Ok(ip) = host.parse::<Ipv4Addr>() {
            return Some(Target::Address(SocketAddr::from((ip, port))));
        }
        let plausible = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
        (!host.is_empty() && host.bytes().all(plausible)).then(|| Target::Host {
            host: host.to_owned(),
            port,
        })
    }
}

/// An input of [`Discovery`], from its driver.
#[derive(Debug)]
pub enum Input<L> {
    /// A periodic wake-up. `connected` has the connected peers, under every address known to reach them.
    Wake {
        alone: bool,
        connected: BTreeMap<SocketAddr, L>,
    },
    /// A look-up ended.
    Resolved {
        source: usize,
        result: Result<Vec<SocketAddr>, String>,
    },
    /// A dial ended.
    Dialled { addr: SocketAddr, outcome: Outcome<L> },
    /// The node process at this address said goodbye. `name` is its node name, for the status report.
    Departed { addr: SocketAddr, life: L, name: String },
    /// An operator adds a seed.
    Add { text: String, target: Target },
}

/// How a dial ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome<L> {
    /// A peer answered. Holds which node process it is, if that is known.
    Reached(Option<L>),
    Ourselves,
    /// Another task was already dialling this address.
    Elsewhere,
    /// The node there has a different secret or certificate authority, or belongs to another cluster.
    Refused(String),
    /// The node there has the cluster's secret and name, but one side does not admit the other.
    NotAdmitted(String),
    Failed(String),
}

/// What [`Discovery`] asks of its driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    Resolve {
        source: usize,
        target: Target,
    },
    Dial(SocketAddr),
    /// A look-up or dial failed. The driver should count it in the metrics.
    Failed {
        kind: SourceKind,
    },
    /// A seed or DNS name is failing. The driver should log a warning.
    Warn {
        source: String,
        why: String,
    },
    Recovered {
        source: String,
    },
}

#[derive(Debug)]
struct Source {
    text: String,
    kind: SourceKind,
    target: Target,
    asked_at: Option<Time>,
    /// A random factor from 0.8 to 1.2 on the poll interval, redrawn for each look-up, so that a thousand nodes do not query in step.
    jitter: f64,
    busy: bool,
    added: bool,
    addresses: BTreeSet<SocketAddr>,
    look_up_error: Option<String>,
    /// The source's current error: its look-up failed, or none of its addresses answers.
    last_error: Option<String>,
    failures: u64,
    warned_at: Option<Time>,
}

#[derive(Debug)]
struct Address<L> {
    /// Whether at least one seed resolves to this address.
    is_seed: bool,
    /// A random tie-breaker for the dial order, so that nodes do not all start with the same address.
    order: f64,
    dialling: bool,
    dialled_at: Option<Time>,
    /// A random factor from 0.8 to 1.2 on the wait before the next dial, redrawn for each dial.
    jitter: f64,
    failures: u32,
    error: Option<String>,
    refused: bool,
    not_admitted: bool,
    is_ourselves: bool,
    answered: Option<(Time, Option<L>)>,
    /// The node process that said goodbye at this address. Cleared when a different one answers there.
    departed: Option<L>,
}

/// Decides when to resolve seeds and DNS names, and when to dial their addresses. `L` identifies one run of a node process.
#[derive(Debug)]
pub struct Discovery<L> {
    poll_interval: Duration,
    /// The address that is known to be our own.
    own: Option<SocketAddr>,
    /// The advertised address, once a peer has reached this node there.
    confirmed: Option<SocketAddr>,
    sources: BTreeMap<usize, Source>,
    next_source: usize,
    addresses: BTreeMap<SocketAddr, Address<L>>,
    alone: bool,
    connected: BTreeMap<SocketAddr, L>,
    /// How many more dials may start before the next wake-up.
    allowance: usize,
    random: u64,
    changed: bool,
    warn_from: Time,
}

impl<L: Clone + PartialEq> Discovery<L> {
    /// Creates the state machine, with no sources. `seed` initializes the random number generator for jitter.
    pub fn new(poll_interval: Duration, seed: u64) -> Self {
        Self {
            poll_interval,
            own: None,
            confirmed: None,
            sources: BTreeMap::new(),
            next_source: 0,
            addresses: BTreeMap::new(),
            alone: true,
            connected: BTreeMap::new(),
            allowance: 0,
            random: seed,
            changed: true,
            warn_from: Time::ZERO,
        }
    }

    /// Sets this node's own address, which is never dialled.
    pub fn own(&mut self, addr: SocketAddr) {
        self.own = Some(addr);
    }

    /// Records that a peer has reached this node at `addr`. That address is not dialled until this node loses all its peers.
    pub fn confirm(&mut self, addr: SocketAddr) {
        self.changed |= self.confirmed.replace(addr) != Some(addr);
    }

    fn is_own(&self, addr: SocketAddr) -> bool {
        [self.own, self.confirmed].contains(&Some(addr))
    }

    pub fn source(&mut self, text: String, kind: SourceKind, target: Target) {
        let source = Source {
            text,
            kind,
            target,
            asked_at: None,
            jitter: 1.0,
            busy: false,
            added: false,
            addresses: BTreeSet::new(),
            look_up_error: None,
            last_error: None,
            failures: 0,
            warned_at: None,
        };
        self.sources.insert(self.next_source, source);
        self.next_source += 1;
    }

    /// Returns whether a source is a seed or a DNS name, or `None` if it has been removed.
    pub fn kind_of(&self, source: usize) -> Option<SourceKind> {
        self.sources.get(&source).map(|source| source.kind)
    }

    /// Suppresses warnings before this time. A cluster's nodes start together, so the first one finds no peers for a while.
    pub fn warn_from(&mut self, time: Time) {
        self.warn_from = time;
    }

    /// Returns whether the status has changed since the last call.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    pub fn status(&self, now: Time) -> Vec<SourceStatus<L>> {
        let status = self.sources.values().map(|source| SourceStatus {
            source: source.text.clone(),
            kind: source.kind,
            addresses: source
                .addresses
                .iter()
                .map(|addr| self.address_status(now, *addr))
                .collect(),
            last_error: source.last_error.clone(),
            failures: source.failures,
        });
        status.collect()
    }

    fn address_status(&self, now: Time, addr: SocketAddr) -> AddressStatus<L> {
        let address = &self.addresses[&addr];
        let connected = self.connected.get(&addr);
        let answered = address.answered.as_ref();
        AddressStatus {
            addr,
            is_ourselves: address.is_ourselves || self.is_own(addr),
            answered_by: connected.or(answered.and_then(|(_, life)| life.as_ref())).cloned(),
            answered_ago: match connected {
                Some(_) => Some(Duration::ZERO),
                None => answered.map(|(at, _)| now.saturating_sub(*at)),
            },
            last_error: address.error.clone(),
            refused: address.refused,
            not_admitted: address.refused && address.not_admitted,
            failures: address.failures,
        }
    }

    pub fn step(&mut self, now: Time, input: Input<L>, out: &mut Vec<Effect>) {
        match input {
            Input::Wake { alone, connected } => self.wake(now, alone, connected, out),
            Input::Resolved { source, result } => self.resolved(now, source, result, out),
            Input::Dialled { addr, outcome } => self.dialled(now, addr, outcome, out),
            Input::Departed { addr, life, name } => self.departed(now, addr, life, &name),
            Input::Add { text, target } => self.add(now, text, target, out),
        }
        self.dial_due(now, out);
    }

    fn wake(&mut self, now: Time, alone: bool, connected: BTreeMap<SocketAddr, L>, out: &mut Vec<Effect>) {
        if alone && !self.alone {
            // Addresses may have changed, and another node may have what was ours.
            self.confirmed = None;
            for address in self.addresses.values_mut().filter(|address| address.is_ourselves) {
                address.failures = 0;
            }
        }
        self.alone = alone;
        self.allowance = if alone { DIALS_ALONE } else { DIALS_OTHERWISE };
        if connected != self.connected {
            self.changed = true;
            // An address that is no longer connected answered until now, and a new one has just answered.
            let before = std::mem::replace(&mut self.connected, connected);
            for (addr, life) in before {
                if let Some(address) = self.addresses.get_mut(&addr) {
                    address.answered = Some((now, Some(life)));
                }
            }
            let here: Vec<(SocketAddr, L)> = self.connected.clone().into_iter().collect();
            for (addr, life) in here {
                if let Some(address) = self.addresses.get_mut(&addr)
                    && address.departed.as_ref() != Some(&life)
                {
                    address.answer(now, Some(life));
                    self.judge_sources_of(now, addr, out);
                }
            }
        }
        self.ask_due(now, out);
    }

    fn add(&mut self, now: Time, text: String, target: Target, out: &mut Vec<Effect>) {
        self.changed = true;
        if let Some(source) = self.sources.values_mut().find(|source| source.target == target) {
            source.asked_at = None;
            // An operator who adds it by hand does not want to wait.
            for addr in &source.addresses {
                if let Some(address) = self.addresses.get_mut(addr) {
                    address.dialled_at = None;
                }
            }
        } else {
            let added = self
                .sources
                .iter()
                .filter(|(_, source)| source.added)
                .map(|(index, _)| *index);
            if added.clone().count() >= ADDED_MAX {
                let oldest = added.min().expect("there are many");
                self.sources.remove(&oldest);
                self.forget_unnamed();
            }
            self.source(text, SourceKind::Seed, target);
            self.sources
                .get_mut(&(self.next_source - 1))
                .expect("it was just put there")
                .added = true;
        }
        self.allowance = self.allowance.max(1);
        self.ask_due(now, out);
    }

    fn ask_due(&mut self, now: Time, out: &mut Vec<Effect>) {
        let interval = if self.alone {
            self.interval_alone()
        } else {
            self.poll_interval
        };
        let mut literals = Vec::new();
        for (index, source) in &mut self.sources {
            let due = source
                .asked_at
                .is_none_or(|asked_at| now >= asked_at + interval.mul_f64(source.jitter));
            if !due || source.busy {
                continue;
            }
            if let Target::Address(addr) = source.target {
                // There is nothing to look up: it stands for itself from the beginning.
                if source.asked_at.is_none() {
                    literals.push((*index, addr));
                }
            } else {
                source.busy = true;
                out.push(Effect::Resolve {
                    source: *index,
                    target: source.target.clone(),
                });
            }
            source.asked_at = Some(now);
            source.jitter = 0.8 + 0.4 * draw(&mut self.random);
        }
        for (index, addr) in literals {
            self.resolved(now, index, Ok(vec![addr]), out);
        }
    }

    fn interval_alone(&self) -> Duration {
        POLL_ALONE.min(self.poll_interval)
    }

    fn resolved(&mut self, now: Time, index: usize, result: Result<Vec<SocketAddr>, String>, out: &mut Vec<Effect>) {
        if !self.sources.contains_key(&index) {
            return;
        }
        self.changed = true;
        let addresses = match &result {
            Ok(addresses) => Some(self.choose(addresses)),
            // Those that it stood for before are still worth a dial.
            Err(_) => None,
        };
        let source = self.sources.get_mut(&index).expect("it was just looked at");
        source.busy = false;
        match result {
            Ok(_) => source.look_up_error = None,
            Err(why) => {
                source.look_up_error = Some(why);
                source.count_failure(out);
            }
        }
        if let Some(addresses) = addresses {
            for addr in &addresses {
                let address = self
                    .addresses
                    .entry(*addr)
                    .or_insert_with(|| Address::new(draw(&mut self.random)));
                if let Some(life) = self.connected.get(addr) {
                    address.answer(now, Some(life.clone()));
                }
            }
            source.addresses = addresses;
            self.forget_unnamed();
        }
        self.judge(now, index, true, out);
    }

    /// Selects up to `ADDRESSES_MAX` of the addresses: first those that are connected or have answered, then others at random.
    fn choose(&mut self, addresses: &[SocketAddr]) -> BTreeSet<SocketAddr> {
        let all: BTreeSet<SocketAddr> = addresses.iter().copied().collect();
        if all.len() <= ADDRESSES_MAX {
            return all;
        }
        let mut ordered: Vec<(bool, f64, SocketAddr)> = all
            .into_iter()
            .map(|addr| {
                let known = self.addresses.get(&addr).is_some_and(|address| address.answers())
                    || self.connected.contains_key(&addr);
                (!known, draw(&mut self.random), addr)
            })
            .collect();
        ordered.sort_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
        ordered
            .into_iter()
            .take(ADDRESSES_MAX)
            .map(|(_, _, addr)| addr)
            .collect()
    }

    /// Drops the addresses that no source resolves to any more, and updates which ones belong to seeds.
    fn forget_unnamed(&mut self) {
        let mut named: BTreeMap<SocketAddr, bool> = BTreeMap::new();
        for source in self.sources.values() {
            for addr in &source.addresses {
                *named.entry(*addr).or_default() |= source.kind == SourceKind::Seed;
            }
        }
        self.addresses.retain(|addr, address| {
            address.is_seed = named.get(addr).copied().unwrap_or_default();
            named.contains_key(addr)
        });
    }

    /// Whether any address is due for a dial, but has to wait for the next wake-up.
    pub fn has_dials_waiting(&self, now: Time) -> bool {
        self.due(now).next().is_some()
    }

    fn due(&self, now: Time) -> impl Iterator<Item = (&SocketAddr, &Address<L>)> {
        self.addresses.iter().filter(move |(addr, address)| {
            !address.dialling
                && !self.is_own(**addr)
                && !self.connected.contains_key(*addr)
                && address
                    .dialled_at
                    .is_none_or(|at| now >= at + self.wait(address).mul_f64(address.jitter))
        })
    }

    fn dial_due(&mut self, now: Time, out: &mut Vec<Effect>) {
        while self.allowance > 0 {
            let due = self.due(now);
            let rank = |address: &Address<L>| (address.dialled_at.is_some(), !address.is_seed, address.dialled_at);
            let next = due.min_by(|(_, a), (_, b)| rank(a).cmp(&rank(b)).then(a.order.total_cmp(&b.order)));
            let Some(addr) = next.map(|(addr, _)| *addr) else {
                return;
            };
            let address = self.addresses.get_mut(&addr).expect("it was just found");
            address.dialling = true;
            address.dialled_at = Some(now);
            address.jitter = 0.8 + 0.4 * draw(&mut self.random);
            self.allowance -= 1;
            out.push(Effect::Dial(addr));
        }
    }

    /// Returns how long to wait after dialling an address before dialling it again.
    fn wait(&self, address: &Address<L>) -> Duration {
        let alone = self.interval_alone();
        if address.failures == 0 && !address.is_ourselves {
            return if self.alone { alone } else { self.poll_interval };
        }
        let most = if address.is_ourselves {
            OURSELVES_WAIT_MAX
        } else if self.alone && address.departed.is_some() {
            DEPARTED_WAIT_ALONE_MAX
        } else if self.alone {
            alone
        } else if address.is_seed {
            self.poll_interval
        } else {
            self.poll_interval * NAMED_WAIT_MAX
        };
        alone
            .saturating_mul(1 << address.failures.saturating_sub(1).min(16))
            .min(most)
    }

    fn dialled(&mut self, now: Time, addr: SocketAddr, outcome: Outcome<L>, out: &mut Vec<Effect>) {
        let Some(address) = self.addresses.get_mut(&addr) else {
            return;
        };
        self.changed = true;
        address.dialling = false;
        address.not_admitted = matches!(outcome, Outcome::NotAdmitted(_));
        address.refused = address.not_admitted || matches!(outcome, Outcome::Refused(_));
        let why = match outcome {
            Outcome::Elsewhere => return,
            Outcome::Reached(life) if life.is_some() && life == address.departed => {
                Some("the node there said goodbye and has not restarted".to_owned())
            }
            Outcome::Reached(life) => {
                address.answer(now, life);
                // Gossip leads on from here.
                self.alone = false;
                self.allowance = 0;
                None
            }
            Outcome::Ourselves => {
                address.error = None;
                address.is_ourselves = true;
                address.failures = address.failures.saturating_add(1);
                None
            }
            Outcome::Refused(why) | Outcome::NotAdmitted(why) | Outcome::Failed(why) => Some(why),
        };
        if let Some(why) = why {
            if std::mem::take(&mut address.is_ourselves) {
                address.failures = 0;
            }
            address.failures = address.failures.saturating_add(1);
            address.error = Some(why);
            for source in self
                .sources
                .values_mut()
                .filter(|source| source.addresses.contains(&addr))
            {
                source.count_failure(out);
            }
        }
        self.judge_sources_of(now, addr, out);
    }

    fn departed(&mut self, now: Time, addr: SocketAddr, life: L, name: &str) {
        let Some(address) = self.addresses.get_mut(&addr) else {
            return;
        };
        self.changed = true;
        if address.departed.as_ref() != Some(&life) {
            address.failures = 0;
        }
        address.failures = address.failures.saturating_add(1);
        address.error = Some(format!("{name} said goodbye"));
        address.answered = Some((now, Some(life.clone())));
        address.departed = Some(life);
        address.dialled_at = Some(now);
    }

    fn judge_sources_of(&mut self, now: Time, addr: SocketAddr, out: &mut Vec<Effect>) {
        let naming = self
            .sources
            .iter()
            .filter(|(_, source)| source.addresses.contains(&addr));
        for index in naming.map(|(index, _)| *index).collect::<Vec<_>>() {
            self.judge(now, index, false, out);
        }
    }

    /// Re-evaluates whether a source is failing, and emits a warning or a recovery notice if one is due.
    fn judge(&mut self, now: Time, index: usize, looked_up: bool, out: &mut Vec<Effect>) {
        let source = &self.sources[&index];
        let why = match &source.look_up_error {
            Some(why) => Some(why.clone()),
            None => self.silence_of(source),
        };
        // In a cluster that works, a seed that is down is a fact for the status, not for the log.
        let warn = now >= self.warn_from && (self.alone || (looked_up && source.look_up_error.is_some()));
        let source = self.sources.get_mut(&index).expect("it was just looked at");
        match why {
            Some(why) => source.fail(now, why, warn, out),
            None => source.recover(out),
        }
    }

    /// Returns why none of a source's addresses answers. `None` if one does, or if none has been tried.
    fn silence_of(&self, source: &Source) -> Option<String> {
        let named = || source.addresses.iter().map(|addr| (addr, &self.addresses[addr]));
        if named().any(|(addr, address)| self.connected.contains_key(addr) || address.answers()) {
            return None;
        }
        let failed = named().filter(|(_, address)| address.error.is_some());
        let (addr, address) = failed.max_by_key(|(_, address)| address.dialled_at)?;
        let why = address.error.as_deref().expect("only those were looked at");
        Some(format!("no answer from {addr}: {why}"))
    }
}

impl<L> Address<L> {
    fn new(order: f64) -> Self {
        Self {
            is_seed: false,
            order,
            dialling: false,
            dialled_at: None,
            jitter: 1.0,
            failures: 0,
            error: None,
            refused: false,
            not_admitted: false,
            is_ourselves: false,
            answered: None,
            departed: None,
        }
    }

    fn answer(&mut self, now: Time, life: Option<L>) {
        self.answered = Some((now, life));
        self.failures = 0;
        self.error = None;
        self.refused = false;
        self.is_ourselves = false;
        self.departed = None;
    }

    /// Whether the last dial of this address was answered, even if by this node itself.
    fn answers(&self) -> bool {
        self.error.is_none() && (self.answered.is_some() || self.is_ourselves)
    }
}

impl Source {
    fn count_failure(&mut self, out: &mut Vec<Effect>) {
        self.failures += 1;
        out.push(Effect::Failed { kind: self.kind });
    }

    fn fail(&mut self, now: Time, why: String, warn: bool, out: &mut Vec<Effect>) {
        if warn && self.warned_at.is_none_or(|at| now >= at + WARN_INTERVAL) {
            self.warned_at = Some(now);
            out.push(Effect::Warn {
                source: self.text.clone(),
                why: why.clone(),
            });
        }
        self.last_error = Some(why);
    }

    fn recover(&mut self, out: &mut Vec<Effect>) {
        if self.last_error.take().is_some() && self.warned_at.take().is_some() {
            out.push(Effect::Recovered {
                source: self.text.clone(),
            });
        }
    }
}

/// Returns a pseudo-random number from 0 to 1 (splitmix64). The state machine has its own generator so that runs are reproducible.
fn draw(state: &mut u64) -> f64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut mixed = *state;
    mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^= mixed >> 31;
    (mixed >> 11) as f64 / (1u64 << 53) as f64
}

#[cfg(test)]
mod tests;
