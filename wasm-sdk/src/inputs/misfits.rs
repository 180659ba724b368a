//! Tracks which kinds of invalid input a match has already logged, so that no player can make it log more than a few lines.

/// The maximum number of lines that a match logs about invalid inputs.
const KINDS_MAX: usize = 32;

/// The kinds of invalid input that a match has already logged.
#[derive(Debug, Default)]
pub(crate) struct Misfits(Vec<String>);

impl Misfits {
    /// Records a kind of invalid input. Returns whether to log it: it is new, and the limit is not reached.
    pub(crate) fn is_new(&mut self, kind: &str) -> bool {
        let is_new = self.0.len() < KINDS_MAX && self.0.iter().all(|told| told != kind);
        if is_new {
            self.0.push(kind.to_owned());
        }
        is_new
    }
}
