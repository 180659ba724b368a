// The template `zone`, adapted for the soak test: everybody may enter the dungeons, their names are never reused, and the game's own state
// is bounded. editions.mjs builds it beside a copy of the template.

import type { Context, Player } from "rookery";
import { VERSION } from "./edition.ts";
import Zone from "./zone/match.ts";
import type { Types } from "./zone/shared/types.ts";

export { gates } from "./zone/match.ts";

const GROUND_MAX = 16;

export default class extends Zone {
  static manifest = { ...Zone.manifest, version: VERSION, graceMs: 1500, sleepAfterMs: 1000 };

  join(ctx: Context<Types>, player: Player, data: unknown): void {
    super.join(ctx, player, data);
    const bag = this.state.walkers.get(player.seat)?.bag;
    if (bag && !bag.some(({ kind }) => kind === "sword")) bag.push({ kind: "sword", id: crypto.randomUUID() });
    while (this.state.ground.length > GROUND_MAX) this.state.ground.shift();
  }

  protected dungeon(ctx: Context<Types>): string {
    return `dungeon-${Math.floor(ctx.unixMs / 5000)}`;
  }
}
