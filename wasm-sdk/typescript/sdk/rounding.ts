// Warns of integers in JSON that have more digits than a number holds. The engine's parser finds them, whoever calls `JSON.parse`. It changes
// no value.

import type { Host } from "./host.ts";
import { report } from "./trouble.ts";

const DIGITS_SHOWN_MAX = 40;

/** Gives one warning for a match, or for a run of a function. */
export class Rounding {
  #isTold = false;
  #isHolding = false;
  #held: string | undefined;

  constructor(private readonly host: Pick<Host, "log">) {}

  /** An integer of at least 2^53 was parsed. Nothing is lost if it is written the same again, or if a reviver takes its source. */
  note(digits: string, reviver?: { length: number }): void {
    if (this.#isTold || (reviver && reviver.length > 2) || String(Number(digits)) === digits) return;
    if (this.#isHolding) {
      this.#held ??= digits;
      return;
    }
    this.#isTold = true;
    const shown = digits.length > DIGITS_SHOWN_MAX ? `${digits.slice(0, DIGITS_SHOWN_MAX)}…` : digits;
    const remedy =
      "Have it sent as a text, or take its digits from the JSON itself, such as `ctx.body` of a hook (docs/reference/scripts.md)";
    const example = `the integer ${shown} in JSON is rounded to ${Number(digits)}, since a number holds 53 bits. ${remedy}`;
    report(this.host, "value_lost", "JSON.parse", example);
  }

  /** Parses JSON whose text the script may still ask for. Its warning waits for `release`. */
  hold<V>(parse: () => V): V {
    this.#isHolding = true;
    try {
      return parse();
    } finally {
      this.#isHolding = false;
    }
  }

  /** The script has the text, with all digits. */
  forget(): void {
    this.#held = undefined;
  }

  release(): void {
    if (this.#held !== undefined) this.note(this.#held);
  }
}
