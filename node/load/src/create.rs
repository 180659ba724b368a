//! The `load create` scenario: parallel workers each create, join and leave matches in a loop. Leaving one match and creating the next are
//! sent together. The measured latency is the time from requesting a match to being seated in it.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

use super::options::{Clock, Common};
use super::report::{Latency, Report};
use super::socket::Outgoing;
use super::swarm::{MessageHandler, Swarm};
use super::wire::{Request, Wire};
use super::{process, rooms};

/// How long the last responses may take when the run ends.
const LAST_ANSWERS_WITHIN: Duration = Duration::from_secs(5);

/// Options of `load create`.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  rookery load create --workers 64 --server-pid 4711\n\n\
    The node under test needs room: limits.control above a worker's rate, limits.created_per_player above what it creates in \
    matches.empty_after.")]
pub struct Create {
    #[command(flatten)]
    pub common: Common,

    #[command(flatten)]
    pub clock: Clock,

    /// Players that create and join matches, each on a connection of its own.
    #[arg(long, default_value = "64")]
    pub workers: usize,

    /// The module of the matches.
    #[arg(long, default_value = "echo")]
    pub module: String,
}

impl Create {
    pub(super) fn run(&self) -> anyhow::Result<Report> {
        let wire = self.common.wire_or_refuse()?;
        let (warmup, measure) = (self.clock.warmup()?, self.clock.measure()?);
        let mut swarm = Swarm::new(self.workers)?;
        rooms::open(&mut swarm, wire, &self.common.targets()?, self.workers)?;
        let mut workers = Workers::new(wire, &self.module, self.workers);
        for index in 0..self.workers {
            workers.create(index, swarm.socket_mut(index).out());
            swarm.flush(index);
        }
        workers.work_until(&mut swarm, Instant::now() + warmup)?;
        workers.measuring = true;
        let (begun, seated_before) = (Instant::now(), workers.seated);
        let (cpu_before, own_before) = (process::cpu(&self.common.server_pid)?, process::own_cpu());
        workers.work_until(&mut swarm, begun + measure)?;
        let seconds = begun.elapsed().as_secs_f64();
        let count = (workers.seated - seated_before) as f64;
        let cpu = process::cpu(&self.common.server_pid)? - cpu_before;
        let own = process::own_cpu() - own_before;
        workers.stopping = true;
        let deadline = Instant::now() + LAST_ANSWERS_WITHIN;
        while workers.finished < self.workers && Instant::now() < deadline {
            swarm.turn(Duration::from_millis(20), &mut workers)?;
        }

        let mut report = Report::new("create");
        report.count("workers", self.workers as u64);
        report.figure("seconds", seconds);
        report.figure("created_and_joined_per_s", count / seconds);
        if !self.common.server_pid.is_empty() {
            report.figure("server_cpu_percent", cpu.as_secs_f64() / seconds * 100.0);
            report.figure("server_cpu_ms_each", cpu.as_secs_f64() * 1e3 / count.max(1.0));
            report.count("server_rss_kib", process::rss_kib(&self.common.server_pid)?);
        }
        report.figure("client_cpu_percent", own.as_secs_f64() / seconds * 100.0);
        report.latency(&workers.latency);
        report.count("seated", workers.seated);
        report.must_be_zero("doubled", workers.doubled);
        report.must_be_zero("unanswered", (self.workers - workers.finished) as u64);
        let (failed, why) = swarm.failures();
        report.must_be_zero("connections_failed", failed);
        why.into_iter().for_each(|why| report.complain(why.to_owned()));
        if count == 0.0 {
            report.complain("no match was created and joined".to_owned());
        }
        Ok(report)
    }
}

// The request ids of a worker.
const CREATE_ID: u64 = 1;
const JOIN_ID: u64 = 2;
const LEAVE_ID: u64 = 3;

/// The state of one worker.
#[derive(Debug, Clone)]
struct Worker {
    asked_at: Instant,
    target: String,
    /// The number of `match.leave` requests without a response. A slow one may be overtaken by the next round.
    leaving: u32,
    /// Whether the worker has stopped because the run is over.
    stopped: bool,
}

/// All workers.
struct Workers {
    wire: Wire,
    create: Vec<u8>,
    workers: Vec<Worker>,
    created: HashSet<String>,
    latency: Latency,
    /// Whether the warm-up is over. It stays set while the workers stop, since their last joins may be the slowest.
    measuring: bool,
    stopping: bool,
    seated: u64,
    doubled: u64,
    /// How many workers have stopped and received all their responses.
    finished: usize,
}

impl Workers {
    fn new(wire: Wire, module: &str, workers: usize) -> Self {
        let create = Request {
            kind: "match.create",
            id: CREATE_ID,
            module: Some(module),
            ..Request::default()
        };
        let idle = Worker {
            asked_at: Instant::now(),
            target: String::new(),
            leaving: 0,
            stopped: false,
        };
        Self {
            wire,
            create: wire.request(&create),
            workers: vec![idle; workers],
            created: HashSet::new(),
            latency: Latency::new(),
            measuring: false,
            stopping: false,
            seated: 0,
            doubled: 0,
            finished: 0,
        }
    }

    fn work_until(&mut self, swarm: &mut Swarm, end: Instant) -> anyhow::Result<()> {
        while let Some(left) = end
            .checked_duration_since(Instant::now())
            .filter(|left| !left.is_zero())
        {
            swarm.turn(left, self)?;
            // The run fails if a worker fails, because otherwise it would only lower the rate.
            if let (1.., Some(why)) = swarm.failures() {
                bail!("{why}");
            }
        }
        Ok(())
    }

    fn create(&mut self, index: usize, out: &mut Outgoing) {
        self.workers[index].asked_at = Instant::now();
        out.push(self.wire.opcode(), &self.create);
    }

    fn ask(&self, index: usize, kind: &str, id: u64, out: &mut Outgoing) {
        let target = Some(self.workers[index].target.as_str());
        out.push(
            self.wire.opcode(),
            &self.wire.request(&Request {
                kind,
                id,
                target,
                ..Request::default()
            }),
        );
    }
}

impl MessageHandler for Workers {
    fn message(&mut self, index: usize, out: &mut Outgoing, payload: &[u8]) -> anyhow::Result<()> {
        let message = self.wire.read(payload)?;
        match (message.kind, message.id) {
            ("match.created", Some(CREATE_ID)) => {
                let target = message.target.context("match.created names no match")?;
                self.workers[index].target = target.to_owned();
                if !self.created.insert(target.to_owned()) {
                    self.doubled += 1;
                }
                self.ask(index, "match.join", JOIN_ID, out);
            }
            ("match.joined", Some(JOIN_ID)) => {
                self.seated += 1;
                if message.target != Some(self.workers[index].target.as_str()) {
                    bail!("joined another match than it asked for");
                }
                if self.measuring {
                    self.latency
                        .record_ns(self.workers[index].asked_at.elapsed().as_nanos() as u64);
                }
                self.ask(index, "match.leave", LEAVE_ID, out);
                self.workers[index].leaving += 1;
                if self.stopping {
                    self.workers[index].stopped = true;
                } else {
                    self.create(index, out);
                }
            }
            ("match.left", Some(LEAVE_ID)) => {
                let worker = &mut self.workers[index];
                worker.leaving = worker.leaving.checked_sub(1).context("match.left without a leave")?;
                self.finished += usize::from(worker.stopped && worker.leaving == 0);
            }
            ("match.players", None) => {}
            (_, _) => bail!("{}", message.describe()),
        }
        Ok(())
    }
}
