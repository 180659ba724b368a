//! A player of `tests/guests/wanderers/paced.ts`. It sends what the clients send, at the node's pace, and decodes no rows: 200 whole clients
//! are more than a core carries. A frame's header says which inputs it shows.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use rookery_datagrams::Transport;
use rookery_state::wire::{self, CONFIRM_FRAMES, ClientFrame, Frame, Input, Kind};
use serde_json::json;
use tokio::time::sleep_until;

use super::wire::Wire;

const TICK: Duration = Duration::from_millis(50);

/// What a player has seen while it was counted.
pub(crate) struct Seen {
    pub(crate) transport: Transport,
    pub(crate) gaps_ms: Vec<f64>,
    /// From each input to the frame that shows it.
    pub(crate) inputs_ms: Vec<f64>,
    pub(crate) switches: u64,
}

/// Joins a match, and plays until all of the counted time has shown.
pub(crate) async fn play(mut wire: Wire, id: String, counted: Range<Instant>) -> anyhow::Result<Seen> {
    let mut transport = wire.transport();
    wire.ask(json!({"type": "match.join", "match": id})).await?;
    let mut seen = Seen {
        transport,
        gaps_ms: Vec::new(),
        inputs_ms: Vec::new(),
        switches: 0,
    };
    let began = Instant::now();
    let (mut framed_at, mut step_at, mut pace) = (began, began + TICK.mul_f64(1.0 + rand::random::<f64>()), 1.0);
    let (mut waiting, mut sent, mut direction) = (VecDeque::<Instant>::new(), 0, (50, 50));
    let (mut received, mut confirmed) = (0, 0);
    let ms = |since: Instant, now: Instant| (now - since).as_secs_f64() * 1_000.0;
    while framed_at < counted.end || waiting.front().is_some_and(|at| *at < counted.end) {
        let frame = tokio::select! {
            frame = wire.next() => Some(frame?),
            () = sleep_until(step_at.into()) => None,
        };
        let (now, mut payload) = (Instant::now(), None);
        match frame {
            None => {
                if rand::random() {
                    direction = (rand::random_range(0..=100), rand::random_range(0..=100));
                }
                (sent, step_at) = (sent + 1, step_at + TICK.div_f64(pace));
                let (dx, dy, mark) = (direction.0, direction.1, 1 + sent % 255);
                payload = Some(format!(r#"{{"type":"steer","dx":{dx},"dy":{dy},"mark":{mark}}}"#));
                waiting.push_back(now);
            }
            Some(bytes) => match Frame::read(&bytes) {
                Ok(Frame { kind: None, .. }) => pace = wire::read_pace(&bytes)?.unwrap_or(pace),
                Ok(frame) if frame.kind == Some(Kind::Schema) => ensure!(received == 0, "the state began again"),
                Ok(frame) => {
                    received += 1;
                    seen.gaps_ms
                        .extend(counted.contains(&framed_at).then(|| ms(framed_at, now)));
                    framed_at = now;
                    let shown = waiting
                        .drain(..frame.inputs()? as usize)
                        .filter(|at| counted.contains(at));
                    seen.inputs_ms.extend(shown.map(|at| ms(at, now)));
                }
                Err(_) if bytes.starts_with(br#"{"type":"error""#) => bail!("the node sent {bytes:?}"),
                Err(_) => {}
            },
        }
        if payload.is_some() || received >= confirmed + CONFIRM_FRAMES as u64 {
            let input = payload.as_ref().map(|payload| Input {
                n: sent,
                seen_ms: Some(ms(began, now) as u64),
                payload: payload.as_bytes(),
            });
            confirmed = received;
            wire.send(
                ClientFrame {
                    channel: 0,
                    received,
                    input,
                }
                .encode()
                .into(),
            );
        }
        seen.switches += u64::from(std::mem::replace(&mut transport, wire.transport()) != transport);
        ensure!(now < counted.end + Duration::from_secs(60), "an input never shows");
    }
    Ok(seen)
}
