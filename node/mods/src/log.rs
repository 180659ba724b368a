//! Keeps a modder's log lines, and the counts of their mods' errors and warnings, on this node. Both are only in memory, and bounded.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use rookery_protocol::mods::{ModLine, ModTrouble};

const BYTES_MAX: usize = 256 << 10;

/// The maximum length of a log line. A stack trace of twenty frames fits.
const LINE_BYTES_MAX: usize = 2 << 10;

/// The memory that a log line uses besides its text.
const LINE_BYTES: usize = 192;

/// The maximum number of kinds of errors and warnings counted over all of a modder's mods. At this number, all counts are cleared.
const TROUBLE_MAX: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct Log {
    lines: VecDeque<ModLine>,
    bytes: usize,
    trouble: BTreeMap<(String, &'static str), (u64, String)>,
}

fn cut(text: &str) -> String {
    text[..text.floor_char_boundary(LINE_BYTES_MAX)].to_owned()
}

impl Log {
    pub(crate) fn add(&mut self, mut line: ModLine) {
        line.at_us = line.at_us.max(self.lines.back().map_or(0, |last| last.at_us + 1));
        line.text = cut(&line.text);
        self.bytes += LINE_BYTES + line.text.len();
        self.lines.push_back(line);
        while let Some(oldest) = self.lines.pop_front_if(|_| self.bytes > BYTES_MAX) {
            self.bytes -= LINE_BYTES + oldest.text.len();
        }
    }

    pub(crate) fn after(&self, at_us: u64) -> impl Iterator<Item = &ModLine> {
        self.lines.iter().filter(move |line| line.at_us > at_us)
    }

    /// Counts an error or warning of a mod. Returns whether it should be logged: its text is new, or its count has doubled.
    pub(crate) fn count(&mut self, module: &str, kind: &'static str, count: u64, example: &str) -> bool {
        if self.trouble.len() >= TROUBLE_MAX {
            self.trouble.clear();
        }
        let (all, last) = self.trouble.entry((module.to_owned(), kind)).or_default();
        let (before, example) = (*all, cut(example));
        *all += count;
        let is_new = std::mem::replace(last, example) != *last;
        is_new || before.checked_ilog2() != all.checked_ilog2()
    }

    /// Clears the counts of a module's errors and warnings, so that a new version starts from zero.
    pub(crate) fn forget_trouble(&mut self, module: &str) {
        self.trouble.retain(|(of, _), _| of != module);
    }

    pub(crate) fn trouble(&self) -> Vec<ModTrouble> {
        let all = self
            .trouble
            .iter()
            .map(|((module, kind), (count, example))| ModTrouble {
                module: module.clone(),
                kind: (*kind).to_owned(),
                count: *count,
                example: example.clone(),
            });
        all.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_keeps_the_newest_lines_within_the_bound_and_in_order() {
        let mut log = Log::default();
        for number in 0..1_000 {
            log.add(ModLine {
                at_us: 5,
                module: "ana.ctf".into(),
                source: String::new(),
                level: "info".into(),
                text: format!("{number} {}", "é".repeat(5_000)),
            });
        }
        let lines = Vec::from_iter(log.after(0));
        assert!(lines.iter().map(|line| line.text.len()).sum::<usize>() <= BYTES_MAX);
        assert!(lines.last().unwrap().text.starts_with("999 "));
        assert_eq!(log.after(lines[lines.len() - 3].at_us).count(), 2);
    }
}
