//! Finds the rows near a point. The rows are sorted into horizontal strips, and within a strip from left to right.

use crate::schema::{Near, TableSchema};
use crate::table::{Slot, Table};

#[derive(Debug, Clone, Copy)]
pub(super) struct Point {
    strip: i64,
    pub(super) x: f64,
    pub(super) y: f64,
    pub(super) slot: Slot,
}

#[derive(Debug, Default)]
pub(super) struct Grid {
    points: Vec<Point>,
    /// Each strip that has points, and where they begin.
    strips: Vec<(i64, usize)>,
    height: f64,
}

impl Grid {
    pub(super) fn build(&mut self, schema: &TableSchema, near: &Near, table: &Table) {
        self.height = near.radius / 2.0;
        self.points.clear();
        for slot in table.order.iter().copied() {
            if let Some((x, y)) = position(schema, (near.x, near.y), table, slot) {
                let strip = self.strip_of(y);
                self.points.push(Point { strip, x, y, slot });
            }
        }
        (self.points).sort_unstable_by(|a, b| a.strip.cmp(&b.strip).then(a.x.total_cmp(&b.x)));
        self.strips.clear();
        self.strips.extend(self.points.iter().map(|point| point.strip).zip(0..));
        self.strips.dedup_by_key(|(strip, _)| *strip);
    }

    fn strip_of(&self, y: f64) -> i64 {
        (y / self.height).floor() as i64
    }

    /// Visits at least the points that are within this distance.
    #[inline]
    pub(super) fn around(&self, (x, y): (f64, f64), reach: f64, mut visit: impl FnMut(&Point)) {
        let (lowest, highest) = (self.strip_of(y - reach), self.strip_of(y + reach));
        let first = self.strips.partition_point(|(strip, _)| *strip < lowest);
        for (index, (_, start)) in (first..)
            .zip(&self.strips[first..])
            .take_while(|(_, strip)| strip.0 <= highest)
        {
            let end = self.strips.get(index + 1).map_or(self.points.len(), |next| next.1);
            let points = &self.points[*start..end];
            let points = &points[points.partition_point(|point| point.x < x - reach)..];
            points
                .iter()
                .take_while(|point| point.x <= x + reach)
                .for_each(&mut visit);
        }
    }
}

/// The position in two fields of a row; none if one has no value.
pub(super) fn position(schema: &TableSchema, (x, y): (usize, usize), table: &Table, slot: Slot) -> Option<(f64, f64)> {
    let words = table.words(slot);
    Some((schema.fields[x].number(words)?, schema.fields[y].number(words)?))
}
