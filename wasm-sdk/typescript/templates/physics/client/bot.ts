import type { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { autopilot } from "../shared/autopilot.ts";
import { run, STEP_HZ } from "../shared/running.ts";
import { BALL, State } from "../shared/state.ts";

/** Plays as a bot. `rookery dev` calls this with the client of a new guest. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.quick<Types>(name);
  const synced = await sync(match, State);
  const me = synced.predict("runners", match.seat, run);
  setInterval(() => {
    const ball = synced.state.things.get(BALL) ?? { x: 0, y: 0 };
    // A bot misjudges the ball a little, so that two of them do not block each other for ever.
    me.advance(performance.now(), (runner) => autopilot(runner, { x: ball.x, y: ball.y + 0.4 * Math.sin(Date.now() / 700 + match.seat) }));
  }, 1000 / STEP_HZ);
}
