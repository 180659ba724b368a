//! Sends every request of the protocol during a test scenario. A new request must be added here.

use rookery_tests::harness::{Client, Encoding, Frame, Socket, Trouble, eventually};
use serde_json::{Value, json};

use super::lists;
use super::scene::{Scene, Variant};

impl Scene<'_> {
    /// Has Ben send the request for the documentation row `label`, and records its outcome. Returns the response, or null if it was
    /// refused.
    async fn ask(&self, label: &str, fields: Value) -> Value {
        let answer = self.ben.ask(label.split(' ').next().unwrap(), fields).await;
        self.note(label, answer.clone().map(|answer| answer.to_string()));
        answer.unwrap_or_default()
    }

    /// Sends every request that Ben can make without knowing the id of Ana's match.
    pub(super) async fn ask_as_stranger(&self) {
        let address = self.stage.cluster.node(1).client_address();
        let opened = Client::try_open_with(address, Encoding::Json, json!({"token": self.ana.account.access_token}));
        let opened = match opened.await {
            Ok(session) => Ok(session.opened().to_string()),
            Err(Trouble::Refused(refused)) => Err(refused.code),
            Err(Trouble::Gone) => Err("gone".into()),
        };
        self.note("session.open", opened);
        for kind in ["session.ping", "region.list", "world.list", "module.list"] {
            self.ask(kind, json!({})).await;
        }
        self.ask_as_viewer().await;
        self.ask_about_matches().await;
        self.ask_about_chat_and_presence().await;
        self.ask_about_data().await;
        self.ask_about_queues().await;
        self.ask_about_relations().await;
    }

    /// Sends the requests that Ben can make once Ana has given him the id of her match.
    pub(super) async fn ask_as_guest(&self) {
        let room = json!({"match": self.room});
        self.ask("match.join", room.clone()).await;
        self.ask("match.send", json!({"match": self.room, "data": {}})).await;
        self.ask("match.abort", json!({"request": 0})).await;
        self.ask("player.current", json!({})).await;
        self.ask("match.mine", json!({})).await;
        self.ask("match.detach", room.clone()).await;
        self.ben.must("match.join", room.clone()).await;
        self.ask("match.leave", room).await;
        self.ask("session.close", json!({})).await;
    }

    /// Ana, whose `session.open` is refused, sends every request on that socket. Returns the faults.
    pub(super) async fn ask_all_without_session(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for kind in lists::requests_and_pushes().0 {
            // Fields that a request does not have are ignored.
            let (id, word) = (self.ben.id(), &self.key);
            let request = json!({
                "type": kind, "id": 2, "match": self.room, "module": "game", "data": 1, "queue": "duel", "ticket": id, "player": id,
                "players": [id], "channel": self.lobby(), "text": word, "collection": word, "key": word, "value": 1, "world": "town",
                "function": "purse", "board": "wins", "kind": "member", "group": id, "name": word, "number": 1, "request": 1,
                "code": if kind == "party.join" { json!(word) } else { json!(false) },
                "role": if kind == "group.set_role" { "admin" } else { "player" },
                "token": self.ana.account.access_token, "from": 0, "until": 1,
            });
            let open = json!({"type": "session.open", "id": 1, "token": self.ana.account.access_token});
            let mut socket = Socket::connect(self.stage.cluster.node(1).client_address(), Encoding::Json).await;
            for frame in [open, request] {
                socket.send(frame.to_string().into()).await.unwrap();
                let Frame::Text(answer) = socket.next().await else {
                    break;
                };
                let answer: Value = serde_json::from_slice(&answer).unwrap();
                if answer["code"] != "unauthenticated" && answer["details"]["banned"] != true {
                    faults.push(format!("{:?}: {kind} is answered {answer}", self.variant));
                }
            }
        }
        faults
    }

    /// Sends Ben's requests to watch and replay Ana's match. He has its watch link, and opened its replay before the rule was imposed.
    async fn ask_as_viewer(&self) {
        let link = json!({"match": self.prop("link"), "from": 0, "until": 3_600_000});
        if self.variant == Variant::Erasure {
            eventually("the replay stops", async || {
                self.ben.ask("replay.read", link.clone()).await.is_err()
            })
            .await;
        }
        for kind in ["replay.read", "replay.open", "watch.link", "watch.join"] {
            self.ask(kind, link.clone()).await;
        }
        let clip = self
            .ben
            .push("watch.clip", |clip| clip.to_string().contains("match.joined"))
            .await;
        self.note("watch.clip", Ok(clip.to_string()));
        self.ask("watch.leave", link).await;
    }

    async fn ask_about_matches(&self) {
        let label = json!({"scene": self.key});
        self.ask("match.create", json!({"module": "game"})).await;
        self.ask("match.list", json!({"label": label})).await;
        let quick = json!({"module": "game", "label": label, "params": label});
        let joined = self.ask("match.quick", quick).await;
        self.ben.must("match.leave", json!({"match": joined["match"]})).await;
        self.ask("world.enter", json!({"world": "town"})).await;
    }

    async fn ask_about_chat_and_presence(&self) {
        let Self { ana, ben, cid, .. } = self;
        let (lobby, dm) = (self.lobby(), format!("dm:{}", ana.id()));
        for (case, channel) in [("", &lobby), (" with dm:", &dm)] {
            for kind in ["channel.join", "channel.history", "channel.send"] {
                let fields = json!({"channel": channel, "text": "hello"});
                self.ask(&format!("{kind}{case}"), fields).await;
            }
        }
        // Lines arrive in order, so Ana's is between the bells unless it was not written.
        let line = json!({"channel": lobby, "text": self.words});
        let _ = ana.client.attempt("channel.send", line).await;
        self.ring("second bell").await;
        let (first, mut lines) = (self.prop("bell").parse().ok(), ben.heard().await);
        lines.retain(|line| {
            line["type"] == "channel.message" && line["channel"] == lobby && line["message"].as_u64() > first
        });
        self.note("channel.message", Ok(json!(lines).to_string()));
        self.ask("channel.leave", json!({"channel": lobby})).await;

        self.ask("presence.set", json!({"status": "curious"})).await;
        self.ask("presence.watch", json!({"players": [ana.id(), cid.id()]}))
            .await;
        self.ask("presence.unwatch", json!({"players": [cid.id()]})).await;
    }

    async fn ask_about_data(&self) {
        let module = self.module();
        for kind in ["storage.put", "storage.get", "storage.list", "storage.delete"] {
            self.ask(kind, json!({"collection": "deck", "key": "one", "value": 1}))
                .await;
        }
        for label in ["storage.get with module", "storage.list with module"] {
            self.ask(label, json!({"module": module, "collection": "bag", "key": "gold"}))
                .await;
        }
        self.ask("function.call", json!({"module": module, "function": "purse"}))
            .await;
        self.ask("counter.list", json!({"module": module})).await;
        for kind in ["leaderboard.top", "leaderboard.around", "leaderboard.friends"] {
            self.ask(kind, json!({"module": module, "board": "wins", "bucket": self.key}))
                .await;
        }

        // A new session gets the unread notifications again.
        let elsewhere = self.stage.witness(0, self.ben.account.clone()).await;
        let gift = elsewhere.push("notification.received", |_| true).await;
        self.note("notification.received", Ok(gift.to_string()));
        self.ask("notification.list", json!({})).await;
        self.ask("notification.read", json!({"number": 1})).await;
    }

    async fn ask_about_queues(&self) {
        let Self { ben, cid, .. } = self;
        if self
            .ask("party.join", json!({"code": self.prop("party")}))
            .await
            .is_object()
        {
            ben.must("party.leave", json!({})).await;
        }
        let party = self.ask("party.create", json!({})).await;
        cid.must("party.join", json!({"code": party["code"]})).await;
        self.ask("party.kick", json!({"player": cid.id()})).await;
        self.ask("party.leave", json!({})).await;

        let alone = json!({"queue": "duel", "properties": {"scene": ben.id()}});
        let ticket = json!({"ticket": self.ask("queue.join", alone).await["ticket"]});
        self.ask("queue.status", ticket.clone()).await;
        self.ask("queue.leave", ticket).await;

        // Ana has waited longest. Where she is not for Ben, two more players come, since one of them may get her.
        ben.must("queue.join", self.ticket()).await;
        let dan = self.stage.guest().await;
        if matches!(
            self.variant,
            Variant::Ban | Variant::AnaBlocks | Variant::BenBlocks | Variant::Erasure
        ) {
            cid.must("queue.join", self.ticket()).await;
            dan.must("queue.join", self.ticket()).await;
        }
        let matched = ben.push("queue.matched", |_| true).await;
        self.note("queue.matched", Ok(matched.to_string()));
    }

    async fn ask_about_relations(&self) {
        let (ana, his, hers) = (self.ana.id(), self.prop("his group"), self.prop("her group"));
        self.ask("player.find", json!({"name": self.name})).await;
        self.ask("player.rename", json!({"name": "Benjamin"})).await;
        self.ask("relation.list", json!({"kind": "friend"})).await;
        self.ask("relation.list with group", json!({"kind": "member", "group": his}))
            .await;
        self.ask("group.list", json!({"query": self.words})).await;
        for kind in ["group.join", "group.leave"] {
            self.ask(kind, json!({"group": hers})).await;
        }
        let created = self
            .ask("group.create", json!({"name": format!("second of {}", self.key)}))
            .await;
        self.ask("group.add", json!({"group": created["group"]["group"], "player": ana}))
            .await;
        for kind in ["group.set_role", "group.remove"] {
            self.ask(kind, json!({"group": his, "player": ana, "role": "admin"}))
                .await;
        }
        for kind in ["friend.remove", "friend.add", "block.add", "block.remove"] {
            self.ask(kind, json!({"player": ana})).await;
        }
    }
}
