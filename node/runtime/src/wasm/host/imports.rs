//! The host functions themselves, one implementation for each interface of `match.wit`.

use bytes::Bytes;
use rookery_protocol::Seat;
use rookery_protocol::client::{LeaveReason, Role};
use rookery_protocol::output::{Audience, Body};
use rookery_protocol::trap::TrapKind;
use rookery_protocol::trouble::{Occurrence, TroubleKind};

use super::{HostState, LogLevel, Undo, bindings};
use crate::matches::effect::Effect;
use crate::matches::event::Event;
use crate::matches::part::player_info;
use crate::matches::seats::SeatState;

/// The most keys in a match's label.
const LABEL_KEYS_MAX: usize = 16;
const LABEL_TEXT_BYTES_MAX: usize = 256;

/// The longest log line; the rest is dropped.
const LOG_LINE_BYTES_MAX: usize = 4_096;

/// The longest display name of a bot, as for players.
const BOT_NAME_CHARS_MAX: usize = 32;

/// The most bots in a match. Everyone who joins gets a list of all of them, and the host keeps a record for each.
const BOTS_MAX: usize = 1_000;

impl bindings::rookery::game::types::Host for HostState {}

impl bindings::rookery::game::room::Host for HostState {
    fn send(&mut self, to: bindings::Audience, data: Vec<u8>) -> wasmtime::Result<()> {
        let listed = if let bindings::Audience::Some(seats) = &to {
            seats.len() * 4
        } else {
            0
        };
        self.charge(data.len() + listed)?;
        self.check_payload("what was sent", &data)?;
        if let bindings::Audience::One(seat) = to {
            if let Some((_, messages)) = self.call.returning.as_mut().filter(|(former, _)| *former == seat) {
                messages.push(data.into());
                return Ok(());
            }
            self.check_seat(seat);
        } else if let bindings::Audience::Some(seats) = &to {
            let next_seat = self.part.next_seat;
            if let Some(seat) = seats.iter().find(|seat| !(1..next_seat).contains(*seat)) {
                self.check_seat(*seat);
            }
        }
        if let Some(audience) = self.audience(to) {
            self.call.outputs.push((audience, Body::Data { data: data.into() }));
        }
        Ok(())
    }

    fn publish(&mut self, to: Option<Seat>, key: String, data: Option<Vec<u8>>) -> wasmtime::Result<()> {
        self.charge(key.len() + data.as_ref().map_or(0, Vec::len))?;
        if let Some(data) = &data {
            self.check_payload("what was published", data)?;
        }
        if let Some(seat) = to.filter(|seat| !self.part.seats.contains(*seat)) {
            self.check_seat(seat);
            return Ok(());
        }
        let data = data.map(Bytes::from);
        let is_removal = data.is_none();
        let (key, was) = self.part.published.put(to, &key, data.clone());
        if is_removal && was.is_none() {
            return Ok(());
        }
        self.call.undo.push(Undo::Published {
            to,
            key: key.clone(),
            was,
        });
        let limits = &self.part.start.limits;
        if self.part.published.keys() > limits.published_keys as usize {
            let message = format!("more than {} published keys", limits.published_keys);
            return self.abort(TrapKind::Bytes, message);
        }
        if self.part.published.bytes() as u64 > limits.published_bytes {
            let message = format!("more than {} bytes of published state", limits.published_bytes);
            return self.abort(TrapKind::Bytes, message);
        }
        let audience = to.map_or(Audience::Everyone, Audience::One);
        self.call.outputs.push((audience, Body::Published { key, data }));
        Ok(())
    }

    fn kick(&mut self, seat: Seat, reason: String) -> wasmtime::Result<()> {
        self.charge(reason.len())?;
        self.kick_seat(seat, reason)?;
        Ok(())
    }

    fn add_bot(&mut self, display_name: String) -> wasmtime::Result<Option<Seat>> {
        self.charge(display_name.len())?;
        if !self.part.has_room(self.part.reservations.len()) || self.part.seats.bots() >= BOTS_MAX {
            return Ok(None);
        }
        let seat = self.part.next_seat;
        let state = SeatState {
            player: None,
            name: display_name
                .chars()
                .filter(|c| !c.is_control())
                .take(BOT_NAME_CHARS_MAX)
                .collect(),
            role: Role::Bot,
            team: None,
            attachment: None,
            last_n: 0,
            away_since_ms: None,
            joined_seq: 0,
            is_unclaimed: false,
            via: None,
        };
        let joined = Body::Players {
            joined: vec![player_info(seat, &state)],
            left: Vec::new(),
            away: Vec::new(),
            back: Vec::new(),
        };
        self.call.undo.push(Undo::Seated(seat));
        self.part.seats.insert(seat, state);
        self.part.next_seat += 1;
        self.call.outputs.push((Audience::Everyone, joined));
        Ok(Some(seat))
    }

    fn set_joinable(&mut self, joinable: bool) -> wasmtime::Result<()> {
        self.charge(0)?;
        let was = std::mem::replace(&mut self.part.joinable, joinable);
        self.call.undo.push(Undo::Joinable(was));
        Ok(())
    }

    fn set_label(&mut self, label: Vec<(String, String)>) -> wasmtime::Result<()> {
        self.charge(label.iter().map(|(key, value)| key.len() + value.len()).sum())?;
        if label.len() > LABEL_KEYS_MAX {
            return self.abort(TrapKind::Bytes, format!("a label of more than {LABEL_KEYS_MAX} keys"));
        }
        if label
            .iter()
            .any(|(key, value)| key.len().max(value.len()) > LABEL_TEXT_BYTES_MAX)
        {
            return self.abort(
                TrapKind::Bytes,
                format!("a label's text of more than {LABEL_TEXT_BYTES_MAX} bytes"),
            );
        }
        let was = std::mem::replace(&mut self.part.label, label);
        self.call.undo.push(Undo::Label(was));
        Ok(())
    }

    fn finish(&mut self, outcome: Vec<u8>) -> wasmtime::Result<()> {
        self.charge(outcome.len())?;
        self.check_payload("the outcome", &outcome)?;
        self.call.finished.get_or_insert_with(|| outcome.into());
        self.make_put_off();
        Ok(())
    }
}

impl bindings::rookery::game::clock::Host for HostState {
    fn now(&mut self) -> wasmtime::Result<f64> {
        self.charge(0)?;
        Ok(self.part.now_ms as f64)
    }

    fn unix(&mut self) -> wasmtime::Result<f64> {
        self.charge(0)?;
        Ok((self.part.start.unix_start_ms + self.part.now_ms) as f64)
    }

    fn set_timer(&mut self, id: u32, after_ms: u32) -> wasmtime::Result<()> {
        self.charge(0)?;
        // At least one millisecond later: a timer that sets itself again for the same time would stop the match's
        // clock.
        let due_ms = self.part.now_ms + u64::from(after_ms.max(1));
        let was = self.part.timers.put(id, Some(due_ms));
        self.call.undo.push(Undo::Timer { id, was });
        let limit = self.part.start.limits.timers;
        if self.part.timers.len() > limit as usize {
            return self.abort(TrapKind::HostCalls, format!("more than {limit} timers"));
        }
        Ok(())
    }

    fn cancel_timer(&mut self, id: u32) -> wasmtime::Result<()> {
        self.charge(0)?;
        if let Some(was) = self.part.timers.put(id, None) {
            self.call.undo.push(Undo::Timer { id, was: Some(was) });
        }
        Ok(())
    }
}

impl bindings::rookery::game::random::Host for HostState {
    fn bits(&mut self) -> wasmtime::Result<u64> {
        self.charge(0)?;
        Ok(self.part.random_bits())
    }

    fn below(&mut self, limit: u32) -> wasmtime::Result<u32> {
        self.charge(0)?;
        if limit == 0 {
            return Ok(0);
        }
        // Lemire's method: the high half of a 32 × 32 bit product, drawn again where the low half would cause a bias.
        let limit = u64::from(limit);
        let threshold = (1_u64 << 32) % limit;
        loop {
            let product = (self.part.random_bits() >> 32) * limit;
            if product & 0xffff_ffff >= threshold {
                return Ok((product >> 32) as u32);
            }
        }
    }

    fn unit(&mut self) -> wasmtime::Result<f64> {
        self.charge(0)?;
        // A double has 53 bits of precision.
        Ok((self.part.random_bits() >> 11) as f64 / (1_u64 << 53) as f64)
    }
}

impl bindings::rookery::game::log::Host for HostState {
    fn write(&mut self, level: bindings::Level, mut line: String) -> wasmtime::Result<()> {
        self.charge(line.len())?;
        self.call.log_lines += 1;
        let limit = self.part.start.limits.log_lines;
        if self.call.log_lines > limit {
            return self.abort(TrapKind::LogLines, format!("more than {limit} log lines in one call"));
        }
        truncate(&mut line, LOG_LINE_BYTES_MAX);
        let level = match level {
            bindings::Level::Debug => LogLevel::Debug,
            bindings::Level::Info => LogLevel::Info,
            bindings::Level::Warn => LogLevel::Warn,
            bindings::Level::Error => LogLevel::Error,
        };
        if let Some(trouble) = Occurrence::of_line(&line) {
            line.clone_from(&trouble.example);
            self.call.trouble.push(trouble);
            if level == LogLevel::Debug {
                return Ok(());
            }
        }
        self.call.log.push((level, line));
        self.call.logged_at = self.call.host_calls;
        Ok(())
    }
}

impl bindings::rookery::game::mail::Host for HostState {
    fn tell(&mut self, request: u32, target: String, data: Vec<u8>) -> wasmtime::Result<()> {
        self.charge(target.len() + data.len())?;
        self.request(Effect::Tell {
            request,
            target,
            data: data.into(),
        })
    }

    fn transfer(&mut self, request: u32, seat: Seat, target: String, ctx: Vec<u8>) -> wasmtime::Result<()> {
        self.charge(target.len() + ctx.len())?;
        let traveller = match self.part.seats.get(seat) {
            Some(SeatState {
                player: Some(player),
                name,
                role,
                team,
                attachment,
                away_since_ms,
                ..
            }) if !(self.is_leaving(seat) || self.part.is_consistent() && self.part.is_finishing()) => {
                let is_away = away_since_ms.is_some();
                Some((*player, name.clone(), *role, *team, attachment.clone(), is_away))
            }
            _ => None,
        };
        // The seat is empty, has a bot, which belongs to this match, or gets its `leave` because the zone ends.
        let Some((player, name, role, team, attachment, is_away)) = traveller else {
            return self.refuse_request(request, "refused");
        };
        let effects = self.call.effects.len();
        self.request(Effect::Transfer {
            request,
            seat,
            player,
            name,
            role,
            team,
            attachment,
            is_away,
            target,
            ctx: ctx.into(),
        })?;
        if self.call.effects.len() > effects {
            self.follow_up(Event::Leave {
                seat,
                reason: LeaveReason::Transferred,
            })?;
        }
        Ok(())
    }

    fn say(&mut self, channel: String, text: String) -> wasmtime::Result<()> {
        self.charge(channel.len() + text.len())?;
        self.request(Effect::Say { channel, text })
    }

    fn claim(&mut self, request: u32, name: String) -> wasmtime::Result<()> {
        self.charge(name.len())?;
        self.request(Effect::Claim { request, name })
    }

    fn release(&mut self, name: String) -> wasmtime::Result<()> {
        self.charge(name.len())?;
        self.request(Effect::Release { name })
    }
}

impl bindings::rookery::game::storage::Host for HostState {
    fn read(&mut self, request: u32, owner: Option<String>, collection: String, key: String) -> wasmtime::Result<()> {
        self.charge(opt_len(&owner) + collection.len() + key.len())?;
        self.request(Effect::StorageRead {
            request,
            owner,
            collection,
            key,
        })
    }

    fn write(
        &mut self,
        request: u32,
        owner: Option<String>,
        collection: String,
        key: String,
        value: Option<Vec<u8>>,
        version: Option<String>,
    ) -> wasmtime::Result<()> {
        let text = opt_len(&owner) + collection.len() + key.len() + opt_len(&version);
        self.charge(text + value.as_ref().map_or(0, Vec::len))?;
        // Players read stored values in their frames too.
        if let Some(value) = &value {
            self.check_payload("what was stored", value)?;
        }
        let value = value.map(Bytes::from);
        self.request(Effect::StorageWrite {
            request,
            owner,
            collection,
            key,
            value,
            version,
        })
    }

    fn scan(
        &mut self,
        request: u32,
        owner: Option<String>,
        collection: String,
        prefix: String,
        limit: u32,
    ) -> wasmtime::Result<()> {
        self.charge(opt_len(&owner) + collection.len() + prefix.len())?;
        self.request(Effect::StorageScan {
            request,
            owner,
            collection,
            prefix,
            limit,
        })
    }
}

impl bindings::rookery::game::content::Host for HostState {
    fn read(&mut self, request: u32, collection: String, key: String) -> wasmtime::Result<()> {
        self.charge(collection.len() + key.len())?;
        self.request(Effect::ContentRead {
            request,
            collection,
            key,
        })
    }
}

impl bindings::rookery::game::backfill::Host for HostState {
    fn open(&mut self, seats: u32) -> wasmtime::Result<()> {
        self.charge(0)?;
        let was = self.part.backfill.replace(seats);
        if self.part.start.is_locked && was.is_none() {
            let line = "the match has a password, so no queue sends it players";
            self.call.warn(TroubleKind::RequestFailed, line.into());
        }
        self.call.undo.push(Undo::Backfill(was));
        Ok(())
    }

    fn close(&mut self) -> wasmtime::Result<()> {
        self.charge(0)?;
        let was = self.part.backfill.take();
        self.call.undo.push(Undo::Backfill(was));
        Ok(())
    }
}

fn truncate(line: &mut String, bytes_max: usize) {
    if line.len() > bytes_max {
        let mut end = bytes_max;
        while !line.is_char_boundary(end) {
            end -= 1;
        }
        line.truncate(end);
    }
}

fn opt_len(text: &Option<String>) -> usize {
    text.as_ref().map_or(0, String::len)
}
