//! The parts of the synced state that follow from the map and from who is where. They are not saved.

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
    /// The word for `go`.
    go: &'static str,
    /// The title of the room behind it.
    to: Option<&'static str>,
    /// The zone of that room, unless it is this one.
    zone: Option<&'static str>,
}

impl Village {
    /// Fills in what a new or loaded zone lacks.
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

    /// Puts each player into the group of their room, and counts the village. Call it whenever somebody has come, gone or moved.
    pub(crate) fn count_heads(&mut self) {
        self.viewers.clear();
        for (seat, person) in &self.people {
            self.viewers.insert(*seat, Viewer::in_group(&person.room));
        }
        self.in_village = self.people.len() + self.roster.values().map(Vec::len).sum::<usize>();
    }
}
