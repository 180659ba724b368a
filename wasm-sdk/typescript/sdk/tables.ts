// Converts a schema to the tables of docs/reference/state-tables.md. If it cannot, it throws an error that names the offending part.

import type { Parts, Rule, Scalar, Type } from "./schema.ts";

export interface Field {
  path: string[];
  type: Scalar;
  scale?: number;
  bits?: number;
  values?: readonly string[];
  optional?: boolean;
  smooth?: boolean;
  jump?: number;
}

/** Refers to a field of a table, or to the table's key if `field` is not set. */
export interface Reference {
  table: number;
  field?: number;
}

export interface Table {
  parent?: number;
  path?: string[];
  key: "int" | "seat" | "text" | "index" | "none";
  fields: Field[];
  see?: { owner?: Reference; group?: Reference; near?: { x: number; y: number; radius: number; max?: number } };
  history?: number;
  viewers?: boolean;
}

/** A struct in which the field that a visibility rule names is looked up. */
interface Scope {
  table: number;
  path: string[];
}

const POSITIONS: Scalar[] = ["int", "fixed", "float", "double"];
/**
 * The one field of a table that represents a set. The marker is in `values`, because nodes refuse unknown keys, while they and all clients
 * ignore the `values` of a `bool`.
 */
const MEMBER: Field = { path: [], type: "bool", values: ["set"] };
const TABLES_MAX = 64;
const FIELDS_MAX = 256;

export class Tables {
  readonly tables: Table[] = [];
  /** For each table its name, such as `cars.hand`. */
  readonly names: string[] = [];
  /** For each table the type of its map, list or single value. */
  readonly types: Type[] = [];
  /** Maps each table with a `near` rule to where seats' positions are: a table keyed by seat, and its position fields' indices. */
  readonly eyes = new Map<number, { table: number; fields: number[] }>();
  /** The values with a `default()`, each with its table. A value with a visibility rule is not listed under the row that holds it. */
  readonly presets: { table: number; path: string[]; make: () => unknown }[] = [];
  /** The deferred steps that resolve visibility rules. They run once all fields are known, since a rule may name a later field. */
  readonly #rules: (() => void)[] = [];

  constructor(root: Type) {
    if (root?.parts?.kind !== "struct" || needsTable(root.parts)) {
      throw new TypeError("`static schema` must be a t.struct({ … }), without a rule of its own");
    }
    this.#add(root, undefined, [], []);
    for (const resolve of this.#rules.splice(0)) resolve();
  }

  #add(type: Type, parent: number | undefined, path: string[], scopes: Scope[]): void {
    const { kind, key = kind === "list" ? "index" : "none", item, rule, historyMs, isViewers } = type.parts;
    const index = this.tables.length;
    const table: Table = { parent, path: parent === undefined ? undefined : path, key, fields: [], history: historyMs, viewers: isViewers };
    this.names.push([this.names[parent ?? 0], ...path].filter(Boolean).join("."));
    if (isViewers && this.tables.some(({ viewers }) => viewers)) this.#fail(index, "is a second t.viewers()");
    this.tables.push(table);
    this.types.push(type);
    if (index >= TABLES_MAX) this.#fail(index, `is one table too many: maps, lists and values with a rule are ${TABLES_MAX - 1} at most`);
    const special = isViewers ? "t.viewers()" : historyMs ? "history()" : rule?.see === "near" ? "near()" : undefined;
    if (special && parent !== 0)
      this.#fail(index, `is inside of ${this.names[parent ?? 0]}, but ${special} is only for the top of the state`);

    const { preset, fields, isOptional } = type.parts;
    if (preset && !fields && !rule && !isOptional) this.presets.push({ table: parent ?? 0, path, make: preset });
    if (kind === "set") table.fields.push(MEMBER);
    else if (item) this.#place(item, index, [], scopes);
    else this.#flatten({ ...type.parts, isOptional: kind !== "struct" && type.parts.isOptional }, index, [], scopes);
    if (table.fields.length > FIELDS_MAX) this.#fail(index, `has ${table.fields.length} fields, and ${FIELDS_MAX} is the most`);
    if (historyMs && !table.fields.some(({ smooth }) => smooth)) this.#fail(index, "has a history(), but no smooth() field to keep in it");
    if (rule) this.#rules.push(() => Object.assign(table, { see: this.#see(index, rule, [{ table: index, path: [] }, ...scopes]) }));
  }

  #place(type: Type, table: number, path: string[], scopes: Scope[]): void {
    if (needsTable(type.parts)) this.#add(type, table, path, scopes);
    else this.#flatten(type.parts, table, path, scopes);
  }

  #flatten(parts: Parts, table: number, path: string[], scopes: Scope[]): void {
    const { kind, fields, scale, bits, values, isOptional, smooth, preset } = parts;
    if (kind === "local") return;
    if (kind === "tagged") this.#fail(table, "has a t.tagged, which is only for inputs: use a struct with an enum and optional fields");
    if (fields) {
      for (const [name, type] of fields) this.#place(type, table, [...path, name], [{ table, path }, ...scopes]);
      return;
    }
    if (preset) this.presets.push({ table, path, make: preset });
    const options = { optional: isOptional || undefined, smooth: smooth && true, jump: smooth?.jump };
    this.#at(table).fields.push({ path, type: kind as Scalar, scale, bits, values, ...options });
  }

  #see(index: number, rule: Rule, scopes: Scope[]): Table["see"] {
    const hasViewers = this.tables.some(({ viewers }) => viewers);
    if (rule.see === "near") {
      const [x, y] = [rule.x, rule.y].map((name) => {
        const field = this.#find(index, "near", name, scopes.slice(0, 1), POSITIONS).field as number;
        if (this.#at(index).fields[field]?.optional) this.#fail(index, `has near(), but its field ${name} is optional`);
        return field;
      }) as [number, number];
      this.#findEye(index, [rule.x, rule.y]);
      if (!this.eyes.has(index) && !hasViewers) {
        this.#fail(index, `has near(), but seats have no position: add a t.bySeat with the fields ${rule.x} and ${rule.y}, or t.viewers()`);
      }
      return { near: { x, y, radius: rule.radius, max: rule.max } };
    }
    const { see, field } = rule;
    if (see === "group" && !hasViewers)
      this.#fail(index, "has group(), so the state needs `viewers: t.viewers()`, which gives seats their groups");
    if (field === undefined) return { [see]: { table: this.#keyed(index, see) } };
    const found = this.#find(index, see, field, scopes, see === "owner" ? ["int"] : ["int", "enum", "text"]);
    if (found.table === index && this.#at(index).key === "index") {
      this.#fail(index, `is a list, which is seen whole or not at all. For ${see}("${field}") of each row make it a t.map`);
    }
    return { [see]: found };
  }

  #findEye(index: number, names: string[]): void {
    for (const table of [index, ...this.tables.keys()]) {
      const { parent, key, viewers, fields: all } = this.#at(table);
      const fields = names.map((name) => all.findIndex(({ path, type }) => path.join(".") === name && POSITIONS.includes(type)));
      if (parent !== 0 || key !== "seat" || viewers || fields.includes(-1)) continue;
      this.eyes.set(index, { table, fields });
      return;
    }
  }

  /** For an `owner()` or `group()` rule without a field, returns the innermost table whose key the rule can refer to. */
  #keyed(index: number, see: "owner" | "group"): number {
    const keys = see === "owner" ? ["seat"] : ["seat", "int", "text"];
    // A set is seen whole, as a list is.
    const first = this.types[index]?.parts.kind === "set" ? this.#at(index).parent : index;
    for (let at = first; at !== undefined; at = this.#at(at).parent) if (keys.includes(this.#at(at).key)) return at;
    const around = see === "owner" ? "t.bySeat" : "t.map";
    return this.#fail(index, `has ${see}(), but is no ${around} and is in none. Name the field that says whose it is: ${see}("…")`);
  }

  #find(index: number, see: string, name: string, scopes: Scope[], types: Scalar[]): Reference {
    for (const { table, path } of scopes) {
      const { fields } = this.#at(table);
      const field = fields.findIndex((one) => one.path.join(".") === [...path, name].join("."));
      const type = fields[field]?.type;
      if (!type) continue;
      if (types.includes(type)) return { table, field };
      this.#fail(index, `has ${see}() by the field ${name}, which must be ${types.map((one) => `t.${one}`).join(" or ")}, not t.${type}`);
    }
    const where = see === "near" ? "in its rows" : "in it or around it";
    return this.#fail(index, `has ${see}() by the field ${name}, but there is no such field without a rule of its own ${where}`);
  }

  #at(index: number): Table {
    return this.tables[index] as Table;
  }

  #fail(index: number, fault: string): never {
    throw new TypeError(`in the schema, ${this.names[index] || "the state"} ${fault}`);
  }
}

function needsTable({ kind, item, rule, isManual, isOptional }: Parts): boolean {
  return Boolean(item || rule || isManual || (kind === "struct" && isOptional));
}
