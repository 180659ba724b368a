//! The protocol of Colyseus 0.17 and 0.18, as far as `echo` and `fanout` need it, so that `scripts/bench` can put
//! such a server under the same load. A seat is reserved over HTTP and taken by a WebSocket. The server begins with
//! `JOIN_ROOM`, which the client returns. After that, `ROOM_DATA` is the message's type and its content in MessagePack.
//! The room `relay` of `scripts/peers/colyseus.ts` does what the module `echo` does.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use serde::Deserialize;

use super::http::Http;
use super::socket::Outgoing;
use super::swarm::{MessageHandler, SET_UP_TIMEOUT, Swarm, Target};
use super::websocket::Opcode;

// The first byte of a message says what it is (`@colyseus/shared-types`). Its upper three bits are flags.
const KIND_BITS: u8 = 0x1f;
const JOIN_ROOM: u8 = 10;
const ERROR: u8 = 11;
const ROOM_DATA: u8 = 13;

/// `ROOM_DATA` of the type `m`, a MessagePack string of one letter. Both directions use it.
const MESSAGE: [u8; 3] = [ROOM_DATA, STR_OF_0 | 1, b'm'];

// The MessagePack markers of strings, by the size of their length.
const STR_OF_0: u8 = 0xa0;
const STR_8: u8 = 0xd9;
const STR_16: u8 = 0xda;

/// The number of connections that reserve seats.
const CONNECTIONS: usize = 8;

/// Seats connection `i` in room `i / room_size`.
pub(crate) fn enter(swarm: &mut Swarm, targets: &[Target], count: usize, room_size: usize) -> anyhow::Result<()> {
    let [target] = targets else {
        bail!("one --url with --colyseus");
    };
    let seats = reserve(target, count, room_size).context("cannot reserve seats")?;
    let mut joining = Joining { joined: 0 };
    let path = |index: usize| {
        let seat = &seats[index];
        format!("/{}/{}?sessionId={}", seat.process_id, seat.room_id, seat.session_id)
    };
    swarm.connect_to_speaker(targets, count, None, path, &mut joining)?;
    let deadline = Instant::now() + SET_UP_TIMEOUT;
    while joining.joined < count {
        swarm.turn(Duration::from_millis(20), &mut joining)?;
        swarm.complain()?;
        if Instant::now() > deadline {
            bail!("only {} of {count} players joined", joining.joined);
        }
    }
    Ok(())
}

/// The response to a reservation.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Seat {
    process_id: String,
    room_id: String,
    session_id: String,
}

fn reserve(target: &Target, count: usize, room_size: usize) -> anyhow::Result<Vec<Seat>> {
    let rooms = count.div_ceil(room_size);
    let share = rooms.div_ceil(CONNECTIONS);
    thread::scope(|scope| {
        let threads: Vec<_> = (0..rooms)
            .step_by(share)
            .map(|first| {
                scope.spawn(move || -> anyhow::Result<Vec<Seat>> {
                    let http = Http::new(target);
                    let mut seats = Vec::new();
                    for room in first..rooms.min(first + share) {
                        let host = ask(&http, "/matchmake/create/relay")?;
                        let path = format!("/matchmake/joinById/{}", host.room_id);
                        seats.push(host);
                        for _ in room * room_size + 1..count.min((room + 1) * room_size) {
                            seats.push(ask(&http, &path)?);
                        }
                    }
                    Ok(seats)
                })
            })
            .collect();
        let mut seats = Vec::with_capacity(count);
        for thread in threads {
            let reserved = thread
                .join()
                .map_err(|_| anyhow::anyhow!("a thread that reserves seats has panicked"))?;
            seats.extend(reserved?);
        }
        Ok(seats)
    })
}

fn ask(http: &Http, path: &str) -> anyhow::Result<Seat> {
    let (status, answer) = http.post(path, "{}")?;
    if status != 200 {
        bail!("the server answered {status}: {}", String::from_utf8_lossy(&answer));
    }
    serde_json::from_slice(&answer).with_context(|| format!("not a reservation: {}", String::from_utf8_lossy(&answer)))
}

/// The message handler for joining: it echoes `JOIN_ROOM` to the server, which completes a player's join.
struct Joining {
    joined: usize,
}

impl MessageHandler for Joining {
    fn message(&mut self, _: usize, out: &mut Outgoing, payload: &[u8]) -> anyhow::Result<()> {
        if kind(payload)? == JOIN_ROOM {
            out.push(Opcode::Binary, &[JOIN_ROOM]);
            self.joined += 1;
        }
        Ok(())
    }
}

/// Returns the type code of a Colyseus message. An error message from the server becomes an `Err`.
fn kind(payload: &[u8]) -> anyhow::Result<u8> {
    match payload.first().map(|first| first & KIND_BITS) {
        Some(ERROR) => bail!("the server refused: {}", String::from_utf8_lossy(&payload[1..])),
        Some(kind) => Ok(kind),
        None => bail!("an empty message"),
    }
}

/// Writes a message with this text into `out`, which is cleared first.
pub(crate) fn write_message(out: &mut Vec<u8>, text: &[u8]) {
    out.clear();
    out.extend_from_slice(&MESSAGE);
    match u8::try_from(text.len()) {
        Ok(short) => out.extend_from_slice(&[STR_8, short]),
        Err(_) => {
            let length = u16::try_from(text.len()).expect("payloads are below 64 KiB");
            out.push(STR_16);
            out.extend_from_slice(&length.to_be_bytes());
        }
    }
    out.extend_from_slice(text);
}

/// The text of a message from the room. None if it is about something else, such as the room's state.
pub(crate) fn read_message(payload: &[u8]) -> anyhow::Result<Option<&[u8]>> {
    if kind(payload)? != ROOM_DATA {
        return Ok(None);
    }
    let text = match payload.strip_prefix(&MESSAGE) {
        Some([STR_8, length, text @ ..]) if text.len() == usize::from(*length) => text,
        Some([STR_16, a, b, text @ ..]) if text.len() == usize::from(u16::from_be_bytes([*a, *b])) => text,
        _ => bail!(
            "not a message of the room `relay`: {}",
            String::from_utf8_lossy(payload)
        ),
    };
    Ok(Some(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_a_type_and_msgpack_and_read_back() {
        for length in [32, 64, 255, 256, 60_000] {
            let text = vec![b'x'; length];
            let mut written = b"left over".to_vec();
            write_message(&mut written, &text);
            assert_eq!(written[0], ROOM_DATA);
            let (kind, content): (&str, &str) = {
                let mut rest = &written[1..];
                let kind = rmp_serde::from_slice(&rest[..2]).unwrap();
                rest = &rest[2..];
                (kind, rmp_serde::from_slice(rest).unwrap())
            };
            assert_eq!((kind, content.as_bytes()), ("m", text.as_slice()));
            assert_eq!(read_message(&written).unwrap(), Some(text.as_slice()));
        }
    }

    #[test]
    fn state_is_passed_over_and_errors_are_errors() {
        assert_eq!(read_message(&[14, 1, 2]).unwrap(), None);
        // A patch with the flag for its time.
        assert_eq!(read_message(&[0x80 | 15, 1, 2]).unwrap(), None);
        assert!(read_message(b"\x0bfull").unwrap_err().to_string().contains("full"));
        assert!(read_message(&[]).is_err());
        assert!(read_message(&[ROOM_DATA, STR_OF_0 | 1, b'n', STR_8, 0]).is_err());
    }
}
