//! A test network of Linux network namespaces. Each node has a namespace with an interface and an address, and all are connected to a
//! switch in another namespace. Nothing is visible from outside, and dropping the network removes everything.
//!
//! `partition` moves the nodes' links to separate switches, `isolate` takes the node's interface down, and `cut_one_way` black-holes the
//! sender's packets. So both ends see what they would see on separate machines. It needs root (CAP_NET_ADMIN and CAP_SYS_ADMIN) and `ip`.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use super::{Network, side_of};

/// The mesh port of every node. They can all use the same one, since each has its own address.
const PORT: u16 = 7_701;

/// The prefix of the names of test namespaces. It is followed by the process id and a number.
const PREFIX: &str = "rookery-test-";

/// Namespaces for the nodes of one cluster. Dropping it deletes them; processes in it should have ended by then.
#[derive(Debug)]
pub struct Namespaces {
    switch: String,
    nodes: Vec<String>,
    broken: Mutex<Broken>,
}

/// The network faults currently in place, which healing must undo.
#[derive(Debug, Default)]
struct Broken {
    holes: BTreeSet<(usize, usize)>,
    down: BTreeSet<usize>,
    /// The nodes that a partition has moved from the first switch to another.
    moved: BTreeSet<usize>,
}

impl Namespaces {
    /// Makes namespaces for that many nodes.
    ///
    /// # Panics
    /// When it cannot be done: mark the test as ignored, with the reason "needs namespaces".
    pub fn start(nodes: usize) -> Self {
        Self::try_start(nodes).unwrap_or_else(|why| panic!("no network namespaces: {why}"))
    }

    fn try_start(count: usize) -> Result<Self, String> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        delete_orphans();
        let stem = format!(
            "{PREFIX}{}-{}",
            std::process::id(),
            NUMBER.fetch_add(1, Ordering::Relaxed)
        );
        let mut made = Self {
            switch: format!("{stem}-switch"),
            nodes: Vec::new(),
            broken: Mutex::default(),
        };
        ip(&["netns", "add", &made.switch])?;
        // There is one switch more than nodes, so that each node may have one of its own.
        for switch in 0..=count {
            made.at_switch(&["link", "add", &format!("switch{switch}"), "type", "bridge"])?;
            made.at_switch(&["link", "set", &format!("switch{switch}"), "up"])?;
        }
        for node in 0..count {
            let name = format!("{stem}-{node}");
            ip(&["netns", "add", &name])?;
            made.nodes.push(name.clone());
            let cable = format!("cable{node}");
            let pair = [
                "link",
                "add",
                &cable,
                "netns",
                &made.switch,
                "type",
                "veth",
                "peer",
                "name",
                "eth0",
                "netns",
                &name,
            ];
            ip(&pair)?;
            made.at_switch(&["link", "set", &cable, "master", "switch0", "up"])?;
            let address = format!("{}/24", made.listen(node).ip());
            ip(&["-n", &name, "address", "add", &address, "dev", "eth0"])?;
            ip(&["-n", &name, "link", "set", "eth0", "up"])?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
        }
        Ok(made)
    }

    fn at_switch(&self, words: &[&str]) -> Result<(), String> {
        ip(&[&["-n", &self.switch], words].concat())
    }

    fn at_node(&self, node: usize, words: &[&str]) {
        let done = ip(&[&["-n", &self.nodes[node]], words].concat());
        done.expect("what could be made can be changed");
    }

    fn plug(&self, node: usize, switch: usize) {
        let done = self.at_switch(&[
            "link",
            "set",
            &format!("cable{node}"),
            "master",
            &format!("switch{switch}"),
        ]);
        done.expect("what could be made can be changed");
    }

    /// Takes a node's interface down with `ip link set eth0 down`, so that its own sends fail.
    pub fn link_down(&self, node: usize) {
        self.broken().down.insert(node);
        self.at_node(node, &["link", "set", "eth0", "down"]);
    }

    /// Brings a node's interface up again, undoing `link_down`.
    pub fn link_up(&self, node: usize) {
        self.broken().down.remove(&node);
        self.at_node(node, &["link", "set", "eth0", "up"]);
    }

    fn broken(&self) -> std::sync::MutexGuard<'_, Broken> {
        self.broken.lock().expect("a failed command fails the test")
    }

    fn hole(&self, to: usize) -> String {
        format!("{}/32", self.listen(to).ip())
    }
}

impl Network for Namespaces {
    fn nodes(&self) -> usize {
        self.nodes.len()
    }

    fn listen(&self, node: usize) -> SocketAddr {
        let host = u8::try_from(node + 1).expect("a network of tests is small");
        SocketAddr::from(([10, 77, 0, host], PORT))
    }

    fn advertised(&self, node: usize) -> SocketAddr {
        self.listen(node)
    }

    fn enter(&self, node: usize) -> Vec<String> {
        ["ip", "netns", "exec", &self.nodes[node]].map(str::to_owned).to_vec()
    }

    fn cut_one_way(&self, from: usize, to: usize) {
        if self.broken().holes.insert((from, to)) {
            self.at_node(from, &["route", "add", "blackhole", &self.hole(to)]);
        }
    }

    fn heal_one_way(&self, from: usize, to: usize) {
        if self.broken().holes.remove(&(from, to)) {
            self.at_node(from, &["route", "del", "blackhole", &self.hole(to)]);
        }
    }

    fn partition(&self, sides: &[&[usize]]) {
        for node in 0..self.nodes.len() {
            let side = side_of(sides, node);
            self.plug(node, side);
            self.broken().moved.insert(node);
        }
    }

    fn isolate(&self, node: usize) {
        self.link_down(node);
    }

    fn heal_all(&self) {
        let Broken { holes, down, moved } = std::mem::take(&mut *self.broken());
        for node in down {
            self.at_node(node, &["link", "set", "eth0", "up"]);
        }
        for (from, to) in holes {
            self.at_node(from, &["route", "del", "blackhole", &self.hole(to)]);
        }
        for node in moved {
            self.plug(node, 0);
        }
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        for name in self.nodes.iter().chain([&self.switch]) {
            if let Err(why) = ip(&["netns", "del", name]) {
                eprintln!("a network namespace stays: {why}");
            }
        }
    }
}

fn ip(words: &[&str]) -> Result<(), String> {
    let output = Command::new("ip").args(words).output();
    let output = output.map_err(|error| format!("ip cannot be run: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(format!(
        "ip {} ended with {}: {}",
        words.join(" "),
        output.status,
        said.trim()
    ))
}

/// Deletes the namespaces that killed test processes have left behind.
fn delete_orphans() {
    let Ok(names) = std::fs::read_dir("/run/netns") else {
        return;
    };
    for name in names.flatten().filter_map(|entry| entry.file_name().into_string().ok()) {
        let process = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
        if process.is_some_and(|process| !std::path::Path::new("/proc").join(process).exists()) {
            let _ = ip(&["netns", "del", &name]);
        }
    }
}
