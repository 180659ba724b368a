//! Tracks the session's subscriptions other than matches, and restores them after a reconnect: chat channels, watched players, the player's
//! own status, matchmaking tickets, and unconfirmed match results. It learns of them from the answers to requests.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::ErrorCode;
use rookery_protocol::client::Tree;

use super::message::int;
use super::wire::{Asked, Wire};
use super::{Effect, Message};

#[derive(Debug, Default)]
pub(super) struct Follow {
    /// The number of the last chat line received, by channel.
    channels: BTreeMap<String, u64>,
    /// The last known presence of each watched player: whether they are online, and their status.
    watched: BTreeMap<String, (Tree, Tree)>,
    status: Option<String>,
    tickets: BTreeSet<String>,
    /// The receipts of match results that the server has announced but not yet confirmed as written, by match id.
    unconfirmed: BTreeMap<String, u64>,
    /// Whether the previous connection still delivered chat lines while this one was opening. The client may then have newer lines than
    /// `channel.joined` reports.
    pub(super) has_overlapped: bool,
}

impl Follow {
    /// Returns the joined channels with their last line numbers, for the `resume` field of `session.open`.
    pub(super) fn channels(&self) -> Tree {
        Tree::Map(
            self.channels
                .iter()
                .map(|(name, last)| (name.clone(), int(*last)))
                .collect(),
        )
    }

    /// Returns the receipts of unconfirmed match results for the `resume` field of `session.open`, or `None` if there are none.
    pub(super) fn unconfirmed(&self) -> Option<Tree> {
        let receipts = self.unconfirmed.iter().map(|(id, receipt)| (id.clone(), int(*receipt)));
        (!self.unconfirmed.is_empty()).then(|| Tree::Map(receipts.collect()))
    }

    /// Updates the tracked subscriptions after a request has been answered.
    pub(super) fn note(&mut self, asked: &Message, answer: &Message) {
        match asked.kind.as_str() {
            "channel.join" => {
                let last = answer.number("last").unwrap_or_default();
                let since = asked.number("since").unwrap_or(last);
                self.channels.insert(answer.text("channel").to_owned(), since.min(last));
            }
            "channel.leave" => drop(self.channels.remove(answer.text("channel"))),
            "presence.set" => self.status = asked.get("status").and_then(Tree::as_text).map(str::to_owned),
            "presence.watch" => self.watch(answer.list("players")),
            "presence.unwatch" => {
                self.watched.clear();
                self.watch(answer.list("players"));
            }
            "queue.join" => drop(self.tickets.insert(answer.text("ticket").to_owned())),
            "queue.leave" => drop(self.tickets.remove(asked.text("ticket"))),
            _ => {}
        }
    }

    fn watch(&mut self, players: &[Tree]) {
        self.watched.extend(players.iter().filter_map(presence));
    }

    /// Restores the player's status and watched players, and rechecks the tickets, after the session has reopened.
    pub(super) fn ask_again(&self, wire: &mut Wire) {
        if let Some(status) = &self.status {
            wire.say(Message::new("presence.set").with_text("status", status));
        }
        if !self.watched.is_empty() {
            let players = self.watched.keys().cloned().map(Tree::Text).collect();
            wire.ask(
                Message::new("presence.watch").with("players", Tree::List(players)),
                Asked::Watches,
            );
        }
        for ticket in &self.tickets {
            let status = Message::new("queue.status").with_text("ticket", ticket);
            wire.ask(status, Asked::Ticket(ticket.clone()));
        }
    }

    /// Handles the `presence.watch` answer after a reconnect: reports changes missed while disconnected as ordinary presence changes.
    pub(super) fn watches_answered(&mut self, answer: &Message, wire: &mut Wire) {
        for player in answer.list("players") {
            let Some((name, now)) = presence(player) else {
                continue;
            };
            if self.watched.get(&name) == Some(&now) {
                continue;
            }
            self.watched.insert(name, now);
            if let Tree::Map(fields) = player.clone() {
                let kind = "presence.changed".to_owned();
                wire.push(Effect::Push(Message { kind, id: None, fields }));
            }
        }
    }

    /// Handles a `queue.status` answer after a reconnect: reports `queue.expired` if the ticket expired while the client was disconnected.
    pub(super) fn ticket_answered(&mut self, ticket: &str, answer: &Message, wire: &mut Wire) {
        let is_gone = answer.text("state") == "expired" || answer.text("code") == ErrorCode::QueueUnknown.as_str();
        if is_gone && self.tickets.remove(ticket) {
            wire.push(Effect::Push(Message::new("queue.expired").with_text("ticket", ticket)));
        }
    }

    /// Updates the tracked subscriptions from a push. Returns false if the push is a duplicate.
    pub(super) fn hear(&mut self, push: &Message) -> bool {
        let channel = push.text("channel");
        match push.kind.as_str() {
            // The answer to what `resume` named: missed lines follow.
            "channel.joined" if self.has_overlapped => {}
            "channel.joined" => {
                let last = push.number("last").unwrap_or_default();
                let heard = self.channels.entry(channel.to_owned()).or_insert(last);
                *heard = last.min(*heard);
            }
            // Lines between two players come without a join.
            "channel.message" => {
                let number = push.number("message").unwrap_or_default();
                let heard = self.channels.entry(channel.to_owned()).or_default();
                if number <= *heard {
                    return false;
                }
                *heard = number;
            }
            // The player is no member of the group any more.
            "channel.left" => drop(self.channels.remove(channel)),
            "error" => {
                let channel = push.get("details").and_then(|details| details.get("channel"));
                if let Some(channel) = channel.and_then(Tree::as_text) {
                    self.channels.remove(channel);
                }
            }
            "match.ended" => {
                let receipt = push.number("receipt");
                self.unconfirmed
                    .extend(receipt.map(|receipt| (push.text("match").to_owned(), receipt)));
            }
            // Two connections that overlap may both bring it.
            "match.settled" => return self.unconfirmed.remove(push.text("match")).is_some(),
            "presence.changed" => {
                let player = presence(&Tree::Map(push.fields.clone()));
                self.watched.extend(player);
            }
            "queue.matched" | "queue.expired" => drop(self.tickets.remove(push.text("ticket"))),
            _ => {}
        }
        true
    }
}

/// Parses a presence entry into the player's id, and their `online` and `status` values.
fn presence(player: &Tree) -> Option<(String, (Tree, Tree))> {
    let name = player.get("player")?.as_text()?.to_owned();
    let field = |name| player.get(name).cloned().unwrap_or_default();
    Some((name, (field("online"), field("status"))))
}
