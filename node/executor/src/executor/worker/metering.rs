//! Charges mods' matches for CPU time and outgoing traffic, and throttles them while their modder is over quota.
//!
//! Mods' matches have their own home threads, which run at a low priority. A match whose modder has run out of CPU time moves to a slow
//! thread, so that it does not delay other mods either.

use std::time::Duration;

use rookery_config::Quota;

use super::away::AWAY_FOR;
use super::meter::Meter;
use super::{Place, Worker};

/// The longest that a mod's match is throttled before its modder's usage is checked again, since the quota may have grown.
const REST_MAX: Duration = Duration::from_secs(1);

impl Worker {
    /// Charges a mod's match for work that has just ended.
    pub(super) fn charge(&mut self, slot: usize, meter: Meter) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        meter.charge(owned.tenancy.as_deref());
        let (sent, players) = (owned.room.take_sent(), owned.room.game().part().connected_count());
        if let Some(tenancy) = &mut owned.tenancy {
            tenancy.of().modder().charge(Quota::Traffic, sent);
            tenancy.set_players(players as u32);
        }
    }

    /// Throttles a mod's match if its modder is over the CPU or traffic quota. Exceeding the CPU quota also moves it to a slow thread.
    pub(super) fn rest_in_debt(&mut self, slot: usize) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        let Some(tenancy) = &owned.tenancy else { return };
        let Some((rest, reached)) = tenancy.of().modder().rest(&[Quota::Cpu, Quota::Traffic]) else {
            return;
        };
        owned
            .room
            .throttle(owned.match_ms(self.clock.as_micros() as u64), rest.min(REST_MAX));
        if reached.quota == Quota::Cpu {
            owned.away_until = Some(self.clock + AWAY_FOR);
            if let Place::Home(_) = self.place
                && !std::mem::replace(&mut owned.is_leaving, true)
            {
                self.leaving.push(slot);
            }
        }
    }
}
