//! The gate `join`, `accepts`, replaced rows and the draws after a failed call work between the released version and this one.

use rookery_tests::harness::placed::{create_on, move_to, output, seated};
use rookery_tests::harness::{Encoding, TestCluster};
use serde_json::json;

use super::released::Released;

const SCRIPT: &str = r#"import { Refusal, t } from "rookery";
const State = t.struct({ balls: t.map(t.struct({ x: t.int().smooth() })).history(2000) });
export const gates = {
  join(ctx, { data }) {
    if (data === "stranger") throw new Refusal("not you");
  },
};
export default class {
  static manifest = { name: "club", durability: "memory", accepts: "namespace" };
  static schema = State;
  state = State.create();
  join(ctx, { transferredFromModule }) {
    if (transferredFromModule) ctx.send("everyone", { came: transferredFromModule });
  }
  message(ctx, seat, { go, fail }) {
    if (go) return ctx.mail.transfer(1, seat, go, {});
    const before = this.drawn;
    this.drawn = Math.random();
    if (fail) throw new Error("as told");
    this.state.balls.clear();
    this.state.balls.set("ball", { x: 1 });
    ctx.send(seat, { before, drawn: this.drawn });
  }
}"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn each_version_asks_the_gate_of_the_other_names_its_senders_and_replays_its_draws() {
    let released = Released::find();
    let cluster = TestCluster::builder(2).program_on(0, &released.program()).start().await;
    cluster.ops(0).publish(&released.build(SCRIPT)).await;
    for (owner, other) in [(0, 1), (1, 0)] {
        let club = create_on(&cluster, "club", owner).await;
        let member = seated(&cluster, other, &club).await;
        let stranger = cluster.node(other).guest(Encoding::Json).await;
        let answer = stranger.ask("match.join", json!({"match": club, "ctx": "stranger"}));
        assert_eq!(answer.await.unwrap_err().details["reason"], "not you");

        let annex = create_on(&cluster, "club", other).await;
        let friend = seated(&cluster, other, &annex).await;
        friend.send_unnumbered(&annex, json!({"go": club})).await;
        output(&member, &club, |data| data["came"] == "club").await;

        let draw = async |n| {
            member.send(&club, n, json!({})).await;
            output(&member, &club, |data| data["drawn"].is_number()).await
        };
        draw(1).await;
        member.send(&club, 2, json!({"fail": true})).await;
        let last = draw(3).await;
        // The next owner replays the records of its copy.
        move_to(&cluster, &club, other).await;
        assert_eq!(draw(4).await["before"], last["drawn"]);
    }
}
