// Warns about integers in JSON that lose precision as JavaScript numbers. The engine's parser detects them in every call of `JSON.parse`.
// No value is changed.

import type { Host } from "./host.ts";
import { report } from "./trouble.ts";

const DIGITS_SHOWN_MAX = 40;

/** Warns about a JSON integer that lost precision, at most once per match or function invocation. */
export class Rounding {
  #isTold = false;
  #isHolding = false;
  #held: string | undefined;

  constructor(private readonly host: Pick<Host, "log">) {}

  /** Called for a parsed integer of at least 2^53. Warns, unless it prints as the same digits or a reviver takes its source text. */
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

  /** Runs `parse`, and defers any warning until `release`. It is for JSON whose exact text the script may still read. */
  hold<V>(parse: () => V): V {
    this.#isHolding = true;
    try {
      return parse();
    } finally {
      this.#isHolding = false;
    }
  }

  /** Drops the deferred warning, because the script has read the JSON's text with all its digits. */
  forget(): void {
    this.#held = undefined;
  }

  release(): void {
    if (this.#held !== undefined) this.note(this.#held);
  }
}
