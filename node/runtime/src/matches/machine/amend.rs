//! Applies amendments: changes that the host makes on behalf of the match logic. They set a timer again and skip random numbers after a
//! failed call, excuse a failure that a player caused, refuse mail and inputs, and restore timers and published values when the match
//! returns to an earlier version. The owner decides them; a replay only repeats them.

use std::collections::BTreeSet;

use rookery_protocol::output::{Audience, Body};

use super::Match;
use super::events::CallResult;
use crate::matches::event::Amendment;
use crate::matches::part::{HostPart, TIME_MS_MAX};

impl Match {
    pub(super) fn amend(&mut self, amendment: &Amendment) -> CallResult {
        let host = self.host();
        for (id, due_ms) in &amendment.timers {
            host.part.timers.put(*id, due_ms.map(|due_ms| due_ms.min(TIME_MS_MAX)));
        }
        for (to, key, data) in &amendment.published {
            if to.is_none_or(|seat| host.part.seats.contains(seat)) {
                let (key, _) = host.part.published.put(*to, key, data.clone());
                let (audience, data) = (to.map_or(Audience::Everyone, Audience::One), data.clone());
                host.call.outputs.push((audience, Body::Published { key, data }));
            }
        }
        if let Some(label) = &amendment.label {
            host.part.label.clone_from(label);
        }
        host.part.joinable = amendment.joinable.unwrap_or(host.part.joinable);
        host.part.tells_rows_apart = amendment.tells_rows_apart.unwrap_or(host.part.tells_rows_apart);
        host.part.takes_short_forms = amendment.takes_short_forms.unwrap_or(host.part.takes_short_forms);
        if amendment.skips_random {
            host.part.random.jump();
        }
        if let Some(stamp) = amendment.refused.filter(|stamp| host.part.note_mail(stamp)) {
            host.part.note_refusal(&stamp, amendment.refused_because.as_deref());
        }
        host.part.start.is_consistent |= amendment.becomes_consistent;
        if let Some(seat) = amendment.abandons {
            host.part.departures.abandon(seat);
        }
        if let Some((seat, n)) = amendment.skipped_input {
            host.part.seats.note_input(seat, n);
        }
        if amendment.excuses_failure {
            host.part.traps_at_ms.pop_back();
            self.undo_time.excuse_last();
        }
        CallResult::Done
    }
}

impl HostPart {
    /// Returns the amendment that gives this part the timers, published values, label and joinable flag of `other`.
    pub fn amendment_to(&self, other: &HostPart) -> Amendment {
        let ids: BTreeSet<u32> = self.timers.ids().chain(other.timers.ids()).collect();
        let timers = ids.into_iter().map(|id| (id, other.timers.due_ms(id)));
        let values = self.published.iter().chain(other.published.iter());
        let keys: BTreeSet<_> = values.map(|(to, value)| (to, &*value.key)).collect();
        let changed = keys.into_iter().filter_map(|(to, key)| {
            let [ours, theirs] = [self, other].map(|part| part.published(to, key).map(|value| &value.data));
            (ours != theirs).then(|| (to, key.to_owned(), theirs.cloned()))
        });
        Amendment {
            timers: timers
                .filter(|(id, due_ms)| self.timers.due_ms(*id) != *due_ms)
                .collect(),
            published: changed.collect(),
            label: (self.label != other.label).then(|| other.label.clone()),
            joinable: (self.joinable != other.joinable).then_some(other.joinable),
            ..Amendment::default()
        }
    }
}
