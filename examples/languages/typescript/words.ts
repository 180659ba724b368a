// Helpers that parse and format the conformance test match's messages.

import type { Audience } from "rookery";

/** Reads a message word by word. `rest` is the part not read yet. */
export class Words {
  constructor(public rest: string) {}

  next(): string {
    const [word, rest] = split(this.rest, " ");
    this.rest = rest;
    return word;
  }

  number(): number {
    return number(this.next());
  }
}

export function text(bytes: unknown): string {
  return new TextDecoder().decode(bytes as Uint8Array);
}

export function split(whole: string, mark: string): [string, string] {
  const at = whole.indexOf(mark);
  return at < 0 ? [whole, ""] : [whole.slice(0, at), whole.slice(at + 1)];
}

export function number(word: string): number {
  return /^[0-9]+$/.test(word) && Number(word) < 2 ** 32 ? Number(word) : 0;
}

/** Parses an optional string argument: `-` is none, and `.` is the empty string. */
export function option(word: string): string | undefined {
  return word === "-" ? undefined : word === "." ? "" : word;
}

export function audience(word: string): Audience {
  const [who, seats] = split(word, ":");
  if (who === "one") return number(seats);
  if (who === "except") return { except: number(seats) };
  if (who === "some") return seats.split(",").map(number);
  return who === "players" || who === "spectators" ? who : "everyone";
}

/** Formats 64 bits as two decimal numbers, the high half first. */
export function halves(bits: bigint): string {
  return `${bits >> 32n} ${bits & 0xffffffffn}`;
}
