//! Tests of named operator tokens, their classes, origin checks and the audit log. They use a real database, and a mock node that only
//! records its requests.

use std::sync::atomic::{AtomicU64, Ordering};

use rookery_store::{AuditQuery, AuditRow, StoreOptions};
use tokio::io::AsyncWriteExt;
use tokio::task::JoinSet;

use super::*;
use crate::ops::api::{Class, Need, Route};

const ROOT: &str = "open sesame";

struct Office {
    listener: Listener,
    store: Store,
    metrics: Arc<Metrics>,
    /// How often the tokens were read.
    readings: Arc<AtomicU64>,
    _tasks: JoinSet<()>,
    _directory: tempfile::TempDir,
}

impl Office {
    async fn start(token: Option<&str>, keep: Duration) -> Self {
        let (directory, readings) = (tempfile::tempdir().unwrap(), Arc::new(AtomicU64::new(0)));
        let counted = Arc::clone(&readings);
        let options = StoreOptions {
            observe: Some(Arc::new(move |operation, _| {
                counted.fetch_add((operation == "list_operators").into(), Ordering::Relaxed);
            })),
            ..StoreOptions::default()
        };
        let url = format!("sqlite://{}/rookery.db", directory.path().display());
        let (store, metrics) = (Store::open(&url, options).await.unwrap(), Metrics::new());
        let (tokens, audit) = (
            Tokens::new(store.clone(), None),
            Audit::new(store.clone(), metrics.clone(), "node-1"),
        );
        let mut tasks = JoinSet::new();
        tasks.spawn(tokens.clone().run());
        tasks.spawn(audit.clone().run(keep));
        let node = Node {
            stored: Some((store.clone(), tokens, audit)),
            ..Node::default()
        };
        let listener = Listener::of(node, metrics.clone(), token).await;
        Self {
            listener,
            store,
            metrics,
            readings,
            _tasks: tasks,
            _directory: directory,
        }
    }

    async fn guarded() -> Self {
        Self::start(Some(ROOT), Duration::MAX).await
    }

    async fn ask_with(&self, token: Option<&str>, line: &str, headers: &[(&str, &str)], body: &str) -> (u16, Value) {
        let (method, path) = line.split_once(' ').unwrap();
        let bearer = token.map(|token| format!("Bearer {token}"));
        let mut headers = headers.to_vec();
        headers.extend(bearer.as_deref().map(|bearer| ("authorization", bearer)));
        let (status, text) = self.listener.request(method, path, &headers, body.as_bytes()).await;
        (status, serde_json::from_str(&text).unwrap_or_default())
    }

    async fn ask(&self, token: &str, line: &str, body: &str) -> (u16, Value) {
        self.ask_with(Some(token), line, &[], body).await
    }

    async fn make(&self, request: Value) -> String {
        let (status, made) = self.ask(ROOT, "POST /v1/operators", &request.to_string()).await;
        assert_eq!(status, 200, "{made}");
        made["token"].as_str().unwrap().into()
    }

    /// Waits until all pending audit writes are done, and returns the audit log entries, newest first.
    async fn entries(&self, limit: u32) -> Vec<AuditRow> {
        until(async || self.metrics.audit_waiting.get() == 0).await;
        self.store
            .read_audit(AuditQuery {
                limit,
                ..AuditQuery::default()
            })
            .await
            .unwrap()
    }

    /// How many requests the guard has refused. A handler may answer 403 too.
    fn refusals(&self) -> f64 {
        self.metrics.totals(["rookery_ops_refused_total"])[0]
    }
}

async fn until(condition: impl AsyncFn() -> bool) {
    for _ in 0..2_000 {
        if condition().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("it has not happened");
}

pub(super) fn table() -> Vec<Route> {
    declared::<Node>(Metrics::new())
        .routes
        .into_iter()
        .map(|(route, _)| route)
        .collect()
}

#[tokio::test]
async fn every_route_takes_its_own_class_alone_and_every_change_leaves_an_entry() {
    let office = Office::guarded().await;
    let mut named = Vec::new();
    for class in Class::ALL.into_iter().chain([Class::Release]) {
        named.push((class, office.make(json!({"name": class, "classes": [class]})).await));
    }
    let revoked = office.make(json!({"name": "gone", "classes": Class::ALL})).await;
    assert_eq!(office.ask(&revoked, "GET /v1/cluster", "").await.0, 200);
    assert_eq!(office.ask(ROOT, "DELETE /v1/operators/gone", "").await.0, 200);

    let mut lines = Vec::new();
    for route in table() {
        for path in route.paths() {
            let parts: Vec<&str> = path
                .split('/')
                .map(|part| if part.starts_with('{') { "7" } else { part })
                .collect();
            lines.push((route.clone(), format!("{} {}", route.method, parts.join("/"))));
        }
    }
    assert!(lines.len() > 60, "the table is not read");

    // At once, since an unknown named token waits for the next reading.
    let (entries, unknown) = (office.entries(1).await, crate::tokens::draw(crate::tokens::PREFIX));
    for token in [None, Some("open sesame!"), Some(&*unknown), Some(&*revoked)] {
        let asked = lines.iter().map(|(_, line)| office.ask_with(token, line, &[], ""));
        for ((route, line), (status, _)) in lines.iter().zip(futures_util::future::join_all(asked).await) {
            assert_eq!(
                status,
                if route.need == Need::Nothing { 200 } else { 401 },
                "{line} with {token:?}"
            );
        }
    }
    assert_eq!(
        (office.entries(1).await, office.listener.node.told.lock().len()),
        (entries, 0)
    );

    let own = format!("http://{}", office.listener.address);
    let origins = [
        (vec![], false),
        (vec![("origin", "http://127.0.0.1:1")], true),
        (vec![("origin", &*own), ("sec-fetch-site", "same-site")], true),
    ];
    for (route, line) in &lines {
        let is_change = !line.starts_with("GET ");
        let is_audited = is_change || route.need == Need::Class(Class::Erase);
        let mut callers = vec![("ops.token", ROOT, route.need != Class::Mod.into())];
        callers.extend(named.iter().map(|(class, token)| {
            let may = match class {
                Class::Release => route.need == Need::Nothing || route.path.starts_with("/v1/releases"),
                Class::Deploy if route.need == Class::Release.into() => true,
                _ => [Need::Nothing, Need::Token, Need::Class(*class)].contains(&route.need),
            };
            (class.as_str(), &**token, may)
        }));
        for (name, token, may) in callers {
            for (headers, is_foreign) in origins.iter().take(if may { 3 } else { 1 }) {
                let case = format!("{line} by {name} with {headers:?}");
                let (before, refusals) = (office.entries(1).await, office.refusals());
                office.listener.node.told.lock().clear();
                let (status, answer) = office.ask_with(Some(token), line, headers, "").await;
                if !may || (is_change && *is_foreign) {
                    assert_eq!((status, &answer["code"]), (403, &json!("forbidden")), "{case}");
                    assert_eq!(
                        (office.refusals(), office.listener.node.told.lock().len()),
                        (refusals + 1.0, 0),
                        "{case}"
                    );
                } else {
                    assert!(status != 405 && answer["code"] != "unknown_type", "{case}: {answer}");
                    assert_eq!(office.refusals(), refusals, "{case}: {answer}");
                }
                let after = office.entries(2).await;
                assert_eq!(after[usize::from(is_audited)], before[0], "{case}");
                if is_audited {
                    let AuditRow {
                        operator,
                        method,
                        route: path,
                        status: noted,
                        ..
                    } = &after[0];
                    assert_eq!(
                        (&**operator, &**method, &**path, *noted),
                        (name, route.method.as_str(), route.path, Some(status))
                    );
                }
            }
        }
    }
}

#[test]
fn no_change_needs_only_view_and_moderators_cannot_run_code() {
    let mut needs = std::collections::BTreeMap::new();
    for route in table() {
        let line = format!("{} {}", route.method, route.path);
        let only_reads = [Need::Nothing, Need::Token, Class::View.into()].contains(&route.need);
        assert!(line.starts_with("GET ") || !only_reads, "{line}");
        needs.insert(line, route.need);
    }
    needs.retain(|_, need| *need != Need::Class(Class::Deploy));
    for line in [
        "PUT /v1/modules",
        "POST /v1/functions/{module}/{function}",
        "POST /v1/commits/{module}",
        "POST /v1/matches",
        "POST /v1/matches/{target}/signal",
        "POST /v1/matches/{target}/upgrade",
        "GET /v1/matches/{target}/recording",
    ] {
        assert_eq!(needs.get(line), None, "{line} needs deploy");
    }
    let of = |need| -> Vec<&str> {
        needs
            .iter()
            .filter(|(_, has)| **has == need)
            .map(|(line, _)| &**line)
            .collect()
    };
    assert_eq!(of(Need::Nothing), ["GET /healthz", "GET /readyz"]);
    assert_eq!(of(Need::Token), ["GET /v1/openapi.json", "GET /v1/operator"]);
    assert_eq!(
        of(Need::Root),
        ["DELETE /v1/operators/{name}", "GET /v1/operators", "POST /v1/operators"]
    );
}

#[tokio::test]
async fn a_page_of_the_listener_itself_may_change_things_also_behind_a_proxy() {
    let office = Office::guarded().await;
    let (public, proxied) = (("origin", "https://ops.example:8443"), ("host", "10.0.0.1:7702"));
    let cases: &[(&[(&str, &str)], u16)] = &[
        (&[public, proxied, ("sec-fetch-site", "same-origin")], 200),
        (&[public, ("host", "OPS.example:8443")], 200),
        (&[public, proxied, ("x-forwarded-host", "ops.example:8443, inner")], 200),
        (&[public, proxied], 403),
        (&[public, ("host", "ops.example")], 403),
        (&[("origin", "null")], 403),
        (&[("origin", "https://é.example")], 403),
        (&[("sec-fetch-site", "cross-site")], 403),
    ];
    for (headers, status) in cases {
        let (found, _) = office.ask_with(Some(ROOT), "POST /v1/matches/a/end", headers, "").await;
        assert_eq!(found, *status, "{headers:?}");
    }
}

#[tokio::test]
async fn without_ops_token_a_named_token_still_has_only_its_classes() {
    let office = Office::start(None, Duration::MAX).await;
    let token = office
        .make(json!({"name": " Ana@Studio ", "classes": ["moderate", "view", "view"]}))
        .await;
    let ana = json!({"name": "ana@studio", "classes": ["view", "moderate"], "root": false});
    assert_eq!(office.ask(&token, "GET /v1/operator", "").await, (200, ana));
    assert_eq!(
        office.ask(&token, "PUT /v1/modules", "code").await.1["details"],
        json!({"class": "deploy"})
    );
    assert_eq!(
        office.ask(&token, "POST /v1/matches/a/kick", r#" ["ben"]"#).await.0,
        400
    );
    let root = json!({"name": "ops.token", "classes": Class::ALL, "root": true});
    for other in [None, Some("left in the environment")] {
        assert_eq!(
            office.ask_with(other, "GET /v1/operator", &[], "").await,
            (200, root.clone())
        );
    }
    let from_a_page = [("sec-fetch-site", "cross-site")];
    assert_eq!(
        office
            .ask_with(None, "POST /v1/matches/a/end", &from_a_page, "")
            .await
            .0,
        403
    );
    assert_eq!(office.ask("", "DELETE /v1/operators/ANA@studio", "").await.0, 200);
    assert_eq!(office.ask(&token, "GET /v1/cluster", "").await.0, 401);
}

#[tokio::test]
async fn a_token_is_stored_as_a_hash_under_a_free_name_and_expires() {
    let office = Office::guarded().await;
    let soon = crate::tokens::unix_ms() + 1_500;
    let token = office
        .make(json!({"name": "ana", "classes": ["view"], "expires_at": soon}))
        .await;
    for (request, status) in [
        (json!({"name": "ANA", "classes": ["view"]}), 409),
        (json!({"name": "ops.token", "classes": ["view"]}), 400),
        (json!({"name": "a\0", "classes": ["view"]}), 400),
        (json!({"name": token, "classes": ["view"]}), 400),
        (json!({"name": "ben", "classes": []}), 400),
        (json!({"name": "ben", "classes": ["root"]}), 400),
        (json!({"name": "ben", "classes": ["view"], "expires": soon}), 400),
        (
            json!({"name": "ben", "classes": ["view"], "expires_at": soon / 1_000}),
            400,
        ),
        (json!({"name": "ben", "classes": ["view"], "expires_at": u64::MAX}), 400),
    ] {
        assert_eq!(
            office.ask(ROOT, "POST /v1/operators", &request.to_string()).await.0,
            status,
            "{request}"
        );
    }
    assert_eq!(
        office.ask(ROOT, &format!("DELETE /v1/operators/{token}"), "").await.0,
        404
    );
    assert_eq!(office.ask(ROOT, &format!("POST /v1/{token}"), "").await.0, 404);
    let (_, listed) = office.ask(ROOT, "GET /v1/operators", "").await;
    assert_eq!(listed["operators"][0]["expires_at"], soon);
    let entries = office.entries(100).await;
    assert_eq!(entries.len(), 12);
    let kept = format!(
        "{listed} {:?} {entries:?}",
        office.store.list_operators().await.unwrap()
    );
    assert!(!kept.contains(&token[20..40]), "{kept}");
    until(async || office.ask(&token, "GET /v1/cluster", "").await.1["message"] == "this token has expired").await;
    assert!(crate::tokens::unix_ms() >= soon);
}

#[tokio::test]
async fn guesses_share_a_few_readings_of_the_database() {
    let office = Office::guarded().await;
    let (began, before) = (std::time::Instant::now(), office.readings.load(Ordering::Relaxed));
    let guesser = async || {
        for _ in 0..3 {
            assert_eq!(
                office
                    .ask(&crate::tokens::draw(crate::tokens::PREFIX), "GET /v1/cluster", "")
                    .await
                    .0,
                401
            );
        }
    };
    futures_util::future::join_all((0..30).map(|_| guesser())).await;
    let readings = office.readings.load(Ordering::Relaxed) - before;
    assert!(
        readings <= 2 + began.elapsed().as_millis() as u64 / 250,
        "{readings} in {:?}",
        began.elapsed()
    );
}

#[tokio::test]
async fn an_entry_precedes_its_action_and_is_completed_after_the_caller_has_hung_up() {
    let office = Office::start(None, Duration::MAX).await;
    let mut socket = tokio::net::TcpStream::connect(office.listener.address).await.unwrap();
    socket
        .write_all(b"POST /v1/matches/slow/end HTTP/1.1\r\nhost: localhost\r\n\r\n")
        .await
        .unwrap();
    until(async || !office.listener.node.told.lock().is_empty()).await;
    let entries = office.entries(9).await;
    assert_eq!((&*entries[0].path, entries[0].status), ("/v1/matches/slow/end", None));
    drop(socket);
    // The listener has seen the hang-up by the time it answers another request.
    office.listener.get("/healthz").await;
    office.listener.node.may_end.notify_one();
    until(async || office.entries(9).await[0].status == Some(200)).await;
}

#[tokio::test]
async fn the_audit_log_comes_in_pages_and_forgets_old_entries() {
    let office = Office::guarded().await;
    office.ask(ROOT, "PUT /v1/modules", "component").await;
    office
        .ask(ROOT, "POST /v1/matches/village/mill/move", r#"{"to":"rook-2"}"#)
        .await;
    office.entries(1).await;
    let (_, page) = office
        .ask(ROOT, "GET /v1/audit?limit=1&operator=OPS.token&player=", "")
        .await;
    let (id, at) = (page["cursor"].as_str().unwrap(), &page["entries"][0]["at"]);
    let moved = json!({
        "id": id, "at": at, "operator": "ops.token", "node": "node-1", "method": "POST", "route": "/v1/matches/{target}/move",
        "path": "/v1/matches/village/mill/move", "player": null, "detail": {"to": "rook-2"}, "status": 200,
    });
    assert_eq!(page["entries"], json!([moved]));
    let (_, last) = office
        .ask(ROOT, &format!("GET /v1/audit?limit=1&cursor={id}"), "")
        .await;
    let published = json!({"name": "9 bytes", "version": "1.0.0", "digest": "01".repeat(32)});
    assert_eq!((&last["entries"][0]["detail"], last.get("cursor")), (&published, None));
    for query in ["player=Ana", "cursor=x", "oprator=ana"] {
        assert_eq!(
            office.ask(ROOT, &format!("GET /v1/audit?{query}"), "").await.0,
            400,
            "{query}"
        );
    }

    let forgetful = Office::start(None, Duration::from_millis(1)).await;
    forgetful.ask("", "POST /v1/matches/a/end", "").await;
    until(async || forgetful.entries(1).await.is_empty()).await;
}

#[tokio::test]
async fn the_document_has_every_route_with_its_class_and_no_loose_reference() {
    let (status, text) = Listener::start(None).await.get("/v1/openapi.json").await;
    let document: Value = serde_json::from_str(&text).unwrap();
    assert_eq!((status, &document["openapi"]), (200, &json!("3.1.0")));
    let mut ids = std::collections::BTreeSet::new();
    for route in table() {
        let operation = &document["paths"][route.path][route.method.as_str().to_lowercase()];
        assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{}", route.path);
        if let Need::Class(class) = route.need {
            assert_eq!(operation["x-class"], json!(class));
        }
    }
    let flags = ["required", "default", "const", "uniqueItems"];
    let text_without_flags = flags
        .iter()
        .fold(text.clone(), |text, flag| text.replace(&format!("\"{flag}\":true"), ""));
    assert!(
        [":true", "[true", ",true"]
            .iter()
            .all(|schema| !text_without_flags.contains(schema))
    );
    for reference in text.split(r##""$ref":"#"##).skip(1) {
        let pointer = reference.split('"').next().unwrap();
        assert!(document.pointer(pointer).is_some(), "{pointer}");
    }
    let kick = &document["paths"]["/v1/matches/{target}/kick"]["post"];
    assert_eq!(
        kick["requestBody"]["content"]["application/json"]["schema"]["required"],
        json!(["player"])
    );
    assert!(kick["responses"]["404"].is_object() && kick["parameters"][0]["name"] == "target");
    let cursor = json!({"name": "cursor", "in": "query", "required": false, "schema": {"type": "string"}});
    assert!(
        document["paths"]["/v1/matches"]["get"]["parameters"]
            .as_array()
            .unwrap()
            .contains(&cursor)
    );
}
