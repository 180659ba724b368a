//! Computes the update of synced state (a step) that an event leads to.
//!
//! A step states which inputs the state reflects. So none is made while the guest has run without putting its tables, since the host's copy
//! then lacks the guest's changes.
//!
//! A step takes a sequence number among the outputs, but is not kept in the ring buffer for resending. A gateway that has missed one gets a
//! snapshot, and its clients get a full view.
//!
//! Invariant: no guest makes a step. The host computes it by comparing what the guest puts with its own copy.

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::output::Body;
use rookery_protocol::trouble::TroubleKind;
use rookery_state::Replica;

use super::{Applied, Match};
use crate::matches::event::{Event, Outcome};
use crate::wasm::give_way::give_way;
use crate::wasm::host::HostState;

/// A call that puts more rows of synced state than this yields to other matches first. Adding this many takes about as long as a call may
/// keep them waiting.
const QUICK_ROWS_MAX: u64 = 20_000;

/// A change of the synced state, for gateways.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The `seq` of the state to which this update applies. The field `seq` is that of the resulting state.
    pub after: u64,
    pub seq: u64,
    /// How many outputs of the same event come before this update.
    pub place: usize,
    pub bytes: Bytes,
}

impl Match {
    /// Gives a fresh instance an empty state, by its module's schema.
    pub(super) fn begin_state(&mut self) {
        let state = self
            .module
            .schema()
            .map(|schema| Box::new(Replica::new(schema.clone())));
        let part = &mut self.host().part;
        (part.state, part.is_state_stale) = (state, false);
    }
}

impl HostState {
    /// Computes the event's update of the synced state, before its outputs are numbered. The update is ordered before the guest's messages,
    /// which may refer to it.
    pub(super) fn sync_state(&mut self, event: &Event, outcome: Outcome, applied: &mut Applied) {
        let (part, call) = (&mut self.part, &mut self.call);
        let next_seq = part.next_seq();
        let Some(state) = part.state.as_mut().filter(|_| !matches!(event, Event::Save)) else {
            return call.puts.clear();
        };
        if !call.puts.is_empty() || state.seq() == 0 {
            part.is_state_stale = false;
        } else if call.has_called_guest && matches!(outcome, Outcome::Applied | Outcome::Refused) {
            part.is_state_stale = true;
        }
        if part.is_state_stale {
            return;
        }
        if call.puts.rows() > QUICK_ROWS_MAX {
            give_way();
        }
        for (table, rows) in call.puts.iter() {
            applied.put.number(table as u64);
            applied.put.bytes(rows);
        }
        let is_of_guest =
            |body: &Body| matches!(body, Body::Data { .. } | Body::Published { .. } | Body::Kicked { .. });
        let place = call.outputs.iter().take_while(|(_, body)| !is_of_guest(body)).count();
        let (after, seq) = (state.seq(), next_seq + place as u64);
        let humans = part.seats.iter().filter(|(_, seated)| seated.role != Role::Bot);
        let inputs = humans.map(|(seat, seated)| (seat, seated.last_n));
        if !part.tells_rows_apart {
            call.puts.ignore_renewals();
        }
        let mut faults = Vec::new();
        let bytes = state.commit(&call.puts, inputs, (seq, part.now_ms), &mut faults);
        applied.step = bytes.map(|bytes| Step {
            after,
            seq,
            place,
            bytes: bytes.into(),
        });
        for fault in faults {
            call.warn(TroubleKind::ValueLost, fault.to_string());
        }
        call.puts.clear();
    }
}
