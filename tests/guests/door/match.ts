// A test match with secrets. Its `join` refuses, kicks or transfers the player as the join data asks. It also builds with 0.2.0.

import { type Context, type Manifest, type Match, type Player, Refusal, type Seat, t } from "rookery";

const State = t.struct({ secret: t.text(), joins: t.int() });

export default class Door implements Match {
  static manifest: Manifest = { name: "door", durability: "replicated", maxPlayers: 8, maxSpectators: 8 };
  static schema = State;
  state = State.create({ secret: "secret state" });

  start(ctx: Context) {
    ctx.publish("board", "secret value");
  }

  join(ctx: Context, { seat }: Player, data: unknown) {
    this.state.joins += 1;
    ctx.send("everyone", "secret before");
    ctx.publish("last", `secret ${seat}`);
    ctx.publishTo(seat, "hand", "secret hand");
    ctx.send(seat, "for you");
    if (data === "refuse") throw new Refusal("not you");
    if (data === "kick" || data === "finish") ctx.kick(seat, "not you");
    ctx.send("everyone", "secret after");
    if (data === "finish") ctx.finish("over");
  }

  message(ctx: Context, seat: Seat, { to }: { to?: string }) {
    if (to) ctx.mail.transfer(1, seat, to, "kick");
    else ctx.send("everyone", { count: this.state.joins });
  }
}
