//! Whose mail and transfers a match takes, by `accepts` in its manifest.
//!
//! Pure, as the room is. Invariants: a sender that is unknown is a stranger. A refusal is an event, so the same message gets the same
//! answer after a move, a take-over or an upgrade to a version that would take it.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::peer::{MailBody, MailMessage, MailSender};
use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::{Amendment, Event, Stamp};

use super::{Room, RoomEffect};

impl Room {
    /// What the receivers of this match's mail are told of it.
    pub(super) fn as_sender(&self) -> MailSender {
        MailSender {
            module: self.game.part().start().module.clone(),
            world: self.config.kin.world.clone(),
        }
    }

    pub(super) fn accepts(&self, sender: Option<&MailSender>) -> bool {
        let (kin, own) = (&self.config.kin, &self.game.part().start().module);
        let is_kin = |MailSender { module, world }: &MailSender| {
            module == own || kin.modules.contains(module) || world.is_some() && *world == kin.world
        };
        sender.is_some_and(is_kin) || self.game.module().manifest().accepts_any()
    }

    /// Refuses a message without a call of the match logic. While a node of 0.1.0 has a copy it gets no answer, and its sender resends it.
    pub(super) fn refuse_mail(&mut self, now_ms: u64, stamp: Stamp, message: &MailMessage, out: &mut Vec<RoomEffect>) {
        if self.has_older_copy {
            return;
        }
        let what = match message.body {
            MailBody::Tell { .. } => "mail",
            MailBody::Player(_) => "a transfer",
        };
        let why = match &message.sender {
            Some(MailSender { module, .. }) => format!("{module} is in another one (modules.{module}.namespace)"),
            None => "the sender's node, of 0.2.0 or earlier, does not name its module".to_owned(),
        };
        let line = format!(
            "{what} from {} is refused: the manifest accepts only its namespace, and {why}",
            stamp.from
        );
        self.report(now_ms, TroubleKind::MailDropped, line, out);
        self.counts.mail_refused += 1;
        let amendment = Amendment {
            refused: Some(stamp),
            ..Amendment::default()
        };
        self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
    }
}
