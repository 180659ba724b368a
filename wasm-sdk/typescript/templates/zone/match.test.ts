import { assertEqual, MockBackend, MockHost, test } from "rookery/testing";
import * as script from "./match.ts";
import { COUNTER, FIRST_GOLD, type Kind, PRICES, ROAD, STEP_MS, WIDTH } from "./shared/world.ts";

/** Sets up a zone with a mock backend. The returned `arrive` seats a hero as if transferred from another zone. */
function open(zone: string, backend = new MockBackend(script)) {
  const host = new MockHost(script.default, { name: `world/${zone}`, backend });
  const arrive = (name: string, x: number, ...kinds: Kind[]) => {
    const bag = kinds.map((kind) => ({ kind, id: `${name}'s ${kind}` }));
    return host.join(name, { transferredFrom: "elsewhere", data: { zone, x, y: ROAD, bag } });
  };
  const bagOf = (seat: number) => host.game.state.walkers.get(seat)?.bag.map(({ kind }) => kind);
  const sent = (kind: string) => host.takeRequests().filter((request) => request.kind === kind);
  return { host, backend, arrive, bagOf, sent };
}

test("a hero comes back to the same zone and bag, whatever the client claims", () => {
  const { host, backend, arrive } = open("meadow");
  const enter = () => backend.gate("enter", { world: "world", zone: "dungeon-1", data: { bag: ["crown"] } }, { player: "Rook" });
  assertEqual((enter() as { zone: string }).zone, "town");
  host.leave(arrive("Rook", 2, "gem"));
  assertEqual(enter(), { zone: "meadow", data: { zone: "meadow", x: 2, y: ROAD, bag: [{ kind: "gem", id: "Rook's gem" }] } });
  assertEqual(backend.counter("Rook", "gold"), FIRST_GOLD);
});

test("what one drops another picks up, and a flood of inputs makes nobody faster", () => {
  const { host, arrive, bagOf } = open("town");
  const [rook, wren] = [arrive("Rook", 5, "gem"), arrive("Wren", 3)];
  host.message(rook, { type: "drop", kind: "gem" });
  for (let sent = 0; sent < 50; sent++) host.message(wren, { type: "walk", heading: "east" });
  host.advance(2 * STEP_MS);
  assertEqual([bagOf(rook), bagOf(wren), host.view(rook).walkers.get(wren)?.x], [[], ["gem"], 5]);
});

test("two opposite offers make a trade, also across a new version", () => {
  const { host, arrive, bagOf } = open("town");
  const [rook, wren] = [arrive("Rook", 3, "gem"), arrive("Wren", 4, "sword", "crown")];
  host.message(rook, { type: "trade", give: "gem", take: "sword" });
  host.upgrade();
  host.message(wren, { type: "trade", give: "crown", take: "gem" });
  assertEqual(bagOf(rook), ["gem"]);
  host.message(wren, { type: "trade", give: "sword", take: "gem" });
  assertEqual([bagOf(rook), bagOf(wren)], [["sword"], ["crown", "gem"]]);
});

test("the shop sells a sword to whoever can pay", () => {
  const { host, backend, arrive, bagOf } = open("town");
  const rook = arrive("Rook", 3, "crown");
  host.message(rook, { type: "buy" });
  assertEqual(bagOf(rook), ["crown"]);
  host.message(rook, { type: "sell", kind: "crown" });
  host.message(rook, { type: "buy" });
  assertEqual([bagOf(rook), backend.counter("Rook", "gold")], [["sword"], PRICES.crown - PRICES.sword]);
});

test("the sword of a buyer who has left lies on the counter", () => {
  const { host, backend, arrive } = open("town");
  backend.commit((commit) => commit.add("Rook", "gold", PRICES.sword));
  const rook = arrive("Rook", 3);
  host.holdRequests();
  host.message(rook, { type: "buy" });
  host.leave(rook);
  host.releaseRequests();
  assertEqual(host.view(arrive("Wren", 3)).ground, [{ ...COUNTER, thing: { kind: "sword" } }]);
});

test("only a hero with a sword goes down to a dungeon, and takes the bag along", () => {
  const { host, backend, arrive, sent } = open("meadow");
  for (const seat of [arrive("Rook", WIDTH - 1, "sword"), arrive("Wren", WIDTH - 1)]) host.message(seat, { type: "walk", heading: "east" });
  host.advance(STEP_MS);
  const [{ target, data }, ...others] = sent("transfer");
  const dungeon = open(String(target).replace("world/", ""), backend);
  const rook = dungeon.host.join("Rook", { transferredFrom: host.id, data });
  assertEqual([others, dungeon.bagOf(rook), dungeon.host.view(rook).ground[0].thing.kind], [[], ["sword"], "crown"]);
});

test("the ghost takes the crown from whoever stands still", () => {
  const { host, arrive, bagOf } = open("dungeon-1");
  const rook = arrive("Rook", 0, "sword", "crown");
  host.advance(10_000);
  assertEqual([host.heard(rook), bagOf(rook)], [[{ news: "The ghost took Rook's crown" }], ["sword"]]);
});

test("one sees who stands across the border, until no more mail comes", () => {
  const [town, meadow] = [open("town"), open("meadow")];
  town.arrive("Rook", WIDTH - 1);
  town.arrive("Jay", 3);
  town.host.advance(STEP_MS);
  const wren = meadow.arrive("Wren", 3);
  meadow.host.receive(town.host.id, town.sent("tell")[0].data);
  assertEqual(meadow.host.view(wren).beyond, [{ name: "Rook", x: -1, y: ROAD }]);
  meadow.host.advance(1000);
  assertEqual(meadow.host.view(wren).beyond, []);
});
