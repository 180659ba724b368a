// A match that answers an input such as "7" as tests/guests/witness does: with the input, and with how many it has applied. It also ticks.

import { type Context, type Manifest, type Match, type Seat, t } from "rookery";

const State = t.struct({ output: t.int(), ticks: t.int() });

export default class Tally implements Match {
  static manifest: Manifest = { name: "tally-memory", durability: "memory", tickHz: 5, maxSpectators: 1 };
  static schema = State;
  state = State.create();

  tick(): void {
    this.state.ticks += 1;
  }

  message(ctx: Context, _seat: Seat, input: unknown): void {
    this.state.output += 1;
    ctx.send("everyone", { input: Number(input), output: this.state.output });
  }
}
