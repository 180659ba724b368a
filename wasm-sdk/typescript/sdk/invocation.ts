// One run of a function, a job, a hook or a gate. A node gives each run a fresh instance, which copies each page that the run writes to. So
// the run's objects are made beforehand, in the build.

import { any, flag, optionsOf, text, toJson } from "./arguments.ts";
import type { Awaited } from "./awaited.ts";
import { Operations } from "./commit.ts";
import { randomOf } from "./context.ts";
import { CALLED, type Declarations } from "./declarations.ts";
import { enter, type Timers } from "./globals.ts";
import type { Host } from "./host.ts";
import { inspect } from "./inspect.ts";
import { Refusal } from "./refusal.ts";
import { Requests } from "./requests.ts";
import type { CallContext, Identity, Values } from "./rookery.d.ts";
import { Rounding } from "./rounding.ts";
import { LIST, LIST_LIMIT } from "./storage.ts";

/** The JSON of the signal `rookery.call`. */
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

/** The part of a host that a function has. */
export type CallHost = Pick<Host, "ask" | "now" | "unix" | "bits" | "below" | "unit" | "log">;

const CREATE = { module: text, params: any, name: text, private: flag };

const NO_TIMERS: Timers = {
  set(): never {
    throw new Error("a function has no setTimeout or setInterval: for later work, use `ctx.commit.job(name, data, { afterMs })`");
  },
  clear(): void {},
};

const { parse, stringify } = JSON;

export class Invocation {
  /** With `host`, for the globals. */
  readonly timeouts = NO_TIMERS;
  readonly rounding: Rounding;
  readonly #commit: Operations;
  readonly #ctx: CallContext & Pick<Call, "player" | "attempt" | "due" | "headers" | "body">;
  #call: Call | undefined;
  /** The request that ends the run. */
  #last: string | undefined;

  constructor(
    readonly host: CallHost,
    private readonly awaited: Awaited,
    private readonly declared: Declarations,
  ) {
    const requests = new Requests(host, awaited, declared);
    this.#commit = new Operations(requests);
    this.rounding = new Rounding(host);
    const body = (): string | undefined => {
      if (this.#call?.body !== undefined) this.rounding.forget();
      return this.#call?.body;
    };
    this.#ctx = {
      caller: "operator",
      player: undefined,
      key: undefined,
      attempt: undefined,
      due: undefined,
      headers: undefined,
      get body() {
        return body();
      },
      // Scripts keep values of their own in the context.
      set body(value) {
        Object.defineProperty(this, "body", { value, writable: true });
      },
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

  /** What the function throws is a rejection without a handler, which fails the call. */
  async begin(json: string): Promise<void> {
    enter(this);
    const call: Call = this.rounding.hold(() => parse(json));
    const ctx = this.#ctx;
    this.#call = call;
    ctx.caller = call.caller;
    ctx.player = call.player ?? undefined;
    ctx.key = call.key ?? undefined;
    ctx.attempt = call.attempt;
    ctx.due = call.due;
    ctx.headers = call.headers;
    if (call.caller === "read") this.#commit.close("a public read changes nothing, so it has no commit");
    const table = this.declared[CALLED[call.kind]] as Record<string, (ctx: CallContext, data: unknown) => unknown>;
    try {
      const data = this.#dataOf(call, await table[call.name](ctx, call.data));
      this.#last = `{"op":"return"${data}${this.#commit.close("the function has returned, so its commit cannot be changed")}}`;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      this.#last = `{"op":"refuse","reason":${stringify(error.message.toWellFormed())}}`;
    } finally {
      this.rounding.release();
    }
  }

  /** Called at the end of each call of the instance, after the jobs of its promises. */
  settled(): void {
    if (!this.#call) return;
    if (this.#last !== undefined) this.host.ask(0, this.#last);
    else if (this.awaited.isIdle) throw new Error(`the ${this.#call.kind} ${this.#call.name} awaits a promise that nothing can settle`);
  }

  /** The field `data` as JSON after a comma, or nothing. */
  #dataOf({ kind, name }: Call, answer: unknown): string {
    // `(ctx) => ctx.commit.add(…)` returns the commit.
    if (answer === undefined || answer === this.#commit) return "";
    if (kind === "gate" && typeof answer !== "object" && typeof answer !== "boolean") {
      throw new TypeError(`the gate ${name} has returned ${inspect(answer)}: return false to refuse, or an object with the changes`);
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
