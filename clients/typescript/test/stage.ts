// A test fixture with a mock server for one synced match, in memory and in virtual time, and a window that plays it with both bundles.

import { type Message, readFrame } from "../src/frames.js";
import type { Encoding, Match, Rookery } from "../src/index.js";
import { pack } from "../src/msgpack.js";
import type * as State from "../src/state.js";
import { Clock } from "./cluster.js";
import { Encoder, type Kind } from "./state_encoder.js";
import { load, loadState, watch } from "./window.js";

export interface Car {
  name: string;
  hp: number;
  x: number;
  angle: number;
  hand: number[];
  fuel: number | undefined;
}

export interface Race {
  round: number;
  cars: Map<number, Car>;
}

export const RACE: State.SchemaJson = {
  tables: [
    { key: "none", fields: [{ path: ["round"], type: "int" }] },
    {
      parent: 0,
      path: ["cars"],
      key: "seat",
      fields: [
        { path: ["name"], type: "text" },
        { path: ["hp"], type: "int" },
        { path: ["x"], type: "fixed", scale: 16, smooth: true, jump: 500 },
        { path: ["angle"], type: "angle", bits: 8, smooth: true },
      ],
    },
    { parent: 1, path: ["hand"], key: "index", fields: [{ path: [], type: "int" }] },
    { parent: 1, path: ["fuel"], key: "none", fields: [{ path: [], type: "fixed", scale: 4 }] },
  ],
};

export const car = (fields: Partial<Car> = {}): Car => ({ name: "", hp: 0, x: 0, angle: 0, hand: [], fuel: undefined, ...fields });
const idOf = (name: string): string => name.padStart(26, "0");

/** An input as the mock server received it. */
export interface Arrived {
  n: number;
  data: unknown;
  isCompact: boolean;
  shown?: number | undefined;
}

export class Stage<S = Race> {
  readonly clock: Clock;
  schema: State.SchemaJson | undefined = RACE;
  state = { round: 0, cars: new Map([[1, car({ name: "Ana" })]]) } as S;
  id = idOf("a");
  seat = 1;
  /** The number of the seat's last applied input. */
  n = 0;
  /** The match time minus the virtual clock's time. */
  skew = 5000;
  /** Returns the network delay of the next frame. */
  lag = (): number => 0;
  /** The mock match logic, which applies an input. */
  logic: (data: never) => void = () => {};
  /** Returns whether an input is refused as too fast. */
  isLimited = (): boolean => false;
  /** The answer to `match.leave`. */
  left: Message = { type: "match.left" };
  /** Answers the requests that the mock server does not handle itself. */
  serve = (_asked: Message, answer: (message: Message) => void): void => answer({ type: "session.pong" });
  /** Whether a new seat gets its view at once. */
  hasView = true;
  readonly opens: Message[] = [];
  readonly arrived: Arrived[] = [];
  readonly applied: unknown[] = [];
  /** The confirmation count from each compact frame that the client has sent. */
  readonly confirmed: number[] = [];
  /** The uncaught errors of the bundles. `errors` has the codes that `game.on("error")` reported. */
  readonly uncaught: unknown[] = [];
  readonly errors: string[] = [];
  game!: Rookery;
  match!: Match;
  readonly globals: Record<string, unknown>;
  #state: typeof State | undefined;
  #encoder: Encoder | undefined;
  #socket: { down(frame: string | Uint8Array): void; cut(): void; encoding: string } | undefined;
  #channels = 0;

  constructor(seed = 1) {
    const clock = new Clock(seed);
    this.clock = clock;
    this.globals = {
      setTimeout: clock.setTimeout,
      clearTimeout: clock.clearTimeout,
      performance: { now: () => clock.now },
      Date: { now: () => clock.now },
      Math: Object.create(Math, { random: { value: clock.chance } }),
      queueMicrotask: (run: () => void) => Promise.resolve().then(run).catch(this.uncaught.push.bind(this.uncaught)),
      WebSocket: this.#socketClass(),
    };
  }

  /** The exports of `/state`, which the window loads at the first use. */
  get module(): typeof State {
    this.#state ??= loadState(this.globals);
    return this.#state;
  }

  get time(): number {
    return Math.round(this.clock.now) + this.skew;
  }

  async join(encoding: Encoding = "json"): Promise<Match> {
    this.game = new (load(this.globals).Rookery)("http://play.test", { encoding });
    this.game.on("error", ({ code }) => this.errors.push(code));
    void this.game.token(() => "token");
    this.match = await this.done(this.game.quick("race"));
    return this.match;
  }

  /** Loads `/state`, joins and syncs. */
  async world(schema?: State.Schema<S>, encoding?: Encoding): Promise<State.World<S>> {
    const { sync } = this.module;
    return this.done(sync<S>(await this.join(encoding), schema));
  }

  /** Lets time pass until the promise has settled. */
  async done<T>(promise: Promise<T>): Promise<T> {
    const outcome = watch(promise);
    for (let waited = 0; outcome.is === "pending"; waited += 10) {
      if (waited > 3000) throw new Error("the promise does not settle");
      await this.clock.pass(10);
    }
    return promise;
  }

  /** Sends the state as it is now. */
  send(kind: Kind = "step", renewed?: string[]): void {
    if (this.#encoder) this.raw(this.#encoder.frame(kind, this.state, this.time, this.n, renewed));
  }

  /** Sends a frame with the current state, and advances time by one tick. */
  async tick(kind?: Kind, renewed?: string[]): Promise<void> {
    this.send(kind, renewed);
    await this.clock.pass(50);
  }

  /** Calls `each` and sends a step every 50 ms, unless it returns `false`. */
  run(each: () => unknown = () => {}): void {
    if (each() !== false) this.send();
    this.clock.setTimeout(() => this.run(each), 50);
  }

  /** Sends the schema and a view, on a new channel. */
  begin(): void {
    this.#encoder = this.schema && this.opens.at(-1)?.state === 1 ? new Encoder(this.schema, this.#channels++) : undefined;
    if (this.#encoder) this.raw(this.#encoder.schemaFrame(this.id));
    if (this.hasView) this.send("view");
  }

  push(message: Message): void {
    const full = { match: this.id, ...message };
    this.raw(this.#socket?.encoding.endsWith("json") ? JSON.stringify(full) : pack(full));
  }

  raw(frame: string | Uint8Array): void {
    this.#socket?.down(frame);
  }

  cut(): void {
    this.#socket?.cut();
    this.#socket = undefined;
  }

  /** Transfers the player to another match, which has this state. */
  transfer(state: S, seat: number): void {
    const from = this.id;
    Object.assign(this, { id: idOf(`${from.replace(/^0+/, "")}b`), state, seat, n: 0, skew: 0 });
    this.push({ ...this.#joined(), type: "match.moved", match: from, to: this.id });
    this.begin();
  }

  #joined(): Message {
    const { id, seat, n, schema } = this;
    return { type: "match.joined", match: id, module: "race", seat, seq: 0, n, players: [], codec: "json", tick_hz: 20, synced: !!schema };
  }

  #hear(frame: string | Uint8Array): void {
    if (frame[0] === 0xc1) return this.#hearCompact(frame as Uint8Array);
    const asked = readFrame(frame);
    const answer = (message: Message) => this.push({ ...message, id: asked.id as number });
    if (asked.type === "session.open") {
      this.opens.push(asked);
      const matches = asked.resume?.matches[this.id] === undefined ? [] : [this.#joined()];
      answer({ type: "session.opened", nodes: [], resume_token: "r", matches, gone: [], heartbeat_ms: 15_000, frame_max: 4096, now: 0 });
      if (matches.length) this.begin();
    } else if (asked.type === "match.quick" || asked.type === "match.join") {
      answer(this.#joined());
      this.begin();
    } else if (asked.type === "match.send") {
      const data = asked.data instanceof Uint8Array ? JSON.parse(Buffer.from(asked.data).toString()) : asked.data;
      answer(this.#input({ n: asked.n, data, isCompact: false }) ?? { type: "match.applied" });
    } else if (asked.type === "match.leave") answer(this.left);
    else this.serve(asked, answer);
  }

  #hearCompact(frame: Uint8Array): void {
    let at = 1;
    const varint = (): number => {
      const byte = frame[at++] as number;
      return byte < 128 ? byte : byte - 128 + 128 * varint();
    };
    const head = varint();
    if (head >> 3 !== this.#encoder?.channel) return;
    this.confirmed.push(varint());
    if (!(head & 1)) return;
    const [n, shown] = [varint(), head & 2 ? varint() : undefined];
    const refusal = this.#input({ n, shown, data: JSON.parse(Buffer.from(frame.subarray(at)).toString()), isCompact: true });
    if (refusal) this.push({ type: "match.resend", n: this.n + 1 });
  }

  #input(input: Arrived): Message | undefined {
    this.arrived.push(input);
    if (this.isLimited()) return { type: "error", code: "rate_limited", details: { retry_ms: 100 } };
    if (input.n > this.n + 1) return { type: "error", code: "unavailable", details: { n: this.n + 1 } };
    if (input.n <= this.n) return undefined;
    this.n += 1;
    this.applied.push(input.data);
    this.logic(input.data as never);
    return undefined;
  }

  #socketClass(): unknown {
    const stage = this;
    const inOrder = () => {
      let at = 0;
      return (run: () => void) => {
        at = Math.max(at, this.clock.now + this.lag());
        this.clock.setTimeout(run, at - this.clock.now + 1e-6);
      };
    };
    return class {
      onopen = () => {};
      onmessage = (_: { data: unknown }) => {};
      onclose = (_: { code: number }) => {};
      readonly #up = inOrder();
      readonly #down = inOrder();

      constructor(
        _: string,
        readonly encoding: string,
      ) {
        stage.#socket = this;
        stage.#encoder = undefined;
        this.#down(() => this.onopen());
      }

      down(frame: string | Uint8Array): void {
        this.#down(() => this.onmessage({ data: typeof frame === "string" ? frame : frame.slice().buffer }));
      }

      cut(): void {
        this.#down(() => this.onclose({ code: 1006 }));
      }

      send(frame: string | Uint8Array): void {
        this.#up(() => stage.#socket === this && stage.#hear(frame));
      }

      close(): void {}
    };
  }
}
