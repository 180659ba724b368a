//! What a match has logged of its inputs, so that no player can make it log more than a few lines.

/// The most lines that a match logs of its inputs.
const KINDS_MAX: usize = 32;

/// The kinds of misfits that a match has logged.
#[derive(Debug, Default)]
pub(crate) struct Misfits(Vec<String>);

impl Misfits {
    /// Notes a kind, and returns whether to log it.
    pub(crate) fn is_new(&mut self, kind: &str) -> bool {
        let is_new = self.0.len() < KINDS_MAX && self.0.iter().all(|told| told != kind);
        if is_new {
            self.0.push(kind.to_owned());
        }
        is_new
    }
}
