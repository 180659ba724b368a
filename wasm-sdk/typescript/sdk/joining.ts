// Sees to it that a `join` which refuses keeps nothing that it has charged. Writes that have not left are dropped (`Awaited`). If the
// `join` has awaited a fee before it refuses, a second commit reverses it.

import type { Host } from "./host.ts";
import { report } from "./trouble.ts";

/** One run of a match's `join`, with the code that continues after its awaited requests. */
export class Joining {
  #isRefused = false;
  /** What is to be done about each write that was made, if the `join` refuses. */
  readonly #undoings: (() => void)[] = [];

  constructor(
    private readonly host: Pick<Host, "log">,
    readonly player: string,
    /** Whether the match remembers through a `save` that a key was freed, which its own `save` cannot. */
    readonly freesKeys: boolean,
  ) {}

  /** Notes a write of this `join` that was made. `undo` reverses it as far as it can, and returns whether that was all. */
  wrote(name: string, undo: () => boolean = () => false): void {
    this.#undoings.push(() => {
      if (!undo()) report(this.host, "request_failed", "join", `\`join\` has refused a player after it wrote ${name}, which stays`);
    });
    if (this.#isRefused) this.refuse();
  }

  refuse(): void {
    this.#isRefused = true;
    for (const undoing of this.#undoings.splice(0)) undoing();
  }
}
