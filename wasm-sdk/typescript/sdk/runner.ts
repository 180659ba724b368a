// Implements match.wit's exports by calling the author's match class, for both the engine and the mock host. WIT records are arrays.

import { watchLoad, watchSave } from "./adapters.ts";
import { type Answer, Awaited, FIRST_AWAITED, RECORDING_REQUEST, UNAWAITED } from "./awaited.ts";
import type { Backend } from "./backend.ts";
import { CODECS, type Codec, decodeForeign } from "./codec.ts";
import { declare, listTopLevel } from "./constants.ts";
import { contextOf } from "./context.ts";
import { parseDeep } from "./deep-json.ts";
import { addDefaults } from "./defaults.ts";
import { AWAITS, BACKEND_USE } from "./facts.ts";
import { type Constructed, construct, FIELDS, GameObject, withPlace } from "./fields.ts";
import { enter } from "./globals.ts";
import { engine, type Host, LEAVE_REASONS, LEVELS, type Pairs, type Payload, REFUSED_FOR, ROLES } from "./host.ts";
import { Inputs, MISFIT } from "./inputs.ts";
import { Joining } from "./joining.ts";
import { fromJson, SAVED } from "./json.ts";
import { manifestOf, manifestRow } from "./manifest.ts";
import { failure } from "./origins.ts";
import { Refusal } from "./refusal.ts";
import type { Context, Invitee, Manifest, Match, MatchClass, Outcome, Player, Setup, Signal } from "./rookery.d.ts";
import { Rounding } from "./rounding.ts";
import type { Type } from "./schema.ts";
import { START_STALL_MS, START_TIMER, Starting } from "./starting.ts";
import { takeCursor } from "./storage.ts";
import { Synced } from "./synced.ts";
import { Tables } from "./tables.ts";
import { FIRST_TIMEOUT, Timeouts } from "./timeouts.ts";
import { report, type TroubleKind, UNLOGGED } from "./trouble.ts";

type InviteeRow = [playerId: string, team: number, party: string | undefined, properties: string];
export type SetupRow = [matchId: string, name: string | undefined, params: Payload, invited: InviteeRow[], extra: Pairs];
type PlayerRow = [seat: number, id: string, name: string, role: number, team: number | undefined, extra: Pairs];

export type BackendOf = (host: Host, awaited: Awaited) => Backend;

export class Runner {
  readonly manifest: Required<Manifest>;
  readonly timeouts: Timeouts;
  readonly rounding: Rounding;
  /** The match's synced state, or undefined without a schema. The engine and the mock host call its `settled` at the end of a call. */
  readonly synced: Synced | undefined;
  /** The validator of inputs, or undefined without `static inputs`. */
  readonly inputs: Inputs | undefined;
  readonly awaited: Awaited;
  /** The script's access to the backend, or undefined if it uses none. The engine and mock host call its `settled` as a call ends. */
  readonly backend: Backend | undefined;
  private readonly codec: Codec;
  private readonly ctx: Context;
  private readonly starting: Starting;
  /** The instance of the author's match class. It is created only when the match begins, so field initializers can draw random numbers. */
  game: Match = {};
  private matchId = "";
  private constructed: Constructed | undefined;
  /** Saves and loads the match's fields. It is created by the first `save`, or by `load`. */
  private object: GameObject | undefined;
  private readonly wasmCalls = engine.wasm.calls();

  constructor(
    private readonly logic: MatchClass,
    readonly host: Host,
    backendOf?: BackendOf,
  ) {
    this.manifest = manifestOf(logic);
    this.codec = CODECS[this.manifest.codec];
    this.awaited = new Awaited(() => host.unit());
    this.timeouts = new Timeouts(host, this);
    this.ctx = contextOf({ host, codec: this.codec, awaited: this.awaited }, this.timeouts, () => this.matchId);
    this.starting = new Starting(host, this.awaited, this.manifest.joinsAwait);
    this.backend = backendOf?.(host, this.awaited);
    this.backend?.equip(this.ctx);
    if (logic.schema !== undefined) this.synced = new Synced(new Tables(logic.schema as unknown as Type), host, this.manifest.tickHz > 0);
    this.synced?.equip(this.ctx);
    this.inputs = Inputs.of(logic, this.manifest.codec, host);
    this.rounding = new Rounding(host);
    // The class itself may have no variable.
    declare("", () => ({ default: logic }));
    listTopLevel();
    enter(this);
  }

  describe(): unknown[] {
    const schema = this.synced && { state: JSON.stringify({ tables: this.synced.tables.tables }) };
    const backend = this.backend && { backend: this.backend.describe(this.logic) };
    const inputs = this.inputs?.records[0] && { "packed-inputs": this.inputs.schema };
    const own = {
      readable: JSON.stringify(this.manifest.readable),
      scan: "cursor",
      refusals: "reason",
      sender: "module",
      "start-timer": String(START_TIMER),
    };
    return manifestRow({ ...this.manifest, extra: { ...this.manifest.extra, ...own, ...schema, ...inputs, ...backend } });
  }

  start(setup: SetupRow): string | undefined {
    this.matchId = setup[0];
    this.constructed = construct(this.logic);
    this.game = this.constructed.game;
    const refusal = this.begin("start", () => {
      const result: unknown = this.game.start?.(this.ctx, this.setupOf(setup));
      this.starting.follow(result);
      return result;
    });
    this.starting.advance();
    return refusal;
  }

  join([seat, id, name, role, team, pairs]: PlayerRow, data: Payload): string | undefined {
    // The mock host does not make a join wait.
    if (this.starting.isPending) return "the match's `start` has not finished yet";
    const extra = Object.fromEntries(pairs);
    const transferredFromModule = extra.from === this.matchId ? this.manifest.name : extra["from-module"];
    const player: Player = {
      seat,
      id,
      name,
      role: ROLES[role] ?? "player",
      team,
      transferredFrom: extra.from,
      transferredFromModule,
      extra,
    };
    if (extra["previous-seat"]) player.previousSeat = Number(extra["previous-seat"]);
    // What a match writes for a traveller who has come back is no charge.
    const joining = extra.from === this.matchId ? undefined : new Joining(this.host, id, !this.game.save);
    const refuse = (): void => joining && this.awaited.refuse(joining);
    this.awaited.joining = joining;
    const refusal = this.refusalOf(
      () => {
        const result: unknown = this.game.join?.(this.ctx, player, this.decodeForeign(data));
        if (!joining || !(result instanceof Promise)) return result;
        const { joins } = this.awaited;
        joins.set(id, joining);
        return result.finally(() => joins.get(id) === joining && joins.delete(id));
      },
      (reason) => {
        refuse();
        this.ctx.kick(seat, reason);
      },
    );
    if (refusal !== undefined) refuse();
    this.releaseWithoutBackend();
    return refusal;
  }

  /** Sends what a `join` has held back. With a backend, that is done at the end of every call. */
  private releaseWithoutBackend(): void {
    if (this.backend || !this.awaited.isHolding) return;
    engine.settle();
    this.awaited.release();
  }

  leave(seat: number, reason: number): void {
    this.game.leave?.(this.ctx, seat, LEAVE_REASONS[reason] ?? "left");
  }

  message(seat: number, n: number, data: Payload): void {
    let input: unknown;
    try {
      input = this.codec.decode(data);
    } catch {
      // Nested too deeply. That is no fault of the match logic, so no call fails.
      if (this.inputs) this.inputs.unread(seat);
      else report(this.host, "input_misfit", "", `an input of seat ${seat} is dropped: it is nested too deeply`, UNLOGGED);
      return;
    }
    if (this.inputs) input = this.inputs.check(seat, input);
    if (input === MISFIT) return;
    if (this.game.message) this.game.message(this.ctx, seat, input, n);
    else this.input(seat, n, input);
  }

  /** Delivers an input that the node has already validated. The engine calls it instead of `message` (engine/input_records.c). */
  input(seat: number, n: number, input: unknown): void {
    if (this.game.message) this.game.message(this.ctx, seat, input, n);
    else this.lacks("message", "input_misfit", `an input of seat ${seat}`);
  }

  tick(elapsedMs: number): void {
    if (this.synced) this.synced.isDue = true;
    this.game.tick?.(this.ctx, elapsedMs);
  }

  timer(id: number): void {
    if (id === START_TIMER) {
      const why = `\`start\` has neither finished nor got an answer for ${START_STALL_MS / 1_000} s, while joins waited for it`;
      report(this.host, "budget", "start", `the match ends: ${why} (\`joinsAwait\` in the manifest)`, LEVELS.error);
      this.refuseLate("the match did not start in time");
    } else if (id >= FIRST_TIMEOUT || this.timeouts.methods.has(id)) this.timeouts.fire(id, this.ctx);
    else if (this.game.timer) this.game.timer(this.ctx, id);
    else this.lacks("timer", "timer_dropped", `timer ${id}`);
  }

  /** Delivers mail from another match. A node appends a space and the sender's module to `sender`. The mock host uses `mocked`. */
  receive(sender: string, data: Payload, mocked?: string): void {
    const [matchId, module] = mocked === undefined ? sender.split(" ") : [sender, mocked];
    if (this.game.receive) this.game.receive(this.ctx, matchId, this.decodeForeign(data), module);
    else this.lacks("receive", "mail_dropped", `mail from ${matchId}`);
  }

  answer(request: number, rows: Answer): void {
    if (request === RECORDING_REQUEST && this.backend) {
      if (typeof rows === "string") report(this.host, "request_failed", "", `a request about the recording is dropped: ${rows}`, UNLOGGED);
      this.synced?.skip();
      return;
    }
    if (request >= FIRST_AWAITED) {
      if (this.awaited.answer(request, rows)) {
        this.starting.advance();
        this.releaseWithoutBackend();
        return;
      }
      // A script that has awaited nothing may use such numbers itself.
      if (this.awaited.count !== 0) {
        const example = "the answer to a request from before the match was loaded is dropped, and the code that awaited it does not run";
        if (request >= FIRST_AWAITED + UNAWAITED && this.backend) this.backend.answerEarlierCommit(rows);
        else report(this.host, "request_failed", "", example);
        return;
      }
    }
    if (typeof rows === "string") {
      const outcome = failureOf(rows);
      if (this.game.answer) this.game.answer(this.ctx, request, outcome);
      else this.lacks("answer", "request_failed", `the error "${outcome.error}" of request ${request}`);
      return;
    }
    const cursor = takeCursor(rows);
    const outcome = { entries: rows.map(([key, data, version]) => ({ key, data: this.decodeForeign(data), version })) };
    this.game.answer?.(this.ctx, request, cursor === undefined ? outcome : { ...outcome, cursor });
  }

  signal(topic: string, data: string): void {
    if (topic === "rookery.call" && this.backend) {
      this.backend.invocation.begin(data);
      return;
    }
    if (topic === "audience") {
      Reflect.set(this.ctx, "watchers", JSON.parse(data).watchers);
      this.synced?.skip();
      return;
    }
    if (this.synced && topic === "match.ending") this.synced.isDue = true;
    if (topic === "match.resumed" && JSON.parse(data).reason === "woken") this.timeouts.noteWoken();
    this.game.signal?.(this.ctx, { ...fromJson<Signal>(data), topic } as Signal);
  }

  resync(seat: number): void {
    this.game.resync?.(this.ctx, seat);
  }

  save(): Payload {
    if (this.manifest.sleepAfterMs > 0) this.timeouts.noteForSleep();
    if (this.game.save) return watchSave(() => this.saveByAuthor())[0];
    const hasCalledWasm = engine.wasm.calls() !== this.wasmCalls;
    this.object ??= new GameObject(this.logic, this, this.constructed as Constructed);
    const { object } = this;
    const [saved, unsaved] = watchSave(() => object.save(this.ctx));
    if (hasCalledWasm) object.checkMemories(unsaved, this.ctx);
    return saved;
  }

  private saveByAuthor(): Payload {
    this.needMethod("save");
    const state = this.game.save?.();
    try {
      return this.codec.encode(state, "it", SAVED);
    } catch (error) {
      throw failure("cannot encode what `save` has returned", error);
    }
  }

  /** Throws if the match's `save` or `load` is set but is not a method. A game may well have such a field, like a truck's load. */
  private needMethod(name: "save" | "load"): void {
    const held: unknown = this.game[name];
    if (held === undefined || held === null || typeof held === "function") return;
    throw new TypeError(withPlace(this.logic, `cannot ${name} this.${name}: \`${name}\` must be a method of the match. Rename the field`));
  }

  load(setup: SetupRow, by: string, saved: Payload): string | undefined {
    return watchLoad(() => this.continueFrom(setup, by, saved));
  }

  private continueFrom(setup: SetupRow, by: string, saved: Payload): string | undefined {
    this.matchId = setup[0];
    const text = typeof saved === "string" ? saved : engine.decode(saved);
    let state: unknown;
    if (text.startsWith(FIELDS)) {
      const loaded = GameObject.load(this.logic, this, this.ctx, text);
      if (typeof loaded === "string") return loaded.toWellFormed();
      [this.object, state] = loaded;
      this.game = this.object.game;
    } else {
      this.constructed = construct(this.logic);
      this.game = this.constructed.game;
      if (AWAITS || BACKEND_USE || this.manifest.backend) this.awaited.count = undefined;
      if (!this.game.load) return `version ${by} has a \`save\` of its own, so this one needs \`load\``;
      state = this.decodeForeign(
        saved,
        this.manifest.codec === "json" ? (json) => (json ? parseDeep(json as string) : undefined) : undefined,
      );
    }
    this.needMethod("load");
    // A version that has dropped `save` may have a `load` that only adjusts fields. It would go on with those of the constructor.
    let isIgnored = !this.object && !this.game.save && state !== undefined && state !== null;
    const given = {
      by,
      get state(): unknown {
        isIgnored = false;
        return state;
      },
      set state(changed) {
        state = changed;
      },
    };
    const refusal = this.begin("load", () => this.game.load?.(this.ctx, this.setupOf(setup), given));
    // A `load` that awaits a request may read it later.
    if (isIgnored && this.awaited.isIdle)
      return refusal ?? `version ${by} has a \`save\` of its own, so no field is restored: \`load\` must read \`saved.state\``;
    // The author's own `load` has made the state of what the earlier version saved.
    if (this.synced && !this.object) addDefaults(this.synced.tables.types[0], Reflect.get(this.game, "state"));
    return refusal ?? this.timeouts.misfit() ?? this.object?.misfit(this.ctx);
  }

  private lacks(method: string, kind: TroubleKind, what: string): void {
    report(this.host, kind, method, `${what} is dropped: the match has no method \`${method}\``, UNLOGGED);
  }

  /** Makes the first call on the match's object, `start` or `load`. Returns the reason if it refuses. */
  private begin(which: "start" | "load", call: () => unknown): string | undefined {
    this.synced?.begin(this.game, which === "load");
    const refusal = this.refusalOf(call, (reason) => this.refuseLate(reason));
    // A match that refuses to begin may have made no state, which is no fault.
    if (refusal !== undefined && this.synced) this.synced.isDue = false;
    return refusal;
  }

  /** Runs `call`, and returns the message of a `Refusal` it throws, even from an `async` method. `late` takes one from a later call. */
  private refusalOf(call: () => unknown, late: (reason: string) => void): string | undefined {
    try {
      const result = call();
      if (result === undefined) engine.settle();
      else this.settleAsync(result, late);
      return undefined;
    } catch (error) {
      if (error instanceof Refusal) return error.message.toWellFormed();
      throw error;
    }
  }

  /** Runs the promise jobs of an `async` method that returned `result`. A `Refusal` that is thrown in a later call can no longer refuse. */
  private settleAsync(result: unknown, late: (reason: string) => void): void {
    let isLate = false;
    if (result instanceof Promise) {
      result.catch((error: unknown) => {
        if (!(isLate && error instanceof Refusal)) throw error;
        late(error.message);
      });
    }
    engine.settle();
    isLate = true;
  }

  /** Finishes a match that refuses after its `start` or `load` call has returned. The node passes the reason to the waiting joins. */
  private refuseLate(reason: string): void {
    this.ctx.finish(this.manifest.codec === "json" ? { refused: reason } : reason);
  }

  private setupOf([matchId, name, params, rows, extra]: SetupRow): Setup {
    const invited = rows.map(([playerId, team, party, properties]) => ({
      playerId,
      team,
      party,
      properties: fromJson<Invitee["properties"]>(properties),
    }));
    return { matchId, name, params: this.decodeForeign(params), invited, extra: Object.fromEntries(extra) };
  }

  private decodeForeign(data: Payload, decode = this.codec.decode): unknown {
    return decodeForeign(decode, data);
  }
}

function failureOf(error: string): Outcome {
  if (!error.startsWith(REFUSED_FOR)) return { entries: [], error };
  return { entries: [], error: "refused", reason: error.slice(REFUSED_FOR.length) };
}
