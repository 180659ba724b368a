// What a match's fields may hold, case by case. `graphs.test.ts` has random graphs.

import type { Context, MatchClass } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";
import "./second-sdk.ts";
import { parseDeep } from "../sdk/deep-json.ts";
import { unpack } from "../sdk/state.ts";

class Base {
  static manifest = { name: "game" };
  version = 1;
}

class Holder extends Base {
  value: unknown;
}

function upgraded<V>(value: V): V {
  const host = new MockHost(Holder);
  host.game.value = value;
  host.upgrade();
  return host.game.value as V;
}

/** Starts a match, applies `play` to it, and upgrades it. Returns the match object after the upgrade, and the one from before. */
function continued<M extends object>(logic: MatchClass<M>, play?: (game: M) => unknown): [M, M] {
  const host = new MockHost(logic);
  const before = host.game;
  play?.(before);
  host.upgrade();
  return [host.game, before];
}

interface Room {
  id: number;
  doors: Room[];
}

test("rooms that list their neighbours come back, however many", () => {
  const rooms = Array.from({ length: 2_000 }, (_, id): Room => ({ id, doors: [] }));
  for (const room of rooms) room.doors.push(rooms.at(room.id - 1) as Room, rooms[(room.id + 1) % rooms.length]);
  const back = upgraded(rooms);
  assert(back.length === 2_000 && back.every((room, id) => room.id === id && room.doors[0] === back.at(id - 1)));
});

test("arrays may be nested as deeply as memory allows", () => {
  let [nested, depth]: [unknown, number] = [1, 0];
  for (let level = 0; level < 5_000; level++) nested = [nested];
  for (nested = upgraded(nested); Array.isArray(nested); nested = nested[0]) depth++;
  assertEqual([depth, nested], [5_000, 1]);
});

test("a state of the first SDK loads, also one that it could not load itself", () => {
  const text = `${'{"a\\"":"]","__proto__":-1.5e3,"next":["array",[null,'.repeat(1_000)}["same",0]${"]]}".repeat(1_000)}`;
  type Link = { 'a"': string; next: [null, Link] };
  const first = unpack(parseDeep(text)) as Link;
  let [link, count] = [first.next[1], 1];
  for (; link !== first; link = link.next[1]) count++;
  assertEqual([count, Object.entries(first.next[1]).flat().slice(0, 4)], [1_000, ['a"', "]", "__proto__", -1_500]]);
});

test("what a match's own save returns is loaded at any depth that it can write", () => {
  class Own extends Base {
    state: unknown = Array.from({ length: 300 }).reduce((inner) => [inner], 1);
    save = (): unknown => this.state;
    load(_ctx: Context, _setup: unknown, { state }: { state: unknown }): void {
      this.state = state;
    }
  }
  const [after, before] = continued(Own);
  assert(Array.isArray(after.state) && JSON.stringify(after.state) === JSON.stringify(before.state));
});

test("views of one buffer stay together", () => {
  const buffer = new ArrayBuffer(16);
  const [all, part, again] = upgraded([new Uint8Array(buffer), new Uint32Array(buffer, 4, 1), buffer] as const);
  part[0] = 7;
  assert(all[4] === 7 && again === all.buffer);
});

const WEAPONS = { sword: { damage: 3, use: (): string => "swish" }, bow: { damage: 2 } };
const CARDS = [{ rank: 1 }, { rank: 2 }];
const PLAYERS = new Map<string, object>();
const SPARE = { parts: [1] };
function playing(): void {}

test("constants and functions of the top level stay themselves", () => {
  const [sword, card, phase, method] = upgraded([WEAPONS.sword, CARDS[1], playing, Holder]);
  assert(sword === WEAPONS.sword && card === CARDS[1] && phase === playing && method === Holder);
});

/** Saves a value and loads it again. In between, `forget` resets the script's top-level state to that of a new instance. */
function acrossInstances<V>(value: V, forget: () => void): V {
  const host = new MockHost(Holder);
  host.game.value = value;
  host.upgrade(
    class extends Holder {
      forgotten = forget();
    },
  );
  return host.game.value as V;
}

test("what the match has changed in a constant that a field refers to is saved", () => {
  PLAYERS.set("ana", WEAPONS.bow);
  SPARE.parts.push(2);
  const [players, spare] = acrossInstances([PLAYERS, SPARE], () => [PLAYERS.clear(), SPARE.parts.pop()]);
  assert(players === PLAYERS && PLAYERS.get("ana") === WEAPONS.bow && spare === SPARE);
  assertEqual(SPARE.parts, [1, 2]);
});

test("handlers that the constructor makes are made anew, for the new object", () => {
  const times = (factor: number) => (value: number) => value * factor;
  class Handlers extends Base {
    count = 0;
    add = (): number => ++this.count;
    double = times(2);
    phase: () => number = this.add;
    bound: () => number;
    made: () => number;

    constructor() {
      super();
      this.bound = this.read.bind(this);
      this.made = () => {
        let [sum, step] = [0, 0];
        for (step = 0; step < 2; step++) sum += this.add();
        return sum;
      };
    }

    read(): number {
      return this.count;
    }
  }
  const [after, before] = continued(Handlers, (game) => {
    game.add();
    game.phase = game.made;
  });
  assertEqual([after.add(), after.phase(), after.bound(), after.double(4), before.count], [2, 7, 4, 8, 1]);
});

function noiseOf(random: () => number): (x: number) => number {
  const table = Array.from({ length: 16 }, random);
  return (x) => table[x & 15];
}

function counter(): () => number {
  let count = 0;
  return () => ++count;
}

test("a function that the constructor makes of chance and time is the same again, or the version is refused", () => {
  class Terrain extends Base {
    noise = noiseOf(Math.random);
    dated = noiseOf(() => Date.now() + new Date().getMilliseconds());
  }
  const host = new MockHost(Terrain);
  const heights = (): number[] => [host.game.noise(3), host.game.dated(3)];
  const before = heights();
  for (let round = 0; round < 2; round++) {
    host.advance(100);
    host.upgrade();
    assertEqual(heights(), before);
  }
  class Shifted extends Base {
    luck = Math.random();
    noise = noiseOf(Math.random);
  }
  assertThrows(() => host.upgrade(Shifted), "the function in this.noise may not be what it was");
});

test("a function that the constructor has chosen by chance is the same again", () => {
  class Chooser extends Base {
    named = Math.random() < 0.5 ? playing : counter;
    written = Math.random() < 0.5 ? (): number => 1 : (): number => 2;
  }
  const host = new MockHost(Chooser);
  const { named, written } = host.game;
  for (let round = 0; round < 10; round++) {
    host.upgrade();
    assert(host.game.named === named && host.game.written() === written());
  }
});

test("a function that would not come back is refused", () => {
  class Late extends Base {
    noise: unknown;
    start(): void {
      this.noise = noiseOf(Math.random);
    }
  }
  assertThrows(() => continued(Late), "cannot save this.noise, which holds a function that the constructor did not put there");
  const dice = (next: () => number) => (): number => Math.floor(next() % 6);
  const queue = (items: number[]) => (item: number) => items.push(item);
  const stepper = (state: { at: number }) => (): number => (state.at += 1);
  for (const make of [counter, () => dice(counter()), () => queue([]), () => stepper({ at: 0 }), () => [1].pop.bind([1])]) {
    class Stateful extends Base {
      next = make();
    }
    assertThrows(() => continued(Stateful), "cannot save this.next, which holds a function with variables of its own");
  }
});

test("a function that load makes anew, and a transient field, are left out", () => {
  class Rebuilt extends Base {
    static transient = ["cache"];
    cache = new WeakMap<object, number>();
    seed = 0;
    noise?: (x: number) => number;
    lazy?: () => number;

    start(): void {
      this.seed = Math.random();
      this.prepare();
      this.lazy ??= () => this.seed;
    }

    load(): void {
      this.prepare();
    }

    prepare(): void {
      this.noise = noiseOf(() => this.seed);
    }
  }
  const [after, before] = continued(Rebuilt);
  assert(after.noise?.(1) === before.seed && after.cache instanceof WeakMap && after.cache !== before.cache);
});

test("a deleted field stays deleted", () => {
  const [after] = continued(Holder, (game) => delete game.value);
  assert(!("value" in after));
});

test("private members are refused, also those that a compiler has replaced", () => {
  const _classPrivateFieldGet = (holder: object): object => holder;
  class Branded {
    #check(): void {}
    run(): void {
      this.#check();
    }
  }
  class Compiled {
    read(): object {
      return _classPrivateFieldGet(this);
    }
  }
  class Listing extends Holder {
    static classes = { Branded, Compiled };
  }
  for (const value of [new Branded(), new Compiled()]) {
    assertThrows(() => continued(Listing, (game) => Object.assign(game, { value })), "whose private members cannot be read");
  }
});
