// The player's own car answers at once: each input moves it here, and is kept until the match has had it. When the match says where the car
// is, the inputs that are still on their way are played again from there.

import type { Match } from "@rookery/client";
import type { Types } from "rookery/game";
import { type Car, type Controls, drive, STEP_MS } from "../shared/driving.ts";

/** Without an answer the car stops after this many steps. */
const AHEAD_MAX = 30;

export class Prediction {
  car: Car | undefined;
  private unconfirmed: Types["input"][] = [];
  private step = 0;
  private steppedMs = performance.now();
  private isRacing = false;

  constructor(private readonly match: Match<Types>) {
    match.state.on("change", () => this.correct());
    match.on("reset", () => this.unconfirmed.splice(0));
  }

  /** Makes the steps that are due. */
  advance(controls: (car: Car) => Controls): void {
    const nowMs = performance.now();
    for (this.steppedMs = Math.max(this.steppedMs, nowMs - 250); this.steppedMs + STEP_MS <= nowMs; this.steppedMs += STEP_MS) {
      if (!this.car || !this.isRacing || this.match.isOver || this.unconfirmed.length >= AHEAD_MAX) continue;
      const input = { ...controls(this.car), step: ++this.step };
      drive(this.car, input);
      this.unconfirmed.push(input);
      this.match.send(input).catch(() => this.forget(input.step));
    }
  }

  private forget(upTo: number): void {
    this.unconfirmed = this.unconfirmed.filter(({ step }) => step > upTo);
  }

  private correct(): void {
    const race = this.match.state.get("race");
    const own = race?.racers.find(({ seat }) => seat === this.match.seat);
    if (!race || !own) return;
    this.isRacing = race.countdown === 0;
    this.step = Math.max(this.step, own.step);
    this.forget(own.step);
    this.car = { ...own };
    if (this.isRacing) for (const input of this.unconfirmed) drive(this.car, input);
  }
}
