// The well-behaved mod: `arena`, whose label counts its ticks. It is built beside the template's files.

import Arena from "./match.ts";

export default class extends Arena {
  counted = 0;

  tick(ctx, elapsedMs) {
    super.tick(ctx, elapsedMs);
    ctx.setLabel({ ticks: ++this.counted });
  }
}
