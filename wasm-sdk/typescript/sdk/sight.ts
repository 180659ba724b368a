// Computes what a seat sees of a match's synced state, in tests. The rules are those of docs/reference/state-tables.md.

import { type Copied, idOf, type Replica, ROOT } from "./replica.ts";
import type { Seat } from "./rookery.d.ts";
import type { Row, Type } from "./schema.ts";
import type { Reference, Table, Tables } from "./tables.ts";

/** A row of the viewers' table. */
type Viewer = [x?: number, y?: number, radius?: number, follows?: Seat, all?: boolean];

/** The hysteresis of `near`: a row stays visible up to this multiple of the radius, or of the distance of a row that `max` omits. */
const STAYS = 1.1;

export class Sight {
  /** By table, the ids of the rows that were near after the last sync. */
  readonly #near = new Map<number, Set<string>>();
  readonly #tables: Table[];
  /** The index of the table of viewers, or -1 if the schema has none. */
  readonly #viewers: number;

  constructor(
    private readonly schema: Tables,
    private readonly replica: Replica,
    private readonly ownSeat: Seat,
  ) {
    this.#tables = schema.tables;
    this.#viewers = this.#tables.findIndex(({ viewers }) => viewers);
    this.look();
  }

  /** Updates which rows are near the seat. Call it after every sync, since a row already near stays visible at a greater distance. */
  look(): void {
    this.#tables.forEach(({ key, see }, table) => {
      if (!see?.near) return;
      const { x, y, max = Infinity } = see.near;
      const seat = this.#seat();
      const radius = Math.max(this.#viewer(seat)[2] ?? see.near.radius, 0);
      const [eye, before] = [this.#eye(seat, table), this.#near.get(table)];
      const found: [row: Copied, distance: number][] = [];
      for (const row of this.replica.rows(table).values()) {
        const distance = eye ? ((row.values[x] as number) - eye[0]) ** 2 + ((row.values[y] as number) - eye[1]) ** 2 : Infinity;
        const stays = before?.has(row.id) && !this.replica.hasRenewed(table, row) ? STAYS : 1;
        if (key === "seat" && row.key === seat) found.push([row, -1]);
        else if (distance <= (radius * stays) ** 2) found.push([row, distance / (stays * stays)]);
      }
      if (found.length > max) found.sort((one, other) => one[1] - other[1] || (one[0].key < other[0].key ? -1 : 1)).length = max;
      this.#near.set(table, new Set(found.map(([row]) => row.id)));
    });
  }

  /** The state as the seat's client has it. */
  view(): unknown {
    const seat = this.#seat();
    const own = idOf(ROOT, seat);
    const groupRows = this.#viewers < 0 ? [] : [...this.replica.rows(this.#viewers + 1).values()];
    const groups = new Set(groupRows.filter(({ parent }) => parent === own).map(({ values }) => values[0]));
    const seesAll = this.#viewer(this.ownSeat)[4] || this.#viewer(seat)[4];
    const top: Row = {};
    /** For each table, the location of each visible row in the view being built, by row id. */
    const places: Map<string, Place>[] = [];
    this.#tables.forEach(({ parent, path = [], key, fields, see, viewers }, table) => {
      places.push(new Map());
      const [type, parents] = [this.schema.types[table], parent === undefined ? undefined : places[parent]];
      for (const row of viewers ? [] : this.replica.rows(table).values()) {
        const above = parents ? parents.get(row.parent) : { holder: top, key: "state" };
        const isSeen =
          seesAll ||
          !see ||
          (see.near && this.#near.get(table)?.has(row.id)) ||
          (above && see.owner && this.#named(see.owner, table, row) === seat) ||
          (above && see.group && groups.has(this.#named(see.group, table, row)?.toString()));
        if (!above || !isSeen) continue;
        const collection = along(above, path);
        if (type.parts.kind === "set") {
          (get(collection) as Set<unknown>).add(row.key);
          continue;
        }
        const place = key === "none" ? collection : { holder: get(collection) as Place["holder"], key: row.key };
        set(place, type.parts.item ? blankOf(type.parts.item) : filledOf(type));
        fields.forEach((field, at) => {
          const value = row.values[at];
          set(along(place, field.path), value instanceof Uint8Array ? value.slice() : value);
        });
        places[table].set(row.id, place);
      }
    });
    return top.state;
  }

  /** Returns the seat whose view applies: the seat that this one follows, or else this seat. */
  #seat(): Seat {
    return this.#viewer(this.ownSeat)[3] ?? this.ownSeat;
  }

  #viewer(seat: Seat): Viewer {
    return (this.#viewers < 0 ? [] : (this.replica.rows(this.#viewers).get(idOf(ROOT, seat))?.values ?? [])) as Viewer;
  }

  #eye(seat: Seat, table: number): number[] | undefined {
    const [atX, atY] = this.#viewer(seat);
    if (atX !== undefined && atY !== undefined) return [atX, atY];
    const eye = this.schema.eyes.get(table);
    const row = eye && this.replica.rows(eye.table).get(idOf(ROOT, seat));
    return row && eye?.fields.map((field) => row.values[field] as number);
  }

  /** The key or the field that a rule refers to, in this row or an ancestor. */
  #named(reference: Reference, table: number, row: Copied): unknown {
    if (table === reference.table) return reference.field === undefined ? row.key : row.values[reference.field];
    const parent = this.#tables[table].parent as number;
    return this.#named(reference, parent, this.replica.rows(parent).get(row.parent) as Copied);
  }
}

/** The location of a value: the object or Map that holds it or will hold it, and its key. */
interface Place {
  holder: Row | Map<unknown, unknown>;
  key: string | number;
}

function get({ holder, key }: Place): unknown {
  return holder instanceof Map ? holder.get(key) : holder[key];
}

function set({ holder, key }: Place, value: unknown): void {
  if (holder instanceof Map) holder.set(key, value);
  else holder[key] = value;
}

function along(place: Place, path: string[]): Place {
  return path.reduce((outer, key) => ({ holder: get(outer) as Row, key }), place);
}

/** Returns the empty value of a type, as a client has it before the rows of nested tables arrive. */
function blankOf(type: Type): unknown {
  const { kind, item, rule, isManual, isOptional } = type.parts;
  if (item) return kind === "list" ? [] : kind === "set" ? new Set() : new Map();
  return rule || isManual || isOptional ? undefined : filledOf(type);
}

function filledOf({ parts }: Type): unknown {
  const sent = parts.fields?.filter(([, { parts }]) => parts.kind !== "local" && !parts.isViewers);
  return sent && Object.fromEntries(sent.map(([name, type]) => [name, blankOf(type)]));
}
