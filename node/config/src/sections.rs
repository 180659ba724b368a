//! All keys: one struct for each section, in which each key has its type, default and documentation. `docs/reference/configuration.md` is
//! generated from this file, and a test compares the two. Rules over several keys are in `rules.rs`.

mod network;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ipnet::IpNet;
use rookery_protocol::NodeName;

use super::acme::{AcmeSection, HttpListen};
use super::mods::ModsSection;
use super::outside::{EndpointsSection, HooksSection, JobsSection};
use super::page_headers::PageHeaders;
use super::providers::ProvidersSection;
use super::reads::ReadsSection;
use super::record::RecordShare;
use super::releases::ReleasesSection;
use super::setting::{section, words};
use super::social::SocialSection;
use super::tables::{Module, Queue, World};
use super::units::{Rate, Secret, Size};
use crate::signature::PublicKey;

section! {
    /// Everything that an operator may set. No key is needed to run one node.
    Config {
        node: NodeSection = NodeSection::default(),
        cluster: ClusterSection = ClusterSection::default(),
        listen: ListenSection = ListenSection::default(),
        advertise: AdvertiseSection = AdvertiseSection::default(),
        store: StoreSection = StoreSection::default(),
        tls: TlsSection = TlsSection::default(),
        ops: OpsSection = OpsSection::default(),
        auth: AuthSection = AuthSection::default(),
        providers: ProvidersSection = ProvidersSection::default(),
        limits: LimitsSection = LimitsSection::default(),
        matches: MatchesSection = MatchesSection::default(),
        modules: ModulesSection = ModulesSection::default(),
        releases: ReleasesSection = ReleasesSection::default(),
        mods: ModsSection = ModsSection::default(),
        backend: BackendSection = BackendSection::default(),
        queues: QueuesSection = QueuesSection::default(),
        worlds: WorldsSection = WorldsSection::default(),
        content: ContentSection = ContentSection::default(),
        chat: ChatSection = ChatSection::default(),
        jobs: JobsSection = JobsSection::default(),
        endpoints: EndpointsSection = EndpointsSection::default(),
        hooks: HooksSection = HooksSection::default(),
        reads: ReadsSection = ReadsSection::default(),
        social: SocialSection = SocialSection::default(),
        drain: DrainSection = DrainSection::default(),
        telemetry: TelemetrySection = TelemetrySection::default(),
    }
}

section! {
    /// This node.
    NodeSection {
        /// What operators and other nodes call this node; unique in the cluster. The host name when it is not set: set it where
        /// several nodes share a host.
        name: Option<NodeName> = None,
        /// Where this node keeps its files: the default database, keys, compiled modules, and recordings of matches that failed.
        data_dir: PathBuf = PathBuf::from("./rookery-data"),
        /// Where this node keeps the compiled engine of scripts; `engines` in `node.data_dir` when it is not set. Nodes of one user may
        /// share it, so that only one of them compiles the engine. `rookery dev` sets it.
        engines_dir: Option<PathBuf> = None,
        /// The availability zone, rack or host of this node, as free text. A match's backup is in another one than its owner wherever that is
        /// possible. Set it where several nodes can fail together.
        zone: Option<String> = None,
        /// The region of this node, as free text, such as `eu`. Matches are placed in the region of their players, and stay there with
        /// their backups. Set it on all nodes of a cluster whose nodes are far apart.
        region: Option<String> = None,
        /// Whether the client listener serves the demo page, and the picture of the cluster that it draws. `rookery demo` sets
        /// it; leave it off where strangers reach the listener.
        demo_page: bool = false,
        /// Whether the client listener serves the playground at `/dev`, and what it shows of matches. `rookery dev` sets it; leave it
        /// off where strangers reach the listener.
        playground: bool = false,
        /// A folder with a game's web page, such as the `dist/` of `rookery build`, which the client listener serves at `/`. Everything in it
        /// is public but hidden files. Set it to need no other web server.
        page_dir: Option<PathBuf> = None,
        /// An HTML file of the page, usually `index.html`, which a browser gets when it opens a path that has no file. Set it for a
        /// single-page app with paths such as `/rooms/42`.
        page_fallback: Option<String> = None,
        /// Headers that the node adds to every file of the game's page, as a table of names and values. Set
        /// `Cross-Origin-Opener-Policy` and `Cross-Origin-Embedder-Policy` for an export with threads.
        page_headers: PageHeaders = PageHeaders::default(),
        /// Services that this node does not run: what is asked of them is answered `unavailable`. To see what depends on a service;
        /// leave it empty otherwise. A node without `backups` keeps no copies of matches, and its own matches get none.
        without: Vec<Service> = Vec::new(),
        /// Whether the compiler follows the branch hints of modules, which make scripts faster. Wasmtime has not fuzzed that feature
        /// yet, so mods never get it. Turn it off if you do not trust the game's own modules either.
        branch_hints: bool = true,
    }
}

words! {
    /// A service that `node.without` can turn off.
    Service {
        Backups = "backups",
        Chat = "chat",
        Content = "content",
        Mail = "mail",
        Matchmaker = "matchmaker",
        Parties = "parties",
        Presence = "presence",
        Records = "records",
        Storage = "storage",
        Worlds = "worlds",
    }
}

section! {
    /// The mesh of nodes.
    ClusterSection {
        /// The cluster's name. Nodes of another name are refused: change it where two clusters could meet.
        name: String = "rookery".into(),
        /// The secret that all nodes of the cluster share, at least 32 bytes; `rookery secret` prints one. Without it a node runs alone,
        /// with its peer listener on loopback.
        secret: Option<Secret> = None,
        /// A file that holds the secret, instead of `cluster.secret`: set it where secrets are mounted as files.
        secret_file: Option<PathBuf> = None,
        /// The next cluster secret. It is accepted beside the current one, so that a rotation is a rolling change.
        secret_next: Option<Secret> = None,
        /// A file that holds `cluster.secret_next`.
        secret_next_file: Option<PathBuf> = None,
        /// Your own authority for the certificates by which nodes authenticate each other, as a PEM file with one or several; set together
        /// with `cluster.cert` and `cluster.key`, and on all nodes or on none. Set it where nodes must be let in and shut out one by one,
        /// which the secret alone cannot do. The secret stays needed: players' tokens are signed with it.
        ca: Option<PathBuf> = None,
        /// This node's certificate and its intermediate certificates, a PEM file. One of its DNS names (or its common name) must be
        /// `node.name`, and it must be good for both servers and clients. The files are looked at every 2 s; a change needs no restart.
        cert: Option<PathBuf> = None,
        /// The private key of `cluster.cert`, a PEM file.
        key: Option<PathBuf> = None,
        /// Nodes to join through, as `host:port` of their peer listeners. Any one that answers is enough.
        seeds: Vec<String> = Vec::new(),
        /// DNS names to find nodes by: `name:port` (A and AAAA records) or `_service._udp.name` (SRV records).
        dns: Vec<String> = Vec::new(),
        /// The DNS server to ask, as `address:port`, instead of the system's: set it where a registry such as Consul answers on a
        /// port of its own.
        dns_resolver: Option<SocketAddr> = None,
        /// How often seeds and names are resolved again. A node that is alone asks every 2 s, whatever this says.
        poll_interval: Duration = Duration::from_secs(10),
        /// How soon a silent node is suspected to be down: `default` (after 2.3 s, with gossip every 500 ms) suits clouds, `lan` (0.8 s,
        /// 200 ms) one quiet network.
        profile: Profile = Profile::Default,
        /// For tests of failures: `short` makes a node's lease 5 s instead of 10, that of a replicated match 20 s instead of 15 minutes,
        /// and the other leases shorter too. All nodes must have the same value, or a match can have two owners.
        timing: Timers = Timers::Default,
        /// Whether matches, backups and sessions even out between the nodes by themselves. Turn it off where nodes differ much in size, or
        /// where you place matches by hand; `rookery rebalance` still works. One node with `false` turns it off for the cluster.
        rebalance: bool = true,
        /// Whether clients that can reach each node move their socket to the node that owns their match, which saves a hop. Turn it off, on
        /// all nodes, where players must stay on the node that they connected to.
        direct: bool = true,
    }
}

words! {
    /// The length of leases and time-outs: see [`Timing`](crate::Timing).
    Timers {
        Default = "default",
        Short = "short",
    }
}

words! {
    /// The timing profile of gossip and failure detection.
    Profile {
        Default = "default",
        Lan = "lan",
    }
}

section! {
    /// Where this node listens. Port 0 takes a free port, which the ready line names.
    ListenSection {
        /// Players: HTTP and WebSocket. With `tls.acme.domains` the default is `[::]:443`: all addresses of IPv4 and IPv6.
        client: SocketAddr = SocketAddr::from(([127, 0, 0, 1], 7700)),
        /// Players' [datagrams](datagrams.md): WebTransport over UDP, such as `0.0.0.0:7700`. A lost packet then holds up no game. Players
        /// must reach this port of this very node; those who cannot stay on their WebSocket. The default is `off`, or with
        /// `tls.acme.domains` the address of `listen.client`.
        datagrams: Option<SocketAddr> = None,
        /// Plain HTTP, which redirects to HTTPS and answers a certificate authority's challenges. The default is `off`, or with
        /// `tls.acme.domains` port 80 at the address of `listen.client`.
        http: Option<HttpListen> = None,
        /// Other nodes: QUIC over UDP.
        peer: SocketAddr = SocketAddr::from(([127, 0, 0, 1], 7701)),
        /// Operators: HTTP. Off loopback it needs `ops.token`.
        ops: SocketAddr = SocketAddr::from(([127, 0, 0, 1], 7702)),
        /// Browser origins that may use the client listener, as `scheme://host[:port]`; `*` allows all. Clients that are no browsers send
        /// no origin and are not concerned.
        origins: Vec<String> = vec!["*".into()],
        /// The name of the cookie by which a load balancer can send a browser back to the node it was on; its value is the node's name.
        /// `off` sets none. Nothing depends on it: any node serves any player.
        affinity_cookie: String = "rookery_node".into(),
        /// The longest pause after which inputs are read together, which saves processor time and delays an input by about the pause. A
        /// node pauses only while its processors are full, and only as long as it needs to; streams of paced inputs are read once a
        /// millisecond at any load. `0ms` always reads each input at once.
        gather: Duration = Duration::from_millis(4),
        /// The load balancers and other proxies in front of the client listener, as addresses or networks such as `10.0.0.0/8`. Their
        /// clients' addresses are taken from `X-Forwarded-For`; without this all players behind a proxy share one `limits.accounts`. List
        /// nothing else: a host that is listed here can claim any client address.
        trusted_proxies: Vec<IpNet> = Vec::new(),
        /// Whether connections of `listen.trusted_proxies` begin with the PROXY protocol, version 1 or 2. Set it for proxies that pass TCP or
        /// TLS on without looking inside; a connection of theirs without it is then closed.
        proxy_protocol: bool = false,
    }
}

section! {
    /// The addresses that this node gives to others, where they differ from those it listens on (a proxy, NAT, or `0.0.0.0`).
    AdvertiseSection {
        /// Where players reach this node: `host:port`, or a URL where a proxy speaks TLS for it. From the first of
        /// `tls.acme.domains` and `listen.client` when it is not set.
        client: Option<String> = None,
        /// Where players' datagrams reach this node: `host:port`. When it is not set, it is the port of `listen.datagrams` on the host of
        /// `advertise.client`, or else on its own address.
        datagrams: Option<String> = None,
        /// Where nodes reach this node: `host:port`. When it is not set, they use the address by which they found it. Set it to keep
        /// their traffic on a certain network, or behind a NAT that changes the port.
        peer: Option<String> = None,
    }
}

section! {
    /// The database.
    StoreSection {
        /// `sqlite://path` or `postgres://user:password@host/database`. A SQLite file `rookery.db` in `node.data_dir` when it is not set.
        /// Nodes of one cluster share one database; nodes on several machines need PostgreSQL. Of several hosts, as in
        /// `postgres://user@one:5432,two:5432/database?target_session_attrs=read-write`, a node uses the one that takes writes.
        url: Option<String> = None,
        /// How many connections to PostgreSQL a node may open, at least 2. Lower it where all nodes together would want more than the
        /// server gives; raise it where `rookery_store_seconds` grows while the server is idle.
        connections: u32 = 8,
        /// How long a node that starts waits for a database that does not answer, before it says why and exits with 1. Raise it where nodes
        /// may start before their database does. An error that waiting cannot fix, such as a wrong password, ends the node at once.
        wait: Duration = Duration::from_secs(8),
    }
}

section! {
    /// TLS for players, served by the node itself: by ACME, or from two files. The files are looked at every 2 s; a change needs no restart.
    TlsSection {
        /// The certificate chain, a PEM file.
        cert: Option<PathBuf> = None,
        /// The private key of `tls.cert`, a PEM file.
        key: Option<PathBuf> = None,
        acme: AcmeSection = AcmeSection::default(),
    }
}

section! {
    /// The operators' listener.
    OpsSection {
        /// The bearer token that has all rights, and makes named tokens with fewer. Without it the listener must be on loopback.
        token: Option<Secret> = None,
        /// A file that holds the token.
        token_file: Option<PathBuf> = None,
        /// The groups of `/etc/group` whose members have all rights on a Linux node without `ops.token`, as the node's own user and root
        /// do. Other accounts need a named token. Under the packaged systemd unit the default is `sudo`, `wheel` and `rookery-ops`.
        group: Vec<String> = Vec::new(),
        /// How long the entries of the audit log are kept. Give all nodes the same value: the shortest one counts.
        audit_for: Duration = Duration::from_secs(365 * 86_400),
        /// Whether operators may break things on purpose (`POST /v1/faults/cut-data-links`), to see them heal. For tests and game
        /// days.
        faults: bool = false,
    }
}

section! {
    /// Players' accounts.
    AuthSection {
        /// Who may make an account: `open` (anybody), `closed` (nobody new), `external` (another issuer's tokens are accepted; needs
        /// `auth.key`).
        registration: Registration = Registration::Open,
        /// The other issuer's public keys: a PEM or JWKS file, looked at again every 2 s, or the `https://` URL of a JWKS, fetched again every
        /// 5 minutes and when a token names an unknown key. For `external`.
        key: Option<PathBuf> = None,
        /// The `iss` that the other issuer's tokens must carry.
        issuer: Option<String> = None,
        /// This game's name at the other issuer, which its tokens must carry in `aud`. Needed for `external`, because an issuer signs the
        /// tokens of all its applications with one key.
        audience: Option<String> = None,
        /// How long a player may play and resume after last showing a valid token of the other issuer. Then the connection is closed, and
        /// the client needs a valid token again; it keeps its seats. Lower it to lock out sooner those whom the issuer refuses. For `external`.
        reauthenticate_after: Duration = Duration::from_secs(86_400),
        /// Erases guests who have had no session for this long, with all their data; at least `2d`. Players with a password or a provider
        /// never expire. Set it on all nodes where many try the game once. Without it guests stay.
        guests_expire_after: Option<Duration> = None,
        /// How many times in a row a player may change their name by `player.rename`. With 0 nobody may.
        renames: u32 = 5,
        /// The interval at which a player regains one of their `auth.renames`. Raise it where players should be known by their names; `0s`
        /// lifts the limit.
        rename_every: Duration = Duration::from_secs(86_400),
        /// How long a code that resets a password is valid; `1s` to `7d`. Raise it if codes reach players by a slow way, such as a support
        /// ticket.
        reset_codes_for: Duration = Duration::from_secs(30 * 60),
    }
}

words! {
    /// Who may make an account.
    Registration {
        Open = "open",
        Closed = "closed",
        External = "external",
    }
}

section! {
    /// What one client or one match may use. Raise one when honest traffic is refused (`rookery_rate_limited_total`).
    LimitsSection {
        /// The rate of match inputs per session.
        inputs: Rate = Rate { per_second: 300, burst: 600 },
        /// The rate of requests other than match inputs and chat lines, per session.
        control: Rate = Rate { per_second: 100, burst: 200 },
        /// The rate of chat lines per session.
        chat: Rate = Rate { per_second: 10, burst: 20 },
        /// A player's sessions on a node may together send this many times `limits.inputs`, `limits.control` and `limits.chat`. Raise it
        /// where one account plays in many windows at once.
        rates_per_player: u32 = 4,
        /// Sessions of one player on a node; sessions that resume may go up to twice as many. Raise it where bots share an account.
        sessions_per_player: u32 = 32,
        /// Requests of one player that may be under way on a node, calls of functions included. Raise it where bots share an account.
        requests_per_player: u32 = 256,
        /// Time in the database and in functions that a player's requests may use on a node each second, and twenty times as much at once.
        /// Beyond it they are slowed down while other players make requests. Unless it is set, that is 1 ms for each request a second of
        /// `limits.control`, and at least 100 ms. Raise it where honest players often call functions that compute for long.
        time_per_player: Option<Duration> = None,
        /// The rate of account calls per IP address. Raise it where many players share one address.
        accounts: Rate = Rate { per_second: 20, burst: 200 },
        /// The rate of `GET /v1/reads/NAME` requests per IP address. Raise it where many visitors share one address.
        reads: Rate = Rate { per_second: 20, burst: 200 },
        /// The rate of `player.find` searches per player on a node. Raise it where bots share an account.
        searches: Rate = Rate { per_second: 10, burst: 50 },
        /// The largest inbound frame.
        frame: Size = Size::kib(64),
        /// How much output may be queued for a client that reads slowly; past it the socket is closed with `slow_consumer`.
        outbox: Size = Size::mib(1),
        /// Open sockets on this node; further ones are closed as they come. Each is an open file: when the process may not open that many, the
        /// node takes fewer and says so at its start.
        connections: u32 = 100_000,
        /// Matches that a session may have joined at once.
        matches_per_session: u32 = 64,
        /// Chat channels that a session may be in at once.
        channels_per_session: u32 = 32,
        /// Matches that a player may have created and that are still alive and awake.
        created_per_player: u32 = 200,
        /// Sleeping matches that a player may have created or have a seat in. With so many, they can neither create nor queue for
        /// another match that sleeps.
        sleeping_per_player: u32 = 500,
        /// Matches that this node runs before new ones go to other nodes; 0 for as many as the kernel has mappings for
        /// (`vm.max_map_count`, some 14,000 by default). Set it where the processor or the memory is full before that.
        matches: u32 = 0,
        /// The memory that this node plans with; `0B` for the limit of its cgroup, or else the machine's memory. It takes no new matches beyond
        /// four fifths of it, counting those that it would have to take over. Set it where several nodes share a machine.
        memory: Size = Size::mib(0),
        /// The largest value that a player may store by `storage.put`, as JSON text.
        storage_value: Size = Size::kib(32),
        /// How many values a player may store by `storage.put`, in all collections together. What modules keep for players does not count.
        storage_values: u32 = 1_000,
        /// Players whose presence a session may watch.
        presence_watches: u32 = 1_000,
        /// The largest component that may be published, 256 MiB at most. It is in memory while it is compiled, and a row of the database.
        /// Raise it for languages that bring a large runtime along.
        module: Size = Size::mib(64),
        /// How many differently named modules may be published.
        modules: u32 = 1_000,
        /// How many versions one module may have, not counting those of releases; `rookery module remove` makes room. Raise it where every
        /// build is published.
        module_versions: u32 = 200,
        /// The total size of the components that every node compiles ahead of their use, the newest version of each name; compiled code
        /// takes two to four times as much memory. Components beyond it are compiled when a match first needs them. Lower it where nodes
        /// have little memory; `0B` compiles nothing ahead, except a version that replaces another while it is published.
        modules_ahead: Size = Size::mib(128),
        /// Linear memory of one match.
        match_memory: Size = Size::mib(64),
        /// Processor time after which any call of a match is aborted. Unless it is set, that is 250 ms, and 2 s for `start`, `save` and
        /// `load`. In any case, a call yields to other matches after 10 ms.
        match_cpu: Option<Duration> = None,
        /// The most processor time for one call that a module's manifest may ask for. Unless it is set, that is `limits.match_cpu`, or
        /// 5 s without that.
        match_cpu_max: Option<Duration> = None,
        /// A match fails for good after this many failed calls within a minute. Until then failed calls are undone, which may take at most
        /// one second per minute, or one second for every 50 of this limit.
        match_failures: u32 = 50,
    }
}

section! {
    /// How matches are run and kept.
    MatchesSection {
        /// A match with nobody seated or away for this long ends and frees its name. Zones never do.
        empty_after: Duration = Duration::from_secs(60),
        /// The longest that a match stays empty if its manifest asks for more than `empty_after`. Lower it if players create such matches and
        /// abandon them.
        empty_max: Duration = Duration::from_secs(24 * 60 * 60),
        /// How long a match that a stopping node has parked waits for a node to resume it. After that it gets its last call and fails, if its
        /// durability is `memory`; others wait for ever. Lower it where a late game is worse than none. `0s` turns parking off.
        parked_for: Duration = Duration::from_secs(24 * 60 * 60),
        /// How often a match is saved, which is the most play that it loses when its nodes die. A `replicated` match that ticks and has a
        /// backup is saved every 110 s instead. Any match is saved before a write or mail leaves it.
        store_every: Duration = Duration::from_secs(1),
        /// Bytes a second that a node writes into the database as images of matches, unless something waits for them. An image spares a
        /// restore the replay of earlier events. Raise it if `rookery status` says that saves wait for it, lower it to spare the database.
        image_rate: Size = Size::mib(8),
        /// How long ended, lost and failed matches stay findable, with outcome and last state.
        records_for: Duration = Duration::from_secs(7 * 86_400),
        /// The newest log lines of a match that are kept for `rookery match logs`, for as long as its record; 256 KiB at most. With `0B`
        /// nothing is written to the database, and records do not say how calls have failed.
        log: Size = Size::kib(64),
        /// Which matches are recorded from start to end, of modules without a `record` of their own: `"all"`, a share such as `"10%"`, or
        /// `"failed"`, which keeps only the last moments of those that fail. When it is not set, it is `"all"` for modules with the gate
        /// `replay` and `"failed"` for others. `rookery dev` sets `"all"`.
        record: Option<RecordShare> = None,
        /// The largest whole recording of one match, 256 MiB at most. It stops at this size, and the match plays on. Raise it for long matches.
        recording_size: Size = Size::mib(64),
        /// The size of all whole recordings in the database. The oldest of ended matches make room for new ones. If running matches fill it,
        /// their recordings stop.
        recordings_total: Size = Size::mib(4_096),
        /// How long a whole recording is kept after its match has ended or it has stopped; no longer than `records_for`.
        recordings_for: Duration = Duration::from_secs(3 * 86_400),
        /// The longest that a match can have its recording and its record kept after its end, by `keepRecording`. Lower it if your privacy
        /// policy promises less; `0s` lets no match do so. It does not shorten what was granted before.
        recordings_for_max: Duration = Duration::from_secs(30 * 86_400),
        /// The most spectators who can join one match, whatever its manifest allows. Each is told about all others, so twice as many cost
        /// four times as much. Raise it only for a game that cannot use an audience instead.
        spectators_max: u32 = 1_000,
        /// Threads that run match logic; 0 is one a processor. Lower it to leave processors to other programs.
        threads: u32 = 0,
    }
}

section! {
    /// Whose modules may run, and what each may be used for.
    ModulesSection {
        /// Public keys (ed25519, base64) of those whose modules may run. Without keys, every module that an operator publishes may run.
        /// With keys, a module needs a signature by one of them, which each node checks before it runs the module. Set it where the store
        /// or the operators' token is less trusted than your build machine; two keys while one replaces the other.
        keys: Vec<PublicKey> = Vec::new(),
        .. by_name: Module,
    }
}

section! {
    /// Commits and functions.
    BackendSection {
        /// How long the key of a commit, a job or a hook's message is remembered, with its answer. After that it would count again. A key
        /// of `once` lasts for ever, and only its answer is forgotten.
        keys_for: Duration = Duration::from_secs(90 * 86_400),
        /// The most that the keys and answers of one player's calls take in the database. A quarter is for long answers, of which the oldest
        /// are dropped. Keys are never dropped early: a player who uses up the rest is slowed down. Raise it if honest players make more than
        /// 200,000 calls with writes in a week.
        receipts_per_player: Size = Size::mib(64),
        /// How long an entry in the counters' ledger is kept. The counters themselves stay.
        ledger_for: Duration = Duration::from_secs(400 * 86_400),
        /// The module whose gates judge sign-ins, names and lines of chat. While it is not published, all these are refused. Other gates
        /// need no key.
        gates: Option<String> = None,
    }
}

section! {
    /// The matchmaker's queues.
    QueuesSection {
        /// How long a matched player's seat is kept.
        reserve: Duration = Duration::from_secs(30),
        .. by_name: Queue,
    }
}

section! {
    /// Sets of zones that should always exist.
    WorldsSection {
        .. by_name: World,
    }
}

section! {
    /// Shared content, of which every node keeps a copy in memory.
    ContentSection {
        /// The total size of all content values, counting 128 extra bytes for each; a write past it is refused with `too_large`. Raise it
        /// where every node has the memory.
        total: Size = Size::mib(64),
        /// The largest single content value.
        value: Size = Size::kib(256),
    }
}

section! {
    /// Chat.
    ChatSection {
        /// The longest line.
        text_max: Size = Size::kib(2),
        /// How long lines can be read back.
        keep: Duration = Duration::from_secs(30 * 86_400),
        /// How many lines of a channel can be read back. Lower it where a few channels are loud and the database is small.
        keep_lines: u32 = 100_000,
    }
}

section! {
    /// Leaving the cluster without dropping anybody.
    DrainSection {
        /// How long a drain may take, on SIGTERM and as the command's default. Keep it below what the supervisor waits before it kills
        /// (30 s in Kubernetes).
        deadline: Duration = Duration::from_secs(25),
    }
}

section! {
    /// Where traces go.
    TelemetrySection {
        /// The OpenTelemetry collector for traces, as `http://host:4318`: OTLP over HTTP, and `/v1/traces` is added to a URL without a
        /// path. Requests that wait for the store or another node are traced, messages of matches are not.
        otlp: Option<String> = None,
    }
}
