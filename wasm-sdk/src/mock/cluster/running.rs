//! The runs of a function on the mock, each from its call to its `return` or `refuse`. The commit and the keys are the cluster's.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use serde_json::{Value, json};

use super::answering::{Outcome, Services, outcome};
use super::database::Seen;
use super::wire::{Asked, Op};
use crate::backend::executor::Running;
use crate::backend::{Backend, Failed};
use crate::context::{Context, Level};
use crate::manifest::Manifest;
use crate::mock::budget::{self, Meter, fail};
use crate::mock::recorder::Recorder;

/// A node's limits on the requests of one run, and on a function's answer.
const REQUESTS_MAX: u32 = 1_000;
const ANSWER_BYTES_MAX: usize = 256 << 10;

/// Why a call has no answer. Nothing was committed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// No function has this name, or this caller may not call it: `function.not_found`.
    #[error("there is no such function")]
    NotFound,
    /// The function refused, or a condition of its commit does not hold: `function.refused`.
    #[error("the function refused: {0}")]
    Refused(String),
    /// The function panicked, returned [`Error::Failed`](crate::backend::Error::Failed) or made a malformed commit: `function.failed`.
    #[error("the function failed: {0}")]
    Failed(String),
}

impl CallError {
    /// A condition that does not hold is an answer to the caller. A malformed commit is the author's fault.
    pub(super) fn of_commit(failed: Failed) -> Self {
        match failed.code.as_str() {
            "invalid" | "not_found" => Self::Failed(format!("its commit was refused, {failed}")),
            _ => Self::Refused(failed.message),
        }
    }
}

/// The end of a run that has not failed.
#[derive(Default)]
pub(super) struct Returned {
    /// `{"data": ..}` or `{"refused": ..}`.
    pub(super) answer: Value,
    pub(super) once: Option<String>,
    pub(super) ops: Vec<Op>,
    pub(super) seen: Vec<Seen>,
}

/// The runs of one call. They draw the same random numbers, and share the answers to their requests to the outside.
pub(super) struct Runs<'a> {
    backend: &'a Backend,
    services: &'a Services,
    call: String,
    seed: u64,
    /// By the request, and how often its run had made it before.
    outside: BTreeMap<(String, u32), Outcome>,
    /// The lines of the last run.
    pub(super) log: Vec<(Level, String)>,
}

impl<'a> Runs<'a> {
    pub(super) fn new(backend: &'a Backend, services: &'a Services, call: &Value) -> Self {
        Self {
            backend,
            services,
            call: call.to_string(),
            seed: services.database().serial(),
            outside: BTreeMap::new(),
            log: Vec::new(),
        }
    }

    pub(super) fn run(&mut self) -> Result<Returned, CallError> {
        let mut host = Recorder::new(Manifest::json("function"), self.seed);
        host.unix_start_ms = self.services.database().now_ms;
        let context = Context {
            host,
            input_number: 0,
            scan_cursor: None,
            is_sync_due: false,
        };
        let lines = Rc::new(RefCell::new(Vec::new()));
        let written = lines.clone();
        let write = move |level, line: &str| written.borrow_mut().push((level, line.to_owned()));
        let ended = catch_unwind(AssertUnwindSafe(|| {
            self.serve(self.backend.begin(&self.call, context, Box::new(write)))
        }));
        self.log = lines.take();
        ended.map_err(|panic| CallError::Failed(budget::words(&*panic)))
    }

    /// Answers requests until the last one. Every failure is a panic.
    fn serve(&mut self, mut running: Running) -> Returned {
        let (mut seen, mut made) = (Vec::new(), BTreeMap::<String, u32>::new());
        loop {
            let (requests, meter, mut has_acted) = (running.poll(), Meter::default(), false);
            requests.iter().for_each(|(_, json)| meter.charge(json.len()));
            if requests.len() > budget::REQUESTS_MAX {
                fail("host_calls", format_args!("too many requests at once"));
            }
            for (request, json) in requests {
                let answer = match Asked::read(&json).unwrap_or_else(|failed| panic!("{failed}")) {
                    Asked::Return { .. } | Asked::Refuse { .. } if has_acted => {
                        panic!("it returned before a request to an endpoint or for a match was answered: await it")
                    }
                    Asked::Return { data, .. } if data.to_string().len() > ANSWER_BYTES_MAX => fail(
                        "bytes",
                        format_args!("its answer has more than {ANSWER_BYTES_MAX} bytes"),
                    ),
                    Asked::Return { data, once, ops } => {
                        let answer = json!({ "data": data });
                        return Returned {
                            answer,
                            once,
                            ops,
                            seen,
                        };
                    }
                    Asked::Refuse { reason } => {
                        let answer = json!({ "refused": reason });
                        return Returned {
                            answer,
                            ..Returned::default()
                        };
                    }
                    _ if request >= REQUESTS_MAX => fail(
                        "host_calls",
                        format_args!("more than {REQUESTS_MAX} requests in one call"),
                    ),
                    asked @ (Asked::Http(_) | Asked::CreateMatch(_)) => {
                        has_acted = true;
                        let count = *made.entry(json.clone()).and_modify(|count| *count += 1).or_default();
                        let act = || outcome(self.services.answer(asked, "", &mut seen));
                        self.outside.entry((json, count)).or_insert_with(act).clone()
                    }
                    asked => outcome(self.services.answer(asked, "", &mut seen)),
                };
                running.answer(request, answer);
            }
        }
    }
}
