import type { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { autopilot, chooseFoe } from "../shared/autopilot.ts";
import { fly, STEP_HZ } from "../shared/flying.ts";
import { State } from "../shared/state.ts";

/** Plays like the match's own bots, but knows only what a player sees. `rookery dev` calls this with the client of a new guest. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.quick<Types>(name);
  const synced = await sync(match, State);
  const me = synced.predict("ships", match.seat, fly, { hz: STEP_HZ });
  setInterval(() => {
    const { ships, orbs } = synced.at();
    me.advance(performance.now(), (ship) => autopilot(ship, ships.get(chooseFoe(match.seat, ships)), orbs));
  }, 1000 / STEP_HZ);
}
