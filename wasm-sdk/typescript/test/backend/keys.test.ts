// What a key of `once` stands for, what a commit relies on, and what a refused `join` keeps.

import { type Context, type Player, Refusal, type Script } from "rookery";
import { assertEqual, assertThrows, MockBackend, MockHost, test } from "rookery/testing";

const DAY_MS = 86_400_000;

const script = {
  functions: {
    redeem(ctx, receipt: string) {
      ctx.commit.once(receipt).add(ctx.player?.id ?? null, "gems", 5);
      return `the voucher of ${ctx.player?.id}`;
    },
    gift: (ctx) => ctx.commit.once("gift", { forMs: DAY_MS }).add("ana", "gold", 1),
    async enter(ctx) {
      if ((await ctx.storage("entrants").list()).entries.length > 0) throw new Refusal("full");
      ctx.commit.put(null, "entrants", ctx.player?.id ?? "", true);
    },
  },
} satisfies Script;

test("a receipt is one player's, for ever, and a gift with a lifetime comes again", () => {
  const backend = new MockBackend(script);
  for (const waitMs of [0, DAY_MS - 1, 400 * DAY_MS]) {
    backend.advance(waitMs);
    assertEqual(backend.call("redeem", "r1", { player: "ana" }), waitMs < DAY_MS ? "the voucher of ana" : null);
    assertThrows(() => backend.call("redeem", "r1", { player: "ben" }), "used by another player");
    backend.call("gift");
  }
  assertEqual([backend.counter("ana", "gems"), backend.counter("ben", "gems"), backend.counter("ana", "gold")], [5, 0, 2]);
});

test("the key of a call is refused with other data", () => {
  const backend = new MockBackend(script);
  backend.call("redeem", "r1", { player: "ana", key: "k" });
  assertThrows(() => backend.call("redeem", "r2", { player: "ana", key: "k" }), "used before with other data");
});

test("a list that has grown makes its reader run again", () => {
  const backend = new MockBackend(script);
  const meanwhile = (): void => void backend.call("enter", null, { player: "ben" });
  assertThrows(() => backend.call("enter", null, { player: "ana", meanwhile }), "full");
  assertEqual([backend.conflicts, backend.value(null, "entrants", "ana")], [1, undefined]);
});

class Table {
  static manifest = { name: "table", backend: true };

  async join(ctx: Context, { id }: Player, how: unknown): Promise<void> {
    if (how === "after a timer") await new Promise((done) => setTimeout(done, 10));
    const fee = ctx.commit(`fee of ${id}`).add(id, "gold", -10).add(null, "pot", 10);
    if (how === "with goods") fee.put(id, "tickets", "vip", true);
    if (how === "at once") {
      ctx.storageOf(id, "visits").put("last", 1);
      ctx.storageOf(id, "visits").write(1, "first", 1);
    } else await fee;
    if (how !== "seated") throw new Refusal("the table is taken");
  }
}

test("a refused join keeps no fee, whether or not it has awaited it", () => {
  const backend = new MockBackend({});
  backend.commit((commit) => commit.add("ana", "gold", 10));
  const host = new MockHost(Table, { backend });
  const purses = (): number[] => [backend.counter("ana", "gold"), backend.counter(null, "pot"), host.node.seats.size];
  assertThrows(() => host.join("ana", { data: "at once" }), "taken");
  assertEqual([purses(), backend.ledger("ana").length, host.takeRequests()], [[10, 0, 0], 1, []]);
  host.join("ana", { data: "later" });
  assertEqual(purses(), [10, 0, 0]);
  host.join("ana", { data: "after a timer" });
  host.advance(10);
  assertEqual([purses(), backend.ledger("ana").length], [[10, 0, 0], 5]);
  host.upgrade(Table);
  host.join("ana", { data: "seated" });
  assertEqual([purses(), host.trouble], [[0, 10, 1], []]);
});

test("a refused join never gives back the price of goods that stay", () => {
  const backend = new MockBackend({});
  backend.commit((commit) => commit.add("ana", "gold", 10));
  const host = new MockHost(Table, { backend });
  host.join("ana", { data: "with goods" });
  assertEqual([backend.counter("ana", "gold"), backend.value("ana", "tickets", "vip"), host.trouble.length], [0, true, 1]);
});
