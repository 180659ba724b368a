//! Deploys through a proxy that loses answers, hangs or redirects.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect};
use rustix::process::{Pid, Signal, kill_process};
use tokio::sync::Notify;

use super::{Desk, Said};

const CHUNKS: &str = "POST /v1/releases/chunks";
const ACTIVATE: &str = "POST /v1/releases";

enum Fault {
    /// The proxy forwards the request, but replaces the node's response with this status.
    LoseAnswer(u16),
    /// The proxy never forwards the request, and notifies the test.
    Hang(Arc<Notify>),
    Redirect,
    NotFound,
}

/// Starts a fault-injecting proxy, and returns the command-line option that selects it. `fault` gets each request's route, and how often
/// that route has been requested.
async fn proxy(desk: &Desk, fault: impl Fn(&str, usize) -> Option<Fault> + Clone + Send + Sync + 'static) -> String {
    let (node, counts) = (desk.node.ops_address(), Arc::new(Mutex::new(BTreeMap::new())));
    let handle = move |request: Request| async move {
        let (mut head, body) = request.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        let (route, url) = (
            format!("{} {}", head.method, head.uri),
            format!("http://{node}{}", head.uri),
        );
        let count = *counts
            .lock()
            .unwrap()
            .entry(route.clone())
            .and_modify(|count| *count += 1)
            .or_insert(1);
        head.uri = url.parse().unwrap();
        let pass_on = move || {
            let agent = ureq::Agent::config_builder()
                .http_status_as_error(false)
                .build()
                .new_agent();
            let request = Request::from_parts(head, &body[..]);
            let answer = if body.is_empty() {
                agent.run(request.map(drop))
            } else {
                agent.run(request)
            };
            let mut answer = answer.unwrap();
            (answer.status(), answer.body_mut().read_to_vec().unwrap()).into_response()
        };
        match fault(&route, count) {
            None => tokio::task::block_in_place(pass_on),
            Some(Fault::LoseAnswer(status)) => {
                drop(tokio::task::block_in_place(pass_on));
                StatusCode::from_u16(status).unwrap().into_response()
            }
            Some(Fault::Hang(reached)) => {
                reached.notify_one();
                std::future::pending().await
            }
            Some(Fault::Redirect) => Redirect::temporary(&url).into_response(),
            Some(Fault::NotFound) => StatusCode::NOT_FOUND.into_response(),
        }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let option = format!("--ops {}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(handle)).into_future());
    option
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_whose_answer_is_lost_takes_effect_once() {
    let desk = Desk::new().await;
    let ops = proxy(&desk, |route, count| {
        (route.starts_with("POST") && count == 1).then_some(Fault::LoseAnswer(502))
    })
    .await;
    for number in 1..=3 {
        desk.write("site/index.html", number.to_string());
        desk.run(&format!("deploy --page site {ops}"))
            .await
            .ok(&format!("release {number} is active"));
    }
    desk.run(&format!("deploy --rollback {ops}")).await.ok("trying again");
    assert_eq!(desk.active().await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_outlasts_an_outage_of_cloudflare_and_a_refused_certificate_ends_the_deploy() {
    let desk = Desk::new().await;
    let deploy = async |at: &'static str, status: u16| {
        desk.write("site/index.html", status.to_string());
        let ops = proxy(&desk, move |route, count| {
            ((route, count) == (at, 1)).then_some(Fault::LoseAnswer(status))
        })
        .await;
        desk.run(&format!("deploy --page site {ops}")).await
    };
    let outages = [
        (CHUNKS, 520),
        ("GET /healthz", 521),
        ("GET /v1/releases", 522),
        ("POST /v1/releases/plan", 523),
        (ACTIVATE, 524),
        (CHUNKS, 525),
        (ACTIVATE, 530),
    ];
    for (number, (at, status)) in (1..).zip(outages) {
        let words = format!("answered {status}: a proxy has no answer from a node; trying again");
        deploy(at, status).await.ok(&words);
        assert_eq!(desk.active().await, number);
    }
    deploy(CHUNKS, 526).await.fails("refuses the node's certificate");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_deploy_says_what_it_knows_and_the_next_sends_only_the_rest() {
    let desk = Desk::new().await;
    desk.write_site(3);
    for (at, words, missing) in [
        ((CHUNKS, 2), "the game is unchanged", 2 << 20),
        ((ACTIVATE, 1), "it is not known", 0),
    ] {
        let reached = Arc::new(Notify::new());
        let hang = Arc::clone(&reached);
        let ops = proxy(&desk, move |route, count| {
            ((route, count) == at).then(|| Fault::Hang(hang.clone()))
        })
        .await;
        let mut command = desk.command(&format!("deploy --page site {ops}"));
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let pid = Pid::from_raw(child.id().unwrap() as i32).unwrap();
        tokio::select! {
            () = reached.notified() => kill_process(pid, Signal::INT).unwrap(),
            _ = child.wait() => {}
        }
        Said::of(child.wait_with_output().await.unwrap()).fails(words);
        assert!(desk.active().await.is_null());
        assert_eq!(
            desk.run("deploy --page site --dry-run --json").await.json()["missing_bytes"],
            missing
        );
    }
    assert_eq!(desk.run("deploy --page site --json").await.json()["sent_bytes"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changing_file_a_redirect_and_a_wrong_port_each_stop_a_deploy_with_their_cause() {
    let desk = Desk::new().await;
    desk.write_site(1);
    let deploy = async |ops: String| desk.run(&format!("deploy --page site {ops}")).await;
    let file = desk.path("site/0.bin");
    let rewrite = move |route: &str, _| {
        if route.ends_with("/plan") {
            std::fs::write(&file, "new").unwrap();
        }
        None
    };
    deploy(proxy(&desk, rewrite).await).await.fails("0.bin\" has changed");
    deploy(proxy(&desk, |route, _| route.contains("/v1/").then_some(Fault::Redirect)).await)
        .await
        .fails("follows no redirect");
    deploy(proxy(&desk, |route, _| route.contains("/v1/").then_some(Fault::NotFound)).await)
        .await
        .fails("takes no releases");
    deploy(format!("--ops {}", desk.node.client_address()))
        .await
        .fails("https://HOST for the public port");
    assert!(desk.active().await.is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deploy_warns_while_the_domain_has_no_certificate() {
    let silent_authority = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let desk = Desk::with(|spec| {
        spec.set("tls.acme.domains", "play.example.net");
        spec.set(
            "tls.acme.directory",
            format!("https://{}/dir", silent_authority.local_addr().unwrap()),
        );
        spec.set("listen.http", "off");
        spec.set("listen.datagrams", "off");
    })
    .await;
    desk.write_site(0);
    desk.run("deploy --page site")
        .await
        .ok("until play.example.net has a certificate");
}
