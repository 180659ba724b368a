//! Computes which rows each seat may see, by the rules of docs/reference/state-tables.md. Visibility is recomputed for each frame, from
//! indexes that are refreshed once per update and shared by all viewers. So a frame's cost is proportional to the rows that its seat sees.

use super::grid::{Grid, position};
use crate::Seat;
use crate::bits::Writer;
use crate::replica::Replica;
use crate::schema::{FieldKind, KeyKind, Near, Rule, Source};
use crate::table::{Key, RowRef, Slot};

/// The hysteresis factor of an area of interest. A visible row stays visible until its distance exceeds the radius, or the cut-off distance
/// implied by `max`, by this factor. Otherwise a row on the edge would flicker with each update.
const LEAVES_AT: f64 = 1.1;

/// If more rows than this have changed, an index is rebuilt rather than updated, since each update may shift all of its entries.
const UPDATES_MAX: usize = 256;

/// The maximum number of visibility groups of one viewer. Further groups are ignored.
const GROUPS_MAX: usize = 64;

/// The indexes and buffers that the viewers of one replica share. It is replaced with the replica.
#[derive(Debug, Default)]
pub struct Sight {
    pub(super) out: Writer,
    tables: Vec<TableSight>,
    /// Counts the calls of [`Sight::look`].
    looks: u64,
    near: Vec<(f64, Slot)>,
    new_rows: Vec<Slot>,
    /// See [`Sight::take_work`].
    pub(super) work: usize,
}

#[derive(Debug, Default)]
struct TableSight {
    /// The number of the state update that the index reflects.
    indexed: u64,
    grid: Grid,
    /// An index of the rows by their owner or group: sorted pairs of that label and the row's slot.
    labelled: Vec<(Key, Slot)>,
    /// For each slot, the owner or group under which its row is listed in `labelled`.
    labels: Vec<Option<Key>>,
    /// The number of the last `Sight::look` call for this table. `visible` has the rows that it found.
    look: u64,
    visible: Vec<Slot>,
    marks: Vec<Mark>,
    /// How many rows the last visibility query checked for distance and rejected.
    visited: usize,
}

/// What the most recent visibility queries (`Sight::look`) found for the row in one slot.
#[derive(Debug, Clone, Copy, Default)]
struct Mark {
    /// The number of the last visibility query whose client already had the row. `visible` is the last query that found it visible.
    held: u64,
    visible: u64,
    /// The row's position in the row list of the client that was last queried.
    place: u32,
}

/// A seat's point of view: its position, view radius and permissions, read from the viewers table.
#[derive(Default)]
pub(super) struct Eye {
    /// The seat whose view this is: the viewer's own, or the seat that it follows.
    seat: Option<Key>,
    position: Option<(f64, f64)>,
    radius: Option<f64>,
    sees_all: bool,
    /// The id of the seat's row in the viewers table.
    viewer: Option<u64>,
}

impl Eye {
    /// Returns a point of view without a seat, which owns no rows. No seat number would work for this, since a game may use any number to
    /// mark rows without an owner.
    pub(super) fn of_nobody() -> Eye {
        Eye::default()
    }

    pub(super) fn of(replica: &Replica, seat: Seat) -> Eye {
        let (own, follows) = Self::read(replica, seat as i32);
        match follows {
            Some(other) if !own.sees_all => Self::read(replica, other).0,
            _ => own,
        }
    }

    /// Reads a seat's own point of view from the viewers table, and the seat that it follows, if any.
    fn read(replica: &Replica, seat: i32) -> (Eye, Option<i32>) {
        let seat = Key::Int(seat);
        let row = (replica.schema.viewers).and_then(|table| Some((table, replica.tables[table].find(0, &seat)?)));
        let [x, y, radius, follows, all] = std::array::from_fn(|field| {
            let (table, slot) = row?;
            replica.schema.tables()[table].fields[field].number(replica.tables[table].words(slot))
        });
        let eye = Eye {
            seat: Some(seat),
            position: x.zip(y),
            radius: radius.map(|radius| radius.max(0.0)),
            sees_all: all.is_some_and(|all| all != 0.0),
            viewer: row.map(|(table, slot)| replica.tables[table].row(slot).id),
        };
        (eye, follows.map(|seat| seat as i32))
    }

    fn groups<'a>(&self, replica: &'a Replica) -> impl Iterator<Item = &'a [u8]> {
        let groups = replica.schema.viewers.map(|viewers| &replica.tables[viewers + 1]);
        let rows = groups.zip(self.viewer).into_iter();
        rows.flat_map(|(groups, viewer)| groups.children(viewer).map(|slot| &*groups.blobs(slot)[0]))
            .take(GROUPS_MAX)
    }
}

impl Sight {
    /// Returns and resets the work done for frames since the last call: one unit per row examined, and one per 32-bit word written.
    pub fn take_work(&mut self) -> usize {
        std::mem::take(&mut self.work)
    }

    /// Finds the rows of a table that are visible from `eye`. `held` has the rows that the client already has. If the parent table is not
    /// public, it must have been queried first.
    pub(super) fn look(&mut self, replica: &Replica, eye: &Eye, index: usize, held: &[RowRef]) {
        let (schema, table) = (&replica.schema.tables()[index], &replica.tables[index]);
        self.tables.resize_with(replica.tables.len(), TableSight::default);
        self.looks += 1;
        let (above, rest) = self.tables.split_at_mut(index);
        let own = &mut rest[0];
        own.look = self.looks;
        own.visible.clear();
        own.marks.resize(table.rows.len(), Mark::default());
        let (marks, look) = (&mut own.marks[..], own.look);
        for row in held.iter().filter(|row| table.has(**row)) {
            marks[row.slot as usize].held = look;
        }
        let parent = (schema.nested_in()).filter(|parent| !replica.schema.tables()[*parent].is_public);
        match (&schema.rule, parent) {
            _ if eye.sees_all => own.visible.extend(&table.order),
            (Rule::Everyone, None) => own.visible.extend(&table.order),
            (Rule::Everyone, Some(parent)) => {
                let parents = above[parent]
                    .visible
                    .iter()
                    .map(|slot| replica.tables[parent].row(*slot));
                own.visible.extend(parents.flat_map(|parent| table.children(parent.id)));
            }
            (Rule::Owner(source), _) => {
                own.index_labels(replica, index, *source);
                eye.seat.iter().for_each(|seat| own.add_labelled(seat));
            }
            (Rule::Group(source), _) => {
                own.index_labels(replica, index, *source);
                for label in eye
                    .groups(replica)
                    .filter_map(|group| label_of_group(replica, *source, group))
                {
                    own.add_labelled(&label);
                }
            }
            (Rule::Near(near), _) => own.add_near(replica, index, near, eye, &mut self.near),
        }
        self.work += held.len() + own.visible.len() + std::mem::take(&mut own.visited);
        let marks = &mut own.marks[..];
        if parent.is_none() && !matches!(schema.rule, Rule::Group(_)) {
            return own.visible.iter().for_each(|slot| marks[*slot as usize].visible = look);
        }
        own.visible.retain(|slot| {
            let has_parent = parent.is_none_or(|parent| above[parent].sees(table.row(*slot).parent.slot));
            // A viewer may name a group twice.
            has_parent && std::mem::replace(&mut marks[*slot as usize].visible, look) != look
        });
    }

    /// Returns whether a row that the client has is still visible, and records `place` as its position in the client's row list.
    #[inline]
    pub(super) fn keep(&mut self, table: usize, slot: Slot, place: usize) -> bool {
        self.tables[table].marks[slot as usize].place = place as u32;
        self.tables[table].sees(slot)
    }

    /// Finds the visible rows that the client lacks, and returns their number. They are placed after the `place` rows that it keeps.
    pub(super) fn take_new(&mut self, replica: &Replica, index: usize, place: usize) -> usize {
        let (schema, table, own) = (
            &replica.schema.tables()[index],
            &replica.tables[index],
            &self.tables[index],
        );
        self.new_rows.clear();
        // The client keeps visible rows only.
        if own.visible.len() == place {
            return 0;
        }
        let is_new = |slot: &&Slot| own.marks[**slot as usize].held != own.look;
        self.new_rows.extend(own.visible.iter().filter(is_new));
        // The order of a table that is not public tells when its rows were made, which the seat may not have seen.
        if !schema.is_public {
            let parent_place = |slot: Slot| match schema.nested_in() {
                Some(parent) if replica.schema.tables()[parent].is_public => replica.tables[parent].place(slot),
                Some(parent) => self.tables[parent].marks[slot as usize].place,
                None => 0,
            };
            let order = |slot: &Slot| (parent_place(table.row(*slot).parent.slot), &table.row(*slot).key);
            self.new_rows.sort_unstable_by_key(order);
        }
        for (place, slot) in (place as u32..).zip(&self.new_rows) {
            self.tables[index].marks[*slot as usize].place = place;
        }
        self.new_rows.len()
    }

    /// The rows of the last [`Sight::take_new`], in the order in which they are sent.
    pub(super) fn new_rows(&self) -> &[Slot] {
        &self.new_rows
    }

    /// Returns a visible row's position in the row list of the client that was last queried.
    pub(super) fn place(&self, table: usize, slot: Slot) -> u32 {
        self.tables[table].marks[slot as usize].place
    }
}

impl TableSight {
    #[inline]
    fn sees(&self, slot: Slot) -> bool {
        self.marks[slot as usize].visible == self.look
    }

    /// Returns the slots for which the index is out of date, or `None` if it must be rebuilt. The index is marked as up to date.
    fn take_stale<'a>(&mut self, replica: &'a Replica, index: usize) -> Option<&'a [Slot]> {
        let indexed = std::mem::replace(&mut self.indexed, replica.step);
        (replica.tables[index].few_touched_after(indexed)).filter(|slots| indexed > 0 && slots.len() <= UPDATES_MAX)
    }

    fn index_labels(&mut self, replica: &Replica, index: usize, source: Source) {
        let table = &replica.tables[index];
        // The key of an ancestor lasts as long as the row.
        let is_inherited = source.table != index && source.field.is_some();
        let may_all_differ = is_inherited && replica.tables[source.table].changed > self.indexed;
        let Some(stale) = self.take_stale(replica, index).filter(|_| !may_all_differ) else {
            self.labels.clear();
            self.labels.resize(table.rows.len(), None);
            self.labelled.clear();
            for slot in &table.order {
                let label = label_of_row(replica, index, *slot, source);
                self.labelled.extend(label.clone().zip(Some(*slot)));
                self.labels[*slot as usize] = label;
            }
            return self.labelled.sort_unstable();
        };
        for slot in stale {
            self.labels.resize(table.rows.len(), None);
            let label = (table.row(*slot).id != 0).then(|| label_of_row(replica, index, *slot, source));
            self.relabel(*slot, label.flatten());
        }
    }

    fn relabel(&mut self, slot: Slot, label: Option<Key>) {
        let old = std::mem::replace(&mut self.labels[slot as usize], label.clone());
        if old == label {
            return;
        }
        if let Some(Ok(at)) = old.map(|old| self.labelled.binary_search(&(old, slot))) {
            self.labelled.remove(at);
        }
        if let Some(entry) = label.zip(Some(slot)) {
            let at = self.labelled.partition_point(|other| *other < entry);
            self.labelled.insert(at, entry);
        }
    }

    fn add_labelled(&mut self, label: &Key) {
        let rows = &self.labelled[self.labelled.partition_point(|(other, _)| other < label)..];
        (self.visible).extend(rows.iter().map_while(|(other, slot)| (other == label).then_some(*slot)));
    }

    fn add_near(&mut self, replica: &Replica, index: usize, near: &Near, eye: &Eye, found: &mut Vec<(f64, Slot)>) {
        let (schemas, table) = (replica.schema.tables(), &replica.tables[index]);
        match self.take_stale(replica, index) {
            Some([]) => {}
            Some(slots) => self.grid.update(&schemas[index], near, table, slots),
            None => self.grid.build(&schemas[index], near, table),
        }
        let eye_row =
            (near.eye).and_then(|(of, x, y)| Some((of, (x, y), replica.tables[of].find(0, eye.seat.as_ref()?)?)));
        let own_row = eye_row.filter(|(of, ..)| *of == index).map(|(.., slot)| slot);
        found.resize(found.len().max(table.rows.len() + 1), (0.0, 0));
        let (found, mut len) = (&mut found[..], usize::from(own_row.is_some()));
        found[0] = (-1.0, own_row.unwrap_or(0));
        let from_row =
            || eye_row.and_then(|(of, fields, slot)| position(&schemas[of], fields, &replica.tables[of], slot));
        if let Some((x, y)) = eye.position.or_else(from_row) {
            let radius = eye.radius.unwrap_or(near.radius);
            let reach = radius * LEAVES_AT;
            let (limits, own_slot) = ([radius * radius, reach * reach], own_row.unwrap_or(Slot::MAX));
            let (marks, look) = (&self.marks[..], self.look);
            for points in self.grid.around((x, y), reach) {
                self.visited += points.len();
                // No branch depends on a distance, since no processor would predict it.
                for point in points {
                    let square = (point.x - x) * (point.x - x) + (point.y - y) * (point.y - y);
                    let limit = limits[usize::from(marks[point.slot as usize].held == look)];
                    found[len] = (square, point.slot);
                    len += usize::from((square <= limit) & (point.slot != own_slot));
                }
            }
        }
        if let Some(max) = near.max.filter(|max| *max < len) {
            let found = &mut found[..len];
            for (square, slot) in found.iter_mut() {
                if self.marks[*slot as usize].held == self.look {
                    *square /= LEAVES_AT * LEAVES_AT;
                }
            }
            let key = |slot: Slot| &table.row(slot).key;
            found.select_nth_unstable_by(max, |a, b| a.0.total_cmp(&b.0).then_with(|| key(a.1).cmp(key(b.1))));
            len = max;
        }
        self.visited = self.visited.saturating_sub(len);
        self.visible.extend(found[..len].iter().map(|(_, slot)| *slot));
    }
}

/// Returns a row's owner or group: an integer for numbers and enums, or text.
fn label_of_row(replica: &Replica, mut index: usize, mut slot: Slot, source: Source) -> Option<Key> {
    let schemas = replica.schema.tables();
    while index != source.table {
        let parent = schemas[index].parent?;
        slot = match parent {
            0 => replica.tables[0].order[0],
            _ => replica.tables[index].row(slot).parent.slot,
        };
        index = parent;
    }
    let table = &replica.tables[index];
    let Some(field) = source.field.map(|field| &schemas[index].fields[field]) else {
        return Some(table.row(slot).key.clone());
    };
    field.is_present(table.words(slot)).then(|| match field.kind {
        FieldKind::Text => Key::text(&table.blobs(slot)[field.at]),
        _ => Key::Int(table.words(slot)[field.at] as i32),
    })
}

/// Converts the name of a viewer's group to the label that the group's rows have. Returns `None` if no row can be in that group.
fn label_of_group(replica: &Replica, source: Source, group: &[u8]) -> Option<Key> {
    let (schema, group) = (&replica.schema.tables()[source.table], str::from_utf8(group).ok()?);
    match source.field.map(|field| &schema.fields[field].kind) {
        Some(FieldKind::Enum { values }) => Some(Key::Int(values.iter().position(|value| value == group)? as i32)),
        Some(FieldKind::Text) => Some(Key::Text(group.into())),
        None if schema.key == KeyKind::Text => Some(Key::Text(group.into())),
        _ => (group.parse::<i32>().ok())
            .filter(|number| number.to_string() == group)
            .map(Key::Int),
    }
}
