//! Decides whose mail and transfers a match accepts, according to `accepts` in its manifest.
//!
//! Pure. Invariants: an unknown sender counts as outside the namespace. A refusal is an event, so the same message gets the same answer
//! after a move, a take-over or an upgrade to a version that would accept it.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::mods::is_mod;
use rookery_protocol::peer::{MailBody, MailMessage, MailSender};
use rookery_runtime::matches::event::{Amendment, Event, Stamp};
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::HostPart;

use crate::room::config::Kin;

/// The sender information (module and world) that goes with this match's mail.
pub(super) fn as_sender(part: &HostPart, kin: &Kin) -> MailSender {
    MailSender {
        module: part.start().module.clone(),
        world: kin.world.clone(),
    }
}

pub(super) fn stamp_of(message: &MailMessage) -> Stamp {
    Stamp {
        from: message.from,
        number: message.number,
        held: message.held,
    }
}

/// If the manifest does not accept a message's sender, returns the event that refuses it without calling the match logic, and a log line.
pub(in crate::room) fn refusal_of(game: &Match, kin: &Kin, message: &MailMessage) -> Option<(Event, String)> {
    let is_kin = |MailSender { module, world }: &MailSender| {
        *module == game.part().start().module || kin.modules.contains(module) || world.is_some() && *world == kin.world
    };
    let (manifest, is_of_mod) = (
        game.module().manifest(),
        message.sender.as_ref().is_some_and(|sender| is_mod(&sender.module)),
    );
    let is_open = if is_of_mod {
        manifest.accepts_mods()
    } else {
        manifest.accepts_any()
    };
    if message.sender.as_ref().is_some_and(is_kin) || is_open {
        return None;
    }
    let what = match message.body {
        MailBody::Tell { .. } => "mail",
        MailBody::Player(_) => "a transfer",
    };
    let why = match &message.sender {
        Some(MailSender { module, .. }) if is_of_mod => format!("{module} is a mod, which needs `accepts: \"any\"`"),
        Some(MailSender { module, .. }) => format!("{module} is in another one (modules.{module}.namespace)"),
        None => "the sender does not name its module".to_owned(),
    };
    let from = message.from;
    let line = format!("{what} from {from} is refused: the manifest accepts only its namespace, and {why}");
    Some((refusal(message, "the target accepts only its namespace"), line))
}

/// The event that refuses a message without a call of the match logic.
pub(in crate::room) fn refusal(message: &MailMessage, reason: &str) -> Event {
    Event::Amend(Box::new(Amendment {
        refused: Some(stamp_of(message)),
        refused_because: Some(reason.to_owned()),
        ..Amendment::default()
    }))
}
