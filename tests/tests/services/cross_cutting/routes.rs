//! Calls the HTTP routes that a cross-cutting rule may affect, during a test scenario.

use rookery_tests::harness::until;
use serde_json::{Value, json};

use super::scene::{PASSWORD, Scene, Variant};

/// The text of an answer, or the code of a refusal.
type Answer = Result<String, String>;

impl Scene<'_> {
    /// Gives Ana a password and an account at Steam, and a second sign-in.
    pub(super) async fn claim_account(&self) {
        let token = &self.ana.account.access_token;
        let claimed = self.auth("claim", token, self.password()).await.unwrap();
        let claimed: Value = serde_json::from_str(&claimed).unwrap();
        self.keep("second token", claimed["access_token"].clone());
        self.auth("link", token, self.proof()).await.unwrap();
    }

    /// Calls the routes that change nothing.
    pub(super) async fn read_routes(&self) {
        let (ana, module, key) = (self.ana.id(), self.module(), &self.key);
        for (route, query) in [
            ("/v1/players", format!("query={}", self.name)),
            ("/v1/chat", format!("channel={}", self.lobby())),
            ("/v1/groups", format!("query={}", self.words)),
            ("/v1/jobs", "limit=500".into()),
            ("/v1/audit", "limit=500".into()),
            ("/v1/matches", "limit=500".into()),
        ] {
            self.operate(&format!("GET {route}"), &format!("{route}?{query}"), Value::Null)
                .await;
        }
        for part in [
            "",
            "/storage",
            "/counters",
            "/scores",
            "/chat",
            "/relations",
            "/notifications",
            "/export",
        ] {
            let (label, path) = (
                format!("GET /v1/players/{{id}}{part}"),
                format!("/v1/players/{ana}{part}"),
            );
            self.operate(&label, &path, Value::Null).await;
        }
        let group = self.prop("her group");
        for (label, path) in [
            ("GET /v1/groups/{id}", format!("/v1/groups/{group}")),
            ("GET /v1/groups/{id}/members", format!("/v1/groups/{group}/members")),
            (
                "GET /v1/counters/{module}",
                format!("/v1/counters/{module}?owner={ana}"),
            ),
            (
                "GET /v1/ledger/{module}",
                format!("/v1/ledger/{module}?owner={ana}&name=gold"),
            ),
            (
                "GET /v1/leaderboards/{namespace}/{board}",
                format!("/v1/leaderboards/{module}/wins?bucket={key}"),
            ),
        ] {
            self.operate(label, &path, Value::Null).await;
        }
        if self.has_past() {
            self.read_past().await;
        }

        let (node, ben) = (self.stage.cluster.node(0), &self.ben.account);
        let export = format!("http://{}/v1/players/{}/export", node.ops_address(), ben.player);
        self.note_of_stranger(
            "GET /v1/players/{id}/export",
            call("GET", export, "", Value::Null).await,
        );
        self.note_of_stranger(
            "POST /v1/auth/export",
            self.auth("export", &ben.access_token, json!({})).await,
        );
        if matches!(self.variant, Variant::Plain | Variant::Private) {
            let picture = format!("http://{}/v1/demo/cluster", node.client_address());
            // It has no match at all if the store is slow.
            let whole = until("the picture has the zone", async || {
                let picture = call("GET", picture.clone(), "", Value::Null).await;
                picture.ok().filter(|picture| picture.contains("town/square"))
            });
            self.note("GET /v1/demo/cluster", Ok(whole.await));
        }
    }

    /// Calls the routes that show ended matches, on the node that has the timeline open.
    async fn read_past(&self) {
        let [finished, failed, recording, event, webhook] =
            ["finish", "fail", "recording", "event", "webhook"].map(|name| self.prop(name));
        for (route, path) in [
            ("records", "records?limit=500".to_owned()),
            ("jobs/{id}", format!("jobs/{webhook}")),
            ("matches/{target}", format!("matches/{finished}")),
            ("matches/{target}/logs", format!("matches/{failed}/logs")),
            ("trouble", "trouble".to_owned()),
            ("matches/{target}/recording", format!("matches/{failed}/recording")),
            (
                "timelines/{target}",
                format!("timelines/{failed}?recording={recording}"),
            ),
            (
                "timelines/{target}/{event}",
                format!("timelines/{failed}/{event}?recording={recording}"),
            ),
            (
                "timelines/{target}/search",
                format!("timelines/{failed}/search?recording={recording}"),
            ),
            (
                "timelines/{target}/outline",
                format!("timelines/{failed}/outline?recording={recording}"),
            ),
            (
                "timelines/{target}/clip",
                format!("timelines/{failed}/clip?recording={recording}"),
            ),
        ] {
            let url = format!("http://{}/v1/{path}", self.stage.cluster.node(1).ops_address());
            self.note(&format!("GET /v1/{route}"), call("GET", url, "", Value::Null).await);
        }
    }

    /// Calls the routes that change something. The last one erases Ana.
    pub(super) async fn change_by_routes(&self) {
        let (ana, module, account) = (self.ana.id(), self.module(), &self.ana.account);
        let (path, body) = (format!("/v1/functions/{module}/purse"), json!({"player": ana}));
        self.operate("POST /v1/functions/{module}/{function}", &path, body)
            .await;
        let ops = json!({"ops": [{"op": "add", "owner": ana, "name": "gold", "amount": 1}]});
        self.operate("POST /v1/commits/{module}", &format!("/v1/commits/{module}"), ops)
            .await;

        let (token, second) = (&account.access_token, &self.prop("second token"));
        for (route, token, body) in [
            ("guest", "", json!({"device": format!("phone of {}", self.key)})),
            ("provider", "", self.proof()),
            ("login", "", self.password()),
            ("refresh", "", json!({"refresh_token": account.refresh_token})),
            ("claim", token, self.password()),
            ("link", token, json!({"device": format!("tablet of {}", self.key)})),
            ("unlink", token, json!({"devices": true})),
            ("credentials", token, json!({})),
            ("export", token, json!({})),
            ("logout", second, json!({})),
        ] {
            self.note(&format!("POST /v1/auth/{route}"), self.auth(route, token, body).await);
        }

        // A change ends the second sign-in, so it comes after the logout.
        let change = json!({"current": PASSWORD, "password": PASSWORD});
        self.note("POST /v1/auth/password", self.auth("password", token, change).await);

        let value =
            json!({"module": module, "collection": "bag", "key": "note", "value": 1, "version": self.prop("version")});
        let (name, reason) = (
            format!("?module={module}&collection=bag&key=note"),
            json!({"reason": "spam"}),
        );
        for (method, part, query, body) in [
            ("PUT", "storage", "", value),
            ("DELETE", "storage", &name, Value::Null),
            ("POST", "notifications", "", json!({"kind": "news"})),
            ("POST", "disconnect", "", reason.clone()),
            ("POST", "password-reset", "", json!({})),
            ("PUT", "mute", "", reason.clone()),
            ("DELETE", "mute", "", Value::Null),
            ("PUT", "ban", "", reason),
            ("DELETE", "ban", "", Value::Null),
        ] {
            let label = format!("{method} /v1/players/{{id}}/{part}");
            self.operate(&label, &format!("/v1/players/{ana}/{part}{query}"), body)
                .await;
        }
        if self.variant == Variant::Ban {
            self.sanction(&self.ana, "ban").await;
        }
        self.note("POST /v1/auth/erase", self.auth("erase", token, json!({})).await);
    }

    fn password(&self) -> Value {
        json!({"name": self.name, "password": PASSWORD})
    }

    fn proof(&self) -> Value {
        json!({"provider": "steam", "token": format!("{:02}", self.variant as u8)})
    }

    async fn auth(&self, route: &str, token: &str, body: Value) -> Answer {
        let address = self.stage.cluster.node(0).client_address();
        call("POST", format!("http://{address}/v1/auth/{route}"), token, body).await
    }

    /// Calls the operator route for the documentation row `label`, and records its outcome.
    async fn operate(&self, label: &str, path: &str, body: Value) {
        let url = format!("http://{}{path}", self.stage.cluster.node(0).ops_address());
        self.note(label, call(label.split(' ').next().unwrap(), url, "", body).await);
    }
}

async fn call(method: &str, url: String, token: &str, body: Value) -> Answer {
    let mut request = ureq::http::Request::builder().method(method).uri(url);
    if !token.is_empty() {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    let called = tokio::task::spawn_blocking(move || {
        let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
        let agent = ureq::Agent::from(config.build());
        let request = request.body(()).unwrap();
        let (answer, text) = loop {
            let answer = match &body {
                Value::Null => agent.run(request.clone()),
                body => agent.run(request.clone().map(|()| body.to_string())),
            };
            let mut answer = answer.unwrap();
            let text = String::from_utf8_lossy(&answer.body_mut().read_to_vec().unwrap()).into_owned();
            // Passwords give way on a busy machine, and clients then try again.
            if !text.contains("too many passwords wait") {
                break (answer, text);
            }
        };
        match answer.status().is_success() {
            true => Ok(text),
            false => Err(serde_json::from_str::<Value>(&text).unwrap()["code"]
                .as_str()
                .unwrap()
                .to_owned()),
        }
    });
    called.await.unwrap()
}
