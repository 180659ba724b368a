// What the match and its clients say to each other.

import type { Car, Controls } from "./driving.ts";

export interface Racer extends Car {
  seat: number;
  name: string;
  wins: number;
  /** The last input of its driver that the match has had. */
  step: number;
}

export interface Types {
  /** One for each step of the client. */
  input: Controls & { step: number };
  data: { winner: string };
  state: { race: { laps: number; countdown: number; racers: Racer[] } };
}
