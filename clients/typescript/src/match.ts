// The match object that the application uses. It stays the same object when the connection, the node or the match itself changes. Each
// join returns a separate object.

import type { Driver } from "./driver.js";
import { errorOf } from "./errors.js";
import { Events, type Missed } from "./events.js";
import { type Codec, copyPayload } from "./frames.js";
import { keepWritable } from "./handles.js";
import type { FrameReceiver, MakeReceiver, SeatInput } from "./port.js";
import type { PlayerInfo, Pushes } from "./protocol.js";
import type { Reason } from "./refusal.js";
import type { Joined, MatchEvent, Over } from "./seat.js";
import type { Input } from "./session.js";
import { IGNORE } from "./signals.js";

/** The types of a module's payloads. Pass your own to have them checked: `game.quick<{ input: Move; data: Event }>("duel")`. */
export interface MatchTypes {
  input?: unknown;
  data?: unknown;
  state?: object;
  result?: unknown;
}

export interface MatchEvents<T extends MatchTypes> {
  /** A message from the match logic; each arrives once and in order. `at` is the match's clock in milliseconds, `seq` its number. */
  data: (data: T["data"], at: number, seq: number) => void;
  /** Players joined, left, disconnected or reconnected. `match.players` is already updated. Before a `reset`, one change stands for all that were missed. */
  players: (change: Pushes["match.players"]) => void;
  /** The match is paused for the reason `why`, such as `parked` while the server restarts, or has resumed (`null`). */
  waiting: (why: string | null) => void;
  /** Missed outputs are no longer available: discard all local state of the match. Its published values and a full view follow. */
  reset: () => void;
  /** The player was away for longer than the grace period, and the match's `join` has run again: `match.seat` is new. It follows a `reset`. */
  reseated: (previousSeat: number) => void;
  /** The player was transferred to another match, which this object now represents. */
  moved: () => void;
  /** The match is over for this client. `result` is its outcome when it has ended. */
  over: (why: Over, result: T["result"]) => void;
  /** This object's own `leave` or `detach` has succeeded. */
  left: () => void;
}

export type StateOf<T extends MatchTypes> = T["state"] extends object ? T["state"] : Record<string, unknown>;

export type MatchDriver = Pick<Driver, "ask" | "feed" | "receiver">;

// The most events that are held back, and the most that are kept for late handlers. The Rust client queues as many.
const EVENTS_MAX = 4096;

export class Match<T extends MatchTypes = MatchTypes> extends Events<MatchEvents<T>> {
  id = "";
  module = "";
  /** This player's seat. */
  seat = 0;
  tickHz = 0;
  /** The codec of payloads: JSON values, or bytes for `binary`. */
  codec: Codec = "json";
  /** Whether the module has synced state, which `sync` of `@rookery/client/state` reads. */
  isSynced = false;
  isOver = false;
  /** The players in the match, by seat. Every change creates a new map. */
  players: ReadonlyMap<number, PlayerInfo> = new Map();
  /** The key-value state that the match logic publishes. */
  readonly state = new MatchState<StateOf<T>>();
  /**
   * Whether the player had this seat before the call that returned this object. The match logic's `join` then did not run, and the call's
   * `ctx` and `role` were not used.
   */
  readonly rejoined: boolean;
  /** @internal Whether the seat is a lasting one, or `detach` was called, even if it was refused. */
  wantsSeat: boolean | undefined;
  readonly #driver: MatchDriver;
  readonly #key: number;
  /** The set of match objects that receive this seat's events. */
  readonly #listeners: Set<unknown>;
  #leaving: Promise<void> | null = null;
  /** The seat and players from before the latest join answer, kept until the next event so that a `reset` can report what changed. */
  #before: Pick<Match, "seat" | "players"> | undefined;
  /** The private list from which `players` is rebuilt, since the application may have modified that map. */
  #seated: PlayerInfo[] = [];
  #holds = 0;
  /** The deferred calls of event handlers, in the order of their events. */
  #held: (() => void)[] = [];
  #keeps = 0;
  #kept: Missed[] = [];
  /** The messages that wait for the first handler of `data`. `null` once there has been one, or too many have come. */
  #unheard: Parameters<MatchEvents<T>["data"]>[] | null = [];
  /** How many of `#unheard` came before `keep` was called. */
  #unkept = 0;
  /** Whether the events that `keep` has kept are about to be repeated. */
  #isRepeating = false;

  /** Not for applications: get a match from `game.join`, `game.quick`, `game.queue` or `game.enter`. */
  constructor(driver: MatchDriver, key: number, joined: Joined, listeners: Set<unknown>) {
    super();
    keepWritable(this);
    keepWritable(this.state);
    this.#driver = driver;
    this.#key = key;
    this.sit(joined);
    this.wantsSeat = joined.lasting;
    this.rejoined = !!joined.rejoined;
    this.#listeners = listeners.add(this);
    // The application gets to attach its handlers before it hears anything.
    this.hold()();
  }

  /** Subscribes to an event. The first handlers of `data` also hear the messages that have come before them. */
  override on<N extends keyof MatchEvents<T>>(name: N, handler: MatchEvents<T>[N]): () => void {
    if (name === "data" && this.#unheard) {
      const early = this.#unheard.slice(0, this.#isRepeating ? this.#unkept : undefined);
      this.#unheard = null;
      if (early.length) {
        this.#held.unshift(() => {
          for (const said of early) if (!this.#leaving) this.emit("data", ...said);
        });
        this.hold()();
      }
    }
    return super.on(name, handler);
  }

  /** Sends an input, and resolves when the match has applied it. Inputs are applied once and in order, across reconnects. */
  async send(data: T["input"]): Promise<void> {
    return this.submit({ data: copyPayload(data) });
  }

  /** @internal Sends an input whose data is a copy already. */
  submit(input: SeatInput): Promise<void> {
    const send = input as Input & { type: "send" };
    send.type = "send";
    // No seat has the key 0, so the session refuses the input.
    send.seat = this.isOver ? 0 : this.#key;
    return this.#driver.ask((call) => {
      send.call = call;
      return send;
    }, IGNORE);
  }

  /** @internal */
  frames(make: MakeReceiver): FrameReceiver {
    return this.#driver.receiver(make);
  }

  /**
   * Sends an input that supersedes earlier ones of the same name, such as a steering direction. It does not overtake other inputs, and does
   * not wait for them. While disconnected, only the newest is kept. It may be applied twice.
   */
  latest(name: string, data: T["input"]): void {
    if (!this.isOver) this.#driver.feed({ type: "latest", seat: this.#key, name, data: copyPayload(data) });
  }

  /** Leaves the match. If it was joined more than once, the player keeps the seat until every one of those objects has left. */
  leave(): Promise<void> {
    return this.#leave(false);
  }

  /**
   * Stops following the match and keeps the seat, which counts as away until `game.join` takes it again. This object is then over, as after
   * `leave`. If the match was joined more than once, the last of those objects to leave or detach decides about the seat.
   */
  detach(): Promise<void> {
    this.wantsSeat = true;
    return this.#leave(true);
  }

  #leave(detach: boolean): Promise<void> {
    this.isOver = true;
    this.#leaving ??= this.#driver
      .ask(
        (call) => ({ type: "leave", seat: this.#key, call, detach }),
        () => {
          this.#listeners.delete(this);
          this.emit("left");
        },
      )
      .catch((error) => {
        this.isOver = false;
        this.#leaving = null;
        throw error;
      })
      // If the player stays, the page still gets what has come meanwhile, such as the end.
      .finally(this.hold());
    return this.#leaving;
  }

  /** @internal Holds events back until the turn of the event loop after the returned function is called, which must happen once. */
  hold(): () => void {
    this.#holds += 1;
    const release = () => {
      this.#holds -= 1;
      if (!this.#holds) for (const tell of this.#held.splice(0)) tell();
    };
    return () => void setTimeout(release);
  }

  /**
   * @internal Keeps events until the returned function is called, which must happen once. Handlers that are attached in that turn of the event
   * loop hear them in the next. Unlike `hold` it delays nothing, so `players` and `state` stay current. It returns whether all were kept.
   */
  keep(): () => boolean {
    let isWhole = true;
    if (!this.#keeps++) {
      this.#unkept = this.#unheard?.length ?? 0;
      this.keeper = this.state.keeper = (missed) => {
        if (this.#kept.push(missed) <= EVENTS_MAX) return;
        this.#kept.shift();
        isWhole = false;
      };
    }
    return () => {
      if (--this.#keeps) return isWhole;
      this.keeper = this.state.keeper = undefined;
      const late = this.#kept.splice(0).map((missed) => missed());
      this.#isRepeating = true;
      this.#held.unshift(() => {
        this.#isRepeating = false;
        for (const tell of late) if (!this.#leaving) tell();
      });
      this.hold()();
      return isWhole;
    };
  }

  /** @internal */
  hear(event: MatchEvent): void {
    this.inOrder(() => this.#tell(event));
  }

  /** Calls `tell` now or, while events are being deferred, queues it behind them. */
  protected inOrder(tell: () => void): void {
    if (!this.#holds) tell();
    // A render may stay suspended for good.
    else if (this.#held.push(tell) > EVENTS_MAX) this.#held.shift()?.();
  }

  #tell(event: MatchEvent): void {
    if (this.isOver) return;
    const { seat, players } = (event.is === "reset" && this.#before) || this;
    this.#before = undefined;
    switch (event.is) {
      case "seated":
        this.#before = { seat, players };
        return this.sit(event.joined);
      case "data":
        if (this.#unheard && this.#unheard.push([event.data, event.at, event.seq]) > EVENTS_MAX) this.#unheard = null;
        return this.emit("data", event.data, event.at, event.seq);
      case "value":
        return this.state.set(event.key, event.value, event.isRemoved, event.at);
      case "players":
        this.#seatAll(this.#seated.concat(event.change.joined), event.change.left);
        return this.emit("players", event.change);
      case "waiting":
        return this.emit("waiting", event.why);
      case "reset":
        this.#dropUnheard();
        if (event.players) this.#seatAll(event.players);
        this.#tellMissed(players, seat);
        this.emit("reset");
        this.state.clear();
        return seat === this.seat ? undefined : this.emit("reseated", seat);
      case "moved":
        this.#dropUnheard();
        this.wantsSeat = event.joined.lasting;
        this.sit(event.joined);
        this.state.clear();
        return this.emit("moved");
      case "over": {
        this.isOver = true;
        const refusal = event.result as Reason;
        return this.emit("over", event.why, event.why === "refused" ? { ...refusal, message: errorOf(refusal).message } : event.result);
      }
    }
  }

  #dropUnheard(): void {
    this.#unheard &&= [];
    this.#unkept = 0;
  }

  /** After a reset, emits one `players` event for the changes since `before`. The reasons why other players left are unknown. */
  #tellMissed(before: Match["players"], own: number): void {
    const only = (one: Match["players"], other: Match["players"]) =>
      Array.from(one.values()).filter(({ seat, player }) => other.get(seat)?.player !== player);
    const joined = only(this.players, before);
    const left = only(before, this.players).map(({ seat }) => ({
      seat,
      reason: seat === own ? ("timed_out" as const) : ("left" as const),
    }));
    if (joined.length || left.length) this.emit("players", { match: this.id, seq: 0, joined, left, away: [], back: [] });
  }

  protected sit(joined: Joined): void {
    this.id = joined.match;
    this.module = joined.module;
    this.seat = joined.seat;
    this.tickHz = joined.tick_hz;
    this.codec = joined.codec;
    this.isSynced = !!joined.synced;
    this.#seatAll(joined.players);
  }

  #seatAll(players: PlayerInfo[], left: { seat: number }[] = []): void {
    const seated = new Map(players.map((player) => [player.seat, player]));
    for (const { seat } of left) seated.delete(seat);
    this.#seated = Array.from(seated.values());
    this.players = seated;
  }
}

export interface StateEvents<S extends object> {
  /** A value changed; `undefined` means removed. `at` is the match's clock in milliseconds, unless the client inferred the change. */
  change: (key: string & keyof S, value: S[keyof S] | undefined, at?: number) => void;
}

/** The values that a match publishes, by key: always the newest of each. */
export class MatchState<S extends object> extends Events<StateEvents<S>> {
  readonly #values = new Map<string, unknown>();

  get<K extends string & keyof S>(key: K): S[K] | undefined {
    return this.#values.get(key) as S[K] | undefined;
  }

  get size(): number {
    return this.#values.size;
  }

  /** Every key with its value. */
  entries(): [string & keyof S, S[keyof S]][] {
    return Array.from(this.#values) as [string & keyof S, S[keyof S]][];
  }

  /** @internal */
  set(key: string, value: unknown, isRemoved: boolean, at?: number): void {
    if (isRemoved) this.#values.delete(key);
    else this.#values.set(key, value);
    this.emit("change", key as string & keyof S, value as S[keyof S] | undefined, at);
  }

  /** @internal */
  clear(): void {
    for (const key of Array.from(this.#values.keys())) this.set(key, undefined, true);
  }
}
