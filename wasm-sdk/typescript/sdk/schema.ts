// Implements `t`, the builders of the schemas that describe synced state and inputs. Pages import this file too, so it does not depend on
// the engine. rookery.d.ts has the types that authors see, and tables.ts turns a schema into the tables of docs/reference/state-tables.md.

import { givenFields, makerOf, WORD_MAX } from "./fitting.ts";
import { lose, stepped } from "./losses.ts";
import { natives } from "./natives.ts";
import type { Types } from "./rookery.d.ts";
import { hold, type Plan, planOf, type Round, release, roundOf, type Step, stepOf } from "./stepping.ts";
import { type Table, Tables } from "./tables.ts";
import { isMap, keysOf, stepRows, UsedRows, unwrapped } from "./used-rows.ts";

export type Scalar = "bool" | "int" | "enum" | "fixed" | "angle" | "float" | "double" | "text" | "bytes";
export type Rule =
  { see: "owner" | "group"; field: string | undefined } | { see: "near"; x: string; y: string; radius: number; max?: number };
export type Row = Record<string, unknown>;

/** The definition of a schema type. Each `kind` uses only some of these properties. */
export interface Parts {
  kind: Scalar | "struct" | "list" | "map" | "set" | "tagged" | "local";
  isOptional?: boolean;
  scale?: number;
  bits?: number;
  values?: readonly string[];
  smooth?: { jump?: number };
  fields?: [name: string, type: Type][];
  key?: "int" | "seat" | "text";
  /** The type of the rows of a list or a map, or of the members of a set. */
  item?: Type;
  variants?: [tag: string, type: Type][];
  initial?: unknown;
  /** Creates a fresh copy of the value that was given to `default()`. */
  preset?: () => unknown;
  /** `min` and `max` are the bounds of a number, or of a length. */
  min?: number;
  max?: number;
  isRounded?: boolean;
  rule?: Rule;
  historyMs?: number;
  isManual?: boolean;
  isViewers?: boolean;
}

const HISTORY_MS_MAX = 2_000;
const NUMBERS = ["int", "fixed", "angle", "float", "double"];
const SIZED = ["text", "bytes", "list", "map", "set"];

export class Type {
  readonly parts: Parts;
  /** Rounds a value to the precision with which it is sent. Undefined for a type whose values are sent exactly. */
  readonly round: Round | undefined;
  /** The implementation of `step`. Only a struct with numbers to round has one. */
  private readonly stepper: Step | undefined;
  /** The template for a struct's new rows: its fields in order, with those defaults that all rows can share. */
  private readonly blank: Row = {};
  private readonly names: string[] = [];
  /** The fields of a struct whose default must be created anew for each row, such as collections. */
  private readonly made: [string, Type][] = [];
  /** The rounding plan of each of a struct's fields that has numbers to round. */
  private readonly plans = new Map<string, Plan>();

  constructor(parts: Parts) {
    this.parts = parts;
    this.round = roundOf(parts);
    const step = parts.fields && planOf(parts, "");
    this.stepper = this.round && step && stepOf(step);
    for (const [name, type] of parts.fields ?? []) {
      const { kind, initial, isOptional } = type.parts;
      const isShared = !["struct", "list", "map", "set", "tagged", "bytes"].includes(kind) && typeof initial !== "function";
      this.blank[name] = isShared ? type.initial() : undefined;
      if (!isShared) this.made.push([name, type]);
      else if (!isOptional) this.names.push(name);
    }
    for (const [name, type] of parts.fields ?? []) if (type.round) this.plans.set(name, planOf(type.parts, name));
    if (!step) return;
    const { blank, names, made, plans } = this;
    natives.engine?.adopt(this, { step, rows: { ...step, plans: [...plans.values()] }, blank, names, hasMade: made.length > 0 });
  }

  create(given?: unknown): unknown {
    if (this.parts.kind !== "struct") return given ?? this.initial();
    const { blank, names } = this;
    const row = { ...blank, ...(given as Row | undefined) };
    for (let at = 0; at < names.length; at++) if (row[names[at]] === undefined) row[names[at]] = blank[names[at]];
    return this.complete(row, given);
  }

  /** Fills in the defaults of a new row that cannot be shared between rows, such as collections. The engine calls it too. */
  private complete(row: Row, given: unknown): Row {
    const { made } = this;
    for (let at = 0; at < made.length; at++) {
      const field = made[at] as [string, Type];
      const value = row[field[0]];
      if (value === undefined) {
        if (!(field[1].parts.isOptional && given && field[0] in (given as Row))) row[field[0]] = field[1].initial();
      } else if (field[1].parts.kind === "struct" && value?.constructor === Object) row[field[0]] = field[1].create(value);
    }
    return row;
  }

  /** The value of a field that nobody has set. */
  initial(): unknown {
    const { kind, isOptional, values, variants, initial, preset } = this.parts;
    if (preset) return preset();
    if (isOptional) return undefined;
    if (kind === "struct") return this.create();
    if (kind === "list") return [];
    if (kind === "map") return new Map();
    if (kind === "set") return new Set();
    if (variants) return variants[0][1].create({ type: variants[0][0] });
    if (kind === "local") return typeof initial === "function" ? initial() : initial;
    if (kind === "bytes") return new Uint8Array();
    return kind === "bool" ? false : kind === "text" ? "" : kind === "enum" ? values?.[0] : 0;
  }

  step(row: never, input: unknown, change: (row: unknown, input: unknown) => unknown): unknown {
    return this.stepper ? this.stepper(row, input, change) : change(row, input);
  }

  stepRows(state: Row, change: (state: Row, ...rest: unknown[]) => unknown, ...rest: unknown[]): unknown {
    need(typeof change === "function", "stepRows takes the state, the step function, and then that function's arguments");
    return stepRows(this.plans, state, (watched) => change(watched, ...rest));
  }

  /** Returns the schema as tables, the form in which nodes and clients get it. */
  toJSON(): { tables: Table[] } {
    return { tables: new Tables(this).tables };
  }

  /** Returns, by table name, the paths in that table's rows that have a `default()`. A page uses them for fields that its match lacks. */
  defaults(): Map<string, [path: string[], make: () => unknown][]> {
    const { names, presets } = new Tables(this);
    const found = new Map<string, [string[], () => unknown][]>();
    for (const { table, path, make } of presets)
      if (path.length > 0) found.set(names[table], [...(found.get(names[table]) ?? []), [path, make]]);
    return found;
  }

  /** Returns this type with a default value. For a struct, the value also sets the defaults of its fields. */
  default(value: unknown): Type {
    const { fields, isOptional } = this.parts;
    if (!fields || (value === undefined && isOptional)) return this.with({ preset: makerOf(this, value) });
    const given = new Map<string, Type>();
    for (const [name, type, one] of givenFields(this, value, "the default")) {
      const make = makerOf(type, one, `${name} of the default`);
      given.set(name, type.parts.kind === "local" ? makers.local(make()) : type.default(one));
    }
    const filled = this.with({ fields: fields.map(([name, type]) => [name, given.get(name) ?? type]) });
    return filled.with({ preset: () => filled.create() });
  }

  min(min: number): Type {
    return this.bounded("min", min);
  }

  max(max: number): Type {
    return this.bounded("max", max);
  }

  rounded(): Type {
    const { kind } = this.parts;
    need(["fixed", "angle", "float"].includes(kind), `rounded() is for t.fixed, t.angle and t.float, not for t.${kind}`);
    return this.with({ isRounded: true });
  }

  smooth({ jump }: { jump?: number } = {}): Type {
    const { kind, isOptional } = this.parts;
    need(["int", "fixed", "angle", "float"].includes(kind), `smooth() is for t.int, t.fixed, t.angle and t.float, not for t.${kind}`);
    need(!isOptional, "an optional value cannot be smooth()");
    need(jump === undefined || isPositive(jump), `the jump of smooth() is a number above 0, not ${jump}`);
    return this.with({ smooth: { jump } });
  }

  owner(field?: string): Type {
    need(field === undefined || typeof field === "string", "owner() takes the name of a field, or nothing");
    return this.ruled({ see: "owner", field });
  }

  group(field?: string): Type {
    need(field === undefined || typeof field === "string", "group() takes the name of a field, or nothing");
    return this.ruled({ see: "group", field });
  }

  near(x: string, y: string, { radius, max }: { radius?: number; max?: number } = {}): Type {
    need(this.parts.kind === "map", `near() is for t.map and t.bySeat, not for t.${this.parts.kind}`);
    need(typeof x === "string" && typeof y === "string", 'near() takes the names of two fields: near("x", "y", { radius: 500 })');
    need(isPositive(radius), `the radius of near() is a number above 0, not ${radius}`);
    need(max === undefined || isWhole(max, 1, WORD_MAX), `the max of near() is a whole number above 0, not ${max}`);
    return this.ruled({ see: "near", x, y, radius, max });
  }

  history(ms: number): Type {
    need(this.parts.kind === "map", `history() is for t.map and t.bySeat, not for t.${this.parts.kind}`);
    need(isWhole(ms, 1, HISTORY_MS_MAX), `history() takes whole milliseconds from 1 to ${HISTORY_MS_MAX}, not ${ms}`);
    return this.with({ historyMs: ms });
  }

  manual(): Type {
    return this.with({ isManual: true });
  }

  private bounded(side: "min" | "max", bound: number): Type {
    const { kind, preset } = this.parts;
    const isNumber = NUMBERS.includes(kind);
    need(isNumber || SIZED.includes(kind), `${side}() is for numbers, texts, bytes and collections, not for t.${kind}`);
    need(
      isNumber ? Number.isFinite(bound) : isWhole(bound, 0, WORD_MAX),
      `${side}() takes a ${isNumber ? "number" : "length"}, not ${bound}`,
    );
    const type = this.with({ [side]: bound });
    const { min = -Infinity, max = Infinity } = type.parts;
    need(min <= max, `min(${min}) is above max(${max})`);
    const value = preset?.() as { size?: number; length?: number } | undefined;
    const size = (isNumber ? value : (value?.size ?? value?.length)) as number | undefined;
    need(size === undefined || (size >= min && size <= max), `the default is beyond ${side}(${bound})`);
    return type;
  }

  private ruled(rule: Rule): Type {
    need(!this.parts.rule, `a value has one rule of who sees it, not ${this.parts.rule?.see}() and ${rule.see}()`);
    return this.with({ rule });
  }

  private with(more: Partial<Parts>): Type {
    need(this.parts.kind !== "local" && !this.parts.isViewers, "t.local and t.viewers are never sent, so they take no options");
    return new Type({ ...this.parts, ...more });
  }
}

natives.engine?.install(Type.prototype, UsedRows.prototype, { stepped, lose, hold, release, isMap, keysOf, unwrapped });

const plain = (kind: Scalar) => (): Type => new Type({ kind });

const makers = {
  bool: plain("bool"),
  int: plain("int"),
  float: plain("float"),
  double: plain("double"),
  text: plain("text"),
  bytes: plain("bytes"),

  enum(...given: unknown[]): Type {
    const values = given.flat();
    need(values.length > 0 && values.every((value) => typeof value === "string"), 't.enum takes texts: t.enum("lobby", "race")');
    need(new Set(values).size === values.length, `t.enum has a value twice: ${values.join(", ")}`);
    return new Type({ kind: "enum", values });
  },

  fixed(step: number): Type {
    need(isPositive(step) && isPositive(1 / step), `t.fixed takes the step between two values, such as 1 / 16 or 0.01, not ${step}`);
    // 1 / 0.00001 is 99999.99999999999.
    const whole = Math.round(1 / step);
    return new Type({ kind: "fixed", scale: 1 / whole === step ? whole : 1 / step });
  },

  angle(bits: number): Type {
    need(isWhole(bits, 2, 16), `t.angle takes a number of bits from 2 to 16, not ${bits}`);
    return new Type({ kind: "angle", bits });
  },

  struct(given: Record<string, Type>): Type {
    need(given instanceof Object && !(given instanceof Type), "t.struct takes an object of types: t.struct({ hp: t.int() })");
    const fields = Object.entries(given);
    for (const [name, type] of fields) {
      need(name !== "" && name !== "__proto__" && !name.includes("."), `a field cannot be named ${JSON.stringify(name)}`);
      needType(type, `the field ${name}`);
    }
    return new Type({ kind: "struct", fields });
  },

  optional(type: Type): Type {
    const { kind, smooth } = itemOf(type, "t.optional").parts;
    need(kind !== "list" && kind !== "map" && kind !== "set", `a ${kind} cannot be optional: leave it empty`);
    need(!smooth, "an optional value cannot be smooth()");
    return new Type({ ...type.parts, isOptional: true });
  },

  list: (item: Type): Type => new Type({ kind: "list", item: itemOf(item, "t.list") }),
  bySeat: (item: Type): Type => new Type({ kind: "map", key: "seat", item: itemOf(item, "t.bySeat") }),

  map(...given: [Type] | [Type, Type]): Type {
    if (given.length < 2) return new Type({ kind: "map", key: "text", item: itemOf(given[0], "t.map") });
    const key = given[0]?.parts?.kind;
    need(key === "int" || key === "text", "the keys of a map are t.int() or t.text(): t.map(t.int(), Bullet)");
    return new Type({ kind: "map", key, item: itemOf(given[1] as Type, "t.map") });
  },

  set(member: Type): Type {
    const { kind, isOptional, rule, isManual } = itemOf(member, "t.set").parts;
    need(["int", "text", "enum"].includes(kind) && !isOptional, "the members of a set are t.int(), t.text() or t.enum(…)");
    need(!rule && !isManual, "a rule is for the whole set: t.set(t.text()).owner()");
    return new Type({ kind: "set", key: kind === "int" ? "int" : "text", item: member });
  },

  tagged(given: Record<string, Type>): Type {
    const variants = given instanceof Object && !(given instanceof Type) ? Object.entries(given) : [];
    need(variants.length > 0, "t.tagged takes an object of structs: t.tagged({ play: t.struct({ card: t.int() }), pass: t.struct({}) })");
    for (const [tag, type] of variants) {
      const { fields, isOptional } = type instanceof Type ? type.parts : ({} as Parts);
      need(fields && !isOptional, `${tag} of t.tagged needs a t.struct({ … })`);
      need(!fields.some(([name]) => name === "type"), `${tag} of t.tagged cannot have a field \`type\`, which has its name`);
    }
    return new Type({ kind: "tagged", variants });
  },

  viewers(): Type {
    const { optional, float, int, bool, list, text, struct } = makers;
    const place = { x: optional(float()), y: optional(float()), radius: optional(float()) };
    const item = struct({ ...place, follows: optional(int()), all: optional(bool()), groups: list(text()) });
    return new Type({ kind: "map", key: "seat", item, isViewers: true });
  },

  local(initial: unknown): Type {
    need(typeof initial !== "object" || initial === null, "rows would share this object: write t.local(() => …)");
    return new Type({ kind: "local", initial });
  },
};

/**
 * The builders of schemas, which describe synced state (docs/reference/state.md) and inputs (docs/reference/inputs.md). A page can import
 * the file with the schema too.
 */
export const t: Types = makers as unknown as Types;

function itemOf(type: Type, where: string): Type {
  needType(type, `the value of ${where}`);
  need(type.parts.kind !== "local" && !type.parts.isViewers, `t.local and t.viewers are fields of a struct, and cannot be in ${where}`);
  return type;
}

function needType(type: unknown, what: string): void {
  const hint = typeof type === "function" ? ", with its parentheses" : type instanceof Object ? ", or t.struct({ … }) around this" : "";
  need(type instanceof Type, `${what} needs a type such as t.int()${hint}`);
}

function isPositive(value: unknown): value is number {
  return Number.isFinite(value) && (value as number) > 0;
}

function isWhole(value: number, least: number, most: number): boolean {
  return Number.isInteger(value) && value >= least && value <= most;
}

function need(holds: unknown, fault: string): asserts holds {
  if (!holds) throw new TypeError(fault);
}
