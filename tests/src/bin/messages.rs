//! Sends messages to a component without a node, for `scripts/bench speed`.
//!
//! ```text
//! messages COMPONENT CACHE same|fresh    CACHE is a folder for compiled code; `fresh` gives each message a match of its own
//! ```
//!
//! It prints a line of JSON when the component is compiled. Then each line of its input is a message, and it answers with a line that has
//! the match's outputs or its failure, and the CPU time.

use std::io::BufRead;

use anyhow::{Context as _, bail};
use rookery_protocol::client::Role;
use rookery_protocol::output::Body;
use rookery_protocol::{MatchId, PlayerId, SessionId};
use rookery_runtime::matches::event::{Attachment, Event, Occupant};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::wasm::{Engine, EngineConfig, Module};
use rustix::time::{ClockId, clock_gettime};
use serde_json::json;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The CPU time of one call. Interpreted physics needs more than a node gives.
const CALL_CPU_US: u64 = 10_000_000;

fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [component, cache, mode] = &arguments[..] else {
        bail!("usage: messages COMPONENT CACHE same|fresh");
    };
    let engine = Engine::new(EngineConfig {
        cache_dir: Some(cache.into()),
        shared_cache_dir: Some(cache.into()),
    })?;
    let (component, began) = (std::fs::read(component).context("COMPONENT")?, cpu_us());
    let module = engine.compile(&component)?;
    println!("{}", json!({"bytes": component.len(), "us": cpu_us() - began}));
    let (mut kept, mut applied) = (None, Applied::default());
    for line in std::io::stdin().lock().lines() {
        let mut game = kept.take().map_or_else(|| started(&module), Ok)?;
        let (seat, n, data, began) = (1, 0, line?.into(), cpu_us());
        game.apply(0, Event::Message { seat, n, data }, &mut applied);
        let us = cpu_us() - began;
        let outputs = applied.outputs.iter().filter_map(|output| match &output.body {
            Body::Data { data } => Some(String::from_utf8_lossy(data)),
            _ => None,
        });
        let log = applied.log.iter().map(|line| &line.1).collect::<Vec<_>>();
        let failure = applied.failure.as_ref().map(ToString::to_string);
        kept = (mode == "same" && failure.is_none()).then_some(game);
        let outputs: Vec<_> = outputs.collect();
        println!(
            "{}",
            json!({"us": us, "outputs": outputs, "log": log, "failure": failure})
        );
    }
    Ok(())
}

fn cpu_us() -> f64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
}

/// A match with one player.
fn started(module: &Module) -> anyhow::Result<Match> {
    let mut start = StartRecord::new(MatchId::from_u128(1), module, 42, 1_700_000_000_000);
    start.limits.set_cpu_us(CALL_CPU_US);
    let occupant = Occupant {
        player: PlayerId::from_u128(1),
        name: "Ana".into(),
        role: Role::Player,
        team: None,
        attachment: Attachment {
            number: 1,
            session: SessionId::from_u128(1),
            node: "bench".parse()?,
            generation: 1,
        },
        previous_seat: None,
        via: None,
    };
    let (mut game, mut applied) = (Match::create(module, start)?, Applied::default());
    let (seat, ctx) = (1, Default::default());
    for event in [Event::Start, Event::Join { seat, occupant, ctx }] {
        game.apply(0, event, &mut applied);
        if let Some(failure) = &applied.failure {
            bail!("the match does not start: {failure}");
        }
    }
    Ok(game)
}
