// Tests classes that define how they are saved, and the errors of saving and loading. tests/games/packages/saving.js has Rapier.

import { type Context, defineSave, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

class Holder {
  static manifest = { name: "game" };
  value: unknown;
}

class SyncedHolder extends Holder {
  static schema = t.struct({});
  state = {};
}

function upgraded<V>(value: V, logic: typeof Holder = Holder, next = logic): V {
  const host = new MockHost(logic);
  host.game.value = value;
  host.upgrade(next);
  if (next === logic) host.restore();
  return host.game.value as V;
}

class Box<V = unknown> {
  #content: V;
  peek = (): V => this.content;

  constructor(content: V) {
    this.#content = content;
  }

  get content(): V {
    return this.#content;
  }

  save(): never {
    throw new Error("a method of this name is the class's own business");
  }

  static {
    defineSave(Box, { save: (box) => box.#content, load: (content) => new Box(content) });
  }
}

/** A class whose `load` reads all of its saved data immediately. */
class Sum {
  readonly #total: number;

  constructor(readonly boxes: { values(): Iterable<Box<number>> }) {
    this.#total = [...boxes.values()].reduce((sum, box) => sum + box.content, 0);
  }

  get total(): number {
    return this.#total;
  }
}
defineSave(Sum, { save: ({ boxes }) => ({ boxes }), load: ({ boxes }) => new Sum(boxes) });

class Partner {
  other: Partner | undefined;
}
defineSave(Partner, { save: ({ other }) => ({ other }), load: () => new Partner(), link: (one, data) => Object.assign(one, data) });

class Faulty {
  other: Faulty | undefined;

  constructor(readonly fault: string) {}

  fail(step: string): this {
    if (step === this.fault) throw new Error("out of cards");
    return this;
  }
}
defineSave(Faulty, {
  save: (one) => (one.fault === "no data" ? (undefined as never) : { ...one.fail("save") }),
  load: (data) => (data.fault === "no object" ? (data as Faulty) : Object.assign(new Faulty(data.fault), data).fail("load")),
  link: (one) => one.fail("link"),
});

class Crate extends Box {}
const CONSTANT = new Box(1);
const SHELF: Box[] = [];

test("an object with `defineSave` is one object wherever it was held, and shares what it holds", () => {
  for (const logic of [Holder, SyncedHolder]) {
    const shared = { gold: 1 };
    const box = new Box(shared);
    const deep = Array.from({ length: 60 }).reduce<unknown[]>((inner) => [box, inner], []);
    const holders = { map: new Map<unknown, unknown>().set(box, 1).set(2, box), byName: new Map([["a", box]]), set: new Set([box, 1]) };
    const got = upgraded({ deep, ...holders, frozen: Object.freeze([box]), nested: new Box(box), peek: box.peek, box, shared }, logic);
    assert(got.box !== box && got.box.content === got.shared && got.peek() === got.shared && Object.isFrozen(got.frozen));
    const held = [[...got.map.keys()][0], got.map.get(2), got.byName.get("a"), [...got.set][0], got.frozen[0], got.nested.content];
    assert([...held, ...got.deep.flat(60)].every((one) => one === got.box));
  }
});

test("`load` finds the objects in its data loaded, whichever was met first", () => {
  const boxes = [new Box(1), new Box(2)];
  for (const holder of [boxes, Object.freeze([...boxes]), new Set(boxes), new Map(boxes.entries())]) {
    for (const logic of [Holder, SyncedHolder]) {
      const [first, last] = [upgraded({ sum: new Sum(holder) }, logic), upgraded({ holder, sum: new Sum(holder) }, logic)];
      assertEqual([first.sum.total, last.sum.total], [3, 3]);
      assert(last.holder === last.sum.boxes && Object.getPrototypeOf(last.holder) === Object.getPrototypeOf(holder));
    }
  }
});

test("a long chain of such objects is loaded", () => {
  let link: unknown = upgraded(Array.from({ length: 2_000 }).reduce((inner) => new Box(inner), 0));
  let length = 0;
  for (; link instanceof Box; link = link.content) length++;
  assertEqual(length, 2_000);
});

test("cycles are kept: by themselves through other objects, and by `link` among such objects", () => {
  const player = { boxes: new Set<Box>(), box: undefined as Box | undefined };
  player.box = new Box(player);
  player.boxes.add(player.box);
  const got = upgraded(player);
  assert(got.box?.content === got && got.boxes.has(got.box));
  const [one, other] = [new Partner(), new Partner()];
  [one.other, other.other] = [other, one];
  const loaded = upgraded(one);
  assert(loaded.other !== loaded && loaded.other?.other === loaded);
});

test("a timer and a constant of the top level get the object that the fields hold", () => {
  class Timed extends Holder {
    shelf = SHELF;

    start(ctx: Context): void {
      SHELF.push(new Box(1));
      ctx.after(10, "open", SHELF[0]);
    }

    open(_ctx: Context, box: Box): void {
      this.value = box === SHELF[0] && box.content;
    }
  }
  const host = new MockHost(Timed);
  host.upgrade();
  host.advance(10);
  assertEqual(host.game.value, 1);
});

test("what goes wrong is named with its path", () => {
  const cycle = new Faulty("");
  cycle.other = cycle;
  const cases: [unknown, string][] = [
    [new Faulty("save"), "cannot save this.value[0]: the `save` of Faulty has failed: out of cards"],
    [new Box([new Faulty("load")]), "cannot load this.value[0].<saved>[0]: the `load` of Faulty has failed: out of cards"],
    [new Faulty("link"), "cannot load this.value[0]: the `link` of Faulty has failed: out of cards"],
    [new Faulty("no data"), "this.value[0], which holds a Faulty, whose `save` must return its data"],
    [new Faulty("no object"), "this.value[0]: the `load` of Faulty has failed: it must return a Faulty"],
    [cycle, "this.value[0]: the `load` of Faulty has failed: a Faulty is needed while it is being loaded. Close that cycle in `link`"],
    [new Box({ on: () => {} }), "cannot save this.value[0].<saved>.on, which holds a function"],
    [new Crate(1), "this.value[0], which holds a Crate, which extends a class with `defineSave`"],
    [CONSTANT, "this.value[0], which holds a Box from the top level"],
  ];
  for (const [value, words] of cases) assertThrows(() => upgraded([value]), words);
  const naming = (Kind: typeof Box | typeof Crate): typeof Holder => Object.assign(class extends Holder {}, { classes: { Kind } });
  assertThrows(() => upgraded([new Box(1)], naming(Box), naming(Crate)), "this.value[0]: the saved state has a Kind, for which");
  assertThrows(() => upgraded([new Box(1)], naming(Box), Holder), "this.value[0]: the saved state has a Kind, whose class");
});

test("an error has the place of the field, and the frames of the author's function", () => {
  assertThrows(() => upgraded([() => {}], SyncedHolder), "(this.value is declared at define-save.test.ts:8:3)");
  for (const fault of ["save", "load", "link"]) {
    let stack = "";
    try {
      upgraded(new Faulty(fault));
    } catch (error) {
      stack = String((error as Error).stack);
    }
    assert(stack.includes("at fail (define-save.test.ts:"), stack);
  }
});

test("the match's own `save` and `load` are named when they cannot be used", () => {
  const upgrade = (fields: object): void => {
    const host = new MockHost(Holder);
    Object.assign(host.game, fields);
    host.upgrade();
  };
  assertThrows(() => upgrade({ save: 3 }), "`save` must be a method");
  assertThrows(() => upgrade({ load: 0 }), "`load` must be a method");
  assertThrows(() => upgrade({ save: () => 1n }), "cannot encode what `save` has returned");
});

test("a version that has dropped `save` is refused if its `load` ignores what that had returned", () => {
  class Own extends Holder {
    save = (): unknown => this.value;
  }
  class Adjusting extends Holder {
    load(): void {}
  }
  class Reading extends Holder {
    load(_ctx: Context, _setup: unknown, saved: { state: unknown }): void {
      this.value = saved.state;
    }
  }
  assertThrows(() => upgraded(7, Own, Adjusting), "`load` must read `saved.state`");
  assertEqual(upgraded(7, Own, Reading), 7);
});

test("`defineSave` refuses what it could not honour", () => {
  const both = { save: () => 0, load: () => ({}) as never };
  assertThrows(() => defineSave(undefined as never, both), "takes a class");
  assertThrows(() => defineSave(Crate, { save: both.save } as never), "`load` must be a function");
  assertThrows(() => defineSave(Box, both), "twice for Box");
  for (const kind of [Map, Float32Array]) assertThrows(() => defineSave<object, number>(kind, both), "always saved as it is");
});
