// A match that runs the same random steps through the engine's native `create`, `step` and `stepRows`, and through the versions that a web
// page runs. node/runtime/src/matches/machine/scripts/synced.rs plays it.

import { type Context, t } from "rookery";
import { losses } from "../sdk/losses.ts";
import { t as ofPage, type Row, type Type } from "../sdk/schema.ts";

type Rows = Map<unknown, unknown>;
type Below = (limit: number) => number;

const NUMBERS = ["x", "y", "hp", "angle", "mass", "maybe"];
const ODD = [0, -0, 1e-50, -1e-50, 2 ** 31, -(2 ** 31), 1e39, -1e300, 1.7e308, Number.NaN, Infinity, "1", undefined, null, -0.03125];

function typesOf(by: typeof t): Type[] {
  const x = by.fixed(1 / 16);
  const flat = { x, y: by.fixed(0.01), hp: by.int().default(9), angle: by.angle(10), mass: by.float(), maybe: by.optional(x).default(1) };
  const Ship = by.struct({ ...flat, name: by.text(), body: by.struct(flat), trail: by.list(x) });
  return [Ship, by.struct({ ...flat, ball: Ship, ships: by.bySeat(Ship), heat: by.map(x) })] as unknown as Type[];
}

function shown(all: unknown): string {
  return JSON.stringify(all, (_, value) => {
    if (value instanceof Map) return [...value];
    return typeof value === "object" ? value : `${typeof value} ${Object.is(value, -0) ? "-0" : value}`;
  });
}

function numberOf(below: Below): unknown {
  return below(5) ? (below(4_000) - 2_000) / [1, 16, 32, 777][below(4)] : ODD[below(ODD.length)];
}

/** Runs the seed's random steps on these schema types, and returns everything observable as strings. */
function play([Ship, State]: Type[], seed: number): string[] {
  const below: Below = (limit) => {
    seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0;
    return (seed >>> 8) % limit;
  };
  const pick = <V>(all: V[]): V => all[below(all.length)];
  const seen: string[] = [];
  const ship = (): Row => {
    const row = Ship.create({ [pick(NUMBERS)]: numberOf(below), [pick([...NUMBERS, "other"])]: undefined, body: { x: 0.1 } }) as Row;
    seen.push(shown(row));
    return [new Proxy(row, {}), Object.create(row), Object.freeze({ ...row, x: 1, y: 1, mass: 1 })][below(30)] ?? row;
  };
  const change = (row: unknown): unknown => {
    if (!row) return undefined;
    const [own, name] = [row as Row, pick(NUMBERS)];
    seen.push(shown(own[name]));
    return pick<() => unknown>([
      () => (own[name] = numberOf(below)),
      () => (own[name] = Number(own[name]) + 0.001),
      () => delete own[name],
      () => change(own.body),
      () => (own.body = below(4) ? { ...(own.body as Row) } : undefined),
      () => (own.trail as unknown[] | undefined)?.splice(below(2), 1, numberOf(below)),
    ])();
  };
  const act = (root: Row): unknown => {
    const [ships, heat] = [(): Rows => root.ships as Rows, (): Rows => root.heat as Rows];
    return pick<() => unknown>([
      () => change(root),
      () => change(root.ball),
      () => change(ships().get(below(12))),
      () => ships().set(below(12), ship()).size,
      () => ships().delete(below(24)),
      () => [...ships().values()].map(change),
      () => heat().set(`${below(3)}`, numberOf(below)).size,
      () => heat().get(`${below(3)}`),
      () => void Object.assign(root, { ball: ship() }),
      () => void Object.assign(root, { ships: below(2) ? ships() : new (below(2) ? Map : class extends Map {})(ships()) }),
      () => Ship.step(ships().get(below(12)) as never, 0, (row) => [change(row), act(root)]),
      () => State.stepRows(below(2) ? root : state, act),
    ])();
  };
  const [state, stuck] = [State.create() as Row, Ship.create() as Row];
  for (let round = 0; round < 60; round++) {
    try {
      act(state);
      seen.push(shown(State.stepRows(state, (root, ...rest) => [act(root), act(root), act(root), rest], round, "more")));
    } catch (error) {
      seen.push(String(error));
    }
    seen.push(shown(state));
  }
  for (let round = 0; round < 100; round++) {
    stuck.y = (stuck.y as number) + 0.001;
    Ship.step(stuck as never, 0, () => Object.assign(stuck, { x: (stuck.x as number) + 0.01, y: round, angle: 0.001 }));
  }
  return seen;
}

export default class RandomSteps {
  static manifest = { name: "steps" };

  /**
   * Runs a seed with the engine's and the page's implementation, and throws unless both give the same values and errors. Replies with the
   * page's warnings.
   */
  message(ctx: Context, from: number, seed: unknown): void {
    const [native, plain] = [typesOf(t), typesOf(ofPage)];
    if (!String(native[0].step).includes("[native code]") || plain[0].step === native[0].step) throw new Error("both are the same");
    const lines: string[] = [];
    losses.warn = (_, line) => lines.push(line);
    const [found, expected] = [play(native, Number(seed)), play(plain, Number(seed))];
    const at = expected.findIndex((one, at) => one !== found[at]);
    if (at >= 0) throw new Error(`seed ${seed} at ${at}:\n${found[at]}\n${expected[at]}`);
    ctx.send(from, lines);
  }
}
