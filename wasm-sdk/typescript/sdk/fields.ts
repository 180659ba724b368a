// Constructs the object of a match's class, and saves and loads its fields.
//
// A function that the constructor puts into a field is not saved: the constructor recreates it on load. If it may have captured random
// numbers or the time, the values that the constructor read are saved, and are replayed to the constructor on load.

import { adapters, isPointer, type Unsaved, unadaptedOwner, watchUse } from "./adapters.ts";
import { recipeOf } from "./arrows.ts";
import type { Awaited } from "./awaited.ts";
import type { SavedClass } from "./classes.ts";
import { type Captured, capturedBy, isMadeAnew } from "./closures.ts";
import { type Counter, isTopLevel, type Name, NameWriter, placeOfField, setCounters } from "./constants.ts";
import { pathTo, reachable } from "./contents.ts";
import { parseDeep } from "./deep-json.ts";
import { addDefaults } from "./defaults.ts";
import { type Host, LEVELS } from "./host.ts";
import { inspect } from "./inspect.ts";
import { withOrigins } from "./origins.ts";
import type { Context, Match, MatchClass } from "./rookery.d.ts";
import type { Type } from "./schema.ts";
import { pack } from "./state.ts";
import { DRAWS_MAX, setTape, type Tape } from "./tape.ts";
import type { MethodTimer, Timeouts } from "./timeouts.ts";
import { report } from "./trouble.ts";
import { type Constant, type Fields, unpack } from "./unpack.ts";

/** The prefix of a saved state that holds the match's fields rather than its own `save`'s result. The number is the format version. */
export const FIELDS = '{"rookery.fields":1,';

/**
 * The name of the extra field in which the timers of `ctx.after` and `ctx.every` are saved, so that they share objects with the other
 * fields. The fields are then saved as `["timed", fields, text]`, which a version without such timers refuses with that text.
 */
const TIMERS = "rookery.timers";

/** The JSON form of a match's saved fields. Properties other than `timeouts` and `fields` are omitted if there is nothing to store. */
interface SavedFields {
  timeouts: number;
  fields: unknown;
  /** How many requests were awaited; null if that is unknown. */
  awaited?: number | null;
  reversed?: string[];
  names?: Name[];
  constants?: Constant[];
  classes?: SavedClass[];
  counters?: Counter[];
  /** Fields that the constructor makes, and that the match has deleted. */
  deleted?: string[];
  /** The fields whose functions may depend on `draws`: the random numbers and times that the constructor read. */
  drawn?: string[];
  draws?: number[];
}

/** The parts of the runner that saving and loading a match's object need. */
interface Owner {
  readonly host: Host;
  readonly timeouts: Timeouts;
  readonly awaited: Awaited;
}

const REMEDY = "Keep what it is made of in other fields, and make it anew in `load`";

/** A match's object right after its constructor has run. */
export interface Constructed extends Tape {
  game: Match;
  /** A flat list of pairs: each field's key, and then its value if that is a function, or else undefined. */
  fields: unknown[];
}

/**
 * Constructs the match's object, and records the random numbers and times that its constructor reads, or replays those in `given`. It
 * calls no built-in object, because every match runs it and pays a page of memory for each one that it touches.
 */
export function construct(logic: MatchClass, given?: number[]): Constructed {
  const made: Constructed = { draws: undefined, given, game: logic as Match, fields: [] };
  setTape(made);
  try {
    made.game = new logic();
  } finally {
    setTape(undefined);
  }
  let length = 0;
  for (const key in made.game) {
    made.fields[length++] = key;
    made.fields[length++] = functionAt(made.game as Fields, key);
  }
  return made;
}

function functionAt(game: Fields, key: string): unknown {
  try {
    return typeof game[key] === "function" ? game[key] : undefined;
  } catch {
    // A getter that needs a match that has started.
  }
}

/** Runs `packAll`. If that refuses an argument of a timer, rewrites the path in the error message so that it names the timer's method. */
function namingTimers(methods: Map<number, MethodTimer>, packAll: () => unknown): unknown {
  try {
    return packAll();
  } catch (error) {
    const argument = (_: string, id: string, at: string): string => `the timer for ${methods.get(Number(id))?.[0]}: its arguments[${at}]`;
    if (error instanceof TypeError)
      error.message = error.message.replace(/this\["rookery\.timers"\]\.get\((\d+)\)\[1\]\[(\d+)\]/, argument);
    throw error;
  }
}

/** Appends the source position of the field's declaration to an error message about a field, if the build knows it. */
export function withPlace(logic: MatchClass, message: string): string {
  const field = /^cannot (?:save|load) this\.([\w$]+)/.exec(message)?.[1];
  const place = field && placeOfField(logic, field);
  return place ? `${message} (this.${field} is declared at ${withOrigins(place)})` : message;
}

function placingErrors<Result>(logic: MatchClass, run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    if (error instanceof TypeError) error.message = withPlace(logic, error.message);
    throw error;
  }
}

/** Saves and loads the fields of one match's object. */
export class GameObject {
  readonly game: Match;
  readonly #keys: string[] = [];
  /** The functions that the constructor has put into fields. */
  readonly #made = new Map<string, unknown>();
  readonly #draws: number[];
  /** Caches the results of `capturedBy` and `isMadeAnew` for each field. */
  #verdicts: Map<string, Captured | boolean> | undefined;
  /**
   * The WebAssembly pointers that the constructor made for fields which were then overwritten with saved values. Set by `load`, and
   * cleared by `misfit`.
   */
  #replaced: object[] = [];

  constructor(
    private readonly logic: MatchClass,
    private readonly owner: Owner,
    { game, fields, draws = [] }: Constructed,
  ) {
    this.game = game;
    this.#draws = draws;
    for (let at = 0; at < fields.length; at += 2) {
      const key = fields[at] as string;
      if (key in Object.getPrototypeOf(game) && !Object.hasOwn(game, key)) continue;
      this.#keys.push(key);
      if (fields[at + 1]) this.#made.set(key, fields[at + 1]);
    }
  }

  /** Recreates the match's object from what `save` wrote. Returns it with the saved fields, or why this version cannot load them. */
  static load(logic: MatchClass, owner: Owner, ctx: Context, text: string): [GameObject, unknown] | string {
    const saved = parseDeep(text) as SavedFields;
    const {
      timeouts,
      fields,
      names = [],
      constants = [],
      classes = [],
      counters = [],
      deleted = [],
      drawn = [],
      draws: given = [],
    } = saved;
    const object = new GameObject(logic, owner, construct(logic, given));
    const { game } = object;
    const changed = drawn.find((key) => object.#made.has(key) && !logic.transient?.includes(key));
    if (changed !== undefined && object.#draws.length !== given.length) {
      return (
        `the function in this.${changed} may not be what it was: the constructor reads chance or time ${object.#draws.length} times, ` +
        `and did ${given.length} times. If that does not matter, name the field in \`static transient\``
      );
    }
    owner.timeouts.count = timeouts;
    owner.awaited.count = saved.awaited === null ? undefined : (saved.awaited ?? 0);
    owner.awaited.reversed = saved.reversed ?? [];
    const [missing, links]: [string[], (() => void)[]] = [[], []];
    const timed = Array.isArray(fields) && fields[0] === "timed" ? fields[1] : undefined;
    const surroundings = { names, constants, classes, made: object.#made, missing, links };
    const state = placingErrors(logic, () => unpack(timed ?? fields, logic.classes, [game, ctx], surroundings));
    if (timed) {
      owner.timeouts.methods = (state as Fields)[TIMERS] as Map<number, MethodTimer>;
      delete (state as Fields)[TIMERS];
    }
    if (logic.schema) addDefaults(logic.schema as unknown as Type, (state as Fields).state, (game as Fields).state);
    if (adapters.length > 0) {
      const initial = Object.keys(state as Fields).map((key) => Object.getOwnPropertyDescriptor(game, key)?.value);
      const pointers = reachable(initial, new Set([game]), isTopLevel).filter(isPointer);
      for (const adapter of adapters) for (const pointer of pointers) adapter.discard(pointer);
      // A version that brings the first world keeps the constructor's.
      if (text.includes('["pointer",')) object.#replaced = pointers;
    }
    Object.assign(game, state);
    setCounters(names, counters);
    for (const key of deleted) Reflect.deleteProperty(game, key);
    for (const link of links) placingErrors(logic, link);
    if (missing.length > 0) {
      const which = missing.slice(0, 3).join(", ") + (missing.length > 3 ? ` and ${missing.length - 3} more` : "");
      owner.host.log(LEVELS.warn, `this version has changed or lacks ${which}: the fields keep copies of the old`.toWellFormed());
    }
    return [object, state];
  }

  /**
   * Returns why the loaded match cannot continue, or undefined if it can. For example, a new field may hold a physics body of the
   * constructor's world, which the saved world has replaced. The author's `load` could have fixed that.
   */
  misfit(ctx: Context): string | undefined {
    const replaced = new Set(this.#replaced.splice(0));
    const orphan = replaced.size > 0 && reachable([this.game], new Set([ctx]), isTopLevel).find((one) => replaced.has(one));
    if (!orphan) {
      // A variable outside of the fields may still hold it.
      const text = "the match uses the world of its constructor, which the saved world has replaced. Reach the world through its field";
      watchUse([...replaced], () => report(this.owner.host, "value_lost", "replaced world", inspect(new Error(text))));
      return undefined;
    }
    const why = "it belongs to the world of the constructor, which the saved world has replaced. Make it anew in `load`";
    return withPlace(this.logic, `cannot load this${pathTo(this.game, orphan, [ctx])}: ${why}`).toWellFormed();
  }

  /**
   * Throws if a save may miss state in a package's WebAssembly memory, unless the author has allowed that in `static transient`. It is
   * meant for a match that has called WebAssembly.
   */
  checkMemories(unsaved: Unsaved[], ctx: Context): void {
    const [owner, transient = []] = [unadaptedOwner(), this.logic.transient];
    if (!transient.includes("WebAssembly")) {
      const remedy = "Write `save` and `load`, for the match or with `defineSave` for a class";
      const lack = unsaved[0]?.text ?? (owner && `the WebAssembly of ${owner}, whose memory does not pass to a new version. ${remedy}`);
      const otherwise = 'If the match needs nothing more of that memory, write `static transient = ["WebAssembly"]`';
      if (lack) throw new TypeError(`cannot save the match's fields: it uses ${lack}. ${otherwise}`);
    }
    // The author may have meant only the other package.
    if (!owner || unsaved.length === 0) return;
    const values = transient.map((key) => (this.game as Fields)[key]);
    const meant = reachable(values, new Set([this.game, ctx]), isTopLevel);
    for (const { pointer, text } of unsaved) {
      if (!meant.includes(pointer)) report(this.owner.host, "value_lost", "unsaved world", `the save lacks ${text}`);
      for (const adapter of adapters) adapter.discard(pointer);
    }
  }

  /** Serializes the match's fields. Throws if a field could not be restored exactly. */
  save(ctx: Context): string {
    // Made anew, the function of another object would belong to a second one beside that in the fields.
    const borrowed = [...this.#made.values()].filter((one) => (recipeOf(one)?.owner ?? this.game) !== this.game);
    try {
      if (borrowed.length > 0) return this.#save(ctx, borrowed);
    } catch {
      // Unless that object cannot be saved, in which case the fields cannot hold it either.
    }
    return placingErrors(this.logic, () => this.#save(ctx, []));
  }

  /**
   * Serializes the match's fields. `borrowed` are functions that the constructor put into fields but whose `this` is another object. They
   * are saved with that object.
   */
  #save(ctx: Context, borrowed: unknown[]): string {
    const { game, logic } = this;
    const drawn: string[] = [];
    // Other places may hold these functions too, since the next constructor makes equal ones.
    const equal = [...this.#made].filter(([key, one]) => !borrowed.includes(one) && this.#captured(key) === "nothing");
    const made = new Map(equal.map(([key, one]) => [one, key]));
    const isSaved = (key: string | symbol): boolean => this.#isSaved(key, made, borrowed, drawn);
    const keys = Reflect.ownKeys(game).filter((key) => !logic.transient?.includes(key as string) && isSaved(key));
    const fields: Fields = Object.fromEntries(keys.map((key) => [key, Reflect.get(game, key)]));
    const [names, constants, classes] = [new NameWriter(), [] as Constant[], [] as SavedClass[]];
    const { count, methods } = this.owner.timeouts;
    if (methods.size > 0) fields[TIMERS] = methods;
    const surroundings = { names, constants, classes, made, asTree: logic.schema !== undefined };
    const packed = namingTimers(methods, () => pack(fields, logic.classes ?? {}, [game, ctx], surroundings));
    const saved: SavedFields = { timeouts: count, fields: methods.size > 0 ? ["timed", packed, "timer of ctx.after"] : packed };
    if (classes.length > 0) saved.classes = classes;
    const deleted = this.#keys.filter((key) => !Object.hasOwn(game, key));
    const counters = names.changedCounters();
    if (names.names.length > 0) Object.assign(saved, { names: names.names, constants, counters });
    if (this.owner.awaited.count !== 0) saved.awaited = this.owner.awaited.count ?? null;
    if (this.owner.awaited.reversed.length > 0) saved.reversed = this.owner.awaited.reversed;
    if (deleted.length > 0) saved.deleted = deleted;
    if (drawn.length > 0) Object.assign(saved, { drawn, draws: this.#draws });
    return FIELDS + JSON.stringify(saved).slice(1);
  }

  /**
   * Whether the field `key` must be saved. False if a loaded object gets the same value anyway. Adds the key to `drawn` if that depends on
   * the random numbers or times that the constructor read.
   */
  #isSaved(key: string | symbol, made: Map<unknown, string>, borrowed: unknown[], drawn: string[]): boolean {
    const { value, enumerable, writable, set } = Object.getOwnPropertyDescriptor(this.game, key) as PropertyDescriptor;
    const unfit = (what: string): TypeError => new TypeError(`cannot save this.${String(key)}, which ${what}`);
    if (!enumerable) return false;
    if (typeof key === "symbol") return true;
    if (!writable) {
      if (!this.#keys.includes(key)) throw unfit("is an accessor or read-only");
      if (writable === false && (Object(value) === value || this.#draws.length > 0)) throw unfit("is read-only");
      return set !== undefined;
    }
    if (typeof value !== "function" || borrowed.includes(value)) return true;
    const isFirst = this.#made.get(key) === value;
    // The constructor may have chosen it by chance.
    if (isTopLevel(value)) return !isFirst || this.#draws.length > 0;
    if (!isFirst && made.has(value)) return true;
    const captured = isFirst ? this.#captured(key) : undefined;
    if (captured === "nothing" || this.#verdict(`anew ${key}`, () => isMadeAnew(key, this.game))) return false;
    if (!isFirst && recipeOf(value)) return true;
    if (!isFirst) throw unfit(`holds a function that the constructor did not put there. ${REMEDY}`);
    if (captured === "state") throw unfit(`holds a function with variables of its own. ${REMEDY}, or name it in \`static transient\``);
    if (this.#draws.length > DRAWS_MAX) throw unfit(`holds a function that may be made of random numbers. ${REMEDY}`);
    if (this.#draws.length > 0) drawn.push(key);
    return false;
  }

  #captured(key: string): Captured {
    return this.#verdict(`captured ${key}`, () => capturedBy(this.#made.get(key) as () => void, key, this.game)) as Captured;
  }

  #verdict(question: string, judge: () => Captured | boolean): Captured | boolean {
    this.#verdicts ??= new Map();
    const verdict = this.#verdicts.get(question) ?? judge();
    this.#verdicts.set(question, verdict);
    return verdict;
  }
}
