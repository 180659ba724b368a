//! One seat's frames. A viewer remembers which rows its client has, finds those that it may see now (`sight`), and joins the frame from the
//! bits of the replica's last step. Of a public table it copies the step's bits whole, and remembers nothing.
//!
//! A row's bits rest on its movement in the step before, which a client lacks if it got the row whole then. For that client they are encoded
//! anew: sending the movement along would tell where the row was while it was hidden.
//!
//! Invariant: gateways hold the whole state, and only a viewer turns it into bytes for a client. So no hidden value reaches a socket.

mod grid;
mod sight;
mod watching;

use serde_json::Value;

use self::sight::Eye;
pub use self::sight::Sight;
use crate::Seat;
use crate::bits::Writer;
use crate::mirror::Mirror;
use crate::replica::Replica;
use crate::rows::{Gaps, write_added, write_removed, write_whole};
use crate::table::{RowRef, Table};
use crate::wire::{self, Frame, Kind};

/// The rows that one client has. A viewer belongs to one replica, and is replaced with it.
#[derive(Debug, Clone)]
pub struct Viewer {
    seat: Seat,
    channel: u64,
    /// The replica's step that the client has; 0 before the view.
    step: u64,
    /// The step, the match time and the input of the last frame.
    sent: (u64, u64, u64),
    /// The last frame had whole rows only.
    was_whole: bool,
    /// The client's lists, by table. Those of public tables count only while `has_public`.
    lists: Vec<List>,
    has_public: bool,
}

#[derive(Debug, Clone, Default)]
struct List {
    rows: Vec<RowRef>,
    /// The rows from this position on were added by the last frame.
    new_from: usize,
}

impl Viewer {
    /// A viewer whose first frame is a view.
    pub fn new(seat: Seat, channel: u64) -> Viewer {
        Viewer {
            seat,
            channel,
            step: 0,
            sent: (0, 0, 0),
            was_whole: true,
            lists: Vec::new(),
            has_public: false,
        }
    }

    /// Whether the client has had its view.
    pub fn has_begun(&self) -> bool {
        self.step > 0
    }

    /// The seat's last input that a frame has shown.
    pub fn n(&self) -> u64 {
        self.sent.2
    }

    /// Prepares for steps without frames, so that a catch-up can follow them. Without it a view does. Call it before the replica's next step.
    pub fn pause(&mut self, replica: &Replica) {
        if self.step != replica.step || std::mem::replace(&mut self.has_public, true) {
            return;
        }
        let tables = replica.schema.tables().iter().zip(&replica.tables);
        for ((_, table), list) in tables.zip(&mut self.lists).filter(|((schema, _), _)| schema.is_public) {
            list.rows = table.order.iter().map(|slot| table.row_ref(*slot)).collect();
            list.new_from = list.rows.len();
        }
    }

    /// The frame that brings the client to the replica's state. None if there is nothing new for it, or the state does not know its seat yet.
    pub fn frame<'a>(&mut self, replica: &Replica, sight: &'a mut Sight) -> Option<&'a [u8]> {
        let n = replica.input_of(self.seat).filter(|_| self.step != replica.step)?;
        self.write(Some(self.seat), replica, sight, n)
    }

    fn write<'a>(&mut self, seat: Option<Seat>, replica: &Replica, sight: &'a mut Sight, n: u64) -> Option<&'a [u8]> {
        let kind = self.next_kind(replica, n);
        if kind == Kind::View {
            *self = Viewer::new(self.seat, self.channel);
            self.lists.resize(replica.tables.len(), List::default());
        }
        let is_whole = matches!(kind, Kind::View | Kind::CatchUp);
        let mut out = std::mem::take(&mut sight.out);
        out.clear();
        wire::write_header(&mut out, self.channel, kind as u64);
        out.varint(replica.at_ms() - self.sent.1);
        out.varint(n - self.sent.2);
        let mut eye = None;
        let mut has_news = kind == Kind::View || n != self.sent.2;
        for (index, schema) in replica.schema.tables().iter().enumerate() {
            if schema.is_public && !is_whole && !self.was_whole {
                out.copy(&replica.last, replica.last_bits[index].clone());
                has_news |= replica.tables[index].changed == replica.step;
            } else if schema.is_sent {
                let eye = eye.get_or_insert_with(|| seat.map_or_else(Eye::of_nobody, |seat| Eye::of(replica, seat)));
                sight.look(replica, eye, index, &self.lists[index].rows);
                has_news |= self.write_table(replica, index, kind, sight, &mut out);
            }
        }
        if self.has_public && !is_whole {
            let lists = replica.schema.tables().iter().zip(&mut self.lists);
            lists.for_each(|(schema, list)| drop(schema.is_public.then(|| std::mem::take(list))));
        }
        (self.step, self.was_whole, self.has_public) = (replica.step, is_whole, is_whole);
        sight.work += out.len() / 32;
        sight.out = out;
        has_news.then(|| {
            self.sent = (replica.step, replica.at_ms(), n);
            sight.out.finish()
        })
    }

    fn next_kind(&self, replica: &Replica, n: u64) -> Kind {
        let (sent_step, sent_ms, sent_n) = self.sent;
        let is_next = self.step + 1 == replica.step;
        if self.step == 0 || replica.at_ms() < sent_ms || n < sent_n || (!is_next && !self.has_public) {
            Kind::View
        } else if !is_next {
            Kind::CatchUp
        } else if sent_step == self.step {
            Kind::Step
        } else {
            Kind::StepAfterRest
        }
    }

    /// Writes a table from the client's list and from what the seat sees now. Returns whether anything came, went or changed.
    fn write_table(
        &mut self,
        replica: &Replica,
        index: usize,
        kind: Kind,
        sight: &mut Sight,
        out: &mut Writer,
    ) -> bool {
        let (schema, table) = (&replica.schema.tables()[index], &replica.tables[index]);
        let (list, mut changed, mut removed) = (&mut self.lists[index], 0, Vec::new());
        let (mut place, mut new_from) = (0, list.new_from);
        list.rows.retain(|row| {
            let stays = table.has(*row) && sight.keep(index, row.slot, place - removed.len());
            if stays {
                changed += usize::from(table.row(row.slot).changed > self.step);
            } else {
                new_from -= usize::from(place < list.new_from);
                removed.push(place);
            }
            place += 1;
            stays
        });
        list.new_from = list.rows.len();
        let added = sight.take_new(replica, index, list.rows.len());
        let has_news = !removed.is_empty() || changed > 0 || added > 0;
        out.bit(has_news);
        if !has_news {
            return false;
        }
        write_removed(out, &removed);
        out.count(changed);
        let (rows, mut gaps) = (list.rows.iter().enumerate(), Gaps::default());
        for (place, row) in rows
            .filter(|(_, row)| table.row(row.slot).changed > self.step)
            .take(changed)
        {
            gaps.write(out, place);
            match kind {
                Kind::CatchUp => write_whole(out, schema, table, row.slot),
                _ => write_change(out, replica, table, *row, !self.was_whole && place < new_from),
            }
        }
        out.count(added);
        for slot in sight.new_rows() {
            write_added(out, schema, table, *slot, |parent, slot| {
                match replica.schema.tables()[parent].is_public {
                    true => replica.tables[parent].place(slot),
                    false => sight.place(parent, slot),
                }
            });
            list.rows.push(table.row_ref(*slot));
        }
        true
    }
}

#[inline]
fn write_change(out: &mut Writer, replica: &Replica, table: &Table, row: RowRef, has_movement: bool) {
    let [start, middle, end] = table.row(row.slot).bits.map(|at| at as usize);
    if has_movement {
        return out.copy(&replica.last, start..end);
    }
    table
        .movements(row.slot)
        .iter()
        .for_each(|movement| out.number(*movement));
    out.copy(&replica.last, middle..end);
}

impl Replica {
    /// The state as a client of this seat would get it now, as JSON. Any number serves as the seat of a spectator.
    pub fn view(&self, seat: Seat) -> Value {
        let (mut sight, mut mirror) = (Sight::default(), Mirror::new(self.schema.clone()));
        let frame = Viewer::new(seat, 0)
            .write(Some(seat), self, &mut sight, 0)
            .map(Frame::read);
        match frame
            .and_then(Result::ok)
            .map(|frame| mirror.apply(Kind::View, frame.body))
        {
            Some(Ok(_)) => mirror.value(),
            Some(Err(_)) | None => Value::Null,
        }
    }
}
