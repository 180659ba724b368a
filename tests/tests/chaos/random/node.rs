//! Supervises one node of a chaos run across restarts. Puts the node into the state that the faults demand, and restarts it when it exits.

use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use rookery_tests::harness::{NodeProcess, NodeSpec, Ops, free_ports};

use super::plan::{Return, name};
use super::record::{End, Life, Ms, now_ms};

/// The pause before a process that ended by itself is started again.
const RESTART_AFTER_MS: Ms = 500;

/// A node's listen addresses, which stay the same across restarts.
#[derive(Debug, Clone)]
pub(super) struct Place {
    pub(super) client: SocketAddr,
    pub(super) ops: Ops,
}

pub(super) struct Node {
    index: usize,
    spec: NodeSpec,
    pub(super) place: Place,
    data_dir: PathBuf,
    log: std::fs::File,
    process: Option<NodeProcess>,
    is_stopped: bool,
    next: Return,
    pub(super) lives: Vec<Life>,
}

impl Node {
    /// A node that is not started yet, with its data below `dir` and its log below `logs`.
    pub(super) fn new(index: usize, mut spec: NodeSpec, dir: &Path, logs: &Path) -> Self {
        let ports = free_ports(2);
        let [client, ops] = [0, 1].map(|port| SocketAddr::from(([127, 0, 0, 1], ports[port])));
        spec.set("listen.client", client).set("listen.ops", ops);
        let ops = Ops::new(ops);
        Self {
            index,
            spec,
            place: Place { client, ops },
            data_dir: dir.join(name(index)),
            log: std::fs::File::create(logs.join(name(index) + ".log")).expect("there is room for logs"),
            process: None,
            is_stopped: false,
            next: Return::Warm,
            lives: Vec::new(),
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn is_ready(&self) -> bool {
        self.is_running() && self.lives.last().is_some_and(|life| life.ready.is_some())
    }

    pub(super) fn is_gone(&self) -> bool {
        self.next == Return::Never
    }

    pub(super) fn kill(&mut self, back: Return) {
        self.returns(back);
        self.end(End::Killed);
    }

    /// Sends SIGTERM, unless the node is still starting or drains already: then that signal would end it at once.
    pub(super) fn drain(&mut self, back: Return) {
        if let (Some(process), Some(life)) = (&mut self.process, self.lives.last_mut())
            && life.ready.is_some()
            && life.drained.is_none()
        {
            life.drained = Some(now_ms());
            process.terminate();
            self.returns(back);
        }
    }

    /// Records what the process has done by itself, such as exiting. Then starts, freezes or resumes it as the faults require.
    pub(super) fn tend(&mut self, is_held_down: bool, is_stopped: bool) {
        self.observe();
        let has_rested = |(at, _): &(Ms, End)| now_ms() > at + RESTART_AFTER_MS;
        let may_start = self
            .lives
            .last()
            .is_none_or(|life| life.end.as_ref().is_some_and(has_rested));
        if may_start && !is_held_down && !self.is_gone() {
            self.start();
        }
        if let Some(process) = &mut self.process
            && std::mem::replace(&mut self.is_stopped, is_stopped) != is_stopped
        {
            if is_stopped { process.stop() } else { process.cont() }
        }
    }

    fn returns(&mut self, back: Return) {
        if !self.is_gone() {
            self.next = back;
        }
    }

    fn start(&mut self) {
        if std::mem::replace(&mut self.next, Return::Warm) == Return::Cold && self.data_dir.exists() {
            std::fs::remove_dir_all(&self.data_dir).expect("the directory is ours");
        }
        self.lives.push(Life {
            node: self.index,
            started: now_ms(),
            ..Life::default()
        });
        self.process = Some(self.spec.spawn());
        self.is_stopped = false;
    }

    fn observe(&mut self) {
        let (Some(process), Some(life)) = (&mut self.process, self.lives.last_mut()) else {
            return;
        };
        if life.ready.is_none() && process.is_ready() {
            life.ready = Some(now_ms());
        }
        match process.try_exited() {
            // A drain beside an outage of the database may lose matches.
            Some(status) if matches!(status.code(), Some(0 | 74)) && life.drained.is_some() => self.end(End::Left),
            Some(status) => self.end(End::Crashed(status.to_string())),
            None => {}
        }
    }

    fn end(&mut self, how: End) {
        if let (Some(mut process), Some(life)) = (self.process.take(), self.lives.last_mut()) {
            life.end = Some((now_ms(), how));
            process.kill();
            let written = writeln!(self.log, "--- life {}\n{}", self.lives.len(), process.log());
            written.expect("there is room for logs");
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.end(End::Killed);
    }
}
