//! `rookery load game`: runs a game author's bots to find how many players the nodes can serve, or whether they can serve a given number.
//!
//! A *trial* ramps the bots to a number, lets them warm up, and measures ([`trials`]). The nodes' metrics and the bots' own counters give
//! its [`figures`], the [`verdict`] decides whether it passed, and the [`search`] chooses the next number. The bots are the author's
//! TypeScript, so they run in Node.js processes ([`crowd`]).
//!
//! Invariants: a number at which the generator itself was overloaded is never reported as a capacity. A trial passes only if its bots had
//! [`seats`], their [`requests`] were answered in time, and the matches' errors and warnings ([`trouble`]) show that their inputs were
//! applied. What cannot be checked is reported.

mod crowd;
mod figures;
mod machine;
mod plan;
mod ramp;
mod report;
mod requests;
mod samples;
mod search;
mod seats;
mod trials;
mod trouble;
mod verdict;

use std::process::ExitCode;

pub use self::plan::{Goal, Plan, Watched};
use self::report::Report;
use self::search::{Length, Next, Search};
use self::trials::Trials;
pub use self::trouble::TroubleReading;
pub use self::verdict::Bounds;
use crate::BadUrl;

/// The measuring time of a steady run is divided by this to get that of one step of the capacity search.
const STEPS_IN_A_RUN: u32 = 3;

/// Validates the URL to which bots connect. It may have a path.
pub fn client_url(url: &str) -> Result<String, BadUrl> {
    let (scheme, rest) = url.trim().split_once("://").unwrap_or_default();
    let scheme = scheme.to_ascii_lowercase();
    let is_good = ["http", "https", "ws", "wss"].contains(&scheme.as_str()) && !rest.is_empty();
    let checked = is_good.then(|| format!("{scheme}://{rest}"));
    checked.ok_or_else(|| BadUrl { url: url.into() })
}

/// Runs the load test, with progress on stderr, and prints the report. The exit code is 0 if a steady run passes, or a search finds a
/// number of players that does.
pub fn run(plan: &Plan) -> anyhow::Result<ExitCode> {
    let mut trials = Trials::start(plan)?;
    let report = match plan.goal {
        Goal::Steady { players } => {
            trials.play(players, plan.measure, "steady")?;
            Report::steady(plan, trials.finish())
        }
        Goal::Search { first, most } => {
            let mut search = Search::new(first, most);
            let found = loop {
                let (players, length) = match search.next() {
                    Next::Try { players, length } => (players, length),
                    Next::Done(found) => break found,
                };
                let trial = match length {
                    Length::Step => trials.play(players, plan.measure / STEPS_IN_A_RUN, "step")?,
                    Length::LongStep => trials.play(players, plan.measure, "step")?,
                    Length::Confirmation => trials.play(players, plan.measure, "confirm")?,
                };
                search.hear(trial.outcome());
            };
            Report::searched(plan, found, trials.finish())
        }
    };
    if plan.is_json {
        println!("{}", serde_json::to_string(&report)?);
    } else {
        print!("{report}");
    }
    Ok(if report.holds() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
