//! Detects, for operators, what has been stuck in a room for long: mail, transfers, a zone's writes, and `leave` calls that keep trapping.
//!
//! Pure. It checks once a second while anything is outstanding, however much else happens.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;

use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::part::HostPart;

const LOOK_EVERY_MS: u64 = 1_000;

/// How long mail or a write must wait before it is reported as stuck. A take-over or a node restart takes less.
const LONG_MS: u64 = 10_000;

/// The most of a target's name that is shown.
const TARGET_CHARS_MAX: usize = 130;

#[derive(Debug, Default)]
pub(super) struct Waiting {
    look_at_ms: Option<u64>,
    /// The oldest mail of the outbox, and when it was first seen.
    oldest: Option<(EffectId, u64)>,
    why: Option<Arc<str>>,
    is_changed: bool,
}

impl Waiting {
    /// Schedules a check for stuck work, because something is outstanding.
    pub(super) fn watch(&mut self, now_ms: u64) {
        self.look_at_ms.get_or_insert(now_ms + LOOK_EVERY_MS);
    }

    pub(super) fn due_ms(&self) -> Option<u64> {
        self.look_at_ms
    }

    /// Checks for stuck work, if a check is due. Returns a description if something is stuck and nothing was before. `writing_since_ms` is
    /// when the zone's unconfirmed write began.
    pub(super) fn look(&mut self, now_ms: u64, part: &HostPart, writing_since_ms: Option<u64>) -> Option<Arc<str>> {
        self.look_at_ms.take_if(|at_ms| now_ms >= *at_ms)?;
        let mail = part.outbox().iter().find(|(_, effect)| effect.is_mail());
        self.oldest = mail.map(|(id, _)| self.oldest.filter(|(seen, _)| seen == id).unwrap_or((*id, now_ms)));
        let is_long = |since_ms: u64| now_ms >= since_ms + LONG_MS;
        let why = if let Some((_, player, again)) = part.owed_leaves().next() {
            let remedy = match again {
                Some(_) => "upgrade the zone, or kick them",
                None => "its write or the code after an `await` has failed, so check their values, and kick them",
            };
            Some(format!(
                "`leave` fails for player {player}, who cannot enter the world: {remedy} with the reason `abandon`"
            ))
        } else if writing_since_ms.is_some_and(is_long) {
            Some("its doors and entries wait for the database".to_owned())
        } else {
            let mail = mail.filter(|_| self.oldest.is_some_and(|(_, since_ms)| is_long(since_ms)));
            mail.map(|(_, effect)| describe(effect))
        };
        if self.why.as_deref() == why.as_deref() {
            if self.why.is_some() {
                self.watch(now_ms);
            }
            return None;
        }
        self.watch(now_ms);
        self.is_changed = true;
        let before = std::mem::replace(&mut self.why, why.map(Arc::from));
        self.why.clone().filter(|_| before.is_none())
    }

    pub(super) fn why(&self) -> Option<Arc<str>> {
        self.why.clone()
    }

    pub(super) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }
}

fn describe(mail: &Effect) -> String {
    let target = mail.mail_target().unwrap_or_default().chars().take(TARGET_CHARS_MAX);
    let target: String = target.flat_map(char::escape_debug).collect();
    match mail {
        Effect::Transfer { player, .. } => {
            format!("the transfer of player {player} to {target} has waited for over 10 s")
        }
        _ => format!("mail to {target} has waited for over 10 s"),
    }
}
