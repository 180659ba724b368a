// Tests the identity of rows and list items, when keys are reused and when lists shift. Some cases are also transcripts for the other
// clients.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { FieldJson, SchemaJson, TableHandlers } from "../src/state.js";
import { Clock } from "./cluster.js";
import { car, Stage } from "./stage.js";
import { Encoder } from "./state_encoder.js";
import { recordState, type StateTranscript, writeTranscripts } from "./transcript.js";

const MATCH = "0".repeat(26);
const text = (name: string): FieldJson => ({ path: [name], type: "text" });
const int = (name: string): FieldJson => ({ path: [name], type: "int" });
const LISTS: SchemaJson = {
  tables: [
    { key: "none" },
    { parent: 0, path: ["words"], key: "index", fields: [{ path: [], type: "text" }] },
    { parent: 0, path: ["named"], key: "index", fields: [int("hp"), text("name"), { ...int("x"), smooth: true }] },
    { parent: 0, path: ["cards"], key: "index", fields: [int("rank"), int("id")] },
    { parent: 0, path: ["grid"], key: "index" },
    { parent: 4, path: [], key: "index", fields: [{ path: [], type: "int" }] },
    { parent: 0, path: ["balls"], key: "text", fields: [int("x")] },
    { parent: 6, path: ["marks"], key: "index", fields: [{ path: [], type: "int" }] },
    { parent: 0, path: ["piles"], key: "index", fields: [text("name")] },
    { parent: 8, path: ["cards"], key: "index", fields: [{ path: [], type: "int" }] },
  ],
};

const transcripts: StateTranscript[] = [];
after(() => writeTranscripts("state", "rows", transcripts));

/**
 * Sends `values` as successive states of a table, and returns the events of each state after the first. `renewed` lists for each state the
 * ids of the rows that are removed and added again.
 */
function eventsOf(name: string, table: string, values: unknown[], renewed: string[][] = []): unknown[][][] {
  const encoder = new Encoder(LISTS);
  const frames = values.map((value, at) =>
    encoder.frame(at ? "step" : "view", { [table.split(".")[0] as string]: value }, 50 * at, 0, renewed[at]),
  );
  const transcript = recordState(name, MATCH, [encoder.schemaFrame(MATCH), ...frames], table);
  transcripts.push(transcript);
  return transcript.steps.slice(2).map(({ events = [] }) => events);
}

/** Formats the add and remove events as a string, with `+` or `-` before each item. */
function comings(events: unknown[][], show: (row: never) => unknown = (row) => row): string {
  const named = events.filter(([is]) => is !== "change");
  return named.map(([is, , row]) => `${is === "add" ? "+" : "-"}${show(row as never)}`).join(" ");
}

test("add and remove of a list name the items that came and went", ({ name }) => {
  const lists = ["abc", "bc", "zbc", "zbxyc", "zc", "cz", "czz", "zz", "zzab", "zabq", "zAbq", "", "ab"];
  const events = eventsOf(
    name,
    "words",
    lists.map((list) => [...list]),
  );
  assert.deepEqual(
    events.map((step) => comings(step)),
    ["-a", "+z", "+x +y", "-y -x -b", "", "+z", "-c", "+a +b", "-z +q", "", "-q -b -A -z", "+a +b"],
  );
  assert.deepEqual(events[0], [
    ["change", [2], "a", "c"],
    ["remove", [2], "a"],
    ["change", [0], "b", "a"],
    ["change", [1], "c", "b"],
  ]);
  assert.deepEqual(events[9], [["change", [1], "A", "a"]]);
});

test("a struct is known by a field that tells the items apart, also while it changes", ({ name }) => {
  const named = (list: string, hp: number) => [...list].map((name, at) => ({ hp: hp + (at % 2), name, x: hp }));
  const lists = [named("abc", 0), named("bc", 2), named("zbc", 4), named("cbz", 6), named("bzq", 8), named("bzq", 9)];
  const told = eventsOf(name, "named", lists).map((step) => comings(step, ({ name }: { name: string }) => name));
  assert.deepEqual(told, ["-a", "+z", "", "-c +q", ""]);
  // The ranks would pair more cards.
  const cards = [
    [1, 2, 3],
    [2, 3, 4],
  ].map((ids) => ids.map((id, rank) => ({ rank, id })));
  assert.equal(
    comings(eventsOf(`${name}, by id`, "cards", cards)[0] ?? [], ({ id }: { id: number }) => id),
    "-1 +4",
  );
  const grids = eventsOf(`${name}, or by all that is in it`, "grid", [
    [[1], [2], [3]],
    [[2], [3]],
    [[2, 2], [4]],
  ]);
  assert.deepEqual(
    grids.map((step) => comings(step)),
    ["-1", ""],
  );
});

test("a row that one frame removes from a map and adds is a new one, with all that is in it", ({ name }) => {
  const balls = [[1, 2], [1], [1]].map((marks) => new Map([["ball", { x: 5, marks }]]));
  const renewed = [[], ["/ball"], ["/ball/0"]];
  const shown = ({ marks }: { marks: number[] }) => marks;
  assert.deepEqual(
    eventsOf(name, "balls", balls, renewed).map((step) => comings(step, shown)),
    ["-1,2 +1", ""],
  );
  assert.deepEqual(
    eventsOf(`${name}, below`, "balls.marks", balls, renewed).map((step) => comings(step)),
    ["-1 -2 +1", ""],
  );
});

/** Changes a list at random in a few places. */
function shuffle<T>({ chance }: Clock, list: T[], make: () => T): void {
  const below = (count: number) => Math.floor(chance() * count);
  for (let count = 1 + below(3); count > 0; count--) {
    const act = below(7);
    if (act === 0) list.reverse();
    else if (act === 1) list.push(make());
    else if (act === 2) list.shift();
    else list.splice(below(list.length + 1), below(list.length > 6 ? 4 : 2), ...Array.from({ length: below(3) }, make));
  }
}

test("lists that change at random", ({ name }) => {
  const [clock, words, named] = [new Clock(1), [] as string[], [] as { hp: number; name: string; x: number }[]];
  const pick = (count: number) => Math.floor(clock.chance() * count);
  const states = <T>(list: T[], make: () => T, each = (_: T) => {}) =>
    Array.from({ length: 25 }, () => {
      shuffle(clock, list, make);
      list.forEach(each);
      return structuredClone(list);
    });
  const hit = (item: { hp: number }) => {
    if (!pick(4)) item.hp++;
  };
  const all = [
    ...eventsOf(
      `${name}: duplicates`,
      "words",
      states(words, () => "abcde"[pick(5)] as string),
    ),
    ...eventsOf(
      `${name}: structs`,
      "named",
      states(named, () => ({ hp: pick(3), name: `n${pick(20)}`, x: 0 }), hit),
    ),
  ];
  assert.deepEqual(new Set(all.flat().map(([is]) => is)), new Set(["add", "change", "remove"]));
});

test("whichever handlers a page has, what it keeps by index or by item is the list", async () => {
  for (let seed = 1; seed <= 2; seed++) {
    const stage = new Stage<{ words: string[]; cards: { rank: number; id: number }[] }>(seed);
    [stage.schema, stage.state] = [LISTS, { words: [], cards: [] }];
    const world = await stage.world();
    const byIndex = (table: "words" | "cards", handlers: string[]) => {
      const copy: unknown[] = [];
      const all: Required<TableHandlers<unknown, number>> = {
        add: (item, key) => assert.equal(copy.push(structuredClone(item)), key + 1),
        remove: (item, key) => assert.deepEqual([copy.pop(), copy.length], [item, key]),
        change: (item, key, before) => {
          if (handlers.length === 3) assert.deepEqual(copy[key], before);
          copy[key] = structuredClone(item);
        },
      };
      // Without `remove` a page has no use for what lies beyond the end.
      if (!handlers.includes("remove")) all.add = (item, key) => all.change(item, key, undefined, []);
      world.on(table, Object.fromEntries(Object.entries(all).filter(([is]) => handlers.includes(is))));
      return () => assert.deepEqual(handlers.includes("remove") ? copy : copy.slice(0, stage.state[table].length), stage.state[table]);
    };
    const checks = (["words", "cards"] as const).flatMap((table) => [
      byIndex(table, ["add", "change", "remove"]),
      byIndex(table, ["add", "change"]),
    ]);
    const [bag, objects] = [[] as string[], new Set<object>()];
    world.on("words", { add: (word) => bag.push(word), remove: (word) => assert.equal(bag.splice(bag.indexOf(word), 1)[0], word) });
    world.on("cards", { add: (card) => objects.add(card), remove: (card) => assert.ok(objects.delete(card)) });
    let ids = 0;
    for (let tick = 0; tick < 150; tick++) {
      const byId = new Map(world.state.cards.map((card) => [card.id, card]));
      shuffle(stage.clock, stage.state.words, () => "abcde"[++ids % 5] as string);
      shuffle(stage.clock, stage.state.cards, () => ({ rank: 0, id: ++ids }));
      for (const card of stage.state.cards) card.rank += Number(stage.clock.chance() < 0.3);
      await stage.tick(tick % 10 ? "step" : "view");
      assert.deepEqual(stage.uncaught, [], `seed ${seed}, tick ${tick}`);
      assert.deepEqual([world.state.words, world.state.cards], [stage.state.words, stage.state.cards]);
      for (const check of checks) check();
      assert.deepEqual([...bag].sort(), [...stage.state.words].sort());
      assert.ok(objects.size === world.state.cards.length && world.state.cards.every((card) => objects.has(card)));
      assert.ok(
        world.state.cards.every((card) => (byId.get(card.id) ?? card) === card),
        "a struct keeps its object",
      );
    }
  }
});

test("a struct takes its lists along, unless handlers for those know it by its place", async () => {
  for (const isNested of [false, true]) {
    const stage = new Stage<{ piles: { name: string; cards: number[] }[] }>();
    [stage.schema, stage.state] = [
      LISTS,
      {
        piles: [
          { name: "a", cards: [1, 2] },
          { name: "b", cards: [3] },
        ],
      },
    ];
    const [world, removed] = [await stage.world(), [] as unknown[]];
    world.on("piles", { remove: (pile) => removed.push(pile) });
    if (isNested) world.on("piles.cards", {});
    stage.state.piles.shift();
    await stage.tick();
    stage.state.piles[0]?.cards.push(4);
    await stage.tick();
    assert.deepEqual(
      [removed, world.state.piles],
      [[isNested ? { name: "b", cards: [3] } : { name: "a", cards: [1, 2] }], stage.state.piles],
    );
  }
});

test("a new row under an old key is not blended from the old one, and its prediction begins where it is", async () => {
  const stage = new Stage();
  stage.state.cars.set(1, car({ x: 200 })).set(2, car({ x: 200 }));
  const world = await stage.world();
  const me = world.predict("cars", 1, (car, by: number) => {
    car.x += by;
  });
  const drawn = new Set<unknown>();
  for (let frame = 0; frame < 60; frame++) {
    if (frame === 18) me.advance(stage.clock.now, () => 0);
    if (frame === 20) stage.state.cars.set(1, car({ x: -200 })).set(2, car({ x: -200 }));
    if (frame % 5 === 0) stage.send("step", frame === 20 ? ["/1", "/2"] : []);
    await stage.clock.pass(10);
    for (const { x } of world.at().cars.values()) drawn.add(x);
  }
  assert.deepEqual([...drawn, me.row?.x, me.predictions], [200, -200, -200, 0]);
});
