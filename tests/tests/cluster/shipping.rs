//! Tests `rookery deploy`: what it builds and uploads, how it reaches a node, and how it handles connection failures.

mod balancers;
mod faults;
mod pages;
mod ssh;

use std::path::PathBuf;
use std::process::Stdio;

use rookery_tests::harness::{NodeProcess, NodeSpec, Ops, rookery_binary, witness};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;

/// A test fixture: a game author's project folder, and a node to deploy to.
struct Desk {
    node: NodeProcess,
    dir: TempDir,
}

impl Desk {
    async fn new() -> Self {
        Self::with(|_| {}).await
    }

    async fn with(configure: impl FnOnce(&mut NodeSpec)) -> Self {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("game")).unwrap();
        let mut spec = NodeSpec::new("node", dir.path());
        configure(&mut spec);
        let mut node = spec.spawn();
        node.ready().await;
        Self { node, dir }
    }

    fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join("game").join(file)
    }

    fn write(&self, file: &str, content: impl AsRef<[u8]>) {
        std::fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        std::fs::write(self.path(file), content).unwrap();
    }

    /// Writes a web page into the folder `site`, with `files` distinct files of 1 MiB each.
    fn write_site(&self, files: u8) {
        self.write("site/index.html", "");
        (0..files).for_each(|no| self.write(&format!("site/{no}.bin"), vec![no; 1 << 20]));
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(rookery_binary());
        command
            .args(line.split(' '))
            .current_dir(self.path(""))
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command
            .env("ROOKERY_OPS_URL", self.node.ops_address().to_string())
            .env_remove("ROOKERY_OPS_TOKEN");
        command
    }

    async fn run(&self, line: &str) -> Said {
        Said::by(&mut self.command(line)).await
    }

    async fn active(&self) -> Value {
        self.node.ops().get("/v1/releases").await.1["active"].take()
    }

    /// Returns the body that the client listener serves at `path`, or `None` if the status is not 200.
    async fn served(&self, path: &str) -> Option<String> {
        let (status, text) = Ops::new(self.node.client_address()).get_text(path).await.unwrap();
        (status == 200).then_some(text)
    }
}

/// How a command has ended.
#[derive(Debug)]
struct Said {
    code: Option<i32>,
    out: String,
    err: String,
}

impl Said {
    async fn by(command: &mut Command) -> Self {
        Self::of(command.output().await.unwrap())
    }

    fn of(output: std::process::Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Self {
            code: output.status.code(),
            out: text(output.stdout),
            err: text(output.stderr),
        }
    }

    #[track_caller]
    fn ok(&self, words: &str) -> &Self {
        assert!(
            self.code == Some(0) && (self.out.contains(words) || self.err.contains(words)),
            "{words}: {self:?}"
        );
        self
    }

    #[track_caller]
    fn fails(&self, words: &str) {
        assert!(self.code != Some(0) && self.err.contains(words), "{words}: {self:?}");
    }

    #[track_caller]
    fn json(&self) -> Value {
        serde_json::from_str(&self.ok("").out).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_release_goes_through_the_public_port_upgrades_matches_and_is_rolled_back() {
    let keys = tempfile::tempdir().unwrap();
    let file = |name| keys.path().join(name);
    let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(file("tls.crt"), pair.cert.pem()).unwrap();
    std::fs::write(file("tls.key"), pair.signing_key.serialize_pem()).unwrap();
    let signer = Said::by(
        Command::new(rookery_binary())
            .args(["module", "keygen"])
            .current_dir(&keys),
    )
    .await;
    let desk = Desk::with(|spec| {
        spec.set("tls.cert", file("tls.crt").display())
            .set("tls.key", file("tls.key").display());
        spec.set("releases.public", true).set("modules.keys", signer.out.trim());
    })
    .await;
    std::fs::copy(file("module.key"), desk.path("module.key")).unwrap();
    desk.write("token", &desk.run("operator add ci --class release").await.ok("").out);
    let public = desk.node.client_address();
    let line = |rest: &str| format!("deploy --ops https://{public} --token-file token {rest}");
    let deploy = async |rest| Said::by(desk.command(&line(rest)).env("SSL_CERT_FILE", file("tls.crt"))).await;
    desk.run(&line("--list")).await.fails("SSL_CERT_FILE");
    desk.run(&line("--list").replace("https", "http"))
        .await
        .fails("https://");

    desk.write("game.wasm", witness("stored", 1));
    deploy("game.wasm").await.fails("--force");
    deploy("game.wasm --force").await.fails("unsigned");
    let first = deploy("game.wasm --force --key module.key --json").await.json();
    assert_eq!(first["url"], format!("https://{public}"));
    let (ops, module) = (desk.node.ops(), &first["changes"]["modules"][0]);
    let (status, made) = ops
        .post("/v1/matches", json!({"module": module["name"], "name": "table"}))
        .await;
    assert!(status < 300, "{made}");

    desk.write("game.wasm", witness("stored", 2));
    deploy("game.wasm --force --key module.key")
        .await
        .ok("running matches keep their version");
    assert_eq!(ops.match_view("table").await["digest"], module["digest"]);
    deploy("game.wasm --force --key module.key --upgrade")
        .await
        .ok("1 matches upgraded")
        .ok("release 2 is still active");
    assert_ne!(ops.match_view("table").await["digest"], module["digest"]);
    deploy("--rollback --upgrade")
        .await
        .ok("stored data stays")
        .ok("release 1 is active");
    assert_eq!(ops.match_view("table").await["digest"], module["digest"]);
    deploy("--list").await.ok("1  active");
    deploy("--remove 2").await.ok("release 2 is removed");
    assert_eq!(deploy("--list --json").await.json()["releases"][0]["number"], 1);
}
