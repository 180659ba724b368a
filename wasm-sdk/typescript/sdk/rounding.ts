// Warns about an integer that loses digits in the script's own call of `JSON.parse`, which must give what it gives in any JavaScript.

import type { Host } from "./host.ts";
import { noteLargeInteger } from "./json.ts";
import { report } from "./trouble.ts";

const DIGITS_SHOWN_MAX = 40;

/** Warns about a JSON integer that lost precision, at most once per match or function invocation. */
export class Rounding {
  #isTold = false;

  constructor(private readonly host: Pick<Host, "log">) {}

  /** Called for a parsed integer of at least 2^53. Warns, unless it prints as the same digits or a reviver takes its source text. */
  note(digits: string, reviver?: { length: number }): void {
    if (noteLargeInteger() || this.#isTold || (reviver && reviver.length > 2) || String(Number(digits)) === digits) return;
    this.#isTold = true;
    const shown = digits.length > DIGITS_SHOWN_MAX ? `${digits.slice(0, DIGITS_SHOWN_MAX)}…` : digits;
    const remedy = "Have it sent as a text, or take its digits from the `source` that a reviver gets (docs/reference/scripts.md)";
    const example = `the integer ${shown} in JSON is rounded to ${Number(digits)}, since a number holds 53 bits. ${remedy}`;
    report(this.host, "value_lost", "JSON.parse", example);
  }
}
