// The types by which `/state` follows an application's state: the names of its tables, their keys and their rows.

/** The root of a schema that was made with `t` of the match logic's SDK. `seen` is only a type: the state as a client sees it. */
export interface Schema<V> {
  readonly seen?: V;
  create(): unknown;
  /** The tables, as a node sends them. */
  toJSON?(): unknown;
  /** By the name of a table, the paths in its rows that have a default of their own. */
  defaults?(): ReadonlyMap<string, [path: string[], make: () => unknown][]>;
}

// biome-ignore lint/suspicious/noExplicitAny: without a schema or a generated type, nothing is known of the state.
export type AnyState = any;

/** A map's key, a set's member or a list's index. A table with at most one row under its parent has none. */
export type Key = number | string | undefined;

/**
 * `parents` are the keys of the rows above a row of a nested table, the outermost first. For a list, `add` and `remove` name the item that
 * came or went, and their `key` is the index that the list gains or loses, at its end. `change` names each index that has other values.
 */
export interface TableHandlers<Row, K = Key> {
  /** A row has appeared. It also runs at once for the rows that exist. */
  add?(row: Row, key: K, parents: Key[]): void;
  /** A row's own fields have changed. `before` has their earlier values; its maps and lists are the current ones. */
  change?(row: Row, key: K, before: Row, parents: Key[]): void;
  /** A row is gone, or out of sight. It has its last values. */
  remove?(row: Row, key: K, parents: Key[]): void;
}

/** Gets a field's new and previous value, and the keys of its row. `before` is undefined for a row that is new to the handler. */
export type FieldHandler<Value, K = Key> = (value: Value, before: Value | undefined, key: K, parents: Key[]) => void;

/** The number and size of a match's frames since their last schema. */
export interface Traffic {
  frames: number;
  bytes: number;
  /** The bytes of each table, by its name. The root's is the empty text. */
  tables: Map<string, number>;
}

type Leaf = string | number | boolean | Uint8Array;
type Items<Row> = readonly Row[] | ReadonlySet<Row>;
type ItemOf<C> = C extends ReadonlyMap<unknown, infer Row> ? Row : C extends Items<infer Row> ? Row : C;
type Innermost<C> = C extends ReadonlyMap<unknown, infer Row> ? Innermost<Row> : C extends Items<infer Row> ? Innermost<Row> : C;
type IsAny<V> = 0 extends 1 & V ? true : false;
type Collection = ReadonlyMap<unknown, unknown> | Items<unknown>;

/** The names below a row. Below the root's own fields, only those of collections and structs. */
type Names<Row, IsRoot> = Row extends Leaf | undefined | null
  ? never
  : {
      [N in keyof Row & string]-?: NonNullable<Row[N]> extends Leaf
        ? IsRoot extends true
          ? N
          : never
        : N | `${N}.${Names<Innermost<Row[N]>, NonNullable<Row[N]> extends Collection ? false : IsRoot>}`;
    }[keyof Row & string];

type At<Row, Name> = Name extends keyof Row
  ? Row[Name]
  : Name extends `${infer Head extends keyof Row & string}.${infer Rest}`
    ? At<NonNullable<Innermost<Row[Head]>>, Rest>
    : never;

/** The names that `world.on` takes: `cars`, `cars.hand`, a field of the root, or the empty text for the root itself. */
export type NameOf<V> = IsAny<V> extends true ? string : "" | Names<V, true>;

export type RowOf<V, Name> = IsAny<V> extends true ? AnyState : Name extends "" ? V : ItemOf<At<V, Name>>;

export type KeyOf<V, Name> =
  IsAny<V> extends true
    ? AnyState
    : Name extends ""
      ? undefined
      : At<V, Name> extends ReadonlyMap<infer K, unknown>
        ? K
        : At<V, Name> extends readonly unknown[]
          ? number
          : At<V, Name> extends ReadonlySet<infer K>
            ? K
            : undefined;

/** The fields that `world.onField` takes of a row: `hp`, `pos` or `pos.x`, but no map or list. */
export type FieldOf<Row> =
  IsAny<Row> extends true
    ? string
    : Row extends Leaf | Collection | undefined | null
      ? never
      : { [N in keyof Row & string]-?: NonNullable<Row[N]> extends Collection ? never : N | `${N}.${FieldOf<Row[N]>}` }[keyof Row & string];

/** The type of a row's field. It includes `undefined` if a struct on the way may be absent. */
export type ValueOf<Row, Field> =
  IsAny<Row> extends true
    ? AnyState
    : Row extends undefined | null
      ? undefined
      : Field extends keyof Row
        ? Row[Field]
        : Field extends `${infer Head extends keyof Row & string}.${infer Rest}`
          ? ValueOf<Row[Head], Rest>
          : never;

/** A row that a step function may change. */
export type Writable<Row> = { -readonly [N in keyof Row]: Row[N] };

/** A state that a step function may change, with all that is in it. */
export type Draft<V> = V extends Leaf | undefined | null
  ? V
  : V extends ReadonlyMap<infer K, infer Row>
    ? Map<K, Draft<Row>>
    : V extends ReadonlySet<infer K>
      ? Set<K>
      : { -readonly [N in keyof V]: Draft<V[N]> };

/** The names that `world.predictRows` takes: `ships`, `shots.by`, or a field of the root. */
export type PredictedName<V> =
  IsAny<V> extends true
    ? string
    : { [N in keyof V & string]: N | (NonNullable<V[N]> extends Leaf ? never : `${N}.${string}`) }[keyof V & string];
