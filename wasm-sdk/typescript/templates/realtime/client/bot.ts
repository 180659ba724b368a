import type { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { autopilot, drive, STEP_HZ } from "../shared/driving.ts";
import { State } from "../shared/state.ts";

/** Plays as a bot. `rookery dev` calls this with the client of a new guest. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.quick<Types>(name);
  const synced = await sync(match, State);
  const me = synced.predict("racers", match.seat, drive);
  const skill = 0.7 + 0.25 * Math.random();
  setInterval(() => {
    me.advance(performance.now(), (car) => (synced.state.countdown ? undefined : { ...autopilot(car), gas: Math.random() < skill }));
  }, 1000 / STEP_HZ);
}
