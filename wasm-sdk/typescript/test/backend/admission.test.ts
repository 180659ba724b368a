// Tests who gets a seat on the mock host: the `join` gate, and what a player receives when the match's `join` refuses them.

import { type Context, type Gates, type Match, type Player, Refusal, type Signal } from "rookery";
import { assertEqual, assertThrows, MockBackend, MockHost, test } from "rookery/testing";

const gates = {
  async join(ctx, { match, label, role, data }) {
    ctx.commit.add(null, "asked", 1);
    if (await ctx.counter(ctx.player.id, "barred")) throw new Refusal("barred");
    if (data === "as it is") return undefined;
    return { data: data === "forged" ? undefined : { match, label, role, data } };
  },
} satisfies Gates;

class Club implements Match {
  static manifest = { name: "club", maxPlayers: 3, maxSpectators: 1 };
  came: unknown[] = [];
  absent: string[] = [];

  start(ctx: Context) {
    ctx.setLabel({ mode: "blitz" });
  }

  join(ctx: Context, { seat }: Player, data: unknown) {
    this.came.push(data);
    ctx.send("everyone", "for all");
    ctx.send([1, seat], "for some");
    ctx.send(seat, "for you");
    ctx.publishTo(seat, "hand", "aces");
    if (data === "refuse") throw new Refusal("not you");
    if (data === "kick") ctx.kick(seat, "not you");
    ctx.send(seat, "later");
  }

  signal(_ctx: Context, signal: Signal) {
    if (signal.topic === "invitee.absent") this.absent.push(`${signal.player_id} ${signal.reason}`);
  }
}

test("the gate is asked before a new seat, and its data replaces the client's", () => {
  const backend = new MockBackend({ gates });
  const host = new MockHost(Club, { backend });
  host.join("ana", { data: 7, role: "spectator" });
  host.join("ben", { data: "as it is" });
  host.join("cleo", { data: "forged" });
  host.join("dan", { data: "by transfer", transferredFrom: "other" });
  assertThrows(() => host.join("eve"), "full");
  const told = { match: "mock", label: { mode: "blitz" }, role: "spectator", data: 7 };
  assertEqual(host.game.came, [told, "as it is", undefined, "by transfer"]);
  assertEqual(backend.counter(null, "asked"), 3);
});

test("whom the gate refuses never reaches the match, and loses their reservation", () => {
  const backend = new MockBackend({ gates });
  backend.commit((commit) => commit.add("ana", "barred", 1));
  const host = new MockHost(Club, { backend, invited: [{ playerId: "ana", team: 0, party: undefined, properties: {} }] });
  assertThrows(() => host.join("ana", { role: "spectator" }), "barred");
  assertEqual(host.game.absent, []);
  assertThrows(() => host.join("ana"), "barred");
  assertThrows(() => host.join("ana"), "barred");
  assertEqual([host.game.came, host.game.absent, host.node.seats.size], [[], ["ana kicked"], 0]);
});

test("a gate has binary data in base64", () => {
  class Vault implements Match {
    static manifest = { name: "vault", codec: "binary" as const };
    came: unknown;

    join(_ctx: Context, _player: Player, data: unknown) {
      this.came = data;
    }
  }
  const binary = { join: (_ctx, { data }) => ({ data: btoa(`${atob(data as string)}!`) }) } satisfies Gates;
  const host = new MockHost(Vault, { backend: new MockBackend({ gates: binary }) });
  host.join("ana", { data: new Uint8Array([255, 0]) });
  assertEqual(host.game.came, new Uint8Array([255, 0, 33]));
});

test("whom join refuses or kicks has heard nothing that was meant for the others", () => {
  const host = new MockHost(Club);
  const ana = host.join("ana");
  assertEqual(host.heard(ana), ["for all", "for some", "for you", "later"]);
  const ben = host.join("ben", { data: "kick" });
  assertEqual([host.heard(ben), host.published("hand", ben)], [["for you"], undefined]);
  assertThrows(() => host.join("cleo", { data: "refuse" }), "not you");
  assertEqual(host.heard(ben + 1), []);
  assertEqual([host.heard(ana).length, host.published("hand", ana)], [4, "aces"]);
});
