// Tests that a player can come back to their match on real nodes: after a reload, after the grace period, and while its owner is replaced.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { eventually, joinsOf, lobby, REAL } from "./lobby.js";

describe("coming back", REAL, () => {
  const { nodes, page, metrics } = lobby(
    [
      { name: "long", graceMs: 120_000 },
      { name: "brief", graceMs: 300, comeBack: true },
      { name: "mail", graceMs: 3_600_000, maxPlayers: 1 },
    ],
    () => ({ "queues.pair.module": "long", "queues.teams.module": "brief", "queues.teams.teams": "2" }),
  );

  test("after a reload in the queue, `current` follows the ticket to the seat, and `queue` returns that match", async () => {
    let ana = await page("ana");
    const { ticket } = await ana.request("queue.join", { queue: "pair" });
    ana = await ana.reload();
    assert.equal((await ana.current()).tickets[0]?.ticket, ticket);
    const matched = new Promise((resolve) => ana.on("matched", resolve));
    const { id } = await (await page("ben")).queue("pair");
    await matched;
    assert.deepEqual((await ana.current()).reserved, [{ match: id, ticket, queue: "pair", team: 0 }]);
    const first = await ana.queue("pair");
    ana = await ana.reload();
    const { seats, reserved, tickets } = await ana.current();
    assert.deepEqual([seats, reserved, tickets], [[{ match: id, module: "long", role: "player" }], [], []]);
    const again = await ana.queue("pair");
    assert.deepEqual([again.id, again.seat, again.rejoined], [id, first.seat, true]);
    assert.match(await metrics(0), /^rookery_seats_found_again_total 1$/m);
    await again.leave();
    assert.deepEqual((await ana.current()).seats, []);
  });

  test("players who leave and queue again at once get a new match, and a refusal ends the wait", async () => {
    const [ana, ben] = [await page("ana"), await page("ben", 1)];
    const ids = new Set();
    const play = async (game: typeof ana) => {
      for (let round = 0; round < 3; round++) {
        const match = await game.queue("pair");
        ids.add(match.id);
        void match.leave();
      }
    };
    await Promise.all([play(ana), play(ben)]);
    assert.equal(ids.size, 3);
    await Promise.all([ben.queue("pair"), assert.rejects(ana.queue("pair", {}, { ctx: "rude" }), { message: "not you" })]);
  });

  test("`quick` leads back to a match that has closed and changed its label, unless another match is meant", async () => {
    const search = (phase: string) => ({ label: { phase }, params: { label: { phase } } });
    let ana = await page("ana");
    const [first, letter] = [await ana.quick("long", null, search("lobby")), await ana.quick("mail")];
    await first.send({ close: true });
    ana = await ana.reload();
    assert.notEqual((await ana.quick("mail")).id, letter.id);
    assert.notEqual((await ana.quick("long", null, search("other"))).id, first.id);
    await (await page("ben")).quick("long", null, search("lobby"));
    assert.notEqual((await ana.quick("long", null, { ...search("lobby"), resume: false })).id, first.id);
    assert.equal((await ana.quick("long", null, search("lobby"))).id, first.id);
    assert.notEqual((await ana.quick("long", null, search("lobby"))).id, first.id);
  });

  test("after the grace period a player has their team and the match's chat again, and the client says that the seat is new", async () => {
    const [ana, ben] = [await page("ana"), await page("ben", 1)];
    const [hers, his] = await Promise.all([ana.queue("teams"), ben.queue("teams")]);
    await his.send({ close: true });
    await eventually("both", () => hers.players.size === 2);
    const [{ seat, id }, heard, lines] = [hers, [] as unknown[], [] as string[]];
    const chat = await ana.channel(`match:${id}`);
    chat.on("message", ({ text }) => lines.push(text));
    hers.on("players", ({ joined, left }) => heard.push([joined.map(({ name }) => name), left]));
    hers.on("reset", () => heard.push("reset"));
    hers.on("reseated", (previous) => heard.push(previous));
    ana.setOnline(false);
    await eventually("her leave", () => his.players.size === 1);
    await (await ben.channel(`match:${id}`)).say("still there?");
    const typedOffline = chat.say("back");
    ana.setOnline(true);
    await typedOffline;
    await eventually("both lines", () => lines.join() === "still there?,back");
    assert.deepEqual(heard, [[["ana"], [{ seat, reason: "timed_out" }]], "reset", seat]);

    const next = await ana.reload();
    await eventually("her lapse", async () => (await next.current()).lapsed[0]?.match === id);
    const joins = (await joinsOf(await next.queue("teams"))).filter(({ name }) => name === "ana");
    const team = joins[0]?.team ?? Number.NaN;
    assert.deepEqual(
      joins.map((join) => [join.match, join.team, join.previousSeat]),
      [undefined, seat, 3].map((previous) => [id, team, previous]),
    );
    await assert.rejects((await page("cleo")).join(id), { code: "match.closed" });
  });

  test("a reloaded page that goes offline needs the password no second time, but a player who has left does", async () => {
    const [first, ben, password] = [await page("ana"), await page("ben"), "right"];
    const id = await ben.create("brief", { password });
    const [his] = [await ben.join(id, null, { password }), await first.join(id, null, { password })];
    await eventually("both", () => his.players.size === 2);
    const ana = await first.reload();
    await eventually("her leave", () => his.players.size === 1);
    await (await ana.join(id)).leave();
    await assert.rejects(ana.join(id), { code: "match.refused" });
  });

  test("a seat that was taken just before its owner died is found", async () => {
    const ana = await page("ana");
    const id = await ana.create("long", { private: true });
    const owner = (await nodes[0]?.ownerOf(id)) === "one" ? 0 : 1;
    await ana.join(id);
    nodes[owner]?.kill();
    assert.equal((await (await ana.reload(1 - owner)).current()).seats[0]?.match, id);
  });
});
