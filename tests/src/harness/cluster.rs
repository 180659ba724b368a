//! Starts and controls a test cluster: nodes with one database and one secret, each with the first node as its seed. The database is a
//! SQLite file, or a dedicated one on the tests' PostgreSQL server.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery_mesh_tests::LOOK_EVERY;
use rookery_mesh_tests::faults::Network;
use rookery_test_proxy::{Proxy, Speed};
use sqlx::Connection;
use tempfile::TempDir;
use tokio::time::Instant;

use super::postgres::{self, Database};
use super::{NodeProcess, NodeSpec, Ops, PATIENCE, bundled};

/// The cluster secret of test nodes. Any 32 bytes or more will do.
pub(super) const SECRET: &str = "a secret that only this test cluster knows";

/// Configures and starts a test cluster.
#[derive(Debug, Clone, Default)]
pub struct Builder {
    nodes: usize,
    settings: Vec<(Option<usize>, String, String)>,
    /// Nodes that run another program than the one under test.
    programs: Vec<(usize, PathBuf)>,
    /// The PostgreSQL server that holds the cluster's database; none for a SQLite file.
    postgres: Option<String>,
    compiles_alone: bool,
}

impl Builder {
    pub fn new(nodes: usize) -> Self {
        Self {
            nodes,
            settings: Vec::new(),
            programs: Vec::new(),
            postgres: None,
            compiles_alone: false,
        }
    }

    /// Gives the cluster a database of its own on the server of `ROOKERY_TEST_POSTGRES`, dropped with the cluster.
    ///
    /// # Panics
    /// When there is no such server: mark the test as ignored, with the reason "needs PostgreSQL".
    pub fn postgres(mut self) -> Self {
        self.postgres = Some(postgres::server());
        self
    }

    /// Sets a configuration key on every node.
    pub fn set(mut self, key: &str, value: impl std::fmt::Display) -> Self {
        self.settings.push((None, key.into(), value.to_string()));
        self
    }

    /// Turns backups off. A match then survives its node only through its saved state, as with modules whose memory cannot be captured.
    pub fn without_backups(self) -> Self {
        self.set("node.without", "backups")
    }

    /// Shortens leases and time-outs (`Timing::SHORT`): a node's lease lasts 5 s instead of 10.
    pub fn short_timing(self) -> Self {
        self.set("cluster.timing", "short")
    }

    /// Stops the nodes from sharing compiled modules, so that each compiles its own. See [`NodeSpec::compiling_alone`].
    pub fn compiling_alone(mut self) -> Self {
        self.compiles_alone = true;
        self
    }

    /// Sets a configuration key on one node.
    pub fn set_on(mut self, node: usize, key: &str, value: impl std::fmt::Display) -> Self {
        self.settings.push((Some(node), key.into(), value.to_string()));
        self
    }

    /// Runs another `rookery` on one node than the one under test, such as a released one.
    pub fn program_on(mut self, node: usize, program: &Path) -> Self {
        self.programs.push((node, program.into()));
        self
    }

    /// Makes every node of the cluster speak to the others over this network.
    pub fn on(self, network: &impl Network) -> Self {
        let first = network.advertised(0);
        (0..self.nodes).fold(self, |builder, node| {
            let builder = builder.set_on(node, "listen.peer", network.listen(node)).set_on(
                node,
                "advertise.peer",
                network.advertised(node),
            );
            match node {
                0 => builder,
                _ => builder.set_on(node, "cluster.seeds", first),
            }
        })
    }

    fn names_seeds_of(&self, index: usize) -> bool {
        let of_node = |node: &Option<usize>| node.is_none_or(|node| node == index);
        let mut settings = self.settings.iter();
        settings.any(|(node, key, _)| key == "cluster.seeds" && of_node(node))
    }

    /// Starts the nodes, the first one first, and waits until each sees all of them ready.
    pub async fn start(self) -> TestCluster {
        let dir = tempfile::tempdir().expect("there is room for temporary files");
        let database = match &self.postgres {
            Some(server) => Some(Database::create(server).await),
            None => None,
        };
        let store_url = match &database {
            Some(database) => database.url().to_owned(),
            None => sqlite_url(dir.path()),
        };
        let mut nodes: Vec<NodeProcess> = Vec::new();
        let mut rest = Vec::new();
        for index in 0..self.nodes {
            let mut spec = cluster_spec(&format!("node-{}", index + 1), dir.path(), &store_url);
            for (_, key, value) in self
                .settings
                .iter()
                .filter(|(node, _, _)| node.is_none_or(|node| node == index))
            {
                spec.set(key, value);
            }
            for (_, program) in self.programs.iter().filter(|(node, _)| *node == index) {
                spec.program(program);
            }
            if self.compiles_alone {
                spec.compiling_alone();
            }
            match nodes.first() {
                None => {
                    let mut first = spec.spawn();
                    first.ready().await;
                    nodes.push(first);
                }
                Some(first) => {
                    if !self.names_seeds_of(index) {
                        spec.set("cluster.seeds", first.peer_address());
                    }
                    rest.push(spec.spawn());
                }
            }
        }
        for mut node in rest {
            node.ready().await;
            nodes.push(node);
        }
        let common = self.settings.into_iter().filter(|(node, _, _)| node.is_none());
        let cluster = TestCluster {
            nodes,
            dir,
            store_url,
            settings: common.map(|(_, key, value)| (key, value)).collect(),
            database,
        };
        cluster.settled().await;
        cluster
    }
}

/// A node of the test cluster whose files are below `dir`, not started and without seeds.
fn cluster_spec(name: &str, dir: &Path, store_url: &str) -> NodeSpec {
    let mut spec = NodeSpec::new(name, dir);
    spec.set("store.url", store_url);
    spec.set("cluster.secret", SECRET).set("cluster.profile", "lan");
    // Without the link the node only takes longer.
    let _ = share_engines(&dir.join(name));
    spec
}

/// Lets a node use the compiled script engines in this user's cache. Compiling one would take each node several seconds.
fn share_engines(data_dir: &Path) -> std::io::Result<()> {
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = cache.or_else(|| Some(std::env::home_dir()?.join(".cache")));
    let engines = cache.ok_or(std::io::ErrorKind::NotFound)?.join("rookery/engines");
    std::fs::create_dir_all(&engines)?;
    std::fs::create_dir_all(data_dir)?;
    std::os::unix::fs::symlink(engines, data_dir.join("engines"))
}

fn sqlite_url(dir: &Path) -> String {
    format!("sqlite://{}", dir.join("shared.db").display())
}

/// An outage of the cluster's database, during which it accepts no writes. On PostgreSQL reads fail too. On SQLite another process holds
/// the write lock, and reads continue.
#[derive(Debug)]
#[must_use = "the outage ends when this is dropped, or is told to"]
pub enum Outage<'a> {
    Sqlite(sqlx::SqliteConnection),
    Postgres(&'a Database),
}

impl Outage<'_> {
    /// Ends the outage, so that the database is available again.
    ///
    /// # Panics
    /// If the database refuses that.
    pub async fn end(self) {
        match self {
            Self::Sqlite(mut connection) => {
                let done = sqlx::raw_sql("rollback").execute(&mut connection).await;
                done.expect("the transaction is ours");
            }
            Self::Postgres(database) => database.open().await,
        }
    }
}

/// A running cluster. Dropping it kills its nodes and removes its files and its database, in this order.
#[derive(Debug)]
pub struct TestCluster {
    nodes: Vec<NodeProcess>,
    dir: TempDir,
    store_url: String,
    /// The configuration keys and values that are set on every node.
    settings: Vec<(String, String)>,
    database: Option<Database>,
}

impl TestCluster {
    /// Starts a cluster of `nodes` nodes with only the configuration that a cluster needs.
    pub async fn start(nodes: usize) -> Self {
        Builder::new(nodes).start().await
    }

    pub fn builder(nodes: usize) -> Builder {
        Builder::new(nodes)
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The database of all nodes, as `store.url` names it.
    pub fn store_url(&self) -> &str {
        &self.store_url
    }

    /// Makes the database unavailable to all nodes, until the returned outage is ended.
    ///
    /// # Panics
    /// If the database cannot be locked or closed.
    pub async fn take_store(&self) -> Outage<'_> {
        if let Some(database) = &self.database {
            database.close().await;
            return Outage::Postgres(database);
        }
        let opened = sqlx::SqliteConnection::connect(&self.store_url).await;
        let mut connection = opened.expect("the file can be opened");
        // Waits for its turn, as the nodes do.
        let taken = sqlx::raw_sql("pragma busy_timeout = 30000; begin immediate")
            .execute(&mut connection)
            .await;
        taken.expect("the file can be had for writing");
        Outage::Sqlite(connection)
    }

    /// Returns a copy of the PostgreSQL database, like a standby that has stopped replicating. The nodes lose their connections for a
    /// moment.
    pub async fn snapshot(&self) -> Database {
        let database = self.closed_database().await;
        let copy = database.copy().await;
        database.open().await;
        for node in &self.nodes {
            super::eventually("its store is back", async || {
                node.ops().metric("rookery_store_up").await == Some(1.0)
            })
            .await;
        }
        copy
    }

    /// Replaces the database with a [snapshot](Self::snapshot). All writes since the snapshot are lost.
    pub async fn fail_over_to(&self, snapshot: Database) {
        self.closed_database().await.replace_by(snapshot).await;
    }

    /// Replaces the database with a complete copy, like a switchover that loses no writes.
    pub async fn switch_over(&self) {
        self.fail_over_to(self.closed_database().await.copy().await).await;
    }

    async fn closed_database(&self) -> &Database {
        let database = self.database.as_ref().expect("the cluster is on PostgreSQL");
        database.close().await;
        // A connection that was just being opened has escaped the first time.
        tokio::time::sleep(Duration::from_millis(200)).await;
        database.close().await;
        database
    }

    pub fn node(&self, index: usize) -> &NodeProcess {
        &self.nodes[index]
    }

    pub fn node_mut(&mut self, index: usize) -> &mut NodeProcess {
        &mut self.nodes[index]
    }

    pub fn nodes(&self) -> &[NodeProcess] {
        &self.nodes
    }

    pub fn ops(&self, index: usize) -> Ops {
        self.nodes[index].ops()
    }

    /// The index of the node with this name.
    pub fn index_of(&self, name: &str) -> usize {
        let index = self.nodes.iter().position(|node| node.name() == name);
        index.unwrap_or_else(|| panic!("no node is called {name}"))
    }

    /// Publishes an example module through the first node.
    pub async fn publish(&self, name: &str) -> String {
        self.ops(0).publish(bundled(name)).await
    }

    /// Returns the spec of a new node for this cluster, without starting it. It has the same secret, database and settings as the others,
    /// and the first node as its seed.
    pub fn newcomer(&self, name: &str) -> NodeSpec {
        let mut spec = cluster_spec(name, self.dir.path(), &self.store_url);
        for (key, value) in &self.settings {
            spec.set(key, value);
        }
        spec.set("cluster.seeds", self.nodes[0].peer_address());
        spec
    }

    /// Starts one more node, and waits until all see each other ready.
    pub async fn add(&mut self, name: &str) {
        let mut node = self.newcomer(name).spawn();
        node.ready().await;
        self.nodes.push(node);
        self.settled().await;
    }

    /// Appends a node that the test started itself to this cluster's nodes.
    pub fn adopt(&mut self, node: NodeProcess) {
        self.nodes.push(node);
    }

    /// Starts a node again under its name and on its addresses, and waits until it is ready.
    pub async fn restart(&mut self, index: usize) {
        let mut node = self.nodes[index].restart();
        node.ready().await;
        self.nodes[index] = node;
    }

    /// Restarts a node behind a proxy to its PostgreSQL that delays each direction by `delay`.
    pub async fn restart_behind_proxy(&mut self, index: usize, delay: Duration) -> Proxy {
        let bytes_per_s = None;
        let proxy = Proxy::to(self.store_url(), Speed { delay, bytes_per_s }).await;
        self.node_mut(index).next_life().set("store.url", proxy.url());
        self.restart(index).await;
        self.settled().await;
        proxy
    }

    /// Waits until every node sees all others ready.
    ///
    /// # Panics
    /// If that does not happen in time. The message shows what the node sees.
    pub async fn settled(&self) {
        let mut names: Vec<&str> = self.nodes.iter().map(NodeProcess::name).collect();
        names.sort_unstable();
        for node in &self.nodes {
            let (ops, since) = (node.ops(), Instant::now());
            while ops.members("ready").await != names {
                let sees = ops.get("/v1/cluster").await.1;
                assert!(
                    since.elapsed() < PATIENCE,
                    "{} does not see {names:?} ready, but {sees:#}",
                    node.name()
                );
                tokio::time::sleep(LOOK_EVERY).await;
            }
        }
    }
}
