//! `rookery match profile`: where a live match, or a recording, spends its time.

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::Args;
use rookery_admin::ops::insight::PROFILE_SECONDS;
use rookery_hosting::recordings::whole::RecordingFile;
use rookery_protocol::peer::insight::{FunctionTime, MatchProfile, PROFILE_MAX};
use rookery_runtime::matches::machine::Applied;
use rookery_runtime::wasm::profile::Samples;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};

use super::logs::printable;
use super::table::{or_dash, table};

/// The most functions that the profile's table shows. The JSON output has more.
const ROWS_MAX: usize = 30;

/// Show a match's CPU time by function. A live match is sampled while it runs; a recording is replayed repeatedly.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery match profile village/square --seconds 10\n  rookery match profile square.recording"
)]
pub(super) struct Profile {
    /// A match's id or name, or a file that `rookery match export` wrote.
    #[arg(value_name = "ID|FILE")]
    target: String,
    /// For how long to sample.
    #[arg(long, default_value_t = PROFILE_SECONDS, value_parser = clap::value_parser!(u64).range(1..=PROFILE_MAX.as_secs()))]
    seconds: u64,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Profile {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let Self { target, seconds, ops } = self;
        eprintln!("sampling {target} for {seconds} s");
        // No match has a dot in its name.
        let profile = match Path::new(&target).is_file() || target.contains('.') {
            true => of_recording(target.as_ref(), Duration::from_secs(seconds)).context(target)?,
            false => ops
                .client()?
                .get(&format!("/v1/matches/{}/profile?seconds={seconds}", segment(&target)))?,
        };
        say(if ops.json { pretty(&profile) } else { shown(&profile) });
        Ok(ExitCode::SUCCESS)
    }
}

fn of_recording(file: &Path, time: Duration) -> anyhow::Result<MatchProfile> {
    let RecordingFile { whole, components } = RecordingFile::decode(std::fs::read(file)?.into())?;
    let mut chapters: Vec<_> = whole
        .chapters()
        .iter()
        .filter(|chapter| chapter.after() < chapter.last())
        .collect();
    // The functions of two versions cannot be added up.
    let digest = chapters
        .last()
        .context("the recording has no events; profile the live match")?
        .digest();
    chapters.retain(|chapter| chapter.digest() == digest);
    let module = rookery_tools::script::engine()?.compile(&components[&digest])?;
    let (mut samples, mut applied, began) = (Samples::new(&module)?, Applied::default(), Instant::now());
    for chapter in chapters.iter().cycle().take_while(|_| began.elapsed() < time) {
        let mut player = chapter.recording().play_on(&module)?;
        player.game().continue_profile(samples);
        while began.elapsed() < time {
            player.failure_ahead();
            let Some(played) = player.next(&mut applied) else { break };
            played?;
        }
        samples = player.game().end_profile().context("the samples are gone")?;
    }
    Ok(samples.profile())
}

fn shown(profile: &MatchProfile) -> String {
    let MatchProfile { calls, samples, .. } = *profile;
    let cpu_ms = profile.cpu_us as f64 / 1_000.0;
    let summary = format!("{calls} calls took {cpu_ms:.1} ms of CPU time; {samples} samples");
    if samples == 0 {
        return format!("{summary}: the match has hardly run");
    }
    let share = |count: u64| format!("{:.1} %", 100.0 * count as f64 / samples as f64);
    let row = |function: &FunctionTime| {
        let place = or_dash(function.place.as_deref().map(printable));
        vec![
            share(function.total),
            share(function.own),
            printable(&function.name),
            place,
        ]
    };
    let rows: Vec<_> = profile.functions.iter().take(ROWS_MAX).map(row).collect();
    let is_stripped = profile
        .functions
        .iter()
        .all(|function| function.name.starts_with("function "));
    let hint = match is_stripped {
        true => {
            "\nThe module has no names of functions. Rust: `strip = \"debuginfo\"` keeps them. A script: build it again."
        }
        false => "",
    };
    format!(
        "{summary}\n{}{hint}",
        table(&["TOTAL", "OWN", "FUNCTION", "PLACE"], &rows)
    )
}
