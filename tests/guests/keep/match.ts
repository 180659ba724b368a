// A match that accepts mail only from its namespace, and outputs what it learns about each sender. `{ tell: target }` sends mail, and
// `{ go: target }` transfers the player. `{ draw: true }` is answered with a random number, and `{ fail: true }` fails after drawing one.

import type { Context, Manifest, Match, Outcome, Player, Seat } from "rookery";

export default class Keep implements Match {
  static manifest: Manifest = { name: "keep", durability: "replicated", accepts: "namespace" };

  join(ctx: Context, { transferredFrom, transferredFromModule }: Player): void {
    ctx.send("everyone", { came: { from: transferredFrom, module: transferredFromModule } });
  }

  receive(ctx: Context, from: string, _data: unknown, module?: string): void {
    ctx.send("everyone", { mail: { from, module } });
  }

  answer(ctx: Context, _request: number, { error }: Outcome): void {
    ctx.send("everyone", { error });
  }

  message(ctx: Context, seat: Seat, input: unknown): void {
    const { tell, go, draw, fail } = input as { tell?: string; go?: string; draw?: boolean; fail?: boolean };
    if (tell) ctx.mail.tell(1, tell, {});
    if (go) ctx.mail.transfer(2, seat, go, {});
    if (draw || fail) ctx.send(seat, { drawn: Math.random() });
    if (fail) throw new Error("as told");
  }
}
