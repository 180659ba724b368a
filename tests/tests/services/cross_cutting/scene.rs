//! Sets up a test scenario (a scene) in which Ana and Ben, on two nodes, interact in every possible way. Then one rule, such as a ban, is
//! imposed.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Mutex;
use std::time::Duration;

use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use rookery_tests::harness::{Account, Client, Encoding, Ops, TestCluster, eventually, publish_script, until};
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, SqlitePool};

use super::lists;
use super::page::{Page, Rule, Section, Verdict};

/// The gold that each player earns. Small changes leave its first nine digits intact, so the test can search responses for them.
const GOLD: u64 = 876_543_219_000_000;

pub(super) const PASSWORD: &str = "correct horse";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Variant {
    Plain,
    Ban,
    /// Both Ana and Ben are muted.
    Mute,
    AnaBlocks,
    BenBlocks,
    Erasure,
    Private,
    /// Requests name a module of another namespace.
    Namespace,
}

/// A kind of information that the test looks for in a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shown {
    HerId,
    HerName,
    HerWords,
    /// The URL path of an operator's request about Ana.
    HerPath,
    /// What the players have earned in the module `game`.
    Gold,
    /// The id of Ana's match.
    Room,
}

/// The information that a response reveals, or the error code if the request was refused.
pub(super) type Outcome = Result<BTreeSet<Shown>, String>;

/// The outcomes of one test scenario, keyed by the labels of the rows in cross-cutting.md.
#[derive(Default)]
pub(super) struct Outcomes {
    general: BTreeMap<String, Outcome>,
    /// The outcomes of requests about Ben. The private-match rule uses them for rows whose general case is about Ana, who may see her own
    /// match.
    of_stranger: BTreeMap<String, Outcome>,
    sent: BTreeSet<String>,
}

/// The cluster that all scenes share.
pub(super) struct Stage {
    pub(super) cluster: TestCluster,
    pub(super) database: SqlitePool,
}

/// A client session that records every message that it receives.
pub(super) struct Witness {
    pub(super) account: Account,
    pub(super) client: Client,
    heard: Mutex<Vec<Value>>,
}

pub(super) struct Scene<'a> {
    pub(super) stage: &'a Stage,
    pub(super) variant: Variant,
    pub(super) ana: Witness,
    pub(super) ben: Witness,
    pub(super) cid: Witness,
    /// A unique string that distinguishes this scenario's rooms, tickets and scores from those of other scenarios.
    pub(super) key: String,
    pub(super) name: String,
    pub(super) words: String,
    /// The id of Ana's match. `code` is its join code, which is empty unless the match is private.
    pub(super) room: String,
    pub(super) code: String,
    /// Ids, codes and tokens that later requests need.
    props: Mutex<HashMap<&'static str, Value>>,
    outcomes: Mutex<Outcomes>,
}

impl Variant {
    pub(super) const ALL: [Self; 8] = [
        Self::Plain,
        Self::Ban,
        Self::Mute,
        Self::AnaBlocks,
        Self::BenBlocks,
        Self::Erasure,
        Self::Private,
        Self::Namespace,
    ];

    pub(super) fn rule(self) -> Option<Rule> {
        match self {
            Self::Plain => None,
            Self::Ban => Some(Rule::Ban),
            Self::Mute => Some(Rule::Mute),
            Self::AnaBlocks | Self::BenBlocks => Some(Rule::Block),
            Self::Erasure => Some(Rule::Erasure),
            Self::Private => Some(Rule::Private),
            Self::Namespace => Some(Rule::Namespace),
        }
    }
}

impl Outcomes {
    pub(super) fn get(&self, rule: Rule, label: &str) -> Option<&Outcome> {
        let of_stranger = self.of_stranger.get(label).filter(|_| rule == Rule::Private);
        of_stranger.or(self.general.get(label))
    }

    pub(super) fn was_sent(&self, label: &str) -> bool {
        self.sent.contains(label)
    }
}

impl Stage {
    pub(super) async fn start() -> Self {
        // Steam knows every ticket, and the studio's receiver is down.
        let steam = async |Query(query): Query<HashMap<String, String>>| {
            let id = format!("765611900000000{}", query["ticket"]);
            Json(json!({"response": {"params": {"result": "OK", "steamid": id}}}))
        };
        let outside = Router::new()
            .route("/ISteamUserAuth/AuthenticateUserTicket/v1/", get(steam))
            .fallback(StatusCode::SERVICE_UNAVAILABLE);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, outside).into_future());

        let unlimited = "100000/s burst 100000";
        let cluster = TestCluster::builder(2)
            .set("limits.accounts", unlimited)
            .set("limits.control", unlimited)
            .set("limits.match_failures", 1)
            .set("matches.empty_after", "1h")
            .set("node.demo_page", true)
            .set("backend.gates", "game")
            .set("worlds.town.zones.square", "game")
            .set("modules.game.create", "clients")
            .set("queues.duel.module", "game")
            .set("queues.duel.match_on", "scene")
            .set("queues.duel.expires", "1h")
            .set("endpoints.studio.url", &url)
            .set("endpoints.studio.private", true)
            .set("endpoints.studio.secret", "whsec_c2VjcmV0LXNlY3JldC1zZWNyZXQtMTIzNDU=")
            .set("endpoints.studio.events", "match.ended")
            .set("providers.steam.url", &url)
            .set("providers.steam.app_id", 480)
            .set("providers.steam.identity", "game")
            .set("providers.steam.secret", "0123456789ABCDEF")
            .start()
            .await;
        for module in ["game", "other"] {
            let script = lists::read("tests/guests/scene/match.ts").replace("\"game\"", &format!("\"{module}\""));
            let file = cluster.dir().join(format!("{module}.ts"));
            std::fs::write(&file, script).unwrap();
            publish_script(&cluster, file).await;
        }
        for node in 0..2 {
            let is_online = async || cluster.ops(node).get("/v1/worlds").await.1["worlds"][0]["online"] == true;
            eventually("the world is online", is_online).await;
        }
        let database = SqlitePool::connect(cluster.store_url()).await.unwrap();
        Self { cluster, database }
    }

    pub(super) async fn witness(&self, node: usize, account: Account) -> Witness {
        let client = Client::open(self.cluster.node(node).client_address(), Encoding::Json, &account).await;
        let heard = Mutex::new(vec![client.opened().clone()]);
        Witness { account, client, heard }
    }

    pub(super) async fn guest(&self) -> Witness {
        let account = Account::guest(self.cluster.node(0).client_address()).await;
        self.witness(0, account).await
    }

    /// The first text that a query selects.
    pub(super) async fn select(&self, query: &str) -> Option<String> {
        let query = sqlx::query_scalar(AssertSqlSafe(query.to_owned()));
        query.fetch_optional(&self.database).await.unwrap()
    }

    async fn until_stored(&self, query: String) -> String {
        until(&query, async || self.select(&query).await).await
    }
}

impl Witness {
    pub(super) fn id(&self) -> &str {
        &self.account.player
    }

    /// Returns the answer, or the code of the refusal.
    pub(super) async fn ask(&self, kind: &str, fields: Value) -> Result<Value, String> {
        let answer = self.client.ask(kind, fields).await.map(legible);
        let heard = answer
            .clone()
            .unwrap_or_else(|refused| json!([refused.message, refused.details]));
        self.heard.lock().unwrap().push(heard);
        answer.map_err(|refused| refused.code)
    }

    pub(super) async fn must(&self, kind: &str, fields: Value) -> Value {
        let answer = self.ask(kind, fields.clone()).await;
        answer.unwrap_or_else(|code| panic!("{kind} {fields}: {code}, {:?}", self.heard.lock().unwrap().last()))
    }

    /// Returns all frames that this session has received so far.
    pub(super) async fn heard(&self) -> Vec<Value> {
        while let Ok(Some(push)) = self.client.next_push_within(Duration::ZERO).await {
            self.heard.lock().unwrap().push(legible(push));
        }
        self.heard.lock().unwrap().clone()
    }

    /// Returns the frames received so far that contain one of `texts`.
    pub(super) async fn heard_of(&self, texts: &[&str]) -> Vec<Value> {
        let mut heard = self.heard().await;
        heard.retain(|frame| texts.iter().any(|text| frame.to_string().contains(text)));
        heard
    }

    /// Waits for a push, which may have come already.
    pub(super) async fn push(&self, kind: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let is_it = |frame: &Value| frame["type"] == kind && frame["id"].is_null() && fits(frame);
        until(kind, async || self.heard().await.into_iter().find(is_it)).await
    }
}

/// Decodes the base64 data of a watch or replay clip into text, so that the test can search it.
fn legible(mut frame: Value) -> Value {
    if frame["type"] == "watch.clip" || frame["type"] == "replay.clip" {
        let cues = BASE64_STANDARD.decode(frame["data"].as_str().unwrap()).unwrap();
        frame["data"] = String::from_utf8_lossy(&cues).into();
    }
    frame
}

impl<'a> Scene<'a> {
    pub(super) async fn set(stage: &'a Stage, variant: Variant) -> Self {
        // No id has an o, so these words are in none by chance.
        let [key, name, words] = ["story", "Olivia", "words"].map(|word| format!("{word}{}o", variant as u8));
        let address = stage.cluster.node(0).client_address();
        let sign_in = json!({"device": format!("phone of {key}"), "name": name});
        let (status, tokens) = Ops::new(address).post("/v1/auth/guest", sign_in).await;
        assert_eq!(status, 200, "{tokens}");
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let account = Account {
            player: text(&tokens["player"]),
            access_token: text(&tokens["access_token"]),
            refresh_token: text(&tokens["refresh_token"]),
        };
        let (ana, ben, cid) = tokio::join!(stage.witness(1, account), stage.guest(), stage.guest());
        let room = json!({"module": "game", "params": {"scene": key}, "code": variant == Variant::Private});
        let room = ana.must("match.create", room).await;
        let scene = Self {
            stage,
            variant,
            ana,
            ben,
            cid,
            key,
            name,
            words,
            room: text(&room["match"]),
            code: text(&room["code"]),
            props: Mutex::default(),
            outcomes: Mutex::default(),
        };
        scene.claim_account().await;
        if scene.has_past() {
            scene.play_past_matches().await;
        }
        scene.meet().await;
        scene.earn().await;
        scene.share_link().await;
        scene
    }

    /// Whether this scenario includes ended matches. They take the most time to set up, and only an erasure changes them.
    pub(super) fn has_past(&self) -> bool {
        matches!(self.variant, Variant::Plain | Variant::Erasure)
    }

    pub(super) fn ops(&self) -> Ops {
        self.stage.cluster.ops(0)
    }

    /// The module that requests name.
    pub(super) fn module(&self) -> &'static str {
        if self.variant == Variant::Namespace {
            "other"
        } else {
            "game"
        }
    }

    pub(super) fn lobby(&self) -> String {
        format!("room:{}", self.key)
    }

    pub(super) fn keep(&self, name: &'static str, value: impl Into<Value>) {
        self.props.lock().unwrap().insert(name, value.into());
    }

    pub(super) fn prop(&self, name: &str) -> String {
        let value = self.props.lock().unwrap()[name].clone();
        value.as_str().map_or_else(|| value.to_string(), str::to_owned)
    }

    /// Has Ana finish one match with text of her own, and make another fail. An operator opens the failed match's timeline, on the node
    /// that will not run her erasure.
    async fn play_past_matches(&self) {
        let (ana, words) = (&self.ana, &self.words);
        // A module's trouble has one example for each place, so the two scenes must not fail in the same module.
        let failing = if self.variant == Variant::Plain {
            "other"
        } else {
            "game"
        };
        for (module, how, end) in [("game", "finish", "match.ended"), (failing, "fail", "match.failed")] {
            let id = ana.client.create(module).await;
            ana.must("match.join", json!({"match": id})).await;
            ana.client.send(&id, 1, json!({how: words})).await;
            ana.push(end, |_| true).await;
            self.keep(how, id);
        }
        let (finished, failed) = (self.prop("finish"), self.prop("fail"));
        let webhook = format!("select id from jobs where event = 'match.ended' and data like '%{finished}%'");
        self.keep("webhook", self.stage.until_stored(webhook).await);
        for rows in [
            format!("recordings where match_id = '{failed}'"),
            format!("match_logs where match_id = '{failed}' and failure is not null"),
            format!("matches where id = '{failed}' and ended_at is not null"),
        ] {
            self.stage.until_stored(format!("select '' from {rows}")).await;
        }
        let (status, timeline) = self.stage.cluster.ops(1).get(&format!("/v1/timelines/{failed}")).await;
        assert_eq!(status, 200, "{timeline}");
        self.keep("recording", timeline["recording"].clone());
        self.keep("event", timeline["last"].clone());
    }

    /// Makes Ana and Ben friends who share a zone, a chat room, a party and groups. Ben watches Ana, who sits in her match and waits in a
    /// queue.
    async fn meet(&self) {
        let Self {
            ana, ben, cid, words, ..
        } = self;
        let (town, lobby) = (json!({"world": "town"}), json!({"channel": self.lobby()}));
        self.keep("seat", ana.must("world.enter", town.clone()).await["seat"].clone());
        ben.must("world.enter", town).await;
        ana.must("match.join", json!({"match": self.room})).await;
        ana.must("presence.set", json!({"status": words})).await;
        // The status is in one entry with the seat before it.
        let watch = json!({"players": [ana.id()]});
        let is_seen = async || ben.must("presence.watch", watch.clone()).await["players"][0]["status"] == **words;
        eventually("Ana is seen", is_seen).await;
        if self.variant != Variant::Private {
            let query = json!({"label": {"scene": self.key}});
            let is_listed = async || ben.must("match.list", query.clone()).await["matches"][0].is_object();
            eventually("her match is listed", is_listed).await;
        }

        ana.must("channel.join", lobby.clone()).await;
        let has_ana = |frame: &Value| frame.to_string().contains(ana.id());
        if !has_ana(&ben.must("channel.join", lobby).await) {
            ben.push("channel.members", has_ana).await;
        }
        for channel in [self.lobby(), format!("dm:{}", ben.id())] {
            ana.must("channel.send", json!({"channel": channel, "text": words}))
                .await;
        }
        self.keep("bell", self.ring("first bell").await);

        let party = ana.must("party.create", json!({})).await;
        ben.must("party.join", json!({"code": party["code"]})).await;
        self.keep("party", party["code"].clone());
        ana.must("queue.join", self.ticket()).await;
        ana.must("friend.add", json!({"player": ben.id()})).await;
        ben.must("friend.add", json!({"player": ana.id()})).await;
        for (prop, name, owner, member) in [("her group", words, ana, cid), ("his group", &self.key, ben, ana)] {
            let created = owner.must("group.create", json!({"name": name, "open": true})).await;
            let group = &created["group"]["group"];
            member.must("group.join", json!({"group": group})).await;
            self.keep(prop, group.clone());
        }
    }

    /// Has both players earn gold. Ana's call puts her text into Ben's data, a webhook and a chain of jobs. An operator also stores a value
    /// for her.
    async fn earn(&self) {
        let Self {
            ana, ben, key, words, ..
        } = self;
        let call = |function, data| json!({"module": "game", "function": function, "data": data, "key": "one"});
        for player in [ana, ben] {
            let earning = call("earn", json!({"scene": key, "gold": GOLD}));
            player.must("function.call", earning).await;
        }
        let gift = call("gift", json!({"scene": key, "to": ben.id(), "words": words}));
        ana.must("function.call", gift).await;
        let last = format!("select id from jobs where target = 'third' and data like '%{words}%'");
        self.stage.until_stored(last).await;

        let path = format!("/v1/players/{}/storage", ana.id());
        let value = json!({"module": "game", "collection": "bag", "key": "note", "value": words});
        let (_, stored) = self.ops().put(&path, value.to_string()).await;
        self.keep("version", stored["version"].clone());
        let audited = format!("select id from audit where path = '{path}' and status is not null");
        self.stage.until_stored(audited).await;
    }

    /// Ana gives Ben the link of her match, and he opens its replay.
    async fn share_link(&self) {
        let link = self.ana.must("watch.link", json!({"match": self.room})).await["link"].take();
        eventually("Ana is in the recording", async || {
            let opened = self.ben.ask("replay.open", json!({"match": link})).await;
            opened.is_ok_and(|opened| opened["players"][0].is_object())
        })
        .await;
        self.keep("link", link);
    }

    pub(super) fn ticket(&self) -> Value {
        json!({"queue": "duel", "properties": {"scene": self.key}})
    }

    /// Has Ana's match pay Ben and say a line in the room. Returns the line's number when Ben has it.
    pub(super) async fn ring(&self, text: &str) -> u64 {
        let data = json!({"data": {"channel": self.lobby(), "text": text, "pay": self.ben.id()}});
        let (status, answer) = self
            .ops()
            .post(&format!("/v1/matches/{}/signal", self.room), data)
            .await;
        assert_eq!(status, 200, "{answer}");
        let line = self.ben.push("channel.message", |line| line["text"] == text).await;
        line["message"].as_u64().unwrap()
    }

    pub(super) async fn sanction(&self, player: &Witness, kind: &str) {
        let path = format!("/v1/players/{}/{kind}", player.id());
        assert_eq!(self.ops().put(&path, r#"{"reason": "spam"}"#).await.0, 200);
    }

    pub(super) async fn impose(&self) {
        let Self { ana, ben, .. } = self;
        match self.variant {
            Variant::Plain | Variant::Private | Variant::Namespace => return,
            Variant::Mute => {
                self.sanction(ana, "mute").await;
                return self.sanction(ben, "mute").await;
            }
            Variant::AnaBlocks => return drop(ana.must("block.add", json!({"player": ben.id()})).await),
            Variant::BenBlocks => {
                // The session that blocks gets an answer in place of a push.
                let elsewhere = self.stage.witness(0, ben.account.clone()).await;
                return drop(elsewhere.must("block.add", json!({"player": ana.id()})).await);
            }
            Variant::Ban => {
                self.sanction(ana, "ban").await;
                let absent = format!("select id from tickets where player = '{}' and seen_at = 0", ana.id());
                self.stage.until_stored(absent).await;
            }
            Variant::Erasure => {
                let path = format!("/v1/players/{}", ana.id());
                let base = format!(
                    "select cast(last_event as text) from journals where match_id = '{}' and after_event = 0",
                    self.room
                );
                self.stage.until_stored(base.clone()).await;
                let before = self.stage.select(&base).await.unwrap();
                eventually("Ana is erased", async || {
                    self.ops().delete(&path).await.1["done"] == true
                })
                .await;
                self.stage
                    .until_stored(format!("{base} and last_event > {before}"))
                    .await;
            }
        }
        ana.client.closed().await;
        let is_free = async || self.ops().match_view(&self.room).await["players"] == 0;
        eventually("her seat is free", is_free).await;
    }

    /// Waits for the pushes that this scenario's rule should cause, according to cross-cutting.md.
    pub(super) async fn await_pushes(&self, page: &Page) {
        let Some(rule) = self.variant.rule() else { return };
        let (ana, seat) = (self.ana.id(), self.prop("seat").parse::<u64>().unwrap());
        let left = |push: &Value| push["left"].as_array().cloned().unwrap_or_default();
        for row in page
            .rows(Section::Pushes)
            .filter(|row| *row.cell(rule) == Verdict::Sent)
        {
            let (to, fits): (_, &dyn Fn(&Value) -> bool) = match row.name.as_str() {
                "error" => (&self.ana, &|push| push["details"]["banned"] == true),
                "match.players" => (&self.ben, &|push| left(push).iter().any(|left| left["seat"] == seat)),
                "channel.members" => (&self.ben, &|push| left(push).contains(&json!(ana))),
                "party.state" => (&self.ben, &|push| push["members"].as_array().unwrap().len() == 1),
                "presence.changed" => (&self.ben, &|push| push["player"] == ana && push["online"] == false),
                "relation.changed" => (&self.ben, &|push| {
                    push["relation"]["kind"] == "friend" && push["relation"]["state"] == "none"
                }),
                _ => continue,
            };
            to.push(&row.name, fits).await;
            self.outcomes.lock().unwrap().sent.insert(row.name.clone());
        }
    }

    /// Returns the tables that contain Ana's name or text in any column.
    pub(super) async fn tables_with_her_texts(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (table, columns) in lists::tables(&self.stage.database).await {
            let has = |column: &String| {
                let text = format!("lower(cast(\"{column}\" as text))");
                format!(
                    "instr({text}, lower('{}')) or instr({text}, '{}')",
                    self.name, self.words
                )
            };
            let anywhere = Vec::from_iter(columns.iter().map(has)).join(" or ");
            found.extend(
                self.stage
                    .select(&format!("select '{table}' from {table} where {anywhere}"))
                    .await,
            );
        }
        found
    }

    /// Whether the game's chat gate has counted a line from Ben.
    pub(super) async fn has_passed_the_gate(&self) -> bool {
        let counted = format!(
            "select name from counters where owner = '{}' and name = 'lines'",
            self.ben.id()
        );
        self.stage.select(&counted).await.is_some()
    }

    pub(super) fn note(&self, label: &str, answer: Result<String, String>) {
        let outcome = answer.map(|answer| self.shown_in(&answer));
        self.outcomes.lock().unwrap().general.insert(label.into(), outcome);
    }

    pub(super) fn note_of_stranger(&self, label: &str, answer: Result<String, String>) {
        let outcome = answer.map(|answer| self.shown_in(&answer));
        self.outcomes.lock().unwrap().of_stranger.insert(label.into(), outcome);
    }

    pub(super) fn outcomes(self) -> Outcomes {
        self.outcomes.into_inner().unwrap()
    }

    fn shown_in(&self, answer: &str) -> BTreeSet<Shown> {
        let signs = [
            (Shown::HerId, self.ana.id()),
            (Shown::HerName, &self.name),
            (Shown::HerWords, &self.words),
            (Shown::HerPath, &format!("{}/storage", self.ana.id())),
            (Shown::Gold, &GOLD.to_string()[..9]),
            (Shown::Room, &self.room),
        ];
        let shown = signs.into_iter().filter(|(_, sign)| answer.contains(sign));
        shown.map(|(shown, _)| shown).collect()
    }
}
