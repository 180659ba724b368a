// A match that runs beside the heavy test matches. It does almost nothing in a tick, so any lateness of its ticks is caused by them.

import type { Context, Manifest, Match } from "rookery";

export default class Game implements Match {
  static manifest: Manifest = { name: "light", tickHz: 10 };
  ticks = 0;

  tick(ctx: Context): void {
    if (++this.ticks % 10 === 0) ctx.publish("ticks", this.ticks);
  }

  leave(ctx: Context): void {
    ctx.finish(this.ticks);
  }
}
