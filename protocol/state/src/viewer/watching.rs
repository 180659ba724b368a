//! Extends `Viewer` for clients that watch without a seat. Many of them share one viewer's frames, and they can join at any time.

use std::collections::HashMap;

use super::{List, Sight, Viewer};
use crate::Seat;
use crate::replica::Replica;
use crate::rows::{write_added, write_removed};
use crate::schema::{Rule, Schema};
use crate::wire::{self, Kind};

impl Schema {
    /// Whether any table has an area of interest. What a seat sees can then depend on what it saw before, because rows at the area's edge
    /// stay visible for a while.
    pub fn has_areas(&self) -> bool {
        self.tables().iter().any(|table| matches!(table.rule, Rule::Near(_)))
    }
}

impl Viewer {
    /// Like [`Viewer::frame`], but for what `seat` sees, or with no `seat` only what everyone sees. It acknowledges no inputs.
    pub fn frame_of<'a>(&mut self, seat: Option<Seat>, replica: &Replica, sight: &'a mut Sight) -> Option<&'a [u8]> {
        (self.step != replica.step).then(|| self.write(seat, replica, sight, 0))?
    }

    /// Builds a full view for another client, which can then follow this viewer's frames. The viewer must be current with the replica.
    pub fn restate<'a>(&mut self, replica: &Replica, sight: &'a mut Sight) -> &'a [u8] {
        self.pause(replica);
        // The new client knows no movements, so the next frame has the others forget theirs.
        (self.was_whole, self.sent.0) = (true, 0);
        let out = &mut sight.out;
        out.clear();
        wire::write_header(out, self.channel, Kind::View as u64);
        out.varint(self.sent.1);
        out.varint(self.sent.2);
        let tables = replica.schema.tables().iter().zip(&replica.tables);
        for ((schema, table), list) in tables.zip(&self.lists).filter(|((schema, _), _)| schema.is_sent) {
            let parents = schema
                .nested_in()
                .into_iter()
                .flat_map(|parent| &self.lists[parent].rows);
            let places: HashMap<_, u32> = parents.map(|row| row.slot).zip(0..).collect();
            out.bit(true);
            write_removed(out, &[]);
            out.count(0);
            out.count(list.rows.len());
            for row in &list.rows {
                write_added(out, schema, table, row.slot, |_, parent| places[&parent]);
            }
        }
        out.finish()
    }

    /// Creates a viewer with the most rows that a client of this seat could have now, given that rows linger at the edge of an area of
    /// interest. A new viewer has the fewest. Once the two [have the same rows](Viewer::has_rows_of), any such client has those rows too.
    pub fn widest(seat: Option<Seat>, replica: &Replica, sight: &mut Sight) -> Viewer {
        let lists = replica.tables.iter().map(|table| List {
            rows: table.order.iter().map(|slot| table.row_ref(*slot)).collect(),
            new_from: 0,
        });
        let mut viewer = Viewer {
            step: replica.step,
            lists: lists.collect(),
            has_public: true,
            ..Viewer::new(0, 0)
        };
        viewer.write(seat, replica, sight, 0);
        viewer
    }

    /// Whether two viewers of one replica currently have the same rows.
    pub fn has_rows_of(&self, other: &Viewer, replica: &Replica) -> bool {
        let slots = |list: &List| {
            let mut slots: Vec<_> = list.rows.iter().map(|row| row.slot).collect();
            slots.sort_unstable();
            slots
        };
        let mut tables = replica.schema.tables().iter().zip(self.lists.iter().zip(&other.lists));
        tables.all(|(schema, (one, other))| schema.is_public || !schema.is_sent || slots(one) == slots(other))
    }
}
