//! Tests the game's gates (functions that can refuse an action) for sign-ins, names, chat lines and matchmaking tickets.

use rookery_tests::harness::{Account, Encoding, Ops, Trouble};

use super::*;

const SCRIPT: &str = r#"
export const gates = {
  async signIn(ctx, { method, created }) {
    if (await ctx.counter(ctx.player.id, "barred")) throw new Refusal(`barred from ${method}`);
    if (created) ctx.commit.add(ctx.player.id, "gold", 50);
  },
  name(ctx, { name }) {
    if (name.includes("admin")) throw new Refusal("reserved");
  },
  async chat(ctx, { text }) {
    if (text === "throw") throw new Error("a fault");
    if (text === "spam") throw new Refusal("no spam");
    if (text === "slow") for (let turn = 0; turn < 50; turn++) await ctx.counter(null, "nothing");
    return { text: text.replace("darn", "****") };
  },
  ticket: (ctx, { properties }) => ({ properties: { mode: properties.mode, level: 1 } }),
};
export default class {
  static manifest = { name: "doorman" };
  start(ctx, { invited }) { this.invited = invited; }
  join(ctx, { seat }) { ctx.send(seat, this.invited[0].properties); }
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn gates_refuse_and_replace_and_one_without_an_answer_refuses() {
    let builder = TestCluster::builder(1).set("backend.gates", "doorman");
    let builder = builder
        .set("queues.solo.module", "doorman")
        .set("queues.solo.min_players", 1);
    let cluster = builder.set("queues.solo.max_players", 1).start().await;
    let address = cluster.node(0).client_address();
    let auth = async |how: &str, body: Value| Ops::new(address).post(&format!("/v1/auth/{how}"), body).await;
    assert_eq!(auth("guest", json!({})).await.0, 503, "the module is not published");
    publish(&cluster, "doorman", SCRIPT).await;

    for how in ["guest", "register"] {
        assert_eq!(
            auth(how, json!({"name": "admin1", "password": "long enough"})).await.0,
            403
        );
    }
    let credentials = json!({"name": "Ana", "password": "long enough"});
    let (_, ana) = auth("register", credentials.clone()).await;
    let open = json!({"token": ana["access_token"]});
    let player = Client::open_with(address, Encoding::Json, open.clone()).await;
    let listed = player.ask("counter.list", json!({"module": "doorman"})).await.unwrap();
    assert_eq!(listed["counters"], json!({"gold": 50}));
    assert_eq!(
        call(&player, "signIn", json!({"module": "doorman"}))
            .await
            .unwrap_err()
            .code,
        "function.not_found"
    );

    let founded = player.ask("group.create", json!({"name": "the admins"})).await;
    assert_eq!(founded.unwrap_err().details["reason"], "reserved");

    player.ask("channel.join", json!({"channel": "room:a"})).await.unwrap();
    let say = |text: &str| player.ask("channel.send", json!({"channel": "room:a", "text": text}));
    let said = futures_util::future::join_all(["throw", "slow", "darn it", "spam"].map(say)).await;
    let refusal = |index: usize| {
        said[index]
            .as_ref()
            .map_err(|why| (&*why.code, &why.details["reason"]))
            .err()
    };
    assert_eq!(
        [refusal(0), refusal(3)],
        [
            Some(("unavailable", &Value::Null)),
            Some(("forbidden", &json!("no spam")))
        ]
    );
    for text in ["slow", "**** it"] {
        assert_eq!(player.push_of("channel.message").await["text"], text);
    }

    let ticket = json!({"queue": "solo", "properties": {"mode": "quick", "level": 99}});
    player.ask("queue.join", ticket).await.unwrap();
    let matched = player.push_of("queue.matched").await;
    player.join(matched["match"].as_str().unwrap()).await.unwrap();
    assert_eq!(
        player.push_of("match.data").await["data"],
        json!({"mode": "quick", "level": 1})
    );

    let bar = json!({"ops": [{"op": "add", "owner": player.player(), "name": "barred", "amount": 1}]});
    assert_eq!(cluster.ops(0).post("/v1/commits/doorman", bar).await.0, 200);
    let (status, refusal) = auth("login", credentials).await;
    assert_eq!(
        (status, &refusal["details"]["reason"]),
        (403, &json!("barred from login"))
    );
    let Err(Trouble::Refused(refused)) = Client::try_open_with(address, Encoding::Json, open).await else {
        panic!("a barred player opens a session");
    };
    assert_eq!(refused.details["reason"], "barred from session");
    Client::open(address, Encoding::Json, &Account::guest(address).await).await;
}
