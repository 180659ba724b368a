// Times one bot's inputs until the match has applied them. `match.latest` returns no promise, so its inputs are followed on the socket.

import { type Match, RookeryError } from "../../../clients/typescript/src/index.ts";
import type { Owner } from "./owners.ts";
import { INPUT, TimedRequest } from "./requests.ts";
import type { Tap } from "./socket.ts";

/** Matches an outgoing input without a sequence number, as `match.latest` sends it. `ANSWER` matches the replies to such inputs. */
const LATEST = /^\{"type":"match\.send","match":"(\w+)","data":.*"id":(\d+)\}$/s;
const ANSWER = /^\{"type":"(match\.applied|error)","id":(\d+)/;

export class Inputs implements Tap {
  readonly #owner: Owner;
  readonly #matches: () => ReadonlySet<Match>;
  /** The inputs of `match.latest` that have no answer yet, by the ids of their frames. */
  readonly #latest = new Map<string, TimedRequest>();

  constructor(owner: Owner, matches: () => ReadonlySet<Match>) {
    this.#owner = owner;
    this.#matches = matches;
  }

  watch(match: Match): void {
    for (const name of ["left", "over", "moved"] as const) match.on(name, () => this.endLatest());
    const { submit } = match;
    match.submit = (input) => {
      const request = this.#begin(match);
      const { id } = match;
      const applied = submit(input);
      // Inputs are lost in the ordinary course of a game when their player leaves or is transferred.
      const isLeftBehind = ({ code }: RookeryError) => code === "connection_lost" && (match.isOver || match.id !== id);
      applied.then(
        () => request.end(),
        (error) => request.end(isLeftBehind(error) ? undefined : error),
      );
      return applied;
    };
  }

  sent(frame: string): void {
    const found = LATEST.exec(frame);
    const match = found && [...this.#matches()].find(({ id }) => id === found[1]);
    if (match) this.#latest.set(found[2], this.#begin(match));
  }

  heard(frame: string): void {
    const found = this.#latest.size > 0 && ANSWER.exec(frame);
    if (!found) return;
    const [, type, id] = found;
    this.#latest.get(id)?.end(type === "error" ? new RookeryError(JSON.parse(frame)) : undefined);
    this.#latest.delete(id);
  }

  /** Stops waiting for the answers to the inputs of `match.latest`. None arrives after the connection or the seat is gone. */
  endLatest(): void {
    for (const request of this.#latest.values()) request.end();
    this.#latest.clear();
  }

  #begin({ tickHz }: Match): TimedRequest {
    // The answer may come with the next tick.
    return new TimedRequest(this.#owner, INPUT, tickHz > 0 ? 1000 / tickHz : 0);
  }
}
