// A match's synced state as the application sees it. It joins the pure parts to a match, its session's receiver and the clock. It stays the
// same object, and so does its state, when the connection, the schema or the match itself changes.

import { copyPayload } from "../frames.js";
import type { Match } from "../match.js";
import type { SeatInput } from "../port.js";
import type { Reason } from "../refusal.js";
import { Clock } from "./clock.js";
import { guarded, Listeners } from "./listeners.js";
import { type Change, type Entity, Mirror } from "./mirror.js";
import { Past } from "./past.js";
import { type Prediction, Predictor, type PredictorHost } from "./predictor.js";
import type { Channel, Receiver } from "./receiver.js";
import type { SchemaJson } from "./schema.js";
import { type Blanks, blanksOf, isStructRow, show, Tree } from "./tree.js";
import type { AnyState, Key, KeyOf, NameOf, RowOf, Schema, TableHandlers, Traffic, Writable } from "./types.js";
import { has, type Struct } from "./values.js";

// A match without ticks is interpolated as if it had these.
const TICK_MS = 50;
// A node takes 300 inputs a second.
const HZ_MAX = 240;
// The application hears of these through the events of its match and its link.
const EXPECTED = /^(match\.closed|match\.not_joined|connection_lost|offline)$/;

interface Predicted {
  readonly predictor: Predictor<unknown, unknown>;
  /** The row that is predicted, or was last. */
  entity: Entity | undefined;
}

export class World<V, Input = unknown> {
  /** The match time of the newest frame, in milliseconds. */
  time = 0;
  /** The match time that `at` showed last. */
  shownTime: number | undefined;
  /** Counts the frames that have changed something. */
  version = 0;
  readonly #match: Match<AnyState>;
  readonly #receiver: Receiver;
  readonly #blanks: Blanks;
  readonly #mirror = new Mirror();
  readonly #tree: Tree;
  readonly #listeners: Listeners;
  readonly #subscribers = new Set<() => void>();
  readonly #predicted = new Set<Predicted>();
  readonly #ends: (() => void)[];
  #channel: Channel | undefined;
  #n = 0;
  #clock = new Clock();
  #past: Past | undefined;

  /** Use `sync`. */
  constructor(match: Match<AnyState>, receiver: Receiver, schema: Schema<V> | undefined) {
    this.#match = match;
    this.#receiver = receiver;
    this.#blanks = blanksOf(schema, () => this.#mirror.layout);
    this.#tree = new Tree(this.#blanks);
    this.#listeners = new Listeners(this.#tree);
    const watcher = (id: string) => id === match.id && this.#read();
    receiver.watchers.add(watcher);
    this.#ends = [
      () => receiver.watchers.delete(watcher),
      match.on("moved", () => this.#moved()),
      match.on("reset", () => {
        for (const { predictor } of this.#predicted) predictor.reset();
      }),
      match.on("over", () => this.close()),
      match.on("left", () => this.close()),
    ];
    this.#read();
  }

  /** Vue's `reactive` makes no proxy of an object with a tag of its own. A proxy would have no private fields. */
  get [Symbol.toStringTag](): string {
    return "World";
  }

  /** The state that the seat sees, as of the newest frame. Its objects are changed in place: read them, and do not write to them. */
  get state(): V {
    return this.#tree.root as V;
  }

  /** The schema that the server sent. */
  get schema(): SchemaJson {
    return this.#mirror.layout?.json as SchemaJson;
  }

  /** The number and size of the frames since the last join, resume or change of the schema. */
  get traffic(): Traffic {
    const { copy, bytes } = this.#channel as Channel;
    const tables = new Map<string, number>();
    for (const { name, index } of copy.layout.tables) tables.set(name, (tables.get(name) ?? 0) + (copy.tables[index]?.bits ?? 0) / 8);
    return { frames: copy.frames, bytes, tables };
  }

  /**
   * Calls the handlers for the rows of a table, such as `cars` or `cars.hand`, or for a field of the root. The empty name is the root
   * itself. Returns a function that unsubscribes them.
   */
  on<Name extends NameOf<V>>(name: Name, handlers: TableHandlers<RowOf<V, Name>, KeyOf<V, Name>>): () => void {
    const { root } = this.#tree;
    if (name !== "" && !has(root, name.split(".")[0] as string)) {
      throw new TypeError(`the state has no "${name}": it has ${Object.keys(root).join(", ")}`);
    }
    if (typeof handlers !== "object") throw new TypeError("on takes an object of handlers: { add, change, remove }");
    return this.#listeners.add(name, handlers as TableHandlers<unknown>);
  }

  /** Calls `changed` after each frame that has changed something, and after the handlers. Returns a function that unsubscribes it. */
  subscribe(changed: () => void): () => void {
    const subscriber = () => changed();
    this.#subscribers.add(subscriber);
    return () => void this.#subscribers.delete(subscriber);
  }

  /**
   * Sends an input in a compact frame, with the match time that `at` showed last. It is applied once, and in order with those of
   * `match.send`. A refusal goes to `game.on("error", …)`.
   */
  send(input: Input): void {
    this.#send(input, () => {});
  }

  /**
   * Returns the state to draw at `now`, a time of `performance.now()` or of an animation frame: a moment in the past, with smooth fields
   * blended and predicted rows as predicted. Its objects are not those of `state`, and the next call changes them in place.
   */
  at(now: number = performance.now()): V {
    if (!Number.isFinite(now)) throw new TypeError("at takes a time, such as performance.now()");
    this.#past ??= new Past(this.#blanks, this.#mirror.all());
    const { tree } = this.#past;
    this.shownTime = Math.max(0, this.#clock.read(now));
    this.#past.show(this.shownTime, this.#tickMs);
    for (const { predictor, entity } of this.#predicted) {
      const slot = entity && tree.slots.get(entity);
      if (slot) show(slot, predictor.draw(now));
    }
    return tree.root as V;
  }

  /**
   * Predicts a row of a top-level table. `step` is the function by which the match logic applies an input to the row, and `hz` is how many
   * inputs a second are made: by default as many as the match has ticks. A key that is the player's seat follows it through transfers.
   */
  predict<Name extends NameOf<V>, I extends Input = Input, Row extends RowOf<V, Name> = Writable<RowOf<V, Name>> & RowOf<V, Name>>(
    name: Name,
    key: KeyOf<V, Name>,
    step: (row: Row, input: I) => unknown,
    { hz = 1000 / this.#tickMs }: { hz?: number } = {},
  ): Prediction<Row, I> {
    const find = () => this.#mirror.root?.table.children.find((table) => table.name === name && isStructRow(table));
    const table = find();
    if (!table) throw new TypeError(`predict takes a top-level table of structs, and "${name}" is none`);
    if (table.key !== "none" && typeof key !== (table.key === "text" ? "string" : "number")) {
      throw new TypeError(`the keys of "${name}" are ${table.key === "text" ? "texts" : "numbers"}, not ${JSON.stringify(key)}`);
    }
    if (typeof step !== "function") throw new TypeError("predict takes the step function: (row, input) => { … }");
    if (!(hz > 0 && hz <= HZ_MAX)) throw new RangeError(`hz is above 0 and at most ${HZ_MAX}, not ${hz}`);
    const isOwn = table.key !== "index" && key === this.#match.seat;
    const host: PredictorHost = {
      truth: () => {
        const rows = this.#channel?.match === this.#match.id ? this.#mirror.root?.children?.get(find()?.id ?? "") : undefined;
        const entity = rows?.get(isOwn ? this.#match.seat : (key as Key));
        if (!entity) return undefined;
        if (entity !== predicted.entity) this.#release(predicted);
        predicted.entity = entity;
        return { row: this.#tree.slots.get(entity)?.value as Struct, table: entity.table, n: this.#n };
      },
      send: (input, settled) => this.#send(input, settled),
      pace: () => this.#receiver.paceOf(this.#match.id),
      stopped: () => {
        this.#release(predicted);
        this.#predicted.delete(predicted);
      },
    };
    const predictor = new Predictor(host, step, hz);
    const predicted: Predicted = { predictor: predictor as Predictor<unknown, unknown>, entity: undefined };
    this.#predicted.add(predicted);
    predictor.reconcile();
    return predictor;
  }

  /** Stops following the match; the state stays as it is. It happens by itself when the match is over or left. */
  close(): void {
    for (const end of this.#ends) end();
    this.#listeners.clear();
    this.#subscribers.clear();
    for (const { predictor } of this.#predicted) predictor.stop();
  }

  get #tickMs(): number {
    return this.#match.tickHz > 0 ? 1000 / this.#match.tickHz : TICK_MS;
  }

  #moved(): void {
    this.shownTime = undefined;
    for (const { predictor } of this.#predicted) predictor.clear();
    if (this.#match.isSynced) return this.#read();
    // No view will come that removes the rows of the match before.
    const changes = this.#mirror.clear();
    this.#past?.add(this.time, changes, this.#tickMs);
    this.#tell(changes, this.#listeners.apply(changes));
  }

  /** Takes what is new in the match's copy. */
  #read(): void {
    const channel = this.#receiver.channelOf(this.#match.id);
    if (!channel || this.#match.isOver || !this.#mirror.isBehind(channel.copy)) return;
    const { time, n } = channel.copy;
    const isAnother = !!this.#channel && channel.match !== this.#channel.match;
    const changes = this.#mirror.read(channel.copy, isAnother ? "another" : "same");
    const callHandlers = this.#listeners.apply(changes);
    this.#past?.add(time, changes, this.#tickMs);
    // Another match has another clock, and so has one that went back to a save.
    if (isAnother || time < this.time) {
      this.#past?.reach(Number.POSITIVE_INFINITY);
      this.#clock = new Clock();
      this.shownTime = undefined;
    }
    this.#clock.hear(performance.now(), time, this.#tickMs);
    this.#channel = channel;
    this.time = time;
    this.#n = n;
    for (const { predictor } of this.#predicted) guarded(() => predictor.reconcile());
    this.#tell(changes, callHandlers);
  }

  #tell(changes: readonly Change[], callHandlers: () => void): void {
    if (!changes.length) return;
    this.version += 1;
    callHandlers();
    for (const subscriber of Array.from(this.#subscribers)) if (this.#subscribers.has(subscriber)) guarded(subscriber);
  }

  #send(data: unknown, settled: (isApplied: boolean) => void): SeatInput | undefined {
    if (this.#match.isOver) return undefined;
    const input = this.#receiver.input(this.#match.id, copyPayload(data), this.shownTime);
    const refused = ({ code, message, details }: Reason) => {
      if (!EXPECTED.test(code)) this.#receiver.warn({ code, message, details });
      guarded(() => settled(false));
    };
    this.#match.submit(input).then(() => settled(true), refused);
    return input;
  }

  /** The past shows its own object again in the place of a predicted row. */
  #release({ entity }: Predicted): void {
    const slot = entity && this.#past?.tree.slots.get(entity);
    if (slot) show(slot, slot.value);
  }
}
