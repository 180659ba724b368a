// How the conformance match reads and writes its messages.

import type { Audience } from "rookery";

/** The words of a message, one after the other, and what is left of it. */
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

/** `-` is none, `.` the empty text. */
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

/** 64 bits as two numbers, the high half first. */
export function halves(bits: bigint): string {
  return `${bits >> 32n} ${bits & 0xffffffffn}`;
}
