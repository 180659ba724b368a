//! Writes messages of a game's backend: functions, counters, leaderboards, relations, notifications, regions.

use bytes::Bytes;

use super::{MapWriter, message, room_for};
use crate::client::function::{CounterMessage, FunctionMessage};
use crate::client::json_text::JsonText;
use crate::client::leaderboard::{LeaderboardEntry, LeaderboardPage};
use crate::client::module::ModuleMessage;
use crate::client::msgpack;
use crate::client::notification::{Notification, NotificationMessage};
use crate::client::payload::Encoding;
use crate::client::player::PlayerMessage;
use crate::client::region::RegionMessage;
use crate::client::relation::{Group, Relation, RelationMessage};

pub(super) fn relation_kind(said: &RelationMessage) -> &'static str {
    match said {
        RelationMessage::State { .. } => "relation.state",
        RelationMessage::Listed { .. } => "relation.listed",
        RelationMessage::Changed { .. } => "relation.changed",
        RelationMessage::GroupCreated { .. } => "group.created",
        RelationMessage::GroupListed { .. } => "group.listed",
    }
}

pub(super) fn notification_kind(said: &NotificationMessage) -> &'static str {
    match said {
        NotificationMessage::Listed { .. } => "notification.listed",
        NotificationMessage::Marked { .. } => "notification.marked",
        NotificationMessage::Received { .. } => "notification.received",
    }
}

pub(super) fn function(said: &FunctionMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    let FunctionMessage::Result { data } = said;
    message(encoding, 64 + room_for(encoding, data), kind, id, |map| {
        map.payload("data", data)
    })
}

pub(super) fn counter(said: &CounterMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    let CounterMessage::Listed { counters } = said;
    message(encoding, 64 + 32 * counters.len(), kind, id, |map| {
        let entries = counters.iter().map(|(name, value)| (name, *value));
        map.field("counters").entries(entries, |value, out| out.signed(value));
    })
}

pub(super) fn leaderboard(page: &LeaderboardPage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    message(encoding, 160 + 128 * page.entries.len(), kind, id, |map| {
        map.list("entries", &page.entries, |entry, out| out.map(|map| map.score(entry)));
        if let Some(from) = page.from {
            map.unsigned("from", from);
        }
        if let Some(until) = page.until {
            map.unsigned("until", until);
        }
        map.maybe_text("cursor", page.cursor.as_deref());
    })
}

pub(super) fn player(said: &PlayerMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    message(encoding, 256, kind, id, |map| match said {
        PlayerMessage::Places {
            seats,
            lapsed,
            reserved,
            tickets,
        } => {
            for (name, seats) in [("seats", seats), ("lapsed", lapsed)] {
                map.list(name, seats, |seat, out| {
                    out.map(|map| {
                        map.display("match", &seat.target);
                        map.text("module", &seat.module);
                        map.text("role", seat.role.as_str());
                    });
                });
            }
            map.list("reserved", reserved, |seat, out| {
                out.map(|map| {
                    map.display("match", &seat.target);
                    map.display("ticket", &seat.ticket);
                    map.text("queue", &seat.queue);
                    map.unsigned("team", seat.team.into());
                });
            });
            map.list("tickets", tickets, |ticket, out| {
                out.map(|map| {
                    map.display("ticket", &ticket.ticket);
                    map.text("queue", &ticket.queue);
                    map.unsigned("waited_ms", ticket.waited_ms);
                });
            });
        }
        PlayerMessage::Renamed { name } => map.text("name", name),
        PlayerMessage::Found { players, more } => {
            map.list("players", players, |found, out| {
                out.map(|map| {
                    map.display("player", &found.player);
                    map.text("name", &found.name);
                    map.boolean("registered", found.registered);
                });
            });
            map.boolean("more", *more);
        }
    })
}

pub(super) fn relation(said: &RelationMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    message(encoding, 256, kind, id, |map| match said {
        RelationMessage::State { relation } | RelationMessage::Changed { relation } => {
            map.field("relation").map(|map| map.relation(relation));
        }
        RelationMessage::Listed { page } => {
            map.list("relations", &page.relations, |one, out| {
                out.map(|map| map.relation(one))
            });
            map.maybe_text("cursor", page.cursor.as_deref());
        }
        RelationMessage::GroupCreated { group } => map.field("group").map(|map| map.group(group)),
        RelationMessage::GroupListed { page } => {
            map.list("groups", &page.groups, |group, out| out.map(|map| map.group(group)));
            map.maybe_text("cursor", page.cursor.as_deref());
        }
    })
}

pub(super) fn notification(
    said: &NotificationMessage,
    encoding: Encoding,
    kind: &'static str,
    id: Option<i64>,
) -> Bytes {
    message(encoding, 256, kind, id, |map| match said {
        NotificationMessage::Listed { page } => {
            map.list("notifications", &page.notifications, |one, out| {
                out.map(|map| map.notification(one));
            });
            map.unsigned("read", page.read);
            map.unsigned("last", page.last);
        }
        NotificationMessage::Marked { read } => map.unsigned("read", *read),
        NotificationMessage::Received { notification } => map.notification(notification),
    })
}

pub(super) fn module(said: &ModuleMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    let ModuleMessage::Listed { modules, cursor } = said;
    message(encoding, 64 + 256 * modules.len(), kind, id, |map| {
        map.list("modules", modules, |listed, out| {
            out.map(|map| {
                map.text("module", &listed.module);
                map.text("modder", &listed.modder);
                map.text("version", &listed.version);
                map.text("title", &listed.title);
                map.text("author", &listed.author);
                map.text("description", &listed.description);
                map.unsigned("players", listed.players.into());
            });
        });
        map.maybe_text("cursor", cursor.as_deref());
    })
}

pub(super) fn region(said: &RegionMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    let RegionMessage::Listed { regions } = said;
    message(encoding, 256, kind, id, |map| {
        map.list("regions", regions, |region, out| {
            out.map(|map| {
                map.text("region", &region.region);
                map.list("nodes", &region.nodes, |node, out| out.text(node));
            });
        });
    })
}

impl MapWriter<'_> {
    /// Writes JSON supplied by the game's author as the field `data`, if there is any.
    fn maybe_data(&mut self, data: Option<&JsonText>) {
        let Some(data) = data else { return };
        let (writer, bytes) = (self.field("data"), data.as_str().as_bytes());
        match writer.encoding {
            Encoding::Json => writer.out.extend_from_slice(bytes),
            Encoding::MsgPack => msgpack::write_bin(&mut writer.out, bytes),
        }
    }

    fn score(&mut self, entry: &LeaderboardEntry) {
        self.text("owner", &entry.owner);
        self.maybe_text("name", entry.name.as_deref());
        self.field("score").signed(entry.score);
        self.unsigned("rank", entry.rank);
        if entry.estimated {
            self.boolean("estimated", true);
        }
        self.unsigned("at", entry.at);
        self.maybe_data(entry.data.as_ref());
    }

    fn relation(&mut self, relation: &Relation) {
        self.field("kind").plain(relation.kind.as_str());
        self.display("player", &relation.player);
        self.maybe_text("name", relation.name.as_deref());
        self.maybe_text("group", relation.group.as_deref());
        self.maybe_text("group_name", relation.group_name.as_deref());
        self.field("state").plain(relation.state.as_str());
        if let Some(role) = relation.role {
            self.field("role").plain(role.as_str());
        }
        self.unsigned("at", relation.at);
    }

    fn group(&mut self, group: &Group) {
        self.text("group", &group.group);
        self.text("name", &group.name);
        self.boolean("open", group.open);
        self.unsigned("members", group.members.into());
        self.unsigned("max_members", group.max_members.into());
    }

    fn notification(&mut self, notification: &Notification) {
        self.unsigned("number", notification.number);
        self.text("kind", &notification.kind);
        self.maybe_data(notification.data.as_ref());
        self.maybe_text("module", notification.module.as_deref());
        self.unsigned("at", notification.at);
    }
}
