//! Manages the Node.js processes that run the bots (`wasm-sdk/typescript/load/crowd.ts`). Each is sent a line with its number of bots, and
//! answers with its counters. They end when the `Crowd` is dropped, or when the generator dies.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};

use super::plan::Plan;
use super::requests::Requests;
use super::samples::Histogram;

/// The oldest version of Node.js in which the bots run.
const NODEJS_MIN: u32 = 26;

/// The Node.js options for bot processes. The first gives each bot its own module instances (`wasm-sdk/typescript/load/bot.ts`). The others
/// turn off the garbage collector's helper threads and start it with a larger young generation, because each process has one processor and
/// bots create mostly short-lived objects.
const OPTIONS: [&str; 3] = [
    "--preserve-symlinks",
    "--single-threaded-gc",
    "--min-semi-space-size=16",
];

/// How long to wait for a bot process to report its counters. Even an overloaded one answers within seconds.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
const LEAVE_WITHIN: Duration = Duration::from_secs(5);
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// The counts of one process of bots since its start; `wasm-sdk/typescript/load/tally.ts`, `seats.ts` and `requests.ts` explain the fields.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Tally {
    pub(super) online: u32,
    pub(super) seated: u32,
    pub(super) asking: u32,
    pub(super) queued: u32,
    pub(super) arriving: u32,
    pub(super) overdue: u32,
    pub(super) match_size: u32,
    pub(super) modules: Vec<String>,
    pub(super) is_unsynced: bool,
    pub(super) requests: Requests,
    pub(super) awaited: u64,
    pub(super) unanswered: BTreeMap<String, u64>,
    pub(super) throttled: u64,
    pub(super) closed: u64,
    pub(super) answers: Histogram,
    pub(super) lag: Histogram,
    pub(super) bytes_in: f64,
    pub(super) bytes_out: f64,
    pub(super) cpu_s: f64,
    pub(super) busy_s: f64,
    pub(super) failures: Errors,
    pub(super) refusals: Errors,
    pub(super) shortages: Errors,
    pub(super) fault: Option<String>,
}

/// Errors by their codes.
pub(super) type Errors = BTreeMap<String, Counted>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Counted {
    pub(super) count: u64,
    /// The message of the latest error with this code.
    pub(super) message: String,
}

pub(super) struct Crowd<'p> {
    plan: &'p Plan,
    processes: Vec<(Child, Receiver<String>)>,
}

impl Tally {
    /// Copies the outcomes of requests from a later tally into this one. Traffic and processor time are left unchanged.
    pub(super) fn take_answers(&mut self, later: Self) {
        self.requests = later.requests;
        self.unanswered = later.unanswered;
        self.answers = later.answers;
        self.failures = later.failures;
        self.refusals = later.refusals;
    }
}

impl<'p> Crowd<'p> {
    pub(super) fn start(plan: &'p Plan) -> anyhow::Result<Self> {
        check_version(plan)?;
        let mut crowd = Self {
            plan,
            processes: Vec::new(),
        };
        for index in 0..plan.processes as usize {
            // Each process begins with another node, so that few bots are spread evenly too.
            let urls = plan.urls.iter().cycle().skip(index).take(plan.urls.len());
            let mut command = Command::new(&plan.nodejs);
            let bounds_ms = [plan.bounds.slow, plan.bounds.wait].map(|time| (1e3 * time.as_secs_f64()).to_string());
            command.args(OPTIONS).arg(&plan.main).args(bounds_ms).args(urls);
            // Ctrl-C reaches only the generator, which lets the bots leave their seats.
            rookery_platform::process::shield_from_ctrl_c(&mut command);
            command.env_remove("ROOKERY_OPS_TOKEN");
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
            let mut lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
            let (sender, answers) = sync_channel(1);
            std::thread::spawn(move || lines.try_for_each(|line| sender.send(line.ok()?).ok()));
            crowd.processes.push((child, answers));
        }
        Ok(crowd)
    }

    /// Sets the total number of bots, and returns each process's counters. Fails if a bot has reported a fault.
    pub(super) fn order(&mut self, bots: u32) -> anyhow::Result<Vec<Tally>> {
        self.tell(bots, "playing")
    }

    /// Ends a measurement, and returns each process's counters. Until the next `order`, only requests sent before the end are counted.
    pub(super) fn close(&mut self, bots: u32) -> anyhow::Result<Vec<Tally>> {
        self.tell(bots, "closing")
    }

    fn tell(&mut self, bots: u32, phase: &str) -> anyhow::Result<Vec<Tally>> {
        let count = self.processes.len() as u32;
        for ((child, _), index) in self.processes.iter_mut().zip(0..) {
            let share = bots / count + u32::from(index < bots % count);
            let input = child.stdin.as_mut().expect("it is piped");
            // A process that has ended is noticed below.
            let _ = input.write_all(format!("{share} {phase}\n").as_bytes());
        }
        let until = Instant::now() + ANSWER_WITHIN;
        let answer = |(child, answers): &mut (Child, Receiver<String>)| loop {
            ensure!(!self.plan.interrupted.load(Ordering::Relaxed), "interrupted");
            match answers.recv_timeout(CHECK_EVERY) {
                Ok(line) => {
                    let tally: Tally =
                        serde_json::from_str(&line).context("a bot has written to the standard output")?;
                    return match &tally.fault {
                        Some(fault) => bail!("{}", printable(fault)),
                        None => Ok(tally),
                    };
                }
                Err(RecvTimeoutError::Timeout) if Instant::now() < until => {}
                Err(RecvTimeoutError::Timeout) => {
                    bail!(
                        "a process of the generator has not answered for {ANSWER_WITHIN:?}: does the bot loop without end?"
                    )
                }
                Err(RecvTimeoutError::Disconnected) => {
                    bail!("a process of the generator has ended ({})", child.wait()?)
                }
            }
        };
        self.processes.iter_mut().map(answer).collect()
    }
}

impl Drop for Crowd<'_> {
    fn drop(&mut self) {
        for (child, _) in &mut self.processes {
            child.stdin = None;
        }
        let until = Instant::now() + LEAVE_WITHIN;
        for (child, _) in &mut self.processes {
            while matches!(child.try_wait(), Ok(None)) && Instant::now() < until {
                std::thread::sleep(CHECK_EVERY);
            }
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

fn check_version(plan: &Plan) -> anyhow::Result<()> {
    let needed = format!("the bots run in Node.js {NODEJS_MIN} or newer");
    let (program, remedy) = (plan.nodejs.display(), "install it, or name it with --nodejs");
    let said = match Command::new(&plan.nodejs).arg("--version").output() {
        Ok(output) => String::from_utf8_lossy(&output.stdout).trim().to_owned(),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            bail!("{needed}, and there is no program {program}: {remedy}")
        }
        Err(error) => bail!("{needed}, and {program} cannot be started ({error}): {remedy}"),
    };
    let major = said.strip_prefix('v').and_then(|rest| rest.split('.').next());
    let major = major.and_then(|major| major.parse::<u32>().ok());
    ensure!(
        major.is_some_and(|major| major >= NODEJS_MIN),
        "{needed}, and {program} has the version {said:?}: {remedy}"
    );
    Ok(())
}

/// Replaces the control characters, except newlines, in text from a bot or a module, so that it is safe to print to a terminal.
pub(super) fn printable(text: &str) -> String {
    text.replace(|letter: char| letter.is_control() && letter != '\n', " ")
}
