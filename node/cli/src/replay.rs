//! `rookery match replay`: replays a recording without a node, and reports whether the result is the same.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context;
use clap::Args;
use rookery_protocol::output::Output;
use serde_json::{Value, json};

use rookery_admin::timeline::shown::{effect_view, output_view};
use rookery_hosting::recordings::whole::RecordingFile;
use rookery_runtime::matches::machine::{Applied, Diverged};
use rookery_runtime::matches::recording::{Playback, UnplayableError};
use rookery_runtime::wasm::Module;

use super::logs::failure_lines;

/// The exit code if the replay differs from the recording (EX_DATAERR): the data is at fault, not the command.
const EXIT_DIVERGED: u8 = 65;

/// Play a recording of a match again. Failed calls are shown on stderr, with their stacks, and so are gaps. The last line is the state hash and the number of the last event.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match replay arena.recording --until 1200 --effects")]
pub(super) struct Replay {
    /// The recording file, as `rookery match export` wrote it.
    file: PathBuf,
    /// Stop after the event of this number.
    #[arg(long, value_name = "EVENT")]
    until: Option<u64>,
    /// Print outputs and requests as they happen, one JSON line each.
    #[arg(long)]
    effects: bool,
    /// Print each output that differs from the recorded one, by number, one JSON line each. Only the recent outputs that the recording
    /// holds are compared.
    #[arg(long)]
    diff: bool,
    /// Print the synced state at the end, or at --until, as JSON.
    #[arg(long)]
    state: bool,
    /// Print the synced state as this seat sees it.
    #[arg(long, value_name = "N")]
    seat: Option<u32>,
}

impl Replay {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let file = std::fs::read(&self.file).with_context(|| format!("reading {}", self.file.display()))?;
        let named = || self.file.display().to_string();
        let file = RecordingFile::decode(file.into()).with_context(named)?;
        let mut out = std::io::stdout().lock();
        let (mut player, played) = self.play_chapters(&file, &mut out).with_context(named)?;
        if self.diff {
            print_differences(&mut player, &mut out)?;
        }
        if self.state || self.seat.is_some() {
            writeln!(
                out,
                "{}",
                rookery_tools::operator::pretty(&self.synced_state(&mut player)?)
            )?;
        }
        match played {
            Ok(hash) => {
                let event = player.game().part().event_no();
                writeln!(out, "hash {hash} events {event}")?;
                Ok(ExitCode::SUCCESS)
            }
            Err(diverged) => {
                eprintln!("rookery: {diverged}");
                writeln!(out, "diverged at event {}", diverged.event)?;
                Ok(ExitCode::from(EXIT_DIVERGED))
            }
        }
    }

    fn synced_state(&self, player: &mut Playback) -> anyhow::Result<Value> {
        let part = player.game().part();
        let state = part.state().context("the match has no synced state")?;
        match self.seat {
            Some(seat) if state.input_of(seat).is_none() => {
                let seats: Vec<u32> = state.seats().collect();
                anyhow::bail!(
                    "nobody has seat {seat} after event {}; the seats are {seats:?}",
                    part.event_no()
                )
            }
            Some(seat) => Ok(state.view(seat)),
            None => Ok(state.value()),
        }
    }

    /// Replays the recording's chapters in order. Returns the last started chapter's playback, and its state hash or its divergence.
    fn play_chapters(
        &self,
        file: &RecordingFile,
        out: &mut impl Write,
    ) -> anyhow::Result<(Playback, Result<String, Diverged>)> {
        let (engine, chapters) = (rookery_tools::script::engine()?, file.whole.chapters());
        // The last moments of a match that is not recorded whole lack its start as a matter of course.
        let mut gaps = file.whole.gaps().into_iter().filter(|gap| gap.after > 0).peekable();
        let (mut modules, mut outcome) = (BTreeMap::<_, Module>::new(), None);
        for chapter in chapters {
            let module = match modules.entry(chapter.digest()) {
                Entry::Occupied(compiled) => compiled.into_mut(),
                Entry::Vacant(new) => {
                    let compiled = engine.compile(&file.components[new.key()]);
                    new.insert(compiled.map_err(UnplayableError::Module)?)
                }
            };
            let mut player = chapter.recording().play_on(module)?;
            let played = self.play(&mut player, out)?;
            let is_over = played.is_err() || self.until.is_some_and(|until| until <= chapter.last());
            outcome = Some((player, played));
            if is_over {
                break;
            }
            while let Some(gap) = gaps.next_if(|gap| gap.after <= chapter.last()) {
                let next = gap.next.map_or("nothing".into(), |next| format!("event {next}"));
                eprintln!(
                    "gap: the recording is interrupted after event {}, and {next} follows",
                    gap.after
                );
            }
        }
        outcome.context("it has no events")
    }

    /// Replays to the end, or to the requested event. Returns the state hash at that point.
    fn play(&self, player: &mut Playback, out: &mut impl Write) -> std::io::Result<Result<String, Diverged>> {
        let mut applied = Applied::default();
        let is_enough = |player: &mut Playback| {
            let event = player.game().part().event_no();
            self.until.is_some_and(|until| event >= until)
        };
        while !is_enough(player) {
            let failure = player.failure_ahead();
            let Some(played) = player.next(&mut applied) else {
                return Ok(player.finish().map(shown));
            };
            match (failure, &applied.failure) {
                (Some(failure), _) => eprintln!("failure: {}", failure_lines(&failure).join("\n    ")),
                (None, Some(recorded)) => eprintln!(
                    "failure: event {} was cut off when it was recorded ({}), and is not here",
                    applied.record.no,
                    recorded.kind.as_str()
                ),
                (None, None) => {}
            }
            if self.effects {
                print_effects(&applied, out)?;
            }
            if let Err(diverged) = played {
                return Ok(Err(diverged));
            }
        }
        Ok(Ok(shown(player.game().state_hash())))
    }
}

fn shown(hash: Option<rookery_protocol::Digest>) -> String {
    hash.map_or_else(|| "none".into(), |hash| hash.to_string())
}

fn print_effects(applied: &Applied, out: &mut impl Write) -> std::io::Result<()> {
    let (event, at_ms) = (applied.record.no, applied.record.at_ms);
    for output in &applied.outputs {
        let mut line = output_view(output);
        line["event"] = event.into();
        writeln!(out, "{line}")?;
    }
    for (id, effect) in &applied.effects {
        writeln!(
            out,
            "{}",
            json!({"event": event, "at_ms": at_ms, "index": id.index, "effect": effect_view(effect)})
        )?;
    }
    Ok(())
}

fn print_differences(player: &mut Playback, out: &mut impl Write) -> std::io::Result<()> {
    let replayed: BTreeMap<u64, Arc<Output>> = numbered(player.game().part().recent());
    // A chapter after which the match went on has only the outputs before its base.
    let last = match player.has_end() {
        true => player.game().part().last_seq(),
        false => 0,
    };
    let recorded = numbered(player.recorded().recent());
    // Only outputs that both sides have are compared.
    let first = |outputs: &BTreeMap<u64, Arc<Output>>| outputs.keys().next().copied().unwrap_or(u64::MAX);
    let from = first(&replayed).max(first(&recorded));
    let numbers: std::collections::BTreeSet<u64> = replayed.keys().chain(recorded.keys()).copied().collect();
    for seq in numbers.into_iter().filter(|seq| (from..=last).contains(seq)) {
        let (then, now) = (recorded.get(&seq), replayed.get(&seq));
        if then != now {
            let shown = |output: Option<&Arc<Output>>| output.map(|output| output_view(output));
            writeln!(
                out,
                "{}",
                json!({"seq": seq, "recorded": shown(then), "replayed": shown(now)})
            )?;
        }
    }
    Ok(())
}

fn numbered<'a>(outputs: impl Iterator<Item = &'a Arc<Output>>) -> BTreeMap<u64, Arc<Output>> {
    outputs.map(|output| (output.seq, Arc::clone(output))).collect()
}
