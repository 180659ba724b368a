// A shared drawing game for the training run in scripts/dist.d/train. Unlike the templates, which use synced state, it sends and publishes
// plain messages.

import type { Context, Manifest, Match, Seat } from "rookery";

export default class Sketch implements Match {
  static manifest: Manifest = { name: "sketch", maxPlayers: 12 };

  message(ctx: Context, from: Seat, input: unknown): void {
    const { type, points } = input as { type: string; points: number[] };
    if (type === "stroke") ctx.send("everyone", { from, points });
    else if (type === "preview") ctx.send({ except: from }, { from, points });
    else if (type === "cursor") ctx.publish(`cursor-${from}`, points);
    else ctx.send(from, { measured: points.length });
  }
}
