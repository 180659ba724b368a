//! Runs a backend function in the mock, from its call to its `return` or `refuse`. The cluster handles the commit and the idempotency keys.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use rookery_rules::commit::Seen;
use rookery_rules::read_only;
use rookery_rules::requests::Way;
use serde_json::Value;

use super::answering::{Outcome, Services, outcome_of};
use crate::backend::Backend;
use crate::backend::executor::Running;
use crate::context::{Context, Level};
use crate::manifest::Manifest;
use crate::mock::budget::{self, Meter, fail};
use crate::mock::recorder::Recorder;

/// A node's limit on the requests of one run.
const REQUESTS_MAX: u32 = 1_000;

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

/// The result of a function's run: the JSON of its final request, and its read set.
type Returned = (String, Vec<Seen>);

/// The state shared by all runs of one function call, which reruns after a conflict. The runs draw the same random numbers, and share the
/// answers to requests with side effects.
pub(super) struct Runs<'a> {
    backend: &'a Backend,
    services: &'a Services,
    call: String,
    is_read_only: bool,
    seed: u64,
    /// The cached answers to requests with side effects, keyed by the request's JSON and how many times the run had made it before.
    outside: BTreeMap<(String, u32), Outcome>,
    /// The log lines of the function's last run.
    pub(super) log: Vec<(Level, String)>,
}

impl<'a> Runs<'a> {
    pub(super) fn new(backend: &'a Backend, services: &'a Services, call: &Value) -> Self {
        Self {
            backend,
            services,
            call: call.to_string(),
            is_read_only: call["caller"] == "read",
            seed: services.memory().serial(),
            outside: BTreeMap::new(),
            log: Vec::new(),
        }
    }

    pub(super) fn run(&mut self) -> Result<Returned, CallError> {
        let mut host = Recorder::new(Manifest::json("function"), self.seed);
        host.unix_start_ms = self.services.memory().queue.now_ms();
        let context = Context {
            host,
            input_number: 0,
            scan_cursor: None,
            refusal_reason: None,
            sender_module: None,
            is_sync_due: false,
            held: None,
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

    /// Runs the function, answering its requests until it returns or refuses. Any failure causes a panic.
    fn serve(&mut self, mut running: Running) -> Returned {
        let (mut seen, mut made) = (Vec::new(), BTreeMap::<String, u32>::new());
        loop {
            let (requests, meter, mut has_acted) = (running.poll(), Meter::default(), false);
            requests.iter().for_each(|(_, json)| meter.charge(json.len()));
            if requests.len() > budget::REQUESTS_MAX {
                fail("host_calls", format_args!("too many requests at once"));
            }
            for (request, json) in requests {
                let answer = match Way::of(&json) {
                    Way::Over if has_acted => {
                        panic!(
                            "it returned before a request to an endpoint or for a match or a reset code was answered: await it"
                        )
                    }
                    Way::Over => return (json, seen),
                    _ if request >= REQUESTS_MAX => fail(
                        "host_calls",
                        format_args!("more than {REQUESTS_MAX} requests in one call"),
                    ),
                    Way::Outside => {
                        has_acted = true;
                        let count = *made.entry(json.clone()).and_modify(|count| *count += 1).or_default();
                        let act = || match self.is_read_only {
                            true => outcome_of(Err(read_only::rejection(&json))),
                            false => self.services.answer(&json, "", &mut seen),
                        };
                        self.outside.entry((json.clone(), count)).or_insert_with(act).clone()
                    }
                    Way::Read | Way::Commit => self.services.answer(&json, "", &mut seen),
                };
                running.answer(request, answer);
            }
        }
    }
}
