// A `stored` match whose state no `save` can reach: its sum lives in a closure, and the count of inputs at the top level.

import type { Context, Manifest, Match, Seat } from "rookery";

let inputs = 0;

export default class Terrain implements Match {
  static manifest: Manifest = { name: "terrain", durability: "stored" };

  tools: { add?: (amount: number) => number } = {};

  message(ctx: Context, _from: Seat, input: unknown): void {
    let sum = 0;
    this.tools.add ??= (amount) => {
      sum += amount;
      return sum;
    };
    ctx.send("everyone", { sum: this.tools.add((input as { add?: number } | null)?.add ?? 0), inputs: ++inputs });
  }
}
