//! The mock's implementation of `state.wit`. It does not duplicate the rules: rows go through the node's own replica and frame code, into a
//! client mirror for each seat.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_state::wire::Frame;
use rookery_state::{Mirror, Puts, Replica, Schema, Sight, Viewer};
use serde_json::Value;

use crate::synced::layout::Layout;
use crate::synced::syncer::{Packed, Syncer};
use crate::synced::{Packer, Root, RowKey, Seen, Shape};
use crate::types::Seat;

/// Registers the [`Root`] of a match type that `export!` gave a synced state. The generic mock host cannot otherwise tell that it has one.
pub struct SyncedMatch(pub &'static (dyn Any + Sync));

inventory::collect!(SyncedMatch);

pub(super) fn root_of<M: 'static>() -> Option<&'static Root<M>> {
    let mut exported = inventory::iter::<SyncedMatch>.into_iter();
    exported.find_map(|synced| (synced.0 as &dyn Any).downcast_ref())
}

/// The synced state of one version of a match.
pub(super) struct Tables {
    pub(super) syncer: Syncer,
    tick_hz: u32,
    owner: Replica,
    gateway: Replica,
    sight: Sight,
    clients: BTreeMap<Seat, (Viewer, Mirror)>,
}

impl Tables {
    /// Creates the mock's synced state for a state of this shape.
    ///
    /// # Panics
    /// When a node would refuse the schema.
    pub(super) fn new(shape: &'static Shape, tick_hz: u32) -> Self {
        let schema = Schema::parse(&Layout::of(shape).schema());
        let schema = Arc::new(schema.unwrap_or_else(|error| panic!("the node would refuse this module: {error}")));
        Self {
            syncer: Syncer::new(shape, tick_hz),
            tick_hz,
            owner: Replica::new(schema.clone()),
            gateway: Replica::new(schema),
            sight: Sight::default(),
            clients: BTreeMap::new(),
        }
    }

    /// Ends a call of match logic. If a sync is due, it updates the mock clients of these seats.
    pub(super) fn end_call(
        &mut self,
        is_due: bool,
        now_ms: u64,
        seats: &[Seat],
        pack: &dyn Fn(&mut Packer),
        warn: &mut dyn FnMut(String),
    ) {
        let mut puts = Puts::default();
        self.syncer.end_call(is_due, pack, &mut |packed| match packed {
            Packed::Rows(table, rows) => puts.put(table, rows.to_vec()),
            Packed::Warning(line) => warn(line.to_owned()),
        });
        if puts.is_empty() {
            return;
        }
        let (inputs, mut faults) = (seats.iter().map(|seat| (seat.0, 0)), Vec::new());
        let step = self
            .owner
            .commit(&puts, inputs, (self.owner.seq() + 1, now_ms), &mut faults);
        faults.iter().for_each(|fault| warn(fault.to_string()));
        let Some(step) = step else { return };
        self.gateway.follow(&step).expect("a gateway follows the owner's steps");
        self.clients.retain(|seat, _| seats.contains(seat));
        for seat in seats {
            let new = || (Viewer::new(seat.0, 0), Mirror::new(self.owner.schema().clone()));
            let (viewer, mirror) = self.clients.entry(*seat).or_insert_with(new);
            if let Some(Ok(Frame {
                kind: Some(kind), body, ..
            })) = viewer.frame(&self.gateway, &mut self.sight).map(Frame::read)
            {
                mirror.apply(kind, body).expect("a client reads the node's frames");
            }
        }
    }

    pub(super) fn view(&self, seat: Seat) -> Value {
        match self.clients.get(&seat) {
            Some((_, mirror)) => mirror.value(),
            None => self.owner.view(seat.0),
        }
    }

    pub(super) fn history_ms(&self) -> u64 {
        self.owner.schema().history_ms().into()
    }

    pub(super) fn as_seen(&self, table: &str, key: RowKey<'_>, at_ms: f64) -> Option<Seen> {
        self.syncer.past(table, key, |table, key| {
            self.owner.past(table as usize, key, at_ms, self.tick_hz)
        })
    }
}
