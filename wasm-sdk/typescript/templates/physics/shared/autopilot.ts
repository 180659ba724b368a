import { PITCH, type Point } from "./running.ts";
import type { Team } from "./state.ts";
import type { Controls } from "./types.ts";

/** Returns the controls for a bot or test. The runner circles the ball until the ball is between it and the opposing goal, then kicks. */
export function autopilot(runner: Point & { team: Team }, ball: Point): Controls {
  const toGoal = Math.atan2(-ball.y, (runner.team === "red" ? 1 : -1) * (PITCH.x + 1) - ball.x);
  const toBall = Math.atan2(ball.y - runner.y, ball.x - runner.x);
  const off = Math.atan2(Math.sin(toBall - toGoal), Math.cos(toBall - toGoal));
  const away = Math.hypot(ball.x - runner.x, ball.y - runner.y);
  const heading = toBall + Math.min(Math.max(2 * off, -1.5), 1.5) * Math.min(1, 2 / away);
  // Short numbers make short inputs.
  const brief = (value: number): number => Math.round(value * 100) / 100;
  return { type: "run", x: brief(Math.cos(heading)), y: brief(Math.sin(heading)), kick: away < 2.5 && Math.abs(off) < 0.4 };
}
