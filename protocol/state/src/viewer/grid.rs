//! Finds the rows near a point. The rows are sorted into horizontal strips, and within a strip from left to right.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use crate::schema::{Near, TableSchema};
use crate::table::{Slot, Table};

/// Up to this many points, a linear scan is faster than a binary search.
const SCANNED_MAX: usize = 16;

#[derive(Debug, Clone, Copy)]
pub(super) struct Point {
    pub(super) x: f64,
    pub(super) y: f64,
    pub(super) slot: Slot,
}

impl Point {
    fn of(schema: &TableSchema, near: &Near, table: &Table, slot: Slot) -> Option<Point> {
        let (x, y) = position(schema, (near.x, near.y), table, slot)?;
        (table.row(slot).id != 0).then_some(Point { x, y, slot })
    }

    fn order(&self, other: &Point) -> Ordering {
        self.x.total_cmp(&other.x).then(self.slot.cmp(&other.slot))
    }
}

#[derive(Debug, Default)]
pub(super) struct Grid {
    /// The points in each horizontal strip, by strip index. Empty strips are not stored.
    strips: BTreeMap<i64, Vec<Point>>,
    by_slot: Vec<Option<Point>>,
    height: f64,
}

impl Grid {
    pub(super) fn build(&mut self, schema: &TableSchema, near: &Near, table: &Table) {
        self.height = near.radius / 2.0;
        self.strips.values_mut().for_each(Vec::clear);
        self.by_slot.clear();
        self.by_slot.resize(table.rows.len(), None);
        for point in (table.order.iter()).filter_map(|slot| Point::of(schema, near, table, *slot)) {
            self.by_slot[point.slot as usize] = Some(point);
            self.strips.entry(self.strip_of(point.y)).or_default().push(point);
        }
        self.strips.retain(|_, points| {
            points.sort_unstable_by(Point::order);
            points.shrink_to(4 * points.len());
            !points.is_empty()
        });
    }

    /// Updates the grid for the rows in `slots`, which were added, removed or changed.
    pub(super) fn update(&mut self, schema: &TableSchema, near: &Near, table: &Table, slots: &[Slot]) {
        let place = |points: &[Point], point: &Point| points.partition_point(|other| other.order(point).is_lt());
        self.by_slot.resize(table.rows.len(), None);
        for slot in slots {
            let point = Point::of(schema, near, table, *slot);
            if let Some(old) = std::mem::replace(&mut self.by_slot[*slot as usize], point) {
                let strip = self.strip_of(old.y);
                let points = self.strips.get_mut(&strip).expect("each point is in its strip");
                points.remove(place(points, &old));
                points.shrink_to(4 * points.len());
                if points.is_empty() {
                    self.strips.remove(&strip);
                }
            }
            if let Some(point) = point {
                let points = self.strips.entry(self.strip_of(point.y)).or_default();
                points.insert(place(points, &point), point);
            }
        }
    }

    fn strip_of(&self, y: f64) -> i64 {
        (y / self.height).floor() as i64
    }

    /// Returns slices of candidate points. They include every point within `reach` of the position, and possibly others.
    #[inline]
    pub(super) fn around(&self, (x, y): (f64, f64), reach: f64) -> impl Iterator<Item = &[Point]> {
        let highest = self.strip_of(y + reach);
        let strips = self.strips.range(self.strip_of(y - reach)..);
        (strips.take_while(move |(strip, _)| **strip <= highest)).map(move |(_, points)| {
            if points.len() <= SCANNED_MAX {
                return &points[..];
            }
            let points = &points[points.partition_point(|point| point.x < x - reach)..];
            &points[..points.partition_point(|point| point.x <= x + reach)]
        })
    }
}

/// Reads a row's position from its fields `x` and `y`. Returns `None` if either has no value.
pub(super) fn position(schema: &TableSchema, (x, y): (usize, usize), table: &Table, slot: Slot) -> Option<(f64, f64)> {
    let words = table.words(slot);
    Some((schema.fields[x].number(words)?, schema.fields[y].number(words)?))
}
