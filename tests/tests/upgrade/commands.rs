//! Tests that this version accepts the released version's command lines: every command, argument and option in its `--help`, and every
//! value listed there.

use std::path::Path;

use futures_util::StreamExt as _;
use futures_util::stream;
use rookery_tests::harness::{Encoding, NodeSpec, eventually, rookery_binary};
use serde_json::{Value, json};

use super::comparison::Comparison;
use super::released::{Released, printed, run};

/// How many commands are run concurrently.
const AT_ONCE: usize = 4;

/// What `--help` says of a command.
#[derive(Debug, Default)]
struct Help {
    commands: Vec<String>,
    /// How many positional arguments the command takes.
    arguments: usize,
    options: Vec<Choice>,
}

/// A command-line option with its possible values, or with one sample value if they are not listed.
#[derive(Debug)]
struct Choice {
    name: String,
    values: Vec<String>,
}

impl Choice {
    /// Parses an option from help text such as `-o, --out <FILE>  Where it is written [possible values: here, there]`.
    fn read(text: &str) -> Option<Self> {
        let mut words = text.split([' ', ',']).filter(|word| !word.is_empty());
        let name = words.by_ref().find(|word| word.starts_with("--"))?;
        let placeholder = words.next().filter(|word| word.starts_with(['<', '[']));
        let listed = |list: &str, end: char, between: &str| -> Vec<String> {
            let list = list.split(end).next().unwrap_or_default().split(between);
            let values = list.filter_map(|value| value.split(':').next());
            values
                .map(|value| value.trim().to_owned())
                .filter(|value| !value.is_empty())
                .collect()
        };
        let values = match (
            text.split_once("[possible values:"),
            text.split_once("Possible values:"),
        ) {
            (Some((_, list)), _) => listed(list, ']', ","),
            (None, Some((_, list))) => listed(list, '[', " - "),
            (None, None) if name == "--class" && text.contains("<NAME>") => vec!["State".into()],
            (None, None) => placeholder.map(sample).map(Into::into).into_iter().collect(),
        };
        let is_ours = !["--help", "--version"].contains(&name);
        is_ours.then(|| Self {
            name: name.into(),
            values,
        })
    }
}

/// Returns a valid sample value for an option, chosen by its placeholder in the help text.
fn sample(placeholder: &str) -> &'static str {
    match placeholder.trim_matches(|letter: char| "<>[]=.".contains(letter)) {
        "URL" => "http://127.0.0.1:1",
        "DURATION" | "DEADLINE" | "TIME" => "3s",
        "NAME" => "a",
        "CLASSES" => "view",
        "KEY=AMOUNT" => "matches=3",
        "ADDRESS" | "HOST:PORT" => "127.0.0.1:1",
        // Numbers are names and files too.
        _ => "3",
    }
}

impl Help {
    fn read(text: &str) -> Self {
        let (mut help, mut section, mut option) = (Self::default(), "", String::new());
        for line in text.lines() {
            let (indent, words) = (line.len() - line.trim_start().len(), line.trim());
            if let Some(title) = line.strip_suffix(':').filter(|_| indent == 0) {
                section = title;
            }
            match section {
                "Commands" if indent == 2 => {
                    let command = words.split(' ').next().expect("a word");
                    help.commands.push(command.into());
                }
                "Arguments" if indent == 2 => help.arguments += 1,
                // An option's description goes on in lines of its own, and so does the list of its values: `- text: For people`.
                "Options" if words.starts_with('-') && !words.starts_with("- ") => {
                    help.options.extend(Choice::read(&std::mem::take(&mut option)));
                    option = words.into();
                }
                "Options" => option = format!("{option} {words}"),
                _ => {}
            }
        }
        help.options.extend(Choice::read(&option));
        help
    }

    /// Returns the argument lists to try: first all options together, each with its first value, then each remaining value on its own.
    fn ways(&self) -> Vec<Vec<String>> {
        let written = |option: &Choice, value: Option<&String>| {
            let mut words = vec![option.name.clone()];
            words.extend(value.cloned());
            words
        };
        let mut all = vec!["3".to_owned(); self.arguments];
        all.extend(
            self.options
                .iter()
                .flat_map(|option| written(option, option.values.first())),
        );
        let further = self.options.iter().flat_map(|option| {
            let values = option.values.iter().skip(1);
            values.map(|value| written(option, Some(value)))
        });
        std::iter::once(all).chain(further).collect()
    }
}

/// Returns the error if the program cannot parse this command line. `--help` is appended so that nothing is executed; the arguments before
/// it are still parsed.
async fn refusal(program: &Path, command: &[String], words: &[String]) -> Option<String> {
    let mut line: Vec<&str> = command.iter().chain(words).map(String::as_str).collect();
    line.push("--help");
    let output = run(program, &line, &[]).await;
    let why = String::from_utf8_lossy(&output.stderr).into_owned();
    (!output.status.success()).then(|| format!("rookery {}: {why}", line[..line.len() - 1].join(" ")))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn every_command_and_option_of_the_released_version_is_understood() {
    let released = Released::find();
    let then = released.program();
    let (mut open, mut lines) = (vec![Vec::<String>::new()], Vec::new());
    while let Some(command) = open.pop() {
        let mut asked: Vec<&str> = command.iter().map(String::as_str).collect();
        asked.push("--help");
        let help = Help::read(&printed(&then, &asked).await);
        for name in help.commands.iter().filter(|name| *name != "help") {
            open.push([command.clone(), vec![name.clone()]].concat());
        }
        lines.extend(help.ways().into_iter().map(|words| (command.clone(), words)));
    }
    assert!(
        lines.len() > 40,
        "the help of the released version was not understood: {lines:?}"
    );
    // Other names of options, which `--help` does not show.
    for line in [
        "load echo --floor",
        "operator add --classes view",
        "deploy --page-dir page",
        "sdk --lang gd",
    ] {
        lines.push((line.split(' ').map(Into::into).collect(), Vec::new()));
    }
    let refusals = stream::iter(&lines).map(|(command, words)| {
        let then = &then;
        async move {
            let misread = refusal(then, command, words).await;
            assert_eq!(
                misread, None,
                "the released version does not take what its help was read as"
            );
            refusal(rookery_binary(), command, words).await
        }
    });
    let refusals: Vec<Option<String>> = refusals.buffer_unordered(AT_ONCE).collect().await;
    let refusals: Vec<String> = refusals.into_iter().flatten().collect();
    assert!(refusals.is_empty(), "not understood any more:\n{}", refusals.join("\n"));
}

/// The commands that an operator's script might run, in order. `FILE` is a component, `OUT` an output file, `DIR` a new data directory, and
/// `PLAYER` a player in the match `hall`.
const ORDERS: [&str; 49] = [
    "module check FILE",
    "module publish FILE",
    "module list",
    "status",
    "status --verbose",
    "health",
    "health --alive",
    "match list --module echo --limit 5",
    "match show hall",
    "match upgrade hall",
    "match move hall",
    "match export hall --out OUT",
    "match logs hall",
    "match signal hall 1",
    "match sleep hall",
    "match wake hall",
    "match kick hall PLAYER --reason loud",
    "match end hall",
    "records --module echo",
    "records --recorded",
    "content put items duel FILE",
    "content list items",
    "content get items duel",
    "content delete items duel",
    "counter add echo gold 5 --owner PLAYER",
    "counter list echo --owner PLAYER",
    "counter ledger echo gold --owner PLAYER",
    "function list",
    "leaderboard list",
    "job list",
    "group list",
    "relations PLAYER",
    "notification send PLAYER gift",
    "player mute PLAYER --reason loud",
    "player counters PLAYER",
    "player reset-code PLAYER",
    "operator add pia --class mod",
    "mod set pia --grant chat",
    "mod list",
    "mod suspend pia",
    "operator list",
    "deploy FILE --no-page",
    "deploy --list",
    "deploy --rollback",
    "join nowhere",
    "module remove echo@0000",
    "module remove echo@0000 --force",
    "store migrate --data-dir DIR",
    "node forget nobody",
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn what_commands_print_for_scripts_has_every_field_that_it_had() {
    let released = Released::find();
    let then = released.program();
    let answers = async |node: &Path, command: &Path| {
        let dir = tempfile::tempdir().expect("a directory");
        let (file, out) = (dir.path().join("echo.wasm"), dir.path().join("hall.recording"));
        std::fs::write(&file, released.component("echo")).expect("there is room");
        let mut node = NodeSpec::new("rook", dir.path())
            .program(node)
            .set("modules.echo.record", "all")
            .spawn();
        node.ready().await;
        node.ops().publish(&released.component("echo")).await;
        let ana = node.guest(Encoding::Json).await;
        ana.create_with(json!({"module": "echo", "name": "hall"}))
            .await
            .unwrap();
        ana.join("hall").await.unwrap();
        let ops = format!("http://{}", node.ops_address());
        let mut answers = Vec::new();
        for order in ORDERS {
            let words = order.split(' ').map(|word| match word {
                "FILE" => file.to_str().expect("a plain path"),
                "OUT" => out.to_str().expect("a plain path"),
                "DIR" => dir.path().to_str().expect("a plain path"),
                "PLAYER" => ana.player(),
                word => word,
            });
            let mut words: Vec<&str> = words.collect();
            words.push("--json");
            if !order.starts_with("module check") && !order.starts_with("store") {
                words.extend(["--ops", &ops]);
            }
            if order.starts_with("records") {
                eventually("the match is a record", async || {
                    node.ops().get("/v1/records?module=echo").await.1["records"][0].is_object()
                })
                .await;
            }
            let output = run(command, &words, &[]).await;
            let text = String::from_utf8_lossy(&output.stdout);
            let mut printed: Value = serde_json::from_str(&text).unwrap_or(Value::Null);
            if order.starts_with("store migrate") {
                // A later version has more migrations.
                printed["to"] = printed["to"].is_u64().into();
            }
            if order.starts_with("player reset-code") {
                // The code is random.
                printed["code"] = printed["code"].is_string().into();
            }
            answers.push(json!({"exit": output.status.code(), "printed": printed}));
        }
        answers
    };
    // And whoever still has the commands of then.
    let (thens, nows, mixed) = tokio::join!(
        answers(&then, &then),
        answers(rookery_binary(), rookery_binary()),
        answers(rookery_binary(), &then)
    );
    for (whose, nows) in [
        ("this version", nows),
        ("released commands on a node of this version", mixed),
    ] {
        let mut comparison = Comparison::of_two();
        for ((order, then), now) in ORDERS.iter().zip(&thens).zip(&nows) {
            comparison.compare(&format!("{whose}: {order}"), then, now);
        }
        comparison.assert_nothing_is_lost();
    }
}
