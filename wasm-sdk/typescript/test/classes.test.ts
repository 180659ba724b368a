// Tests saving instances of the project's classes in a match's fields. `node/runtime/src/matches/machine/scripts/carry.rs` tests loading
// them in a different version.

import { t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

class Holder {
  static manifest = { name: "game" };
  value: unknown;
}

class SyncedHolder extends Holder {
  static schema = t.struct({});
  state = {};
}

function upgraded<V>(value: V, logic = Holder): V {
  const host = new MockHost(logic);
  host.game.value = value;
  host.upgrade();
  host.restore();
  return host.game.value as V;
}

class Bag extends Set<string> {
  adds = 0;

  constructor(readonly owner: string) {
    super();
    if (!owner) throw new Error("a bag needs an owner");
  }

  add(item: string): this {
    this.adds += 1;
    return super.add(item);
  }

  *[Symbol.iterator](): SetIterator<string> {}
}

class Counts extends Map<string, number> {
  set(key: string, amount: number): this {
    return super.set(key, (this.get(key) ?? 0) + amount);
  }
}

class Path extends Array<number> {
  constructor(first: number, second: number) {
    super(first, second);
  }
}

const TOTALS = new Counts();

test("a subclass of a collection comes back without a call of its constructor or its methods", () => {
  const [bag, counts, path] = upgraded([new Bag("ana").add("a"), new Counts().set("a", 1).set("a", 2), new Path(3, 4)] as const);
  assert(bag instanceof Bag && counts instanceof Counts && path instanceof Path && Array.isArray(path));
  assertEqual([bag.owner, bag.adds, bag.has("a"), counts.get("a"), [...path]], ["ana", 1, true, 3, [3, 4]]);
});

test("what the match has put into a constant of such a class is saved", () => {
  const host = new MockHost(Holder);
  host.game.value = TOTALS.set("gold", 5);
  host.upgrade(
    class extends Holder {
      forgotten = TOTALS.clear();
    },
  );
  assert(host.game.value === TOTALS && TOTALS.get("gold") === 5);
});

class Bot {
  n = 0;
  think = (by = 1): number => {
    this.n += by;
    return this.n;
  };
  made: () => number;
  plan?: () => number;

  constructor() {
    this.made = () => this.n * 2;
    this.read = this.read.bind(this);
  }

  read(): number {
    return this.n;
  }

  attack(): void {
    if (this.n >= 0) this.plan = () => -this.n;
  }

  chase(target: Bot): void {
    this.plan = () => target.n;
  }
}

test("arrow functions and bound methods belong to the loaded object, wherever they are held", () => {
  for (const logic of [Holder, SyncedHolder]) {
    const [one, other, unlisted] = [new Bot(), new Bot(), new Bot()];
    one.attack();
    other.think = one.think;
    unlisted.n = 40;
    const back = upgraded({ first: new Map([[one.think, one.read]]), one, other, frozen: Object.freeze([unlisted.think]) }, logic);
    const { think, made, read, plan } = back.one;
    assertEqual([think(), back.other.think(2), made(), read(), plan?.(), back.other.n, one.n], [1, 3, 6, 3, -3, 0, 0]);
    assert(back.other.think === think && back.first.get(think) === read && think.name === "think");
    assertEqual(back.frozen[0](), 41);
  }
});

class Room {
  static manifest = { name: "room" };
  heard: number[] = [];
  bot = new Bot();
  think = this.bot.think;
  hear = (what: number): number => this.heard.push(what);
  state?: { onMessage(what: number): void };
  late?: () => number;

  start(): void {
    this.state = { onMessage: this.hear };
    this.late = () => this.heard.length;
  }
}

test("the match's own functions may be handed to its objects, and theirs to the match", () => {
  const host = new MockHost(Room);
  host.upgrade();
  const { game } = host;
  game.state?.onMessage(game.think(7));
  assertEqual([game.heard, game.bot.n, game.late?.()], [[7], 7, 1]);
});

const SECRETS = new WeakMap<object, number>();

class Vault {
  constructor() {
    SECRETS.set(this, 1);
  }
}

class Fault extends Error {}

test("an object that is more than its properties is refused, with the cause", () => {
  const [chaser, marked] = [new Bot(), new Bot()];
  chaser.chase(marked);
  Object.assign(marked.think, { calls: 1 });
  const hidden = Object.assign(new Bot(), { cache: new WeakSet() });
  class Local {}
  for (const [value, words] of [
    [chaser, "this.value.plan, which holds a function"],
    [marked, "this.value.think, which holds a function"],
    [hidden.think, "this.value[Symbol(this)].cache, which holds a WeakSet"],
    [new Vault(), "a Vault, of which a WeakMap or WeakSet knows more"],
    [new Fault(), "which holds a Fault"],
    [new TextDecoder(), "which holds a TextDecoder"],
    [new Local(), "a Local, whose class is not declared or imported at the top level"],
  ] as const) {
    assertThrows(() => upgraded(value), words);
  }
  class Trusting extends Holder {
    static classes = { Vault, Local };
  }
  const [vault, local] = upgraded([new Vault(), new Local()], Trusting);
  assert(vault instanceof Vault && local instanceof Local);
});
