import type { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { State } from "../shared/state.ts";
import { DIRECTIONS, type Direction, ROAD, STEP_MS, towards, WIDTH } from "../shared/world.ts";

/** A bot that gathers gems, sells them in town, and accepts any trade it can. `rookery dev` calls this with a new guest's client. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.enter<Types>(name);
  const synced = await sync(match, State);
  setInterval(() => {
    const { zone, walkers, ground } = synced.state;
    const own = walkers.get(match.seat);
    if (!own) return;
    const offer = [...walkers.values()].find((other) => other !== own && own.bag.some(({ kind }) => kind === other.offer?.take))?.offer;
    if (offer) match.latest("trade", { type: "trade", give: offer.take, take: offer.give });
    if (zone === "town" && own.bag.length > 0) match.latest("sell", { type: "sell", kind: own.bag[0].kind });
    const door = { x: zone === "town" ? WIDTH : -1, y: ROAD };
    const goals = zone === "meadow" && own.bag.length < 3 ? ground : [door];
    // It strays enough to get around walls.
    const anywhere = Object.keys(DIRECTIONS)[Math.floor(Math.random() * 4)] as Direction;
    match.latest("walk", { type: "walk", heading: Math.random() < 0.3 ? anywhere : towards(own, goals) });
  }, STEP_MS);
}
