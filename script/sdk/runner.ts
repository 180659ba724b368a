// The exports of match.wit, as calls of the author's class. The engine calls a runner, and so does the mock host. Records are arrays.

import { CODECS, type Codec } from "./codec.ts";
import { declare, listTopLevel } from "./constants.ts";
import { contextOf } from "./context.ts";
import { parseDeep } from "./deep-json.ts";
import { addDefaults } from "./defaults.ts";
import { type Constructed, construct, FIELDS, GameObject } from "./fields.ts";
import { enter } from "./globals.ts";
import { engine, type Host, LEAVE_REASONS, type Pairs, type Payload, ROLES, SCAN } from "./host.ts";
import { manifestOf, manifestRow } from "./manifest.ts";
import { Refusal } from "./refusal.ts";
import type { Context, Manifest, Match, MatchClass, Setup } from "./rookery.d.ts";
import type { Type } from "./schema.ts";
import { Synced } from "./synced.ts";
import { Tables } from "./tables.ts";
import { FIRST_TIMEOUT, Timeouts } from "./timeouts.ts";

type InviteeRow = [playerId: string, team: number, party: string | undefined, properties: string];
export type SetupRow = [matchId: string, name: string | undefined, params: Payload, invited: InviteeRow[], extra: Pairs];
type PlayerRow = [seat: number, id: string, name: string, role: number, team: number | undefined, extra: Pairs];
type EntryRow = [key: string, data: Payload, version: string];

export class Runner {
  readonly manifest: Required<Manifest>;
  readonly timeouts: Timeouts;
  /** None without a schema. The engine and the mock host tell it when a call has settled. */
  readonly synced: Synced | undefined;
  private readonly codec: Codec;
  private readonly ctx: Context;
  /** Made when the match begins, so that initial values of fields may draw random numbers. */
  game: Match = {};
  private constructed: Constructed | undefined;
  /** Made by the first `save` or by `load`. */
  private object: GameObject | undefined;

  constructor(
    private readonly logic: MatchClass,
    readonly host: Host,
  ) {
    this.manifest = manifestOf(logic);
    this.codec = CODECS[this.manifest.codec];
    this.ctx = contextOf(host, this.codec);
    if (logic.schema !== undefined) this.synced = new Synced(new Tables(logic.schema as unknown as Type), host, this.manifest.tickHz > 0);
    this.synced?.equip(this.ctx);
    this.timeouts = new Timeouts(host);
    // The class itself may have no variable.
    declare("", () => ({ default: logic }));
    listTopLevel();
    enter(this);
  }

  describe(): unknown[] {
    const schema = this.synced && { state: JSON.stringify({ tables: this.synced.tables.tables }) };
    return manifestRow({ ...this.manifest, extra: { ...this.manifest.extra, scan: "cursor", ...schema } });
  }

  start(setup: SetupRow): string | undefined {
    this.constructed = construct(this.logic);
    this.game = this.constructed.game;
    return this.begin(() => this.game.start?.(this.ctx, this.setupOf(setup)));
  }

  join([seat, id, name, role, team, pairs]: PlayerRow, data: Payload): string | undefined {
    const extra = Object.fromEntries(pairs);
    const player = { seat, id, name, role: ROLES[role] ?? "player", team, transferredFrom: extra.from, extra };
    return refusalOf(() => this.game.join?.(this.ctx, player, this.decodeForeign(data)));
  }

  leave(seat: number, reason: number): void {
    this.game.leave?.(this.ctx, seat, LEAVE_REASONS[reason] ?? "left");
  }

  message(seat: number, n: number, data: Payload): void {
    let input: unknown;
    try {
      input = this.codec.decode(data);
    } catch {
      // Nested too deeply. As a failed call, a player could end the match with fifty of them.
      return;
    }
    this.game.message?.(this.ctx, seat, input, n);
  }

  tick(elapsedMs: number): void {
    if (this.synced) this.synced.isDue = true;
    this.game.tick?.(this.ctx, elapsedMs);
  }

  timer(id: number): void {
    if (id >= FIRST_TIMEOUT) this.timeouts.fire(id);
    else this.game.timer?.(this.ctx, id);
  }

  receive(sender: string, data: Payload): void {
    this.game.receive?.(this.ctx, sender, this.decodeForeign(data));
  }

  answer(request: number, rows: EntryRow[] | string): void {
    const more = typeof rows !== "string" && rows.length > 1 && rows.at(-1)?.[0] === SCAN.more ? rows.pop() : undefined;
    const outcome =
      typeof rows === "string"
        ? { entries: [], error: rows }
        : { entries: rows.map(([key, data, version]) => ({ key, data: this.decodeForeign(data), version })) };
    this.game.answer?.(this.ctx, request, more ? { ...outcome, cursor: more[2] } : outcome);
  }

  signal(topic: string, data: string): void {
    if (this.synced && topic === "match.ending") this.synced.isDue = true;
    this.game.signal?.(this.ctx, { ...JSON.parse(data), topic });
  }

  resync(seat: number): void {
    this.game.resync?.(this.ctx, seat);
  }

  save(): Payload {
    if (this.game.save) return this.codec.encode(this.game.save());
    this.object ??= new GameObject(this.logic, this, this.constructed as Constructed);
    return this.object.save(this.ctx);
  }

  load(setup: SetupRow, by: string, saved: Payload): string | undefined {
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
      if (!this.game.load) return `version ${by} has a \`save\` of its own, so this one needs \`load\``;
      state = this.decodeForeign(
        saved,
        this.manifest.codec === "json" ? (json) => (json ? parseDeep(json as string) : undefined) : undefined,
      );
    }
    const refusal = this.begin(() => this.game.load?.(this.ctx, this.setupOf(setup), { by, state }));
    // The author's own `load` has made the state of what the earlier version saved.
    if (this.synced && !this.object) addDefaults(this.synced.tables.types[0], Reflect.get(this.game, "state"));
    return refusal;
  }

  /** Makes the first call of the match's object. */
  private begin(call: () => void): string | undefined {
    this.synced?.begin(this.game);
    return refusalOf(call);
  }

  private setupOf([matchId, name, params, rows, extra]: SetupRow): Setup {
    const invited = rows.map(([playerId, team, party, properties]) => ({ playerId, team, party, properties: JSON.parse(properties) }));
    return { matchId, name, params: this.decodeForeign(params), invited, extra: Object.fromEntries(extra) };
  }

  /** What another module wrote need not be JSON: then it stays text. */
  private decodeForeign(data: Payload, decode = this.codec.decode): unknown {
    try {
      return decode(data);
    } catch {
      return data;
    }
  }
}

/** The reason of a `Refusal` that the call throws, also in an `async` method. */
function refusalOf(call: () => void): string | undefined {
  try {
    call();
    engine.settle();
    return undefined;
  } catch (error) {
    if (error instanceof Refusal) return error.message.toWellFormed();
    throw error;
  }
}
