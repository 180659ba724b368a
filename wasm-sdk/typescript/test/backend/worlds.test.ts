// A zone on the mock host: its commits, lossy mail, refused transfers, the gate `enter`, and its end in a consistent world.

import {
  type Context,
  type Gates,
  type LeaveReason,
  type Match,
  type MatchCommit,
  type Outcome,
  type Player,
  Refusal,
  type RequestError,
  type Seat,
  type Signal,
} from "rookery";
import { assert, assertEqual, assertThrows, MockBackend, MockHost, type MockOptions, test } from "rookery/testing";

/** Starts a zone with Ana in it. The returned `run` executes a callback while the zone handles an input from her. */
function playing(options: MockOptions = {}) {
  let next: (ctx: Context, zone: Zone) => unknown;
  class Zone implements Match {
    static manifest = { name: "zone", backend: true };
    events: string[] = [];
    traveller = 0;

    join(ctx: Context, { seat, transferredFrom }: Player, data: unknown): void {
      if (transferredFrom) ctx.send(seat, data);
    }
    async leave(ctx: Context, seat: Seat, reason: LeaveReason): Promise<void> {
      this.events.push(`${seat} ${reason}`);
      if (reason === "ended") await this.pay(ctx.commit(), 1);
    }
    message(ctx: Context): void {
      next(ctx, this);
    }
    answer(ctx: Context, _request: number, { error, reason }: Outcome): void {
      ctx.send(this.traveller, `${error}: ${reason}`);
    }
    signal(_: Context, { topic }: Signal): void {
      this.events.push(topic);
    }
    async pay(commit: MatchCommit, gold: number): Promise<void> {
      const committed = commit.add("ana", "gold", gold).then((answer) => `${Object.keys(answer).sort()} ${answer.repeat}`);
      this.events.push(await committed.catch(({ code }: RequestError) => code));
    }
  }
  const host = new MockHost(Zone, options);
  const ana = host.join("ana");
  const run = (call: typeof next, seat = ana): void => {
    next = call;
    host.message(seat, null as never);
  };
  return { host, ana, run };
}

const [NEW, REPEAT] = ["repeat,results false", "repeat,results true"];

test("each commit without a key counts, but a key that is undefined is a mistake", () => {
  const { host, run } = playing();
  run((ctx, zone) => [zone.pay(ctx.commit(), 1), zone.pay(ctx.commit(), 1)]);
  assertEqual([host.game.events, host.backend.counter("ana", "gold")], [[NEW, NEW], 2]);
  assertThrows(() => run((ctx) => ctx.commit(undefined as never)), "the key of a commit must be a string");
});

test("a known key with other operations is refused", () => {
  const { host, run } = playing();
  for (const gold of [10, 10, 20]) run((ctx, zone) => zone.pay(ctx.commit("buy"), gold));
  assert(host.node.lines[0]?.includes('the key "buy" was used before with other operations'));
  assertEqual([host.game.events, host.backend.counter("ana", "gold")], [[NEW, REPEAT, "key_reused"], 10]);
});

test("lossy mail has its plain target and a mark", () => {
  const { host, run } = playing();
  for (const lossy of [true, false]) run((ctx) => ctx.mail.tell(0, "realm/cave", 1, { lossy }));
  const tell = { kind: "tell", request: 0, target: "realm/cave", data: 1 } as const;
  assertEqual(host.takeRequests(), [{ ...tell, lossy: true }, tell]);
  assertThrows(() => run((ctx) => ctx.mail.tell(0, "realm/cave", 1, { losy: true } as never)), "tell has no option `losy`");
});

test("the reason of a refused transfer reaches the player on their new seat", () => {
  const { host, ana, run } = playing();
  const travel = (seat: Seat): void =>
    run((ctx, zone) => {
      zone.traveller = seat;
      ctx.setJoinable(false);
      ctx.mail.transfer(1, seat, "realm/cave", "bag");
    }, seat);
  travel(ana);
  const back = host.refuseTransfer(ana, "the cave is full");
  assertEqual<unknown>(host.heard(back), ["bag", "refused: the cave is full"]);
  assertThrows(() => host.refuseTransfer(ana), "nobody is being transferred");
  travel(back);
  host.answer(1, "no_target");
  assertEqual<unknown>(host.heard(host.join("ana", { transferredFrom: host.id, data: "bag" })), ["bag", "no_target: undefined"]);
});

test("every seat leaves a consistent zone before its end", () => {
  const ended = playing({ consistent: true });
  ended.host.join("ben");
  ended.host.end();
  assertEqual(ended.host.game.events, ["1 ended", NEW, "2 ended", NEW, "match.ending"]);

  const finished = playing({ consistent: true });
  const ben = finished.host.join("ben");
  finished.run(async (ctx, zone) => {
    await zone.pay(ctx.commit(), 1);
    ctx.kick(ben, "bye");
    ctx.finish("over");
  });
  assertEqual(finished.host.game.events, [NEW, "2 kicked", "1 ended", NEW, "match.ending"]);

  const ordinary = playing();
  ordinary.host.end();
  assertEqual(ordinary.host.game.events, ["match.ending"]);
});

test("code that awaits a commit goes on after the signal of a restore", () => {
  const { host, run } = playing();
  host.holdRequests();
  run((ctx, zone) => zone.pay(ctx.commit(), 1));
  host.signal({ topic: "match.resumed", reason: "restored" });
  host.releaseRequests();
  assertEqual(host.game.events, ["match.resumed", NEW]);
});

test("each random value is drawn from the host", () => {
  const drawn = (draw: (ctx: Context) => unknown): number[] => {
    const units: number[] = [];
    playing().run((ctx) => {
      for (let round = 0; round < 3; round++) {
        draw(ctx);
        units.push(ctx.random.unit());
      }
    });
    return units;
  };
  const fromHost = (count: number) => drawn((ctx) => Array.from({ length: count }, ctx.random.unit));
  assertEqual([drawn(Math.random), drawn(() => crypto.randomUUID())], [fromHost(1), fromHost(4)]);
});

test("the gate enter names the zone and the data", () => {
  const gates = {
    enter(ctx, { world, zone, data }) {
      if (zone === "vault") throw new Refusal("closed");
      return zone === undefined ? { zone: "cave", data: [ctx.player.id, world, data] } : undefined;
    },
  } satisfies Gates;
  const backend = new MockBackend({ gates });
  const ask = (zone?: string) => backend.gate("enter", { world: "realm", zone, data: 7 }, { player: "ana" });
  assertEqual([ask(), ask("town")], [{ zone: "cave", data: ["ana", "realm", 7] }, undefined]);
  assertThrows(() => ask("vault"), "closed");
});
