// The application's API to a match's synced state. It connects decoding, interpolation and prediction to a match, its session's receiver
// and the clock. The `World` and its state stay the same objects when the connection, the schema or the match itself changes.

import { copyPayload } from "../frames.js";
import { bindMembers, keepWritable } from "../handles.js";
import type { Match } from "../match.js";
import type { SeatInput } from "../port.js";
import type { Reason } from "../refusal.js";
import { Clock } from "./clock.js";
import { fieldHandlers, needField } from "./fields.js";
import { guarded, Listeners } from "./listeners.js";
import { type Change, type Entity, Mirror } from "./mirror.js";
import { Past } from "./past.js";
import { type Prediction, Predictor, type PredictorHost, type RowsPrediction } from "./predictor.js";
import type { Channel, Receiver } from "./receiver.js";
import type { Layout, SchemaJson, Table } from "./schema.js";
import { needKey, partOf, rowScope, type Scope, stateScope } from "./scope.js";
import { type Drawing, Screen } from "./screen.js";
import { ShownListeners } from "./shown.js";
import { type Blanks, blanksOf, isStructRow, Tree } from "./tree.js";
import type {
  AnyState,
  Draft,
  FieldHandler,
  FieldOf,
  Key,
  KeyOf,
  NameOf,
  PredictedName,
  RowOf,
  Schema,
  TableHandlers,
  Traffic,
  ValueOf,
  Writable,
} from "./types.js";
import { has, type Struct, snapshot } from "./values.js";

// A match without ticks is interpolated as if it had these.
const TICK_MS = 50;
// A node takes 300 inputs a second.
const HZ_MAX = 240;
// The application hears of these through the events of its match and its link.
const EXPECTED = /^(match\.closed|match\.not_joined|connection_lost|offline)$/;

interface Predicted {
  readonly predictor: Predictor<unknown, unknown>;
  /** Overlays this prediction's rows on the state that is drawn. */
  draw(screen: Screen, now: number): void;
}

export class World<V, Input = unknown> {
  /** The match time of the newest frame, in milliseconds. */
  time = 0;
  /** The match time that `at` showed last. */
  shownTime: number | undefined = undefined;
  /** Counts the frames that have changed something. */
  version = 0;
  readonly #match: Match<AnyState>;
  readonly #receiver: Receiver;
  readonly #blanks: Blanks;
  readonly #mirror = new Mirror();
  readonly #tree: Tree;
  readonly #listeners: Listeners;
  readonly #shownListeners = new ShownListeners();
  readonly #subscribers = new Set<() => void>();
  readonly #predicted = new Set<Predicted>();
  readonly #ends: (() => void)[];
  #channel: Channel | undefined;
  #schema: SchemaJson | undefined;
  #n = 0;
  #cuts: number | undefined;
  #clock = new Clock();
  #past: Past | undefined;
  #screen: Screen | undefined;

  /** Not for applications: get the synced state from `sync`. */
  constructor(match: Match<AnyState>, receiver: Receiver, schema: Schema<V> | undefined) {
    bindMembers(this);
    keepWritable(this);
    this.#match = match;
    this.#receiver = receiver;
    this.#blanks = blanksOf(schema, () => this.#mirror.layout);
    this.#tree = new Tree(this.#blanks, "live");
    this.#listeners = new Listeners(this.#tree);
    // The receiver would take an error for a damaged frame, and drop the connection.
    const watcher = (id: string) => id === match.id && guarded(() => this.#read(id));
    receiver.watchers.add(watcher);
    this.#ends = [
      () => receiver.watchers.delete(watcher),
      match.on("moved", () => this.#moved()),
      match.on("reset", () => {
        for (const { predictor } of this.#predicted) predictor.reset();
      }),
      match.on("reseated", () => this.#reseated()),
      match.on("over", () => this.close()),
      match.on("left", () => this.close()),
    ];
    this.#read();
  }

  /** A custom tag, which stops Vue's `reactive` from wrapping this object in a proxy. Drawing therefore reads no row through a proxy. */
  get [Symbol.toStringTag](): string {
    return "World";
  }

  /**
   * The state that the seat sees, as of the newest frame. Its objects are changed in place, or replaced if they are frozen. Do not write to
   * them. For a store, use `watch`.
   */
  get state(): V {
    return this.#tree.root as V;
  }

  /** The schema that the server sent. */
  get schema(): SchemaJson {
    this.#schema = snapshot(this.#mirror.layout?.json as SchemaJson, this.#schema);
    return this.#schema;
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
    this.#checkHandlers(name, handlers);
    return this.#listeners.add(name, handlers as TableHandlers<unknown>);
  }

  /** Calls `changed` with the value of a field of the root, now and after each change. Returns a function that unsubscribes it. */
  onField<Field extends FieldOf<V>>(field: Field, changed: FieldHandler<ValueOf<V, Field>, undefined>): () => void;
  /** Calls `changed` with the value of a field of each row of a table: now, when a row appears, and after each change. */
  onField<Name extends NameOf<V>, Field extends FieldOf<RowOf<V, Name>>>(
    table: Name,
    field: Field,
    changed: FieldHandler<ValueOf<RowOf<V, Name>, Field>, KeyOf<V, Name>>,
  ): () => void;
  /** Calls `changed` with the value of a field of the row with this key: now or when the row appears, and after each change. */
  onField<Name extends NameOf<V>, Field extends FieldOf<RowOf<V, Name>>>(
    table: Name,
    key: KeyOf<V, Name>,
    field: Field,
    changed: FieldHandler<ValueOf<RowOf<V, Name>, Field>, KeyOf<V, Name>>,
  ): () => void;
  onField(...args: unknown[]): () => void {
    const [field, changed] = args.splice(-2);
    const [name = "", key] = args as [string?, Key?];
    if (typeof field !== "string" || typeof changed !== "function") {
      throw new TypeError('onField takes names and then a function: onField("cars", "hp", (hp, before, key) => { … })');
    }
    const layout = this.#mirror.layout as Layout;
    const table = layout.tables.find((table) => table.name === name);
    const isOwn = !!table && this.#isOwn(table, key);
    const isWanted = (other: Key) => key === undefined || other === (isOwn ? this.#match.seat : key);
    const handlers = fieldHandlers(field, isWanted, changed as FieldHandler<unknown>);
    this.#checkHandlers(name, handlers);
    needField(layout, this.#blanks, name, field);
    if (table && args.length > 1) needKey(table, key);
    return this.#listeners.add(name, handlers, "index", isOwn);
  }

  /**
   * Calls `show` with a copy of what `select` picks or computes from the state, now and whenever that has changed. The client never changes
   * a copy, and the next one shares its unchanged parts, so it suits any store. Returns a function that unsubscribes.
   */
  watch<S>(select: (state: V) => S, show: (value: S, before: S | undefined) => void): () => void {
    if (typeof select !== "function" || typeof show !== "function") {
      throw new TypeError("watch takes two functions: watch((state) => state.cars, (cars) => { … })");
    }
    let value = snapshot(select(this.state));
    guarded(() => show(value, undefined));
    return this.subscribe(() => {
      const before = value;
      value = snapshot(select(this.state), before);
      if (!Object.is(value, before)) show(value, before);
    });
  }

  /**
   * Like `on`, but for the state that `at` returns: the handlers get its objects, and run inside `at` for whatever changed since its
   * previous call. So a sprite that is made in `add` and destroyed in `remove` exists exactly while its row is drawn.
   */
  onShown<Name extends NameOf<V>>(name: Name, handlers: TableHandlers<RowOf<V, Name>, KeyOf<V, Name>>): () => void {
    this.#checkHandlers(name, handlers);
    return this.#shownListeners.add(name, handlers as TableHandlers<unknown>, this.#past?.tree.root);
  }

  /** Calls `changed` after each frame that has changed something, and after the handlers. Returns a function that unsubscribes it. */
  subscribe(changed: () => void): () => void {
    const subscriber = () => changed();
    this.#subscribers.add(subscriber);
    return () => void this.#subscribers.delete(subscriber);
  }

  /**
   * Sends an input in the compact binary format, stamped with the match time that `at` last showed. It is applied once, and in order with
   * those of `match.send`. A refusal goes to `game.on("error", …)`.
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
    // A handler gets the drawing that it is being told of.
    if (this.#shownListeners.isTelling) return tree.root as V;
    this.#screen ??= new Screen(tree);
    this.shownTime = Math.max(0, this.#receiver.viewing?.shown?.(now, this.#tickMs) ?? this.#clock.read(now));
    const going: Predicted[] = [];
    for (const predicted of this.#predicted) if (predicted.predictor.row) going.push(predicted);
    this.#screen.begin(now, going);
    this.#past.show(this.shownTime, this.#tickMs);
    for (const predicted of this.#predicted) predicted.draw(this.#screen, now);
    this.#screen.end();
    this.#shownListeners.tell(tree.root);
    return tree.root as V;
  }

  /**
   * Predicts a row of a top-level table. `step` is the function by which the match logic applies an input to the row, and `hz` is how many
   * inputs a second are made: by default as many as the match has ticks. If `key` is the player's seat, it follows the seat number when
   * the player is transferred to another match.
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
    needKey(table, key);
    if (typeof step !== "function") throw new TypeError("predict takes the step function: (row, input) => { … }");
    const isOwn = this.#isOwn(table, key);
    // The row that is predicted, or was last.
    let entity: Entity | undefined;
    let scope: Scope | undefined;
    const truth = (root: Entity) => {
      const found = root.children?.get(find()?.id ?? "")?.get(isOwn ? this.#match.seat : (key as Key));
      if (!found) return undefined;
      // A new row begins where it is.
      if (found !== entity || scope?.parts[0]?.table !== found.table) scope = rowScope(found.table);
      entity = found;
      return { row: this.#tree.slotOf(found)?.value as Struct, scope };
    };
    return this.#predict(truth, { step, hz }, (screen, _, drawing) => entity && screen.coverRow(entity, drawing?.motions[0]?.drawn));
  }

  /**
   * Predicts several rows, including rows that the player spawns. `step` is the function by which the match logic applies an input to the
   * state, and `tick` is what each tick then does to these rows.
   *
   * `names` says which rows are drawn as predicted. `"ships"` is the player's row of a `t.bySeat`, all rows of another map, or a struct or
   * field of the root. `"shots.by"` is the rows whose field `by` is the player's seat. A row spawned by prediction is matched to the
   * server's row with the same key.
   */
  predictRows<I extends Input = Input, State = Draft<V>>(
    names: readonly PredictedName<V>[],
    step: (state: State, input: I, seat: number) => unknown,
    { tick, hz = 1000 / this.#tickMs }: { tick?: (state: State) => unknown; hz?: number } = {},
  ): RowsPrediction<State, I> {
    if (!Array.isArray(names) || !names.length) throw new TypeError('predictRows takes a list of names, such as ["ships", "shots.by"]');
    const tables = new Set<unknown>();
    for (const name of names) {
      const table = partOf((this.#mirror.root as Entity).table, name, 0)?.table;
      if (!table)
        throw new TypeError(`predictRows takes top-level maps of structs, their int fields and fields of the root, and "${name}" is none`);
      if (table.parent && tables.has(table))
        throw new TypeError(`predictRows takes one name for each table, and has two for "${table.name}"`);
      tables.add(table);
    }
    if (typeof step !== "function") throw new TypeError("predictRows takes the step function: (state, input, seat) => { … }");
    if (tick !== undefined && typeof tick !== "function") throw new TypeError("the tick of predictRows is a function: (state) => { … }");
    const own = names.slice();
    let last: { table: unknown; seat: number; scope: Scope } | undefined;
    const truth = (root: Entity) => {
      const { seat } = this.#match;
      if (last?.table !== root.table || last.seat !== seat) last = { table: root.table, seat, scope: stateScope(root, own, seat) };
      return { row: this.#tree.root, scope: last.scope };
    };
    const rules = { step: (state: State, input: I) => step(state, input, this.#match.seat), tick, hz };
    return this.#predict(truth, rules, (screen, predicted, drawing) => screen.cover(predicted, drawing));
  }

  /** Stops following the match, as happens automatically when it is over or left. The state stays, and `at` and `onShown` catch up. */
  close(): void {
    for (const end of this.#ends) end();
    this.#listeners.clear();
    this.#subscribers.clear();
    for (const { predictor } of this.#predicted) predictor.stop();
  }

  get #tickMs(): number {
    const { tickHz } = this.#match;
    return tickHz > 0 ? 1000 / tickHz : TICK_MS;
  }

  #checkHandlers(name: string, handlers: unknown): void {
    const { root } = this.#tree;
    if (name !== "" && !has(root, name.split(".")[0] as string)) {
      throw new TypeError(`the state has no "${name}": it has ${Object.keys(root).join(", ")}`);
    }
    if (typeof handlers !== "object") throw new TypeError("on takes an object of handlers: { add, change, remove }");
  }

  #predict<Row, I>(
    truth: (root: Entity) => { row: Struct; scope: Scope } | undefined,
    { step, tick, hz }: { step: (row: Row, input: I) => unknown; tick?: ((row: Row) => unknown) | undefined; hz: number },
    draw: (screen: Screen, predicted: Predicted, drawing: Drawing | undefined) => void,
  ): Prediction<Row, I> & RowsPrediction<Row, I> {
    if (!(hz > 0 && hz <= HZ_MAX)) throw new RangeError(`hz is above 0 and at most ${HZ_MAX}, not ${hz}`);
    const [match, receiver, mirror] = [this.#match, this.#receiver, this.#mirror];
    const host: PredictorHost = {
      truth: () => {
        const found = !receiver.viewing && this.#channel?.match === match.id && truth(mirror.root as Entity);
        return found ? { row: found.row, scope: found.scope, n: this.#n } : undefined;
      },
      send: (input, settled) => this.#send(input, settled),
      pace: () => receiver.paceOf(match.id),
      stopped: () => this.#predicted.delete(predicted),
    };
    const predictor = new Predictor(host, step, hz, tick);
    const predicted: Predicted = {
      predictor: predictor as Predictor<unknown, unknown>,
      draw: (screen, now) => draw(screen, predicted, predictor.draw(now)),
    };
    this.#predicted.add(predicted);
    predictor.reconcile();
    return predictor.handle;
  }

  /** Returns whether `key` is the player's own seat in a top-level table, and so should follow the seat if its number changes. */
  #isOwn(table: Table, key: unknown): boolean {
    return !table.parent?.parent && table.key !== "index" && key === this.#match.seat;
  }

  #reseated(): void {
    for (const { predictor } of this.#predicted) {
      predictor.clear();
      predictor.reconcile();
    }
    this.#listeners.reseat();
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

  /** Applies the changes from the match's newly decoded frames to the application's state. */
  #read(id = this.#match.id): void {
    const channel = this.#receiver.channelOf(id);
    if (!channel || this.#match.isOver || !this.#mirror.isBehind(channel.copy)) return;
    const { time, n } = channel.copy;
    const tickMs = this.#tickMs;
    const cuts = this.#receiver.viewing?.cuts;
    const isAnother = !!this.#channel && (channel.match !== this.#channel.match || cuts !== this.#cuts);
    this.#cuts = cuts;
    const changes = this.#mirror.read(channel.copy, isAnother ? "another" : "same");
    const callHandlers = this.#listeners.apply(changes);
    this.#past?.add(time, changes, tickMs);
    // Another match has another clock, and so has one that went back to a save.
    if (isAnother || time < this.time) {
      this.#past?.reach(Number.POSITIVE_INFINITY);
      this.#clock = new Clock();
      this.shownTime = undefined;
    }
    this.#clock.hear(performance.now(), time, tickMs);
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
    if (!this.#subscribers.size) return;
    for (const subscriber of Array.from(this.#subscribers)) if (this.#subscribers.has(subscriber)) guarded(subscriber);
  }

  #send(data: unknown, settled: (isApplied: boolean) => void): SeatInput | undefined {
    if (this.#match.isOver) return undefined;
    const input = this.#receiver.input(this.#match.id, copyPayload(data, true), this.shownTime);
    const refused = ({ code, message, details }: Reason) => {
      if (!EXPECTED.test(code)) this.#receiver.warn({ code, message, details });
      guarded(() => settled(false));
    };
    this.#match.submit(input).then(() => settled(true), refused);
    return input;
  }
}
