// A test match that changes a few rows of large synced maps in every way that JavaScript allows. See resting.rs.

import { t } from "rookery";

const Unit = t.struct({ x: t.fixed(1 / 4).smooth(), hp: t.int(), maybe: t.optional(t.int()), at: t.struct({ y: t.int() }) });
const State = t.struct({
  units: t.map(t.int(), Unit).history(2000),
  others: t.map(t.int(), Unit),
  notes: t.map(t.struct({ text: t.text(), data: t.optional(t.bytes()) })),
  scores: t.map(t.int()),
  open: t.set(t.int()),
});
const ROWS = 100;

/** @type {(limit: number) => number} */
const below = (limit) => Math.floor(Math.random() * limit);
/** @type {() => object} */
const unit = () => Unit.create({ x: below(999) / 7, hp: below(99) });
/** @type {(row: { hp: number }, hp: number) => void} */
const inlined = (row, hp) => {
  row.hp = hp;
};

class Given {
  /** @param {object} row */
  constructor(row) {
    // biome-ignore lint/correctness/noConstructorReturn: so that a subclass defines its field on a row.
    return row;
  }
}

class Defining extends Given {
  maybe = below(99);
}

/** @typedef {(row: any, n: number, state: any) => unknown} Write */

/** @type {Write[]} */
const WRITES = [
  (row, n) => (row.x = n / 3),
  (row) => row.hp++,
  (row, n) => inlined(row, n),
  (row, n) => (row[n % 2 ? "x" : "hp"] = n),
  (row, n) => ([row.x, row.hp] = [n, n]),
  (row, n) => (row.at.y = n),
  (row, n) => (row.at = { y: n }),
  (row, n) => delete row.maybe && n % 2 && Object.assign(row, { maybe: n }),
  (row, n) => (row.maybe = n),
  (row, n) => Object.assign(row, { x: n, hp: n }),
  (row, n) => Object.assign(row.at, { y: n }),
  (row, n) => Reflect.set(row, "hp", n),
  (row, n) => Reflect.set({}, "hp", n, row),
  (row, n) => Object.defineProperty(row, "x", { value: n, writable: true, enumerable: true }),
  (row, n) => (new Proxy(row, {}).hp = n),
  (row, n) => new Function("row", `with (row) hp = ${n}`)(row),
  async (row, n) => (row.hp = n),
  (row) => new Defining(row),
  (row, n) => Unit.step(row, n, () => (row.x += n / 7)),
  (_, n, state) => State.stepRows(state, ({ units }) => units.has(n) && units.get(n).x++),
  (_, n, { units }) => units.set(n, unit()),
  (_, n, { units }) => units.set(n, { x: 1, hp: 2, at: { y: 3 } }),
  (_, n, { units }) => units.getOrInsertComputed(n, unit),
  (_, n, { units }) => units.delete(n),
  (row, n, { units }) => units.delete(n) && units.set(n, { ...unit(), ...row, at: { y: n } }),
  (_, n, { units }) => units.set(n + 0.5, unit()).delete(n + 0.5),
  (_, n, { others }) => others.has(n) && others.get(n).hp++,
  (_, n, { notes }) => (notes.get(`ö${n}`).text += "😀"),
  (_, n, { notes }) => notes.get("ö0").data.fill(n),
  (_, n, { scores }) => scores.set(`${n}`, below(9)),
  (_, n, { scores }) => scores.delete(`${n}`) && n % 2 && scores.set(`${n}`, 0),
  (_, n, { open }) => (!open.delete(n) || n % 2) && open.add(n),
];

/**
 * Rare writes that keep the engine from skipping rows as unchanged, or make it put a whole table instead of a patch.
 * @type {Write[]}
 */
const RARE = [
  (row, n, { units }) => units.set(n, row),
  (row, n, { others }) => others.set(n, row),
  (row, n, { units }) => units.set(n, { ...unit(), ...row }),
  (row, n, { others }) => others.set(n, Object.create(row)),
  (row, n) => delete row.maybe && Object.setPrototypeOf(row, { maybe: n }),
  (_, n) =>
    n % 2
      ? delete Object.prototype.maybe
      : Object.defineProperty(Object.prototype, "maybe", { value: n, writable: true, configurable: true }),
  (_, n, { units }) => units.set(-1, { ...unit(), x: n % 2 ? Number.NaN : 1e20 }),
  (_, n, { scores }) => scores.set("\ud800", n).set("\ud801", n + 1),
  (_, n, state) => (state.others = n % 3 ? new Map([...state.units.keys()].map((key) => [key, unit()])) : state.units),
  (_, _n, state) => (state.units = new Map(state.units)),
  (_, _n, { units }) => [...units.values()].map((row) => row.hp++),
  (_, n, { open }) => [open.clear(), Array.from({ length: n }, (_, at) => open.add(at))],
  (_, n, { notes }) => (notes.get("ö1").text = "n".repeat(n % 2 ? 600_000 : 1_044_000)),
];

/**
 * Returns a row as the sender saw it. For every tenth key it checks that the SDK, which answers for a subclass of Map, agrees with the
 * engine, which answers otherwise.
 * @type {(ctx: any, units: any, key: number) => string}
 */
const seen = (ctx, units, key) => {
  const row = JSON.stringify(ctx.asSeen("units", key));
  if (key % 10) return row;
  Object.setPrototypeOf(units, Object.create(Map.prototype));
  if (row !== JSON.stringify(ctx.asSeen("units", key))) throw new Error(`the engine has seen ${row}`);
  Object.setPrototypeOf(units, Map.prototype);
  return row;
};

export default class Game {
  static manifest = { name: "game", tickHz: 10 };
  static schema = State;
  state = State.create();

  start() {
    const { units, others, notes, scores, open } = this.state;
    for (let key = 0; key < ROWS; key++) {
      units.set(key, unit());
      others.set(key, unit());
      notes.set(`ö${key}`, { text: "", data: key ? undefined : new Uint8Array(2) });
      scores.set(`${key}`, 0);
      open.add(key);
    }
  }

  /** @type {(ctx: import("rookery").Context<any>, from: number, order: string) => void} */
  message(ctx, from, order) {
    const { units, scores, notes } = this.state;
    units.delete(-1);
    if (!scores.delete("\ud800")) scores.delete("\ud801");
    if (notes.get("ö1").text.length > 99) notes.get("ö1").text = "";
    const ways = order === "rare" ? RARE : WRITES;
    for (let left = order === "rare" ? 1 : 6; left > 0; left--)
      ways[below(ways.length)](units.get(below(ROWS)) ?? unit(), below(ROWS), this.state);
    if (order === "look")
      ctx.send(
        from,
        [...units.keys()].map((key) => key % 7 && seen(ctx, units, key)),
      );
    if (order === "fail") throw new Error("as ordered");
  }
}
