//! One node as a child process: its configuration, its start, its signals, its log and its end.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rookery_mesh_tests::{Lines, Running, free_ports};

use super::{Account, Client, Encoding, Ops, PATIENCE, rookery_binary, until_within};

/// How many log lines of each node are printed when a test fails.
const PRINTED_LINES: usize = 200;

const LISTENERS: [&str; 3] = ["listen.client", "listen.peer", "listen.ops"];

/// A listen address that makes the OS pick a free port, which differs on each start of a node.
const ANY_PORT: &str = "127.0.0.1:0";

/// A test node's configuration, which is passed in environment variables. The node does not inherit `ROOKERY_*` settings from the test's
/// own environment.
#[derive(Debug, Clone)]
pub struct NodeSpec {
    name: String,
    /// The binary to run. `None` means the binary under test.
    program: Option<PathBuf>,
    arguments: Vec<String>,
    environment: BTreeMap<String, String>,
    working_dir: PathBuf,
    compiles_alone: bool,
}

impl NodeSpec {
    /// Configures a standalone node on free loopback ports, with its own data folder below `dir`.
    pub fn new(name: &str, dir: &Path) -> Self {
        let mut spec = Self::bare(name, dir);
        spec.set("node.name", name)
            .set("node.data_dir", dir.join(name).display());
        for listener in LISTENERS {
            spec.set(listener, ANY_PORT);
        }
        spec
    }

    /// A node with no configuration at all, in this working directory. `name` is only what its log is printed under.
    pub fn bare(name: &str, dir: &Path) -> Self {
        Self {
            name: name.into(),
            program: None,
            arguments: Vec::new(),
            environment: BTreeMap::new(),
            working_dir: dir.into(),
            compiles_alone: false,
        }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sets a configuration key, such as `limits.inputs`.
    pub fn set(&mut self, key: &str, value: impl std::fmt::Display) -> &mut Self {
        self.variable(&variable_of(key), value)
    }

    /// Sets an environment variable by its literal name.
    pub fn variable(&mut self, name: &str, value: impl std::fmt::Display) -> &mut Self {
        self.environment.insert(name.into(), value.to_string());
        self
    }

    /// Runs another `rookery` than the one under test, such as a released one.
    pub fn program(&mut self, program: &Path) -> &mut Self {
        self.program = Some(program.into());
        self
    }

    /// Adds an argument to `rookery node`.
    pub fn argument(&mut self, argument: impl std::fmt::Display) -> &mut Self {
        self.arguments.push(argument.to_string());
        self
    }

    /// Keeps the node from using modules that other nodes have compiled. For tests of what happens during compilation.
    pub fn compiling_alone(&mut self) -> &mut Self {
        self.compiles_alone = true;
        self
    }

    /// Links the node's cache of compiled modules to that of the whole run, if `scripts/test` has made one. A node that has to create its
    /// data directory, or has a cache, is left alone.
    fn share_modules(&self) {
        if let Some(shared) = std::env::var_os("ROOKERY_TEST_COMPILED")
            && let Some(data_dir) = self.environment.get(&variable_of("node.data_dir"))
            && self.program.is_none()
            && !self.compiles_alone
        {
            let _ = std::os::unix::fs::symlink(shared, self.working_dir.join(data_dir).join("modules"));
        }
    }

    /// A command of the program, such as `doctor`, with this node's flags, variables and working directory.
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(self.program.as_deref().unwrap_or_else(|| rookery_binary()));
        command.args(words).args(&self.arguments).current_dir(&self.working_dir);
        for (key, _) in std::env::vars_os() {
            if key
                .to_str()
                .is_some_and(|key| key.starts_with("ROOKERY_") && key != "ROOKERY_PLATFORM")
            {
                command.env_remove(key);
            }
        }
        command.envs(&self.environment).stdin(Stdio::null());
        command
    }

    /// Starts the process and waits for nothing.
    pub fn spawn(&self) -> NodeProcess {
        self.share_modules();
        let mut spec = self.clone();
        for listener in LISTENERS {
            let address = spec.environment.get_mut(&variable_of(listener));
            if let Some(address) = address.filter(|address| *address == ANY_PORT) {
                *address = format!("127.0.0.1:{}", free_ports(1)[0]);
            }
        }
        let levels = "info,module=debug,rookery=debug,rookery_gossip=debug,chitchat=warn";
        let mut command = spec.command(&["node", "--log-level", levels]);
        let (said, logged) = (Lines::default(), Lines::default());
        command.stdout(said.stream()).stderr(logged.stream());
        let child = command
            .spawn()
            .unwrap_or_else(|error| panic!("{} does not start: {error}", self.name));
        NodeProcess {
            spec,
            running: Running::new(child),
            said,
            logged,
            addresses: None,
        }
    }
}

/// The environment variable of a configuration key.
fn variable_of(key: &str) -> String {
    format!("ROOKERY_{}", key.replace('.', "__").to_uppercase())
}

/// Whether a process has a POSIX lock for writing. Only SQLite takes such locks in a node.
fn writes_to_sqlite(pid: u32) -> bool {
    let locks = std::fs::read_to_string("/proc/locks").unwrap_or_default();
    let pid = pid.to_string();
    let wanted = ["POSIX", "ADVISORY", "WRITE", pid.as_str()];
    locks
        .lines()
        .any(|line| line.split_whitespace().skip(1).take(wanted.len()).eq(wanted))
}

/// A node's listen addresses, parsed from the line that it prints when it is ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Addresses {
    client: SocketAddr,
    peer: SocketAddr,
    ops: SocketAddr,
}

impl Addresses {
    fn of_ready_line(line: &str) -> Option<Self> {
        let fields = line.strip_prefix("rookery ready ")?;
        let field = |name: &str| {
            let mut words = fields.split(' ');
            words.find_map(|word| word.strip_prefix(name)?.strip_prefix('=')?.parse().ok())
        };
        Some(Self {
            client: field("client")?,
            peer: field("peer")?,
            ops: field("ops")?,
        })
    }
}

/// A node that was started. Dropping it kills the process; if the test is failing then, its log is printed.
#[derive(Debug)]
pub struct NodeProcess {
    spec: NodeSpec,
    running: Running,
    said: Lines,
    logged: Lines,
    addresses: Option<Addresses>,
}

impl NodeProcess {
    pub fn name(&self) -> &str {
        &self.spec.name
    }

    /// Waits until the node prints that it is ready.
    ///
    /// # Panics
    /// When the process ends instead, or takes longer than `PATIENCE`.
    pub async fn ready(&mut self) -> &mut Self {
        let name = self.spec.name.clone();
        let what = format!("{name} is ready");
        let addresses = until_within(PATIENCE, &what, async || {
            let ready = self.said.find_map(Addresses::of_ready_line);
            if ready.is_none()
                && let Some(status) = self.try_exited()
            {
                panic!("{name} ended with {status} instead of becoming ready");
            }
            ready
        })
        .await;
        self.addresses = Some(addresses);
        self
    }

    pub fn is_ready(&self) -> bool {
        self.said.find_map(Addresses::of_ready_line).is_some()
    }

    /// Waits for the process to exit by itself. Panics if that takes longer than `within`.
    pub async fn exited(&mut self, within: Duration) -> ExitStatus {
        let what = format!("{} ended", self.spec.name);
        until_within(within, &what, async || self.try_exited()).await
    }

    /// The process's status, if it has ended.
    pub fn try_exited(&mut self) -> Option<ExitStatus> {
        self.running.try_exited()
    }

    pub fn client_address(&self) -> SocketAddr {
        self.listening().client
    }

    pub fn peer_address(&self) -> SocketAddr {
        self.listening().peer
    }

    pub fn ops_address(&self) -> SocketAddr {
        self.listening().ops
    }

    pub fn ops(&self) -> Ops {
        Ops::new(self.ops_address())
    }

    /// A new guest with an open session on this node.
    pub async fn guest(&self, encoding: Encoding) -> Client {
        let account = Account::guest(self.client_address()).await;
        Client::open(self.client_address(), encoding, &account).await
    }

    /// Returns everything that the node has printed to standard output.
    pub fn said(&self) -> String {
        self.said.text()
    }

    /// Returns everything that the node has logged so far.
    pub fn log(&self) -> String {
        self.logged.text()
    }

    /// The lines of the log that contain a text.
    pub fn log_lines(&self, needle: &str) -> Vec<String> {
        self.log()
            .lines()
            .filter(|line| line.contains(needle))
            .map(str::to_owned)
            .collect()
    }

    pub fn pid(&self) -> u32 {
        self.running.pid()
    }

    /// `kill -9`: the process is gone when this returns.
    pub fn kill(&mut self) {
        self.running.kill();
    }

    /// Freezes the process with SIGSTOP; its sockets stay open. It is never left frozen during a write to SQLite, which would block all
    /// other nodes' writes.
    pub fn stop(&mut self) {
        let since = Instant::now();
        self.running.stop();
        while writes_to_sqlite(self.pid()) {
            assert!(since.elapsed() < PATIENCE, "{} never ends its write", self.spec.name);
            self.running.cont();
            std::thread::sleep(Duration::from_millis(5));
            self.running.stop();
        }
    }

    /// SIGCONT, after [`NodeProcess::stop`].
    pub fn cont(&mut self) {
        self.running.cont();
    }

    /// SIGTERM: an orderly end.
    pub fn terminate(&mut self) {
        self.running.terminate();
    }

    /// Returns the configuration to use for this node's next start. Changing it does not affect the running process.
    pub fn next_life(&mut self) -> &mut NodeSpec {
        &mut self.spec
    }

    /// Starts a new process with the same configuration and addresses. Kills this process first if it is still running.
    pub fn restart(&mut self) -> NodeProcess {
        self.kill();
        self.spec.spawn()
    }

    fn listening(&self) -> &Addresses {
        self.addresses.as_ref().expect("wait for `ready` first")
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            eprintln!(
                "--- {} (pid {}) said: {}",
                self.spec.name,
                self.pid(),
                self.said().trim_end()
            );
            self.logged.print_last(PRINTED_LINES, &self.spec.name);
        }
    }
}
