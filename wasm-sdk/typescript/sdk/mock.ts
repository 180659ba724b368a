// Implements `MockHost`, which runs one match in a test without a node.

import { FIRST_AWAITED } from "./awaited.ts";
import { Backend } from "./backend.ts";
import { Budgets } from "./budgets.ts";
import { CODECS, type Codec } from "./codec.ts";
import { usesBackend } from "./declarations.ts";
import { enter } from "./globals.ts";
import { engine, LEAVE_REASONS, type Pairs, type Payload, REFUSED_FOR, ROLES, SCAN } from "./host.ts";
import { manifestOf } from "./manifest.ts";
import { MockBackend } from "./mock-backend.ts";
import { passGate } from "./mock-gate.ts";
import { perform } from "./mock-outbox.ts";
import { MockPace } from "./mock-pace.ts";
import type { MockRecording } from "./mock-recording.ts";
import { scanned } from "./mock-store.ts";
import type { Trouble } from "./mock-trouble.ts";
import { type Asked, Recorder, type Request } from "./recorder.ts";
import { Refusal } from "./refusal.ts";
import { Replica } from "./replica.ts";
import type { EndReason, Entry, InputOf, Invitee, LeaveReason, MatchClass, Script, Seat, Signal, StateOf, TypesOf } from "./rookery.d.ts";
import { type BackendOf, Runner, type SetupRow } from "./runner.ts";
import { Sight } from "./sight.ts";

export interface MockOptions {
  params?: unknown;
  /** The match's registered name, such as `world/zone`. */
  name?: string;
  invited?: Invitee[];
  seed?: number;
  /** The time at which the match begins, in milliseconds since 1970. */
  unixMs?: number;
  /**
   * The script's mock backend, with its leaderboards, jobs and `join` gate. If given, it also answers the numbered requests for storage,
   * content and names. Default: an empty backend, which answers only awaited requests.
   */
  backend?: MockBackend<Script>;
  /** The other modules of the match's namespace or world, which `accepts: "namespace"` lets in. */
  kin?: readonly string[];
  /** Whether the match is a zone, where each seat gets `leave` with the reason `ended` before `match.ending`. */
  consistent?: boolean;
}

export interface JoinOptions {
  data?: unknown;
  role?: "player" | "spectator";
  team?: number;
  transferredFrom?: string;
  /** The module of the match in `transferredFrom`. Default: this one. */
  transferredFromModule?: string;
}

export interface MessageOptions {
  /** The match time that the sender was showing, for `ctx.asSeen`: `host.node.nowMs - 150`. Default: now. */
  seenAtMs?: number;
}

/**
 * Runs a match in a test, without a node. Constructing it starts the match. The match's exceptions and refusals are thrown to the test,
 * and are not undone. A call that exceeds a node's budgets gives a warning.
 */
export class MockHost<M extends object, V = unknown, C = unknown> {
  /** The match's id: `mock`, and `mock-2` for the second one on a backend. */
  readonly id: string;
  readonly backend: MockBackend<Script>;
  readonly #misfits: string[] = [];
  readonly #answersNumbered: boolean;
  readonly #kin: readonly string[];
  readonly #isConsistent: boolean;
  private readonly logic: MatchClass<M>;
  readonly #codec: Codec;
  readonly #node: Recorder;
  readonly #budgets: Budgets;
  readonly #setup: SetupRow;
  readonly #inputs = new Map<Seat, number>();
  readonly #pace = new MockPace();
  readonly #sights = new Map<Seat, Sight>();
  /** The ids of the players whose seats are reserved. */
  readonly #awaited: Set<string>;
  /** The name and team of the player in each seat. `#lapsed` maps the ids of players whose grace period ran out to their old seats. */
  readonly #players = new Map<Seat, { name: string; team: number | undefined }>();
  readonly #lapsed = new Map<string, Seat>();
  /** The name of whoever has or had each seat, including spectators. */
  readonly #names = new Map<Seat, string>();
  #runner: Runner;
  #tickedMs = 0;
  #watchers = 0;
  #isEnding = false;
  #isOver = false;
  #hasAwaited = false;
  #isHeld = false;
  #isServing = false;
  /** The data of the signals that commits have sent to the match, and that wait to be delivered. */
  readonly #signals: unknown[] = [];

  constructor(
    logic: C & MatchClass<M> & { schema?: { readonly seen?: V } },
    {
      params,
      name,
      invited = [],
      seed = 1,
      backend,
      kin = [],
      consistent = false,
      unixMs = backend?.unixMs ?? Date.UTC(2030, 0),
    }: MockOptions = {},
  ) {
    this.backend = backend ?? new MockBackend({}, { unixMs });
    this.#answersNumbered = backend !== undefined;
    this.#kin = kin;
    this.#isConsistent = consistent;
    this.logic = logic;
    this.#awaited = new Set(invited.map(({ playerId }) => playerId));
    const { matches } = this.backend.store;
    this.id = matches.size === 0 ? "mock" : `mock-${matches.size + 1}`;
    matches.set(this.id, (data) => {
      this.#signals.push(data);
      this.#serve();
    });
    const manifest = manifestOf(logic);
    this.#codec = CODECS[manifest.codec];
    this.#node = new Recorder(this.#codec, manifest, BigInt(seed), unixMs);
    const rows: SetupRow[3] = invited.map((one) => [one.playerId, one.team, one.party, JSON.stringify(one.properties)]);
    this.#setup = [this.id, name, this.#payload(params), rows, []];
    this.#budgets = new Budgets(this.#node, this.#node.ledger);
    this.#runner = this.#runnerOf(logic);
    refuse(this.#call((runner) => runner.start(this.#setup)));
  }

  /** The instance of the match's class. */
  get game(): M {
    return this.#runner.game as M;
  }

  /** The result that the match passed to `ctx.finish`. Undefined while it runs. */
  get result(): TypesOf<M>["result"] | undefined {
    return this.#node.finished?.result as TypesOf<M>["result"];
  }

  /**
   * The match's errors and warnings: what it dropped or swallowed, and the calls that a node would have aborted. `rookery test` warns
   * about trouble that no test has read.
   */
  get trouble(): Trouble[] {
    return this.#node.ledger.look();
  }

  /** Why each input that did not fit `static inputs` was dropped. The log has only the first for each field. */
  get misfits(): string[] {
    this.#node.ledger.look("input_misfit");
    return this.#misfits;
  }

  /** The match as the node sees it: its seats, label, joinability, backfill request, log lines and time. */
  get node(): Readonly<Pick<Recorder, "seats" | "label" | "isJoinable" | "backfill" | "lines" | "nowMs">> {
    return this.#node;
  }

  /** What the match has passed to `ctx.mark` and `ctx.keepRecording`. */
  get recording(): Readonly<Pick<MockRecording, "marks" | "keptDays">> {
    return this.#node.recording;
  }

  /** Sets `ctx.watchers`. */
  setWatchers(watchers: number): void {
    this.#watchers = watchers;
    this.#call((runner) => runner.signal("audience", JSON.stringify({ watchers })));
  }

  /** Seats a player, whose id is their name. Unless they are transferred, the gate `join` of the option `backend` is asked first. */
  join(name: string, { data, role = "player", team, transferredFrom, transferredFromModule }: JoinOptions = {}): Seat {
    const from = transferredFrom === undefined ? {} : { from: transferredFrom, "from-module": this.#accepted(transferredFromModule) };
    const previous = role === "player" && transferredFrom === undefined ? this.#lapsed.get(name) : undefined;
    if (previous) team ??= this.#players.get(previous)?.team;
    const isBack = transferredFrom === this.id;
    if (!this.#node.isJoinable && role === "player" && !isBack && !(previous && this.#runner.manifest.comeBack))
      throw new Refusal("the match is closed");
    const given = transferredFrom !== undefined || this.#node.isFull(role) ? data : this.#passGate(name, role, data);
    const seat = this.#node.seat(role);
    if (seat === undefined) throw new Refusal("the match is full");
    const extra: Pairs = previous ? [["previous-seat", String(previous)]] : Object.entries(from);
    const refusal = this.#call((runner) =>
      this.#node.admit(seat, () => runner.join([seat, name, name, ROLES.indexOf(role), team, extra], this.#payload(given))),
    );
    if (refusal !== undefined) this.#node.seats.delete(seat);
    refuse(refusal);
    this.#awaited.delete(name);
    for (const [old, { kept }] of this.#node.travellers) {
      if (old === seat || this.#names.get(old) !== name) continue;
      if (isBack) this.#node.heard.get(seat)?.push(...kept);
      this.#node.travellers.delete(old);
    }
    this.#names.set(seat, name);
    if (role === "player") {
      this.#players.set(seat, { name, team });
      this.#lapsed.delete(name);
    }
    return seat;
  }

  /** Frees a seat. After `"timed-out"`, the player's next `join` has their team and `previousSeat`. */
  leave(seat: Seat, reason: LeaveReason = "left"): void {
    const player = this.#node.seats.has(seat) && this.#players.get(seat);
    if (player && reason === "timed-out") this.#lapsed.set(player.name, seat);
    if (this.#node.seats.delete(seat)) this.#call((runner) => runner.leave(seat, LEAVE_REASONS.indexOf(reason)));
  }

  /** Sends an input from a seat. If the manifest sets `pace`, a paced input waits for its tick, so call `advance` to apply it. */
  message(from: Seat, input: InputOf<C, TypesOf<M>["input"]>, { seenAtMs }: MessageOptions = {}): void {
    if (!this.#node.seats.has(from)) throw new Error(`nobody has seat ${from}`);
    const n = (this.#inputs.get(from) ?? 0) + 1;
    this.#inputs.set(from, n);
    const data = this.#payload(input);
    this.#pace.offer(this.#runner.manifest, from, input, () => {
      const { inputs } = this.#runner;
      if (inputs) inputs.reason = "";
      this.#call((runner) => runner.message(from, n, data), seenAtMs);
      if (inputs?.reason) this.#misfits.push(inputs.reason);
    });
  }

  /** Advances the match's time by `ms`, and runs each timer and tick when it is due. */
  advance(ms: number): void {
    const node = this.#node;
    const untilMs = node.nowMs + ms;
    while (!this.#isOver) {
      const { tickHz } = this.#runner.manifest;
      const tickMs = tickHz ? Math.ceil(((Math.floor((this.#tickedMs * tickHz) / 1_000) + 1) * 1_000) / tickHz) : Infinity;
      const [id, timerMs] = [...node.timers].sort((one, other) => one[1] - other[1] || one[0] - other[0])[0] ?? [0, Infinity];
      node.nowMs = Math.max(node.nowMs, Math.min(tickMs, timerMs, untilMs));
      if (timerMs <= node.nowMs) {
        node.timers.delete(id);
        this.#call((runner) => runner.timer(id));
      } else if (tickMs <= node.nowMs) {
        const elapsedMs = node.nowMs - this.#tickedMs;
        this.#tickedMs = node.nowMs;
        this.#pace.tick(this.#runner.manifest, (seat) => !this.#isOver && node.seats.has(seat));
        if (!this.#isOver) this.#call((runner) => runner.tick(elapsedMs));
      } else return;
    }
  }

  /**
   * Lets the match sleep for `ms`. It is saved and loaded, and wakes whenever a timer is due. Ticks and repeating timers pause. Throws if
   * the match could not sleep on a node.
   */
  sleep(ms = 0): void {
    if (!this.#runner.manifest.sleepAfterMs) throw new Error("the manifest has no `sleepAfterMs`");
    const node = this.#node;
    const untilMs = node.nowMs + ms;
    do {
      if (!this.#runner.awaited.isIdle) throw new Error("the match awaits a request, which keeps it awake");
      const { saved, pausing, hasUnsaved } = this.#saveForSleep();
      const waking = [...node.timers].filter(([id]) => !pausing.includes(id)).map(([, dueMs]) => dueMs);
      const sleptMs = Math.max(Math.min(untilMs, ...waking) - node.nowMs, 0);
      for (const id of pausing) node.timers.set(id, (node.timers.get(id) as number) + sleptMs);
      [node.nowMs, this.#tickedMs] = [node.nowMs + sleptMs, this.#tickedMs + sleptMs];
      // As on a node, a match whose state lacks the code of a timer keeps its memory.
      if (!hasUnsaved) this.#load(this.logic, saved);
      this.signal({ topic: "match.resumed", reason: "woken", slept_ms: sleptMs });
      this.advance(0);
    } while (node.nowMs < untilMs && !this.#isOver);
  }

  /** Returns the messages that were sent to a seat since the last call of `heard` for it. */
  heard(seat: Seat): TypesOf<M>["data"][] {
    return (this.#node.heard.get(seat)?.splice(0) ?? []) as TypesOf<M>["data"][];
  }

  /** Returns the value published under `key` for everybody, or with `seat` the value published to that seat alone. */
  published<K extends string & keyof StateOf<TypesOf<M>>>(key: K, seat: Seat = 0): StateOf<TypesOf<M>>[K] | undefined {
    return this.#node.published.get(`${seat} ${key}`) as StateOf<TypesOf<M>>[K] | undefined;
  }

  /** A seat's copy of the synced state, as of the last sync: in a match with ticks, `advance` to the next one first. */
  view(seat: Seat): V {
    if (!this.#node.seats.has(seat)) throw new Error(`nobody has seat ${seat}`);
    return this.#sightOf(seat).view() as V;
  }

  /** Returns the requests that the match has made since the last call of this method. */
  takeRequests(): Request[] {
    return this.#node.requests.splice(0);
  }

  /** Answers a request with entries, or with an error code. */
  answer(request: number, outcome: Entry[] | string): void {
    const rowOf = ({ key, data, version }: Entry): [string, Payload, string] => [key, this.#payload(data), version];
    this.#call((runner) => {
      this.#node.failed = typeof outcome === "string" ? request : undefined;
      try {
        runner.answer(request, typeof outcome === "string" ? outcome : outcome.map(rowOf));
        engine.settle();
      } finally {
        this.#node.failed = undefined;
      }
    });
  }

  /** Refuses the transfer of the player who had this seat: `answer` is called, and they return through `join`. Returns their new seat. */
  refuseTransfer(seat: Seat, reason?: string): Seat {
    const [traveller, name] = [this.#node.travellers.get(seat), this.#names.get(seat)];
    if (!traveller || name === undefined) throw new Error(`nobody is being transferred from seat ${seat}`);
    const { request, role, data } = traveller;
    this.answer(request, reason === undefined ? "refused" : REFUSED_FOR + reason);
    return this.join(name, { data, role, team: this.#players.get(seat)?.team, transferredFrom: this.id });
  }

  /** Answers a scan as a node would if `stored` were the whole collection: with the requested entries, and a cursor if more remain. */
  answerScan(request: number, stored: Entry[]): void {
    const scan = this.#node.scans.get(request);
    if (!scan) throw new Error(`request ${request} is no scan`);
    const [found, cursor] = scanned(
      stored.map((entry) => [entry.key, entry]),
      scan,
    );
    const page = found.map(([, entry]) => entry);
    this.answer(request, cursor === undefined ? page : [...page, { key: SCAN.more, data: undefined, version: cursor }]);
  }

  /** Keeps the backend from performing the match's requests, as in an outage. Otherwise it answers them before a method of the mock returns. */
  holdRequests(): void {
    this.#isHeld = true;
  }

  /** Has the backend perform the requests that were held, and all later ones. */
  releaseRequests(): void {
    this.#isHeld = false;
    this.#serve();
  }

  /** Ends the match from outside, with the signal `match.ending`. A match that calls `finish` gets that signal by itself. */
  end(reason: EndReason = "operator"): void {
    if (this.#isConsistent && !this.#isOver) this.#vacate();
    this.#call((runner) => {
      this.#isOver = true;
      const { requests } = this.#node;
      const before = requests.length;
      runner.signal("match.ending", JSON.stringify({ reason }));
      engine.settle();
      requests.push(...requests.splice(before).filter(({ kind }) => kind !== "transfer"));
    });
  }

  /**
   * Delivers mail from the match `sender`, whose module is `module` or by default this match's own. Throws a `Refusal` if the manifest
   * does not accept mail from that module.
   */
  receive(sender: string, data: unknown, module?: string): void {
    const accepted = this.#accepted(module);
    this.#call((runner) => runner.receive(sender, this.#payload(data), accepted));
  }

  signal(signal: Signal): void {
    if (signal.topic === "invitee.added") this.#awaited.add(signal.player_id);
    if (signal.topic === "invitee.absent") this.#awaited.delete(signal.player_id);
    const { topic, ...data } = signal;
    this.#call((runner) => runner.signal(topic, JSON.stringify(data)));
  }

  resync(seat: Seat): void {
    this.#call((runner) => runner.resync(seat));
  }

  /** Saves the match and continues it in a new object, as a hot upgrade does. Requests that are held are answered first. */
  upgrade(next: MatchClass<object> = this.logic): void {
    this.releaseRequests();
    this.#reload(next, "upgrade");
  }

  /** Saves the match and continues it in a new object, as after a restart of all nodes. Requests that are held stay under way. */
  restore(): void {
    this.#reload(this.logic, "restored");
  }

  /** Empties a zone before it ends: answers the open requests, and then calls `leave` for each seat. */
  #vacate(): void {
    const wasServing = this.#isServing;
    [this.#isEnding, this.#isServing] = [true, false];
    try {
      this.#serve();
      for (const seat of [...this.#node.seats.keys()]) {
        for (const [other, reason] of this.#node.leaving.splice(0)) this.leave(other, reason);
        this.leave(seat, "ended");
      }
    } finally {
      [this.#isEnding, this.#isServing] = [false, wasServing];
    }
  }

  #passGate(name: string, role: "player" | "spectator", data: unknown): unknown {
    const { store } = this.backend;
    if (this.backend.declared.gates?.join) store.nowMs = Math.max(store.nowMs, this.#node.unix());
    try {
      return passGate(this.backend, name, this.#runner.manifest.codec, { match: this.id, label: this.#node.label, role, data });
    } catch (error) {
      const isAbsent = error instanceof Refusal && role === "player" && this.#awaited.has(name);
      if (isAbsent) this.signal({ topic: "invitee.absent", player_id: name, reason: "kicked" });
      throw error;
    }
  }

  /**
   * Calls `save`, which marks timers for the node by setting and cancelling them, and then restores the timers. Returns the saved state,
   * the timers that pause during sleep, and whether a timer's callback could not be saved.
   */
  #saveForSleep(): { saved: Payload; pausing: number[]; hasUnsaved: boolean } {
    const { timers } = this.#node;
    const before = new Map(timers);
    for (const id of timers.keys()) timers.set(id, Number.NaN);
    try {
      const saved = this.#call((runner) => runner.save());
      const pausing = [...before.keys()].filter((id) => !timers.has(id));
      return { saved, pausing, hasUnsaved: [...timers.values()].some((dueMs) => !Number.isNaN(dueMs)) };
    } finally {
      timers.clear();
      for (const [id, dueMs] of before) timers.set(id, dueMs);
    }
  }

  #reload(next: MatchClass<object>, reason: string): void {
    this.#load(next, this.#saveForSleep().saved);
    this.signal({ topic: "match.resumed", reason });
    if (this.#watchers > 0 && !this.#isOver) this.setWatchers(this.#watchers);
  }

  #load(next: MatchClass<object>, saved: Payload): void {
    const { version } = this.#runner.manifest;
    const [before, replica, timers] = [this.#runner, this.#node.replica, [...this.#node.timers]];
    try {
      this.#runner = this.#runnerOf(next);
      refuse(this.#call((runner) => runner.load(this.#setup, version, saved)));
    } catch (error) {
      // As on a node, the match goes on under the version before.
      [this.#runner, this.#node.replica] = [before, replica];
      this.#sights.clear();
      this.#node.timers.clear();
      for (const [id, dueMs] of timers) this.#node.timers.set(id, dueMs);
      throw error;
    }
  }

  #runnerOf(logic: MatchClass<object>): Runner {
    const { declared } = this.backend;
    const backendOf: BackendOf = (host, awaited) => new Backend(declared, host, awaited);
    const runner = new Runner(logic, this.#budgets.host, usesBackend(logic, declared) ? backendOf : undefined);
    this.#node.replica = runner.synced && new Replica(runner.synced.tables.tables, 1_000 / (runner.manifest.tickHz || 20));
    this.#sights.clear();
    return runner;
  }

  #sightOf(seat: Seat): Sight {
    const [{ replica }, { synced }] = [this.#node, this.#runner];
    if (!replica || !synced) throw new Error("view needs `static schema` in the class of the match");
    const sight = this.#sights.get(seat) ?? new Sight(synced.tables, replica, seat);
    this.#sights.set(seat, sight);
    return sight;
  }

  #accepted(module = this.#runner.manifest.name): string {
    const { name, accepts } = this.#runner.manifest;
    if (accepts === "any" || module === name || this.#kin.includes(module)) return module;
    throw new Refusal(`the match accepts only its namespace, and ${module} is not among the option \`kin\``);
  }

  #payload(value: unknown): Payload {
    if (value === undefined) return "";
    // As another client or module might write it.
    return this.#codec === CODECS.json ? (JSON.stringify(value) ?? "null") : this.#codec.encode(value).slice();
  }

  #call<R>(call: (runner: Runner) => R, seenAtMs?: number): R {
    if (this.#isOver) throw new Error("the match is over");
    enter(this.#runner);
    engine.setClock(this.#node.unix());
    this.#node.seenAtMs = seenAtMs;
    const result = call(this.#budgets.around(this.#runner));
    this.#hasAwaited ||= !this.#runner.awaited.isIdle;
    if (this.#node.replica?.commit(this.#node.nowMs)) {
      for (const [seat, role] of this.#node.seats) if (role !== "bot" || this.#sights.has(seat)) this.#sightOf(seat).look();
    }
    // In a zone that has finished, `#vacate` plays these.
    const leaving = this.#isConsistent && this.#node.finished ? [] : this.#node.leaving.splice(0);
    for (const [seat, reason] of leaving) if (!this.#node.finished && !this.#isOver) this.leave(seat, reason);
    if (this.#node.finished && !this.#isOver && !this.#isEnding) this.end("finished");
    this.#serve();
    return result;
  }

  /** Performs the match's requests in order, and delivers their answers and the signals of commits to the match. */
  #serve(): void {
    if (this.#isServing) return;
    this.#isServing = true;
    try {
      const { store } = this.backend;
      while (this.#signals.length > 0 || (this.#node.asked.length > 0 && !this.#isHeld)) {
        if (this.#signals.length > 0) {
          const data = this.#signals.shift();
          if (!this.#isOver) this.signal({ topic: "operator", data });
          continue;
        }
        const asked = this.#node.asked.shift() as Asked;
        const { request } = asked;
        if (!(this.#answersNumbered || request === undefined || (request >= FIRST_AWAITED && this.#hasAwaited))) continue;
        store.nowMs = Math.max(store.nowMs, this.#node.unix());
        const answer = perform(this.backend, this.id, this.#node, asked);
        if (request !== undefined && !this.#isOver) this.#call((runner) => runner.answer(request, answer));
        store.signal();
      }
    } finally {
      this.#isServing = false;
    }
  }
}

function refuse(reason: string | undefined): void {
  if (reason !== undefined) throw new Refusal(reason);
}
