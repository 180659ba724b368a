//! Plays the reference game over a line with delay and loss, for `scripts/bench datagrams`. It runs in a network namespace, and lays the
//! line to the namespace of a node. It prints one line of JSON for each transport.
//!
//! ```text
//! datagrams NODE_NAMESPACE NODE_PID websocket|datagrams|both ROUND_TRIP_MS LOSS_PERCENT WARMUP_S SECONDS
//! datagrams strangers
//! ```
//!
//! With `both`, half of the rooms use each transport. Bytes and CPU time are then those of all.

mod line;
mod player;
mod strangers;
mod stream;
mod wire;

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use futures_util::future::try_join_all;
use rookery_datagrams::Transport;
use serde_json::json;

use self::line::Line;
use self::player::{Seen, play};
use self::wire::Wire;

const ROOMS: usize = 20;
const SEATS: usize = 10;
const NODE: &str = "10.77.0.1:7700";

/// A longer time between two frames is a freeze.
const FREEZE_MS: f64 = 150.0;

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments == ["strangers"] {
        return strangers::besiege().await;
    }
    let [namespace, pid, which, round_trip_ms, loss, warmup, seconds] = &arguments[..] else {
        bail!("the usage is at the top of this program");
    };
    let transports = match which.as_str() {
        "websocket" => &[Transport::WebSocket][..],
        "datagrams" => &[Transport::Datagrams],
        _ => &[Transport::WebSocket, Transport::Datagrams],
    };
    let line = Line::lay(namespace, Duration::from_millis(round_trip_ms.parse()?) / 2)?;
    let rooms = transports.iter().cycle().take(ROOMS).map(|transport| room(*transport));
    let players: Vec<_> = try_join_all(rooms).await?.into_iter().flatten().collect();
    line.set_loss(loss.parse::<f64>()? / 100.0);
    let from = Instant::now() + Duration::from_secs(warmup.parse()?);
    let counted = from..from + Duration::from_secs(seconds.parse()?);
    let playing = players
        .into_iter()
        .map(|(wire, id)| tokio::spawn(play(wire, id, counted.clone())));
    let playing: Vec<_> = playing.collect();
    let mut meters = Vec::new();
    for at in [counted.start, counted.end] {
        tokio::time::sleep_until(at.into()).await;
        meters.push([cpu_ns(pid)?, line.bytes(), line.packets()]);
    }
    let all: Vec<Seen> = try_join_all(playing).await?.into_iter().collect::<Result<_, _>>()?;
    let seconds = (counted.end - counted.start).as_secs_f64();
    let ticks = seconds * 20.0 * all.len() as f64;
    let [cpu_ns, bytes, packets] = [0, 1, 2].map(|meter| (meters[1][meter] - meters[0][meter]) as f64 / ticks);
    for transport in transports {
        let seen: Vec<_> = all.iter().filter(|seen| seen.transport == *transport).collect();
        let sorted = |of: fn(&Seen) -> &Vec<f64>| {
            let mut values: Vec<f64> = seen.iter().flat_map(|seen| of(seen)).copied().collect();
            values.sort_by(f64::total_cmp);
            values
        };
        let (gaps, inputs) = (sorted(|seen| &seen.gaps_ms), sorted(|seen| &seen.inputs_ms));
        let minutes = seconds / 60.0 * seen.len() as f64;
        let freezes = gaps.iter().filter(|ms| **ms > FREEZE_MS);
        let figures = json!({
            "transport": format!("{transport:?}").to_lowercase(),
            "freezes": freezes.clone().count() as f64 / minutes,
            "frozen_percent": freezes.sum::<f64>() / 600.0 / minutes + 0.0,
            "gap_max_ms": gaps.last(),
            "input_p50_ms": inputs.get(inputs.len() / 2),
            "input_p99_ms": inputs.get(inputs.len() * 99 / 100),
            "switches": seen.iter().map(|seen| seen.switches).sum::<u64>(),
            "tick_us": cpu_ns * SEATS as f64 / 1_000.0,
            "bytes": bytes,
            "packets": packets,
        });
        println!("{figures}");
    }
    Ok(())
}

/// Makes a match, and the sessions that are to join it.
async fn room(transport: Transport) -> anyhow::Result<Vec<(Wire, String)>> {
    let node = NODE.parse()?;
    let mut wires = try_join_all((0..SEATS).map(|_| Wire::open(node, transport))).await?;
    let created = wires[0]
        .ask(json!({"type": "match.create", "module": "wanderers"}))
        .await?;
    let id = created["match"].as_str().context("no match")?;
    Ok(wires.into_iter().map(|wire| (wire, id.to_owned())).collect())
}

/// The user and system time of a process.
fn cpu_ns(pid: &str) -> anyhow::Result<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let times = stat.rsplit_once(") ").context("no stat")?.1.split(' ').skip(11).take(2);
    Ok(times.map(str::parse::<u64>).sum::<Result<u64, _>>()? * 10_000_000)
}
