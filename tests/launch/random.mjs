// Seeded random numbers. Each actor has its own stream, so that its draws do not depend on the timing of the others.

import { createHash } from "node:crypto";

export class Random {
  #drawn = 0;

  constructor(seed) {
    this.seed = seed;
  }

  fork(name) {
    return new Random(`${this.seed}/${name}`);
  }

  between(low, high) {
    return (
      low +
      ((high - low) *
        createHash("md5")
          .update(`${this.seed}#${this.#drawn++}`)
          .digest()
          .readUInt32BE()) /
        2 ** 32
    );
  }

  below(count) {
    return Math.floor(this.between(0, count));
  }

  chance(share) {
    return this.between(0, 1) < share;
  }

  pick(items) {
    return items[this.below(items.length)];
  }

  shuffled(items) {
    const left = [...items];
    return items.map(() => left.splice(this.below(left.length), 1)[0]);
  }
}
