// Wraps a physics scene as a match, with its bodies in synced state.

import { t } from "rookery";
import { hashed, newRows } from "./rows.js";

const place = t.fixed(1 / 64);
const State = t.struct({ steps: t.int(), bodies: t.list(t.struct({ x: place, y: place, z: place })) });

/**
 * Returns a match class for a physics scene. It advances one step in each tick, up to the step number that a player has sent, and finishes
 * on the input "end".
 */
export function played(name, version, Scene, library) {
  return class {
    static manifest = { name, version, tickHz: 60, durability: "replicated" };
    static schema = State;
    state = { steps: 0, bodies: newRows() };
    until = 0;
    hash = 0;

    start() {
      this.scene = new Scene(library);
    }

    message(ctx, _from, input) {
      if (typeof input === "number") this.until = input;
      if (input === "end") {
        ctx.send("everyone", { hash: this.hash });
        ctx.finish({ hash: this.hash, bodies: this.state.bodies });
      }
      if (input !== "fail") return;
      for (let count = 0; count < 10; count++) this.scene.step(this.state.bodies);
      throw new Error("these steps are to be undone");
    }

    tick() {
      if (this.state.steps >= this.until) return;
      this.scene.step(this.state.bodies);
      this.hash = hashed(this.hash, this.state.bodies);
      this.state.steps += 1;
    }
  };
}
