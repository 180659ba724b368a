import type { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { State } from "../shared/state.ts";
import { DIRECTIONS, type Direction, towards, WALK_MS } from "../shared/world.ts";

/** `rookery dev` calls this with a new guest. It goes for the nearest gem, and strays enough to get around walls. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.enter<Types>(name);
  const synced = await sync(match, State);
  setInterval(() => {
    const own = synced.state.walkers.get(match.seat);
    if (!own) return;
    const anywhere = Object.keys(DIRECTIONS)[Math.floor(Math.random() * 4)] as Direction;
    match.latest("walk", { type: "walk", heading: Math.random() < 0.4 ? anywhere : towards(own, synced.state.gems) });
  }, WALK_MS);
}
