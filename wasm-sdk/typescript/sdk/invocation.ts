// Runs one invocation of a backend function, job, hook or gate. A node gives each invocation a fresh instance, which copies each memory
// page that is written to. So the invocation's objects are created in advance, during the build.

import { any, flag, optionsOf, text } from "./arguments.ts";
import type { Awaited } from "./awaited.ts";
import { Operations } from "./commit.ts";
import { randomOf } from "./context.ts";
import { CALLED, type Declarations } from "./declarations.ts";
import { enter, type Timers } from "./globals.ts";
import type { Host } from "./host.ts";
import { inspect } from "./inspect.ts";
import { fromJson, toJson } from "./json.ts";
import { Refusal } from "./refusal.ts";
import { Requests } from "./requests.ts";
import type { CallContext, Identity, Values } from "./rookery.d.ts";
import { Rounding } from "./rounding.ts";
import { LIST, LIST_LIMIT } from "./storage.ts";

/** The request to run a function, job, hook or gate: the JSON payload of the signal `rookery.call`. */
export interface Call {
  kind: keyof typeof CALLED;
  name: string;
  data?: unknown;
  caller: CallContext["caller"];
  player?: Identity | null;
  key?: string | null;
  attempt?: number;
  due?: number;
  headers?: Record<string, string>;
  body?: string;
}

/** The subset of `Host` that a backend function can use. */
export type CallHost = Pick<Host, "ask" | "now" | "unix" | "bits" | "below" | "unit" | "log">;

const CREATE = { module: text, params: any, name: text, private: flag };

const NO_TIMERS: Timers = {
  set(): never {
    throw new Error("a function has no setTimeout or setInterval: for later work, use `ctx.commit.job(name, data, { afterMs })`");
  },
  clear(): void {},
};

const { stringify } = JSON;

export class Invocation {
  /** The timers behind the global `setTimeout` and `setInterval`, which throw in a function. The globals use this field with `host`. */
  readonly timeouts = NO_TIMERS;
  readonly rounding: Rounding;
  readonly #commit: Operations;
  readonly #ctx: CallContext & Pick<Call, "player" | "attempt" | "due" | "headers" | "body">;
  #call: Call | undefined;
  /** The JSON of the `return` or `refuse` request that ends the invocation. Set when the function has finished. */
  #last: string | undefined;

  constructor(
    readonly host: CallHost,
    private readonly awaited: Awaited,
    private readonly declared: Declarations,
  ) {
    const requests = new Requests(host, awaited, declared);
    this.#commit = new Operations(requests);
    this.rounding = new Rounding(host);
    this.#ctx = {
      caller: "operator",
      player: undefined,
      key: undefined,
      attempt: undefined,
      due: undefined,
      headers: undefined,
      body: undefined,
      commit: this.#commit,
      get unixMs() {
        return host.unix();
      },
      random: randomOf(host),
      ...requests.services(),
      storage: (collection) => valuesOf(requests, null, collection),
      storageOf: (player, collection) => valuesOf(requests, text("the player of storageOf", player), collection),
      content: (collection, key) => requests.ask({ op: "content", collection: text("a collection", collection), key: text("a key", key) }),
      createMatch: (options) => requests.ask({ op: "create_match", ...optionsOf("createMatch", options, CREATE) }, new Error()),
      resetCode: (player) => requests.ask({ op: "reset_code", player: text("the player of resetCode", player) }, new Error()),
    };
  }

  /** Starts the function that `json` (a `Call`) names. Any throw but a `Refusal` becomes an unhandled rejection, which fails the call. */
  async begin(json: string): Promise<void> {
    enter(this);
    const call: Call = fromJson(json);
    const ctx = this.#ctx;
    this.#call = call;
    ctx.caller = call.caller;
    ctx.player = call.player ?? undefined;
    ctx.key = call.key ?? undefined;
    ctx.attempt = call.attempt;
    ctx.due = call.due;
    ctx.headers = call.headers;
    ctx.body = call.body;
    if (call.caller === "read") this.#commit.close("a public read changes nothing, so it has no commit");
    const table = this.declared[CALLED[call.kind]] as Record<string, (ctx: CallContext, data: unknown) => unknown>;
    try {
      const data = this.#dataOf(call, await table[call.name](ctx, call.data));
      this.#last = `{"op":"return"${data}${this.#commit.close("the function has returned, so its commit cannot be changed")}}`;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      this.#last = `{"op":"refuse","reason":${stringify(error.message.toWellFormed())}}`;
    }
  }

  /**
   * Sends the result if the function has finished, and throws if it awaits a promise that nothing can settle. Called at the end of each
   * call into the instance, after its promise jobs.
   */
  settled(): void {
    if (!this.#call) return;
    if (this.#last !== undefined) this.host.ask(0, this.#last);
    else if (this.awaited.isIdle) throw new Error(`the ${this.#call.kind} ${this.#call.name} awaits a promise that nothing can settle`);
  }

  /** Serializes a function's return value as the JSON field `data` with a leading comma. Returns an empty string if there is no value. */
  #dataOf({ kind, name }: Call, answer: unknown): string {
    // `(ctx) => ctx.commit.add(…)` returns the commit.
    if (answer === undefined || answer === this.#commit) return "";
    // `return stored && stored.value.isMember` gives null for a stranger.
    if (kind === "gate" && (answer === null || (typeof answer !== "object" && typeof answer !== "boolean"))) {
      const remedy = 'return false to refuse, nothing to admit, or an object with the changes (upgrade step "gates")';
      throw new TypeError(`the gate ${name} has returned ${inspect(answer)}: ${remedy}`);
    }
    return `,"data":${toJson(`the answer of ${name}`, answer)}`;
  }
}

function valuesOf(requests: Requests, owner: string | null, given: unknown): Values {
  const collection = text("a collection", given);
  return {
    get: (key) => requests.ask({ op: "get", owner, collection, key: text("the key of get", key) }),
    list: (options) => requests.ask({ op: "scan", owner, collection, limit: LIST_LIMIT, ...optionsOf("list", options, LIST) }),
  };
}
