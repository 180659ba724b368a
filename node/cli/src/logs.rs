//! `rookery match logs`, and how a failed call is shown.

use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use clap::Args;
use rookery_admin::ops::insight::LogPage;
use rookery_protocol::ErrorCode;
use rookery_protocol::peer::MatchFailure;
use rookery_protocol::peer::insight::LogLine;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsError, OpsOptions, pretty, segment};

use crate::partial;

const UNSTORED: &str = "lines that were not stored yet are missing";

const ASK_EVERY: Duration = Duration::from_millis(300);

/// Print a match's log and its failed calls, even if the match is over.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match logs village/square --follow")]
pub(super) struct Logs {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    /// Keep printing new lines until the match is over. With --json, one line of JSON each.
    #[arg(long, short)]
    follow: bool,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Logs {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let client = self.ops.client()?;
        let mut page: LogPage = client.get(&format!("/v1/matches/{}/logs", segment(&self.target)))?;
        let mut unanswered = page.unanswered.clone();
        partial::warn_of(&unanswered, UNSTORED);
        if self.ops.json && !self.follow {
            say(pretty(&page));
            return Ok(ExitCode::SUCCESS);
        }
        let mut is_waiting = false;
        loop {
            if page.unanswered != unanswered {
                unanswered.clone_from(&page.unanswered);
                partial::warn_of(&unanswered, UNSTORED);
            }
            for line in page.lines.drain(..) {
                say(match self.ops.json {
                    true => serde_json::to_string(&line)?,
                    false => shown(&line),
                });
            }
            if !self.follow || !["starting", "running"].contains(&page.status.as_str()) {
                return Ok(ExitCode::SUCCESS);
            }
            std::thread::sleep(ASK_EVERY);
            match client.get(&format!(
                "/v1/matches/{}/logs?cursor={}",
                page.id,
                segment(&page.cursor)
            )) {
                Ok(next) => (page, is_waiting) = (next, false),
                Err(OpsError::Refused(refusal)) if refusal.code != ErrorCode::Unavailable => {
                    return Err(OpsError::Refused(refusal).into());
                }
                Err(error @ OpsError::Unreachable { .. }) if !error.is_temporary() => return Err(error.into()),
                Err(error) if !std::mem::replace(&mut is_waiting, true) => eprintln!("rookery: {error}; asking again"),
                Err(_) => {}
            }
        }
    }
}

fn shown(line: &LogLine) -> String {
    let at = humantime::format_rfc3339_millis(SystemTime::UNIX_EPOCH + Duration::from_micros(line.at_us));
    let lines = match &line.failure {
        Some(failure) => failure_lines(failure),
        None => line.text.lines().map(printable).collect(),
    };
    // Further lines are indented, so that none of a match can pass for a line of its own.
    format!("{at} {:<5} {}", printable(&line.level), lines.join("\n    "))
}

/// Formats a failed guest call: one line with the error, then the frames of its stack trace.
pub(super) fn failure_lines(failure: &MatchFailure) -> Vec<String> {
    let MatchFailure {
        event,
        at_ms,
        call,
        input,
        kind,
        message,
        ..
    } = failure;
    let then = match &failure.why_over {
        _ if failure.undone => "undone".to_owned(),
        Some(why) => format!("the end: {why}"),
        None => "the end".to_owned(),
    };
    let what = format!("event {event} at {at_ms} ms, {call} {input}: {kind}, {message} ({then})");
    let frames = failure.backtrace.iter().map(|frame| format!("at {frame}"));
    [what].into_iter().chain(frames).map(|line| printable(&line)).collect()
}

/// Replaces terminal control characters in text that comes from a match or a player.
pub(super) fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() && c != '\t', "\u{fffd}")
}
