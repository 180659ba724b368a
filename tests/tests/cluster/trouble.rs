//! Tests that a match's errors and warnings reach its author through any node, and in the terminal of `rookery dev`.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rookery_tests::harness::placed::{command, create_on, output, seated};
use rookery_tests::harness::{TestCluster, eventually, rookery_binary};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

const SCRIPT: &str = r#"import { t } from "rookery";
enum Kind { Ping, Boom, Astray }
export default class {
  static manifest = { name: "troubled", durability: "replicated" };
  static inputs = t.tagged({ [Kind.Ping]: t.struct({}), [Kind.Boom]: t.struct({}), [Kind.Astray]: t.struct({}) });
  start(ctx, { params }) {
    if (params?.label) ctx.setLabel({ topic: "x".repeat(300) });
    while (params?.loop);
  }
  message(ctx, from, input) {
    if (input.type === Kind.Boom) throw new Error("boom");
    if (input.type === Kind.Astray) ctx.send(99, 0), ctx.send([0, from], "");
    if (input.type === Kind.Ping) ctx.send(from, 1);
  }
}"#;

fn counts(view: &Value) -> Value {
    let all = view["trouble"].as_array().into_iter().flatten();
    let mut rows = Vec::from_iter(all.map(|one| json!([one["kind"], one["place"], one["count"]])));
    rows.sort_by_key(Value::to_string);
    rows.into()
}

#[tokio::test(flavor = "multi_thread")]
async fn trouble_is_counted_across_an_upgrade_and_outlasts_the_match_and_its_node() {
    let mut cluster = TestCluster::start(2).await;
    let file = cluster.dir().join("match.ts");
    let publish = async |text: &str| {
        std::fs::write(&file, text).unwrap();
        command(&cluster, 0, &format!("module publish --no-compile {}", file.display())).await
    };
    publish(SCRIPT).await;
    let id = create_on(&cluster, "troubled", 0).await;
    let (ana, mut n) = (seated(&cluster, 1, &id).await, 0);
    let mut play = async |misfit: &str| {
        for kind in std::iter::repeat_n(json!(misfit), 12).chain([1, 2, 0].map(Value::from)) {
            n += 1;
            ana.send(&id, n, json!({"type": kind})).await;
        }
        output(&ana, &id, Value::is_number).await;
    };
    play("jupm").await;
    publish(&SCRIPT.replace("boom", "bang")).await;
    command(&cluster, 1, &format!("match upgrade {id}")).await;
    play("later").await;

    let expected = json!([
        ["exception", "match.ts:11", 2],
        ["input_misfit", "input.type", 24],
        ["value_lost", null, 4]
    ]);
    assert_eq!(counts(&cluster.ops(1).match_view(&id).await), expected);
    let metric = r#"rookery_match_trouble_total{kind="input_misfit",module="troubled"}"#;
    assert_eq!(cluster.ops(0).metric(metric).await, Some(24.0));
    let log = command(&cluster, 1, &format!("match logs {id}")).await;
    assert!(log.matches("is dropped").count() == 2 && !log.contains('×'), "{log}");

    command(&cluster, 1, &format!("match end {id}")).await;
    ana.push_of("match.ended").await;
    eventually("its end is stored", async || {
        cluster.ops(1).match_view(&id).await["record"].is_object()
    })
    .await;
    assert_eq!(counts(&cluster.ops(1).match_view(&id).await), expected);
    let (_, modules) = cluster.ops(1).get("/v1/trouble").await;
    assert_eq!(counts(&modules), expected);
    assert!(modules.to_string().contains("Error: boom"), "{modules}");

    cluster.node_mut(0).kill();
    let shown = command(&cluster, 1, &format!("match show {id}")).await;
    let first = r#"24 × input_misfit at input.type: an input of seat 1 is dropped: input.type is "jupm""#;
    assert!(shown.contains(first), "{shown}");
}

/// A running `rookery dev`. Its nodes end with it.
pub(super) struct Dev {
    _process: Child,
    lines: Lines<BufReader<ChildStdout>>,
    said: String,
}

impl Dev {
    pub(super) fn start(dir: &Path) -> Self {
        Self::start_at(dir, ".", 0)
    }

    pub(super) fn start_at(dir: &Path, module: &str, port: u16) -> Self {
        let mut command = Command::new(rookery_binary());
        command
            .args(["dev", module, "--port", &port.to_string(), "--no-open"])
            .current_dir(dir)
            .env("TMPDIR", dir);
        let mut process = command.stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        Self {
            lines: BufReader::new(process.stdout.take().unwrap()).lines(),
            _process: process,
            said: String::new(),
        }
    }

    /// Returns the next line with these words.
    pub(super) async fn says(&mut self, words: &str) -> String {
        while let Ok(Ok(Some(line))) = tokio::time::timeout(Duration::from_secs(120), self.lines.next_line()).await {
            self.said += &format!("{line}\n");
            if line.contains(words) {
                return line;
            }
        }
        panic!("it did not say {words:?}, but:\n{}", self.said);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_of_dev_names_each_mistake_and_follows_the_configuration() {
    let dir = tempfile::tempdir().unwrap();
    let save = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    save("match.ts", SCRIPT);
    let mut dev = Dev::start(dir.path());
    let ready = dev.says("rookery ready").await;
    let url = ready.split(' ').find_map(|word| word.strip_prefix("client=")).unwrap();
    let call = async |messages: &[&str]| {
        let mut command = Command::new(rookery_binary());
        command.args(["call", "--within", "60s", "--url", &format!("ws://{url}")]);
        String::from_utf8(command.args(messages).output().await.unwrap().stdout).unwrap()
    };

    for (param, why, place) in [("label", "256", "(match.ts:7"), ("loop", "CPU time", "(match.ts:8")] {
        call(&[&format!(r#"match.create module=troubled params={{"{param}":1}}"#)]).await;
        let line = dev.says("`start` failed").await;
        assert!(line.contains(why), "{line}");
        dev.says(place).await;
    }

    let mut messages = vec!["match.quick module=troubled"];
    messages.extend([r#"match.send id=null match=$match data={"type":"jupm"}"#; 10]);
    messages.push(r#"match.send match=$match data={"type":1}"#);
    call(&messages).await;
    dev.says("10 × input_misfit at input.type").await;
    dev.says("(match.ts:11").await;
    // A warning of the node may come between two repeats.
    assert!((1..5).contains(&dev.said.matches("jupm").count()), "{}", dev.said);
    assert_eq!(dev.said.matches("boom").count(), 1, "{}", dev.said);

    save("match.ts", &SCRIPT.replace("while (params?.loop)", "ctx.setLable({})"));
    dev.says("setLable is not a function").await;
    dev.says("the one before plays on").await;

    save("world.toml", "[queues.pairs]\nmodlue = \"troubled\"\n");
    dev.says("the nodes keep the configuration").await;
    assert!(dev.said.contains("modlue"), "{}", dev.said);
    save(
        "world.toml",
        "[queues.pairs]\nmodule = \"troubled\"\nmin_players = 2\nmax_players = 2\n",
    );
    dev.says("have started again").await;
    let answer = call(&["queue.join queue=pairs"]).await;
    assert!(answer.contains("\"ticket\""), "{answer}");
}
