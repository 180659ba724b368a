// TypeScript types that derive table names, key types and row types from the application's state type, for `/state`.

/** The root of a state schema built with `t` from the match logic's SDK. `seen` exists only for its type: the state as a client sees it. */
export interface Schema<V> {
  readonly seen?: V;
  create(): unknown;
  /** Returns the schema's tables in the form in which a node sends them. */
  toJSON?(): unknown;
  /** Returns, by table name, the paths of the row fields that have a custom default, each with a function that creates it. */
  defaults?(): ReadonlyMap<string, [path: string[], make: () => unknown][]>;
}

// biome-ignore lint/suspicious/noExplicitAny: without a schema or a generated type, nothing is known of the state.
export type AnyState = any;

/** A row's key: a map's key, a set's member or a list's index. `undefined` in a table that has at most one row per parent. */
export type Key = number | string | undefined;

/**
 * Callbacks for the rows of a table. In a nested table, `parents` has the keys of the enclosing rows, outermost first. For a list, `add`
 * and `remove` get the item that entered or left, and their `key` is the index that the list gains or loses at its end. `change` is called
 * for each index whose values differ.
 */
export interface TableHandlers<Row, K = Key> {
  /** A row has appeared. It also runs at once for the rows that exist. */
  add?(row: Row, key: K, parents: Key[]): void;
  /** A row's own fields have changed. `before` has their earlier values; its maps and lists are the current ones. */
  change?(row: Row, key: K, before: Row, parents: Key[]): void;
  /** Called when a row is deleted or is no longer visible to this player. `row` has its last values. */
  remove?(row: Row, key: K, parents: Key[]): void;
}

/** Gets a field's new and previous value, and the keys of its row. `before` is undefined for a row that is new to the handler. */
export type FieldHandler<Value, K = Key> = (value: Value, before: Value | undefined, key: K, parents: Key[]) => void;

/** The number and total size of a match's state frames since the schema was last received. */
export interface Traffic {
  frames: number;
  bytes: number;
  /** The bytes received for each table, by table name. The root's name is the empty string. */
  tables: Map<string, number>;
}

type Leaf = string | number | boolean | Uint8Array;
type Items<Row> = readonly Row[] | ReadonlySet<Row>;
type ItemOf<C> = C extends ReadonlyMap<unknown, infer Row> ? Row : C extends Items<infer Row> ? Row : C;
type Innermost<C> = C extends ReadonlyMap<unknown, infer Row> ? Innermost<Row> : C extends Items<infer Row> ? Innermost<Row> : C;
type IsAny<V> = 0 extends 1 & V ? true : false;
type Collection = ReadonlyMap<unknown, unknown> | Items<unknown>;

/** The dotted names of the collections and structs below a row. For the root, it also includes the plain fields. */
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

/** The field names of a row that `world.onField` accepts, such as `hp`, `pos` or `pos.x`. Maps and lists are excluded. */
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

/** A deeply writable version of the state, which a prediction's step function may change. */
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
