// Counts the trouble of mock matches as a node does. `rookery test` prints what a test has not looked at.

import { MARK } from "./trouble.ts";

/** All trouble of one kind at one place, with its first example. */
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

  /** Counts a log line that reports trouble, and returns its example. */
  hear(line: string): string | undefined {
    if (!line.startsWith(MARK)) return undefined;
    const [kind, place, ...example] = line.slice(MARK.length).split("\t");
    if (example.length === 0) return undefined;
    this.count(kind, place || undefined, example.join("\t"));
    return example.join("\t");
  }

  /** The entries, or those of one kind, for a test that expects them. */
  look(kind?: string): Trouble[] {
    const entries = this.#entries.filter((entry) => kind === undefined || entry.kind === kind);
    for (const entry of entries) unseen.delete(entry);
    return entries.map((entry) => ({ ...entry }));
  }
}

/** A line for each entry that has grown since anybody looked. */
export function takeUnseen(): string[] {
  const lines = [...unseen].map(({ kind, count, example, place }) => `${count} × ${kind}${place ? ` at ${place}` : ""}: ${example}`);
  unseen.clear();
  return lines;
}
