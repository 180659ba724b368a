// Pairs the plain objects of a match with the rows of a room's schema. It copies no fields.

import type { MapSchema } from "@colyseus/schema";

export const SEATS = 64;

export interface Pair<Plain, Row> {
  key: number;
  plain: Plain;
  row: Row;
  /** A 1 for each seat that has the row in its view. */
  viewers: Uint8Array;
}

/** Keeps a row of the schema for each plain object of a map. */
export class Mirror<Plain, Row> {
  readonly pairs: Pair<Plain, Row>[] = [];

  constructor(
    private readonly rows: MapSchema<Row>,
    private readonly create: (plain: Plain) => Row,
  ) {}

  /**
   * Adds and removes schema rows to match `plains`, and returns the pairs. A `Map` keeps insertion order, so one pass finds all removals
   * and additions.
   */
  follow(plains: Map<number, Plain>): Pair<Plain, Row>[] {
    const { pairs, rows } = this;
    let at = 0;
    const drop = (): void => {
      rows.delete(String(pairs.splice(at, 1)[0].key));
    };
    plains.forEach((plain, key) => {
      while (at < pairs.length && pairs[at].plain !== plain) drop();
      if (at++ < pairs.length) return;
      const row = this.create(plain);
      pairs.push({ key, plain, row, viewers: new Uint8Array(SEATS) });
      rows.set(String(key), row);
    });
    while (at < pairs.length) drop();
    return pairs;
  }
}
