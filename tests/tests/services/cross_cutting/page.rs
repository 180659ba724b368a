//! Reads the tables of docs/reference/cross-cutting.md.

use std::collections::BTreeSet;

use rookery_protocol::ErrorCode;

const HEAD: &str = "| ban | mute | block | erasure | private | namespace |";

/// A cross-cutting rule, such as a ban. Each is a column of cross-cutting.md, in the page's order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    Ban,
    Mute,
    Block,
    Erasure,
    Private,
    Namespace,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Section {
    Requests,
    Pushes,
    PlayersRoutes,
    OperatorsRoutes,
    Tables,
}

/// The effect that a cell of cross-cutting.md claims, without the note after its colon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Verdict {
    NoEffect,
    Refused(String),
    Hidden,
    Separate,
    Sent,
    Deleted,
    Emptied,
    Changed,
}

/// One of the names in a row's first cell, with the row's other cells.
pub(super) struct Row {
    section: Section,
    pub(super) name: String,
    /// The word after "with", if the row is about a special case.
    case: Option<String>,
    cells: Vec<Verdict>,
}

pub(super) struct Page(Vec<Row>);

impl Row {
    pub(super) fn cell(&self, rule: Rule) -> &Verdict {
        &self.cells[rule as usize]
    }

    /// Returns the label under which the test scenarios record this row's outcome.
    pub(super) fn label(&self) -> String {
        match &self.case {
            Some(case) => format!("{} with {case}", self.name),
            None => self.name.clone(),
        }
    }
}

impl Page {
    pub(super) fn read() -> Self {
        let (mut rows, mut section) = (Vec::new(), None);
        for line in super::lists::read("docs/reference/cross-cutting.md").lines() {
            if let Some(heading) = line.strip_prefix("## ") {
                section = section_of(heading);
            }
            let is_row = line.starts_with('|') && !line.starts_with("| ---") && !line.ends_with(HEAD);
            let Some(section) = section.filter(|_| is_row) else {
                continue;
            };
            let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
            assert_eq!(cells.len(), 7, "a row has a cell for each rule: {line}");
            let (names, case) = cells[0]
                .split_once(" with ")
                .map_or((cells[0], None), |(names, case)| (names, Some(case)));
            let names = names.split('`').skip(1).step_by(2).flat_map(with_each_method);
            rows.extend(names.map(|name| Row {
                section,
                name,
                case: case.map(|case| case.replace('`', "")),
                cells: cells[1..].iter().map(|cell| verdict_of(cell)).collect(),
            }));
        }
        let mut labels = BTreeSet::new();
        for row in &rows {
            assert!(labels.insert(row.label()), "{} has two rows", row.label());
        }
        Self(rows)
    }

    pub(super) fn rows(&self, section: Section) -> impl Iterator<Item = &Row> {
        self.0.iter().filter(move |row| row.section == section)
    }

    /// The names that have a row for their general case.
    pub(super) fn names(&self, section: Section) -> BTreeSet<String> {
        let general = self.rows(section).filter(|row| row.case.is_none());
        general.map(|row| row.name.clone()).collect()
    }
}

fn section_of(heading: &str) -> Option<Section> {
    match heading {
        "Requests" => Some(Section::Requests),
        "Pushes" => Some(Section::Pushes),
        "Players' routes" => Some(Section::PlayersRoutes),
        "Operators' routes" => Some(Section::OperatorsRoutes),
        "Tables" => Some(Section::Tables),
        _ => None,
    }
}

/// Splits a name with several methods, such as `GET, PUT /path`, into one route per method.
fn with_each_method(name: &str) -> Vec<String> {
    match name.rsplit_once(' ') {
        Some((methods, path)) => methods.split(", ").map(|method| format!("{method} {path}")).collect(),
        None => vec![name.to_owned()],
    }
}

fn verdict_of(cell: &str) -> Verdict {
    match cell.split_once(": ").map_or(cell, |(verdict, _)| verdict) {
        "–" => Verdict::NoEffect,
        "hidden" => Verdict::Hidden,
        "separate" => Verdict::Separate,
        "sent" => Verdict::Sent,
        "deleted" => Verdict::Deleted,
        "emptied" => Verdict::Emptied,
        "changed" => Verdict::Changed,
        code => {
            let code = ErrorCode::parse(code.trim_matches('`'));
            Verdict::Refused(code.unwrap_or_else(|| panic!("not a verdict: {cell}")).as_str().into())
        }
    }
}
