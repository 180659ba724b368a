// A small game with shots, whose match takes one input a tick, and a page that predicts and draws it. It runs in virtual time and without
// a session, and records the page's events and drawings as a transcript.

import assert from "node:assert/strict";
import { mock } from "node:test";
import type { Match, RookeryError } from "../src/index.js";
import type { SeatInput } from "../src/port.js";
import { Receiver } from "../src/state/receiver.js";
import { World } from "../src/state/world.js";
import type { FieldJson, RowsPrediction, SchemaJson } from "../src/state.js";
import { Clock } from "./cluster.js";
import { Bits, Encoder } from "./state_encoder.js";
import { type DrawingStep, toJson } from "./transcript.js";

export interface Ship {
  x: number;
  fired: number;
  marks: Map<number, { n: number }>;
}

export interface Volley {
  ball: { x: number };
  cards: number[];
  ships: Map<number, Ship>;
  shots: Map<string, { by: number; x: number; life: number }>;
  crates: Map<number, { holder: number; x: number }>;
}

export interface Controls {
  dx: number;
  /** If set, the input fires a shot that lasts this many ticks. */
  fire?: number;
  grab?: boolean;
}

const int = (name: string): FieldJson => ({ path: [name], type: "int" });
const X: FieldJson = { path: ["x"], type: "fixed", scale: 16, smooth: true, jump: 500 };
const schemaWith = (more: FieldJson[]): SchemaJson => ({
  tables: [
    { key: "none", fields: [{ ...X, path: ["ball", "x"] }] },
    { parent: 0, path: ["cards"], key: "index", fields: [{ path: [], type: "int" }] },
    { parent: 0, path: ["ships"], key: "seat", fields: [...more, X, int("fired")] },
    { parent: 2, path: ["marks"], key: "int", fields: [int("n")] },
    { parent: 0, path: ["shots"], key: "text", fields: [int("by"), X, int("life")] },
    { parent: 0, path: ["crates"], key: "int", fields: [int("holder"), X] },
  ],
});

export const NAMES = ["ships", "shots.by", "crates.holder", "ball"] as const;
const HEARD = ["cards", "ships", "ships.marks", "shots", "crates"] as const;
const TICK_MS = 50;
export const DRAW_MS = 25;

export const ship = (x = 0): Ship => ({ x, fired: 0, marks: new Map() });

export const begun = (seat: number): Volley => ({
  ball: { x: 0 },
  cards: [4, 5, 5],
  ships: new Map([[seat, ship()]]),
  shots: new Map(),
  crates: new Map([[1, { holder: 0, x: 40 }]]),
});

/** Applies one input of a seat to the game's state. The other clients' replays implement this function and `glide` too. */
export function act({ ball, ships, shots, crates }: Volley, { dx, fire, grab }: Controls, seat: number): void {
  const [own, crate] = [ships.get(seat), crates.get(1)];
  if (!own) return;
  if (fire) {
    own.fired += 1;
    shots.set(`${seat}:${own.fired}`, { by: seat, x: own.x + 0.34, life: fire });
    own.marks.set(own.fired % 2, { n: own.fired });
    if (own.fired % 3 === 0) own.marks.delete((own.fired + 1) % 2);
  }
  own.x += dx;
  ball.x += dx / 3;
  if (crate && grab) crate.holder = crate.holder === seat ? 0 : seat;
  if (crate?.holder === seat) crate.x += dx;
}

export function glide({ shots }: Volley): void {
  for (const [key, shot] of shots) {
    shot.x += 7.71;
    shot.life -= 1;
    if (shot.life <= 0) shots.delete(key);
  }
}

function round({ ball, ships, shots, crates }: Volley): void {
  for (const row of [ball, ...ships.values(), ...shots.values(), ...crates.values()]) row.x = Math.floor(row.x * 16 + 0.5) / 16;
}

/** Returns the rows of a drawn scene, by the names that they have in `heard`. Cards have no keys, and are compared by their values. */
function rowsOf({ cards, ships, shots, crates }: Volley): Map<string, unknown> {
  const all = (name: string, rows: Map<unknown, unknown>) => [...rows].map(([key, row]): [string, unknown] => [`${name} ${key}`, row]);
  const marks = [...ships].flatMap(([seat, { marks }]) => all(`ships.marks ${seat}`, marks));
  return new Map([...all("ships", ships), ...marks, ...all("shots", shots), ...all("crates", crates), ["cards", cards.toSorted().join()]]);
}

let now = 0;
mock.method(performance, "now", () => now);

export class Range {
  readonly chance: () => number;
  readonly world: World<Volley, Controls>;
  readonly steps: DrawingStep[] = [];
  /** The calls of the `onShown` handlers so far, such as `+shots 1:2`. */
  readonly heard: string[] = [];
  me: RowsPrediction<Volley, Controls>;
  /** The match's state. */
  state = begun(1);
  scene: Volley;
  /** The page's input for each step. */
  controls: Controls | undefined = { dx: 0 };
  /** Lets a test alter each input before the match applies it. */
  judge = (input: Controls): Controls => input;
  lag = (): number => 100;
  readonly match = { id: "a".padStart(26, "0"), seat: 1, tickHz: 20, isOver: false, isSynced: true };
  readonly #sprites = new Map<string, unknown>();
  readonly #cards: number[] = [];
  readonly #handlers = new Map<string, () => void>();
  readonly #hear: (frame: Uint8Array) => void;
  #encoder = new Encoder(schemaWith([]));
  #up: { at: number; input: SeatInput }[] = [];
  #down: { at: number; frame: Uint8Array; n: number }[] = [];
  #sent = 0;
  #n = 0;
  #skew = 5000;

  constructor(seed = 1) {
    now = 0;
    this.chance = new Clock(seed).chance;
    const receiver = new Receiver(
      () => new Error() as RookeryError,
      () => {},
    );
    this.#hear = receiver.connection(
      () => {},
      () => {},
    );
    this.resume();
    this.#deliver(Number.POSITIVE_INFINITY);
    const on = (name: string, handler: () => void) => {
      this.#handlers.set(name, handler);
      return () => {};
    };
    const submit = (input: SeatInput) => {
      input.n = ++this.#sent;
      this.#up.push({ at: now + this.lag(), input });
      return new Promise(() => {});
    };
    this.world = new World(Object.assign(this.match, { on, submit }) as unknown as Match, receiver, undefined);
    this.me = this.world.predictRows(NAMES, act, { tick: glide });
    for (const name of HEARD) this.#listen(name);
    this.scene = this.#draw(undefined);
  }

  get now(): number {
    return now;
  }

  /** Advances time by `ms`. The page draws every 25 ms and then calls `drawn`. With `"hidden"` it does not draw, as in a hidden tab. */
  pass(ms: number, drawn: ((scene: Volley) => void) | "hidden" = () => {}): void {
    for (const until = now + ms; now < until;) {
      now += DRAW_MS;
      if (now % TICK_MS === 0) this.#tick();
      this.#deliver(now);
      if (drawn === "hidden") continue;
      this.scene = this.#draw(this.controls);
      drawn(this.scene);
    }
  }

  /** Advances one tick with `controls` added to the usual ones. */
  press(controls: Partial<Controls>, drawn?: (scene: Volley) => void): void {
    const usual = this.controls;
    this.controls = { dx: 0, ...usual, ...controls };
    this.pass(TICK_MS, drawn);
    this.controls = usual;
  }

  /** Sends a schema and a view, on a new channel. */
  resume(schema = this.#encoder.schema): void {
    this.#encoder = new Encoder(schema, this.#encoder.channel + 1);
    this.#send(this.#encoder.schemaFrame(this.match.id));
    this.#send(this.#encoder.frame("view", this.state, now + this.#skew, this.#n));
  }

  /** Tells the page how fast to make its inputs. */
  pace(thousandths: number): void {
    const head = this.#encoder.channel * 8 + 5;
    this.#send(new Bits().bits(0xc1, 8).varint(head).varint(thousandths).bytes);
  }

  /** Gives the ships another field, or takes it away. */
  upgrade(): void {
    this.resume(schemaWith(this.#encoder.schema.tables[2]?.fields?.length === 2 ? [int("armour")] : []));
  }

  transfer(seat: number): void {
    Object.assign(this.match, { id: `${this.#encoder.channel}b`.padStart(26, "0"), seat });
    [this.state, this.#up, this.#down, this.#sent, this.#n, this.#skew] = [begun(seat), [], [], 0, 0, 1000];
    this.steps.push({ at: now, moved: this.match.id, seat });
    this.#handlers.get("moved")?.();
    this.resume();
  }

  #tick(): void {
    if ((this.#up[0]?.at ?? now + 1) <= now) {
      act(this.state, this.judge(this.#up.shift()?.input.data as Controls), this.match.seat);
      round(this.state);
      this.#n += 1;
    }
    glide(this.state);
    round(this.state);
    this.#send(this.#encoder.frame("step", this.state, now + this.#skew, this.#n));
  }

  #send(frame: Uint8Array): void {
    this.#down.push({ at: now + this.lag(), frame, n: this.#n });
  }

  #deliver(until: number): void {
    for (let next = this.#down[0]; next && next.at <= until; next = this.#down[0]) {
      this.#down.shift();
      this.steps.push(toJson({ at: now, in: next.frame, n: next.n }));
      this.#hear(next.frame);
    }
  }

  /** Registers the handlers that keep a sprite for each row of the table, as a page does. */
  #listen(name: (typeof HEARD)[number]): void {
    const note = (sign: string, row: unknown, key: unknown, parents: unknown[]) => {
      const id = [name, ...parents, name === "cards" ? row : key].join(" ");
      this.heard.push(sign + id);
      return id;
    };
    this.world.onShown(name, {
      add: (row, key, parents) => {
        const id = note("+", row, key, parents);
        if (typeof row === "number") this.#cards.push(row);
        else this.#sprites.set(id, this.#sprites.has(id) ? "a second sprite" : row);
      },
      change: (row, key, _, parents) => name === "ships.marks" && note("~", row, key, parents),
      remove: (row, key, parents) => {
        const id = note("-", row, key, parents);
        if (typeof row === "number") this.#cards.splice(this.#cards.indexOf(row), 1);
        else if (this.#sprites.get(id) === row) this.#sprites.delete(id);
        else this.#sprites.set(id, "a sprite that was never made");
      },
    });
  }

  #draw(input: Controls | undefined): Volley {
    const from = this.heard.length;
    this.me.advance(now, () => input);
    const scene = this.world.at(now);
    const rows = rowsOf(scene);
    this.#sprites.set("cards", this.#cards.toSorted().join());
    assert.deepEqual([...this.#sprites.keys()].sort(), [...rows.keys()].sort(), `the sprites at ${now} ms`);
    for (const [id, row] of rows) assert.ok(this.#sprites.get(id) === row, `the sprite of ${id} has another object at ${now} ms`);
    const places = [["ball", scene.ball] as const, ...rows].flatMap(([id, row]) =>
      Object(row).x === undefined ? [] : [[id, Object(row).x]],
    );
    const events = this.heard.slice(from).sort();
    const shown = Object.fromEntries(places.map(([id, x]) => [id, Number(x.toFixed(3))]));
    this.steps.push(toJson({ at: now, input, events: events.length ? events : undefined, shown, wrong: this.me.mispredictions }));
    return scene;
  }
}
