// Implements the backend requests that both matches and functions can make. docs/reference/backend-requests.md specifies them.

import { any, type Check, natural, oneOf, optionsOf, ownerOf, text, texts, whole } from "./arguments.ts";
import { type Answer, type Awaited, entriesOf } from "./awaited.ts";
import type { Declarations } from "./declarations.ts";
import { engine, type Host } from "./host.ts";
import { fromJson, toJson } from "./json.ts";
import { RequestError } from "./request-error.ts";
import type { Leaderboard, Services } from "./rookery.d.ts";

const SCORES = { bucket: text, period: whole };
const WINDOW = { ...SCORES, limit: natural };
const TOP = { ...WINDOW, cursor: text };
export const RELATION_KIND = oneOf("friend", "block", "member");
const RELATIONS = { kind: RELATION_KIND, player: text, group: text, limit: natural, cursor: text };
const HTTP = { method: text, path: text, headers: any, body: text, json: any };

/** Sends the backend requests of one instance of a script. */
export class Requests {
  /** Validates that a leaderboard's name is one that the script declares. */
  readonly board: Check<string>;
  /** Validates that a job's name is one that the script declares. */
  readonly job: Check<string>;

  constructor(
    readonly host: Pick<Host, "ask">,
    readonly awaited: Awaited,
    declared: Declarations,
  ) {
    this.board = declaredIn("leaderboards", declared);
    this.job = declaredIn("jobs", declared);
  }

  /**
   * Sends a request to the backend, and resolves with its result. A failure gets the stack trace of `origin`, so that it shows the
   * author's line. The most common reads pass none, since capturing a stack trace takes time.
   */
  ask<V>(request: { op: string; [field: string]: unknown }, origin?: Error): Promise<V> {
    const json = toJson(`the request ${request.op}`, request);
    return this.awaited.ask(
      (number) => this.host.ask(number, json),
      (answer) => resultOf(request.op, answer),
      origin,
    );
  }

  /** Returns the backend methods of a context, such as `counter`, `leaderboard` and `http`. */
  services(): Services {
    return {
      counter: (owner, name) =>
        this.ask({ op: "counter", owner: ownerOf("the owner of a counter", owner), name: text("a counter's name", name) }),
      counters: (owner) => this.ask({ op: "counters", owner: ownerOf("the owner of counters", owner) }),
      leaderboard: (name) => this.#leaderboard(this.board("the board", name)),
      relations: (query) => {
        const options = optionsOf("relations", query, RELATIONS);
        RELATION_KIND("`kind` of relations", options.kind);
        if (options.player === undefined && options.group === undefined) throw new TypeError("relations needs `player` or `group`");
        return this.ask({ op: "relations", ...options }, new Error());
      },
      http: (endpoint, options) =>
        this.ask({ op: "http", endpoint: text("the name of an endpoint", endpoint), ...optionsOf("http", options, HTTP) }, new Error()),
    };
  }

  #leaderboard(board: string): Leaderboard {
    const page = <V>(view: string, fields: object): Promise<V> => this.ask({ op: "leaderboard", board, view, ...fields }, new Error());
    return {
      top: (options) => page("top", optionsOf("top", options, TOP)),
      around: (owner, options) => page("around", { owner: text("the owner of around", owner), ...optionsOf("around", options, WINDOW) }),
      among: (owners, options) => page("among", { owners: texts("the owners of among", owners), ...optionsOf("among", options, WINDOW) }),
      friendsOf: (player, options) =>
        page("friends", { owner: text("the player of friendsOf", player), ...optionsOf("friendsOf", options, WINDOW) }),
      scores: (owners, options) =>
        this.ask(
          { op: "scores", board, owners: texts("the owners of scores", owners), ...optionsOf("scores", options, SCORES) },
          new Error(),
        ),
    };
  }
}

type Result<V> = { ok: V; error?: string; message?: string; index?: number | null };

/** Extracts the result from the backend's answer, or throws a `RequestError`. `what` names the request in the error. */
export function resultOf<V>(what: string, answer: Answer): V {
  const data = entriesOf(what, answer)[0][1];
  const { ok, error, message, index } = fromJson<Result<V>>(typeof data === "string" ? data : engine.decode(data));
  if (error === undefined) return ok;
  throw new RequestError(error, `${what}: ${error}: ${message}`, index ?? undefined);
}

function declaredIn(name: "leaderboards" | "jobs", declared: Declarations): Check<string> {
  const names = Object.keys(declared[name] ?? {});
  return (what, value) => {
    if (names.includes(text(what, value))) return value as string;
    const known = names.join(", ") || "there is none, or a test's MockHost lacks the option `backend`";
    throw new TypeError(`${what} "${value}" is not in \`export const ${name}\` (${known})`);
  };
}
