//! A test client for the HTTP routes of game releases, written from docs/reference/releases.md. It shares no code with the server.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};
use ring::signature::Ed25519KeyPair;
use rookery_tests::harness::{NodeProcess, PATIENCE, witness};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

pub(super) const MODULE: &str = "witness-memory";

#[derive(Clone, Default)]
pub(super) struct Project {
    pub(super) modules: BTreeMap<&'static str, Vec<u8>>,
    pub(super) files: BTreeMap<&'static str, Vec<u8>>,
    pub(super) settings: String,
}

impl Project {
    /// Returns a project that has only a web page.
    pub(super) fn page(version: usize) -> Self {
        Self {
            files: [("index.html", format!("page {version}").into())].into(),
            ..Self::default()
        }
    }

    /// A page, a module and a queue, which all differ from version to version.
    pub(super) fn game(version: usize) -> Self {
        Self {
            modules: [(MODULE, witness("memory", version))].into(),
            settings: format!("[queues.q{version}]\nmodule = '{MODULE}'\n"),
            ..Self::page(version)
        }
    }

    /// Uploads what is missing, and returns a request that deploys the project.
    pub(super) async fn upload(&self, node: &NodeProcess, key: Option<&Ed25519KeyPair>) -> Value {
        let mut request = self.offer(key);
        let (status, plan) = node.ops().post("/v1/releases/plan", request.clone()).await;
        assert_eq!(status, 200, "{plan}");
        let mut batch = Vec::new();
        for chunk in self
            .modules
            .values()
            .chain(self.files.values())
            .flat_map(|it| it.chunks(1 << 20))
        {
            if plan["missing"].as_array().unwrap().contains(&sha256(chunk).into()) {
                batch.extend(
                    [
                        digest(&SHA256, chunk).as_ref(),
                        &(chunk.len() as u32).to_be_bytes(),
                        chunk,
                    ]
                    .concat(),
                );
            }
        }
        let length = format!("content-length: {}\r\n", batch.len());
        assert_eq!(
            plain(node.ops_address(), "POST /v1/releases/chunks", &length, &batch).await,
            200
        );
        request["id"] = new_id();
        request
    }

    pub(super) async fn deploy(&self, node: &NodeProcess) -> Value {
        accepted(node, "/v1/releases", self.upload(node, None).await).await
    }

    /// Returns the request body for `/v1/releases/plan`, signed with `key` if one is given.
    pub(super) fn offer(&self, key: Option<&Ed25519KeyPair>) -> Value {
        let blob = |it: &[u8]| json!({"bytes": it.len(), "chunks": Vec::from_iter(it.chunks(1 << 20).map(sha256))});
        let module =
            |(name, it): (_, &Vec<u8>)| format!(r#""{name}":{{"digest":"{}","content":{}}}"#, sha256(it), blob(it));
        let modules = Vec::from_iter(self.modules.iter().map(module)).join(",");
        let files = Value::from_iter(self.files.iter().map(|(path, it)| (*path, blob(it))));
        let manifest = format!(
            r#"{{"modules":{{{modules}}},"files":{files},"settings":{}}}"#,
            json!(self.settings)
        );
        let signatures = key.map(|key| {
            let sign = |what: &str, bytes: &[u8]| {
                let domain = format!("rookery {what} signature 1\0");
                STANDARD.encode(key.sign(&[domain.as_bytes(), digest(&SHA256, bytes).as_ref()].concat()))
            };
            let modules = Value::from_iter(self.modules.iter().map(|(name, it)| (*name, sign("module", it))));
            json!({"release": sign("release", manifest.as_bytes()), "modules": modules})
        });
        json!({"manifest": manifest.parse::<Value>().unwrap(), "signatures": signatures})
    }
}

pub(super) fn sha256(bytes: &[u8]) -> String {
    digest(&SHA256, bytes)
        .as_ref()
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

pub(super) fn new_id() -> Value {
    format!("{:032x}", rand::random::<u128>()).into()
}

pub(super) async fn accepted(node: &NodeProcess, path: &str, body: Value) -> Value {
    let (status, answer) = node.ops().post(path, body).await;
    assert_eq!(status, 200, "{answer}");
    answer
}

/// Sends an HTTP request without TLS, and returns the status. Each header in `headers` must include its line ending.
pub(crate) async fn plain(address: SocketAddr, line: &str, headers: &str, body: &[u8]) -> u16 {
    status(TcpStream::connect(address).await.unwrap(), line, headers, body).await
}

pub(super) async fn status(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    line: &str,
    headers: &str,
    body: &[u8],
) -> u16 {
    let head = format!("{line} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).await.unwrap();
    stream.flush().await.unwrap();
    let mut start = [0; 12];
    tokio::time::timeout(PATIENCE, stream.read_exact(&mut start))
        .await
        .expect(line)
        .unwrap();
    String::from_utf8_lossy(&start[9..]).parse().unwrap()
}
