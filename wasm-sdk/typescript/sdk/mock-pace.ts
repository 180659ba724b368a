// Queues inputs until their tick in a mock match whose manifest sets `pace`. A node also buffers some against jitter, which tests lack.

import type { Manifest, Seat } from "./rookery.d.ts";

interface Waiting {
  isStep: boolean;
  apply: () => void;
}

export class MockPace {
  readonly #waiting = new Map<Seat, Waiting[]>();
  #ticks = 0;

  /** Applies an input now, or keeps it for a tick. */
  offer({ pace }: Required<Manifest>, seat: Seat, input: unknown, apply: () => void): void {
    const type = (input as { type?: unknown } | null)?.type;
    const isStep = pace !== false && !(pace !== true && typeof type !== "object" && pace.except?.map(String).includes(String(type)));
    const waiting = this.#waiting.get(seat) ?? [];
    if (!isStep && waiting.length === 0) apply();
    else this.#waiting.set(seat, [...waiting, { isStep, apply }]);
  }

  /** Applies one tick's queued inputs, for the seats that are still playing. The seat that goes first rotates with each tick. */
  tick({ pace, tickHz }: Required<Manifest>, plays: (seat: Seat) => boolean): void {
    const seats = [...this.#waiting.keys()].sort((one, other) => one - other);
    const turns = seats.length * (pace === false || pace === true ? 1 : (pace.hz ?? tickHz) / tickHz);
    this.#ticks += 1;
    for (let turn = 0; turn < turns; turn++) {
      const seat = seats[(turn + this.#ticks) % seats.length];
      const waiting = this.#waiting.get(seat) as Waiting[];
      let hasStepped = false;
      while (waiting.length > 0 && plays(seat) && !(hasStepped && waiting[0].isStep)) {
        const { isStep, apply } = waiting.shift() as Waiting;
        hasStepped ||= isStep;
        apply();
      }
    }
    for (const seat of seats) if (!plays(seat)) this.#waiting.delete(seat);
  }
}
