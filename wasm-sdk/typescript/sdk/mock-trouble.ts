// Counts the trouble (errors and warnings) of mock matches, as a node does. `rookery test` prints the trouble that a test has not read.

import { MARK } from "./trouble.ts";

/** The count of a match's errors or warnings of one kind at one place, with the first example. */
export interface Trouble {
  kind: string;
  count: number;
  example: string;
  place?: string;
}

const unseen = new Set<Trouble>();

export class MockLedger {
  readonly #entries: Trouble[] = [];

  count(kind: string, place: string | undefined, example: string): void {
    const entry = this.#entries.find((one) => one.kind === kind && one.place === place) ?? { kind, count: 0, example, place };
    if (entry.count++ === 0) this.#entries.push(entry);
    unseen.add(entry);
  }

  /** If a log line is a trouble report (an error or a warning for the node to count), counts it and returns its message. */
  hear(line: string): string | undefined {
    if (!line.startsWith(MARK)) return undefined;
    const [kind, place, ...example] = line.slice(MARK.length).split("\t");
    if (example.length === 0) return undefined;
    this.count(kind, place || undefined, example.join("\t"));
    return example.join("\t");
  }

  /** Returns the counted errors and warnings, or those of one kind, and marks them as read, so that `rookery test` does not print them. */
  look(kind?: string): Trouble[] {
    const entries = this.#entries.filter((entry) => kind === undefined || entry.kind === kind);
    for (const entry of entries) unseen.delete(entry);
    return entries.map((entry) => ({ ...entry }));
  }
}

/** Returns a line for each kind and place of trouble that has occurred since a test last read it, and marks them all as read. */
export function takeUnseen(): string[] {
  const lines = [...unseen].map(({ kind, count, example, place }) => `${count} × ${kind}${place ? ` at ${place}` : ""}: ${example}`);
  unseen.clear();
  return lines;
}
