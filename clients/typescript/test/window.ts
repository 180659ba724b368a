// Simulates a browser's windows in one process. Each runs its own copy of the minified bundle, with its own globals, against `cluster.ts`.
// `ROOKERY_CLIENT` names another bundle, such as that of an earlier release.

import { readFileSync } from "node:fs";
import { transformSync } from "esbuild";
import type * as Backend from "../src/backend.js";
import type * as Client from "../src/index.js";
import type * as State from "../src/state.js";
import { Clock, Cluster, socketsTo } from "./cluster.js";

// pages.test.ts sees to it that this file is what the sources make.
const BUNDLE = readFileSync(process.env.ROOKERY_CLIENT ?? "../../node/assets/client.js", "utf8");
export const SCRIPT = transformSync(BUNDLE, { format: "cjs" }).code;
const STATE_SCRIPT = transformSync(readFileSync("../../node/assets/state.js", "utf8"), { format: "cjs" }).code;
const BACKEND_SCRIPT = transformSync(readFileSync("../../node/assets/backend.js", "utf8"), { format: "cjs" }).code;
const WATCH_SCRIPT = transformSync(readFileSync("../../node/assets/watch.js", "utf8"), { format: "cjs" }).code;

export const PLACE = "http://play.test";

/** Runs the bundle with these globals in the place of the process's own. */
export function load(globals: Record<string, unknown>, script = SCRIPT): typeof Client {
  return run(script, globals) as typeof Client;
}

/** Runs the bundle of `/state`. It shares a window with a client that was given the same object. */
export function loadState(globals: Record<string, unknown>): typeof State {
  return run(STATE_SCRIPT, globals) as typeof State;
}

/** Runs the bundle of `/backend`. */
export function loadBackend(globals: Record<string, unknown>): typeof Backend {
  return run(BACKEND_SCRIPT, globals) as typeof Backend;
}

/** Runs the bundle of `/watch`, in the window of these globals. */
export function loadWatch(globals: Record<string, unknown>): void {
  run(WATCH_SCRIPT, globals);
}

function run(script: string, globals: Record<string, unknown>): unknown {
  const module = { exports: {} };
  new Function("module", "globalThis", ...Object.keys(globals), `"use strict";${script}`)(module, globals, ...Object.values(globals));
  return module.exports;
}

export class FakeStorage extends Map<string, string> {
  getItem = (key: string): string | null => this.get(key) ?? null;
  setItem = (key: string, value: string): void => void this.set(key, value);
  removeItem = (key: string): void => void this.delete(key);

  /** The player of the stored account. */
  get player(): string | undefined {
    return JSON.parse(this.get(`rookery:${PLACE}`) ?? "{}").player;
  }
}

/** A fake of the Web Locks API, with exclusive locks only. */
class FakeLocks {
  /** Resolves when a page hears the browser's answer to a request. */
  answered = (): Promise<unknown> => Promise.resolve();
  readonly #last = new Map<string, Promise<unknown>>();

  request(name: string, { signal, ifAvailable }: LockOptions, hold: (lock: object | null) => unknown): Promise<unknown> {
    if (ifAvailable && this.#last.has(name)) return this.answered().then(() => hold(null));
    return new Promise((resolve, reject) => {
      signal?.addEventListener("abort", () => reject(signal.reason));
      const granted = (this.#last.get(name) ?? Promise.resolve()).then(this.answered).then(() => (signal?.aborted ? undefined : hold({})));
      const last: Promise<unknown> = granted.then(resolve, reject).then(() => this.#last.get(name) === last && this.#last.delete(name));
      this.#last.set(name, last);
    });
  }
}

/** The current state of a watched promise. */
export interface Outcome<T> {
  /** `pending`, `done`, or the code or name of the error. */
  is: string;
  value?: T;
}

export function watch<T>(promise: Promise<T>): Outcome<T> {
  const outcome: Outcome<T> = { is: "pending" };
  promise.then(
    (value) => Object.assign(outcome, { is: "done", value }),
    (error) => Object.assign(outcome, { is: typeof error.code === "string" ? error.code : error.name }),
  );
  return outcome;
}

export class Browser {
  readonly clock: Clock;
  readonly cluster: Cluster;
  readonly localStorage = new FakeStorage();
  /** The warnings that clients in this window wrote to the console. */
  readonly warnings: string[] = [];
  locks: (Pick<FakeLocks, "request"> & Partial<FakeLocks>) | undefined = new FakeLocks();

  /** The client bundle that the windows run. */
  script = SCRIPT;

  constructor(seed = 1) {
    this.clock = new Clock(seed);
    this.cluster = new Cluster(this.clock);
  }

  /** Opens a window, and returns the client's exports there. */
  window(sessionStorage = new FakeStorage(), globals: Record<string, unknown> = {}): typeof Client {
    const { clock, cluster } = this;
    const timeout = (ms: number) => {
      const late = new AbortController();
      clock.setTimeout(() => late.abort(), ms);
      return late.signal;
    };
    const all = {
      setTimeout: clock.setTimeout,
      clearTimeout: clock.clearTimeout,
      performance: { now: () => clock.now },
      Date: { now: () => clock.now },
      Math: Object.create(Math, { random: { value: clock.chance } }),
      AbortSignal: { timeout, any: AbortSignal.any },
      console: { info: () => {}, warn: (text: string) => this.warnings.push(text) },
      fetch: cluster.fetch,
      WebSocket: socketsTo(cluster),
      navigator: { locks: this.locks },
      localStorage: this.localStorage,
      sessionStorage,
      ...globals,
    };
    return load(all, this.script);
  }

  /** Returns a client in a window of its own. */
  client(options: Client.Options = {}, sessionStorage?: FakeStorage): Client.Rookery {
    return new (this.window(sessionStorage).Rookery)(PLACE, options);
  }

  /** Returns a client that is online as a guest. */
  async guest(options: Client.Options = {}, sessionStorage?: FakeStorage): Promise<Client.Rookery> {
    const game = this.client(options, sessionStorage);
    await this.done(game.guest("Ana"));
    return game;
  }

  /** Lets three seconds pass, and returns how the promise has settled. */
  async outcome(promise: Promise<unknown>): Promise<string> {
    const outcome = watch(promise);
    await this.clock.pass(3000);
    return outcome.is;
  }

  /** Lets three seconds pass, and returns the promise's value. Throws unless it has one by then. */
  async done<T>(promise: Promise<T>): Promise<T> {
    if ((await this.outcome(promise)) === "pending") throw new Error("the promise does not settle");
    return promise;
  }
}
