//! `rookery load game`: has an author's bots play, and finds how many players the nodes carry, or whether they carry a given number.
//!
//! A *trial* brings the bots to a number, lets them warm up, and measures ([`trials`]). The nodes' metrics and the bots' own counts make
//! its [`figures`], the [`verdict`] says whether they hold, and the [`search`] chooses the next number. The bots are the author's
//! TypeScript, so they run in processes of Node.js ([`crowd`]).
//!
//! Invariants: a number at which the generator ran out is never reported as a capacity. A trial holds only if its bots had [`seats`], their
//! [`requests`] were answered in time, and the matches' [`trouble`] shows that their inputs were played; what cannot be checked is reported.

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

/// A step of the search is measured for a part of the time of a steady run.
const STEPS_IN_A_RUN: u32 = 3;

/// Checks an address for players. It may have a path.
pub fn client_url(url: &str) -> Result<String, BadUrl> {
    let (scheme, rest) = url.trim().split_once("://").unwrap_or_default();
    let scheme = scheme.to_ascii_lowercase();
    let is_good = ["http", "https", "ws", "wss"].contains(&scheme.as_str()) && !rest.is_empty();
    let checked = is_good.then(|| format!("{scheme}://{rest}"));
    checked.ok_or_else(|| BadUrl { url: url.into() })
}

/// Plays, with progress on stderr, and prints the report. The exit code is 0 if a steady run holds, or a search finds a number that does.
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
