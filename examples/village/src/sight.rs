//! Computes the parts of the synced state that derive from the map and from the players' locations. They are not saved.

use rookery_sdk::prelude::*;

use crate::Village;
use crate::map::{self, Way};

/// A room as its occupants see it.
#[derive(Debug, Synced)]
pub(crate) struct Scene {
    title: &'static str,
    text: &'static str,
    exits: Vec<Exit>,
}

#[derive(Debug, Synced)]
struct Exit {
    /// The word that a player passes to `go` to take this exit.
    go: &'static str,
    /// The title of the room that this exit leads to.
    to: Option<&'static str>,
    /// The zone that this exit leads to, or `None` within the same zone.
    zone: Option<&'static str>,
}

impl Village {
    /// Builds the room views (`Scene`) from the map, which a new or loaded zone lacks.
    pub(crate) fn set_scenes(&mut self) {
        let exit = |(go, way): &(&'static str, Way)| {
            let (room, zone) = match *way {
                Way::Room(name) => (Some(self.room(name)), None),
                Way::Zone(zone, name) => (map::zone(zone).and_then(|zone| zone.room(name)), Some(zone)),
            };
            Exit {
                go,
                to: room.map(|room| room.title),
                zone,
            }
        };
        let mut rooms = std::collections::BTreeMap::new();
        for map::Room {
            name,
            title,
            text,
            exits,
            ..
        } in self.map().rooms
        {
            rooms.insert(
                (*name).to_owned(),
                Scene {
                    title,
                    text,
                    exits: exits.iter().map(exit).collect(),
                },
            );
        }
        self.rooms = rooms;
        for actor in map::CAST {
            self.cast.insert(actor.id.to_owned(), actor.name.to_owned());
        }
        self.count_heads();
    }

    /// Puts each player into their room's visibility group, and recounts the village's players. Call it after every arrival, departure or
    /// move.
    pub(crate) fn count_heads(&mut self) {
        self.viewers.clear();
        for (seat, person) in &self.people {
            self.viewers.insert(*seat, Viewer::in_group(&person.room));
        }
        self.in_village = self.people.len() + self.roster.values().map(Vec::len).sum::<usize>();
    }
}
