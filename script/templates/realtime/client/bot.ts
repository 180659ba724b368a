import type { Rookery } from "@rookery/client";
import { name, type Types } from "rookery/game";
import { autopilot, STEP_MS } from "../shared/driving.ts";
import { Prediction } from "./prediction.ts";

/** `rookery dev` calls this with a new guest. */
export async function play(game: Rookery): Promise<void> {
  const prediction = new Prediction(await game.quick<Types>(name));
  const skill = 0.7 + 0.25 * Math.random();
  setInterval(() => prediction.advance((car) => ({ ...autopilot(car), gas: Math.random() < skill })), STEP_MS);
}
