// Tests joins and rooms on real nodes: `start`, aborts, refusals, passwords, labels, and rooms that persist.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually, joinsOf, lobby, REAL } from "./lobby.js";
import { BINARY } from "./node.js";
import { watch } from "./window.js";

describe("rooms", REAL, () => {
  // It answers when a test says so.
  const waiting: ServerResponse[] = [];
  const endpoint = createServer((_, response) => waiting.push(response));
  const held = () => eventually("a request to the endpoint", () => waiting.shift());
  before(() => once(endpoint.listen(0, "127.0.0.1"), "listening"));
  after(() => endpoint.close());
  const { nodes, page, folder, metrics } = lobby(
    [{ name: "room", emptyMs: 600_000 }, { name: "patient", joinsAwait: "start" }, { name: "pair" }],
    () => ({
      "endpoints.slow.url": `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}/`,
      "endpoints.slow.private": "true",
      "modules.room.record": "all",
      "matches.empty_after": "4s",
      "queues.pair.module": "pair",
    }),
  );
  const run = (...words: string[]) => execFileSync(BINARY, [...words, "--ops", nodes[0]?.ops ?? ""], { stdio: "pipe" }).toString();

  test("joins wait for the requests of `start`, and for its timers if the manifest says so", async () => {
    const ana = await page("ana");
    for (const [module, params] of [
      ["room", { reads: 50 }],
      ["patient", { sleeps: 1000 }],
    ] as const) {
      const id = await ana.create(module, { params: { ...params, secret: "right" }, private: true });
      await assert.rejects(ana.join(id, "wrong"), { code: "match.refused", message: "not you" });
      await ana.join(id, "right");
    }
    await ana.join(await ana.create("room", { params: { reads: 3, sleeps: 600_000 }, private: true }));
  });

  test("a join that waits hears why `start` has refused or failed", async () => {
    const ana = await page("ana");
    for (const [params, error] of [
      [{ refuses: "no such map" }, { message: "no such map" }],
      [{ fails: "a bug" }, { code: "module.invalid" }],
    ] as const) {
      const refused = assert.rejects(ana.join(await ana.create("room", { params: { ...params, waits: true } })), error);
      await sleep(1000);
      (await held()).end();
      await refused;
    }
  });

  test("a join that comes after the refusal of `start` hears it too", async () => {
    const [ana, params] = [await page("ana"), { reads: 1, refuses: "no such map" }];
    const id = await ana.create("room", { params });
    await sleep(500);
    await assert.rejects(ana.join(id), { message: "no such map" });
    await assert.rejects(ana.quick("room", null, { label: { map: "none" }, params }), { code: "match.refused", message: "no such map" });
  });

  test("a page that queues while another one takes the reserved seat gets no second ticket", async () => {
    const device = crypto.randomUUID();
    const [first, second, ben] = [await page("ana", 0, device), await page("ana", 1, device), await page("ben")];
    const { ticket } = await first.request("queue.join", { queue: "pair" });
    const [{ id }] = await Promise.all([ben.queue("pair"), new Promise((resolve) => first.on("matched", resolve))]);
    // If the request gets as far as the gate, it waits there until the first ticket is gone.
    const asked = watch(second.request("queue.join", { queue: "pair", properties: { slow: 1 }, resume: true }));
    await eventually("an answer, or the gate", () => asked.is !== "pending" || waiting.length);
    await first.join(id);
    await eventually("the ticket is used", async () => !(await first.request("queue.status", { ticket }).catch(() => null)));
    waiting.shift()?.end();
    await eventually("the answer", () => asked.is !== "pending");
    assert.deepEqual([asked.is, (await second.current()).tickets], ["done", []]);
  });

  test("a join that is aborted at the gate or during `start` never reaches the match", async () => {
    const [ana, ben] = [await page("ana"), await page("ben", 1)];
    for (const waits of [false, true]) {
      const [label, stop] = [{ waits }, new AbortController()];
      const joining = ana.quick("room", waits ? null : "slow", { label, params: { label, waits }, signal: stop.signal });
      const response = await held();
      stop.abort();
      await assert.rejects(joining, { name: "AbortError" });
      await ana.ping();
      response.end();
      await sleep(300);
      assert.deepEqual(
        (await joinsOf(await ben.quick("room", null, { label }))).map(({ name }) => name),
        ["ben"],
      );
    }
  });

  test("a refusal has the game's text, and a label that is too long can be caught", async () => {
    const ana = await page("ana");
    await assert.rejects(ana.join(await ana.create("room", { private: true }), "stranger"), { message: "members only" });
    await assert.rejects(ana.create("room", { params: { label: { name: "é".repeat(129) } } }), { message: /256 bytes, not 258/ });
  });

  test("a password guards every way to a new seat, also after a move, and is written nowhere", async () => {
    const [ana, ben] = [await page("ana"), await page("ben", 1)];
    const [password, label] = ["hidden-café", { guarded: true }];
    const id = await ana.create("room", { password, name: "den", params: { label } });
    await ana.join(id, null, { password: password.normalize("NFD") });
    run("match", "move", id);
    for (const [target, options, how] of [
      [id, {}, "needed"],
      ["den", { password: "guess" }, "wrong"],
      [id, { role: "spectator" }, "needed"],
    ] as const) {
      const error = await ben.join(target, null, options).catch((error) => error);
      assert.deepEqual([error.code, error.details?.password], ["match.refused", how]);
    }
    const other = await ben.quick("room", null, { label });
    assert.notEqual(other.id, id);
    await other.send({ go: id }).catch(() => {});
    assert.equal(await eventually("the transfer's answer", () => other.state.get("transfer")), "refused");
    assert.equal((await joinsOf(await (await ana.reload()).join(id))).length, 1);

    const { matches } = await ben.matches({ label });
    assert.deepEqual(
      matches.map((one) => [one.match, one.locked, one.label]),
      [[id, true, { guarded: "true" }]],
    );
    const recording = join(folder, "den.recording");
    run("match", "export", id, "--out", recording);
    execFileSync(BINARY, ["match", "replay", recording], { stdio: "pipe" });
    for (const shown of [JSON.stringify(matches), run("match", "show", id, "--json"), readFileSync(recording, "latin1")])
      assert.doesNotMatch(shown, /argon2|hidden-caf/);
    const files = readdirSync(folder).map((name) => join(folder, name));
    assert.deepEqual(
      files.filter((file) => statSync(file).isFile() && readFileSync(file).includes("hidden-caf")),
      [],
    );
  });

  test("after too many guesses a player learns nothing, and their neighbour still enters", async () => {
    const [ana, eve] = [await page("ana"), await page("eve")];
    const id = await ana.create("room", { password: "right" });
    const guess = (password: string) => eve.join(id, null, { password }).catch((error) => error.message);
    const answers = await Promise.all(Array.from({ length: 14 }, (_, at) => guess(`${at}`)));
    assert.deepEqual(new Set(answers), new Set(["the password is wrong", "too many wrong passwords"]));
    assert.match(await metrics(0), /^rookery_room_guesses_limited_total [1-9].*^rookery_room_passwords_wrong_total [1-9]/ms);
    await ana.join(id, null, { password: "right" });
  });

  test("closed matches do not hide an open one, and a room stays empty for as long as its manifest says", async () => {
    const [ana, label] = [await page("ana"), { floor: 2 }];
    for (let count = 0; count < 3; count++) await (await ana.join(await ana.create("patient"))).send({ close: true });
    const [stays, goes] = [await ana.create("room", { params: { label } }), await ana.create("patient", { params: { label } })];
    const ids = async (filter: object) => (await ana.matches(filter)).matches.map(({ match }) => match);
    assert.deepEqual(await ids({ module: "patient", joinable: true, limit: 1 }), [goes]);
    assert.equal((await ids({ module: "patient", joinable: false })).length, 3);
    await eventually("the end", async () => !(await ids({ label })).includes(goes));
    assert.deepEqual(await ids({ label }), [stays]);
  });
});
