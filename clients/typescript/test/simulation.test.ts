import assert from "node:assert/strict";
import { test } from "node:test";
import type { Message } from "../src/frames.js";
import type { Effect, Input, Session } from "../src/session.js";
import { ModelServer } from "./model_server.js";
import { exportSessions, Recorder } from "./transcript.js";

exportSessions("simulation", { sessionsMax: 3, stepsMax: 300 });

const SEEDS = Number(process.env.ROOKERY_SEEDS ?? 400);
const STEPS = 400;

/** A seeded simulation of one client and one match, with every fault that can occur between them. */
class World {
  now = 0;
  readonly server = new ModelServer();
  readonly client: Session;
  readonly #recorder: Recorder;
  #random: number;
  #socket = 0;
  /** The messages in flight to the server. */
  #up: Message[] = [];
  #calls = 0;
  #seat = 0;
  #sent = 0;
  #published = 0;
  /** How many times the match was restored from a save, which undoes what happened since that save. */
  restores = 0;
  heard: number[] = [];
  mayGap = true;
  resets = 0;
  values = new Map<string, unknown>();
  settled = new Map<number, string>();
  asked = new Map<number, number>();

  constructor(seed: number) {
    this.#random = seed * 2654435761;
    this.#recorder = new Recorder([], seed);
    this.client = this.#recorder.session;
    this.step({ type: "token", token: "t" });
    this.step({ type: "start" });
    this.#calls += 1;
    this.step({ type: "request", call: this.#calls, message: { type: "match.quick", module: "m" } });
  }

  chance(one: number): boolean {
    return this.below(one) === 0;
  }

  below(limit: number): number {
    this.#random = (Math.imul(this.#random, 1103515245) + 12345) >>> 0;
    return (this.#random >>> 8) % limit;
  }

  count(): number {
    this.#published += 1;
    return this.#published;
  }

  step(input: Input): void {
    for (const effect of this.#recorder.step(this.now, input)) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    switch (effect.do) {
      case "connect":
        this.#socket = effect.socket;
        this.#up = [];
        this.server.connect(effect.socket);
        return this.step({ type: "connected", socket: effect.socket });
      case "say":
        if (effect.socket === this.#socket) this.#up.push(effect.message);
        return;
      case "close":
        if (effect.socket === this.#socket) this.server.cut();
        return;
      case "answer":
      case "refuse":
        assert.ok(!this.settled.has(effect.call), `call ${effect.call} is settled twice`);
        this.settled.set(effect.call, effect.do === "answer" ? "done" : effect.refusal.code);
        if (effect.do === "answer" && effect.seat) this.#seat = effect.seat;
        return;
      case "match":
        return this.#hear(effect.event);
      case "link":
      case "push":
      case "renew":
        return;
    }
  }

  #hear(event: (Effect & { do: "match" })["event"]): void {
    if (event.is === "data") {
      const said = event.data as number;
      const last = this.heard.at(-1) ?? 0;
      assert.ok(said > last, `${said} came after ${last}`);
      assert.ok(said === last + 1 || this.mayGap, `what came between ${last} and ${said} is missing, and no reset was announced`);
      this.heard.push(said);
      this.mayGap = false;
    } else if (event.is === "reset") {
      this.resets += 1;
      this.mayGap = true;
      this.values.clear();
    } else if (event.is === "value") {
      if (event.isRemoved) this.values.delete(event.key);
      else {
        const before = (this.values.get(event.key) as number | undefined) ?? 0;
        assert.ok((event.value as number) >= before, `${event.key} went back from ${before} to ${event.value}`);
        this.values.set(event.key, event.value);
      }
    }
  }

  send(): void {
    if (!this.#seat) return;
    this.#calls += 1;
    this.#sent += 1;
    this.asked.set(this.#calls, this.#sent);
    this.step({ type: "send", seat: this.#seat, call: this.#calls, data: this.#sent });
  }

  /**
   * Breaks the connection, and loses all messages in flight. The client is notified at once, unless `isHalfOpen`, in which case it must
   * detect that itself.
   */
  cut(isHalfOpen: boolean): void {
    this.server.cut();
    this.#up = [];
    if (!isHalfOpen) this.step({ type: "closed", socket: this.#socket, code: 1006, reason: "" });
  }

  deliver(isOverRate: boolean): boolean {
    const up = this.#up.shift();
    if (up) this.server.hear(this.#socket, up, isOverRate);
    const down = this.server.down.shift();
    if (down) this.step({ type: "heard", socket: this.#socket, message: down });
    return Boolean(up || down);
  }

  pass(ms: number): void {
    const until = this.now + ms;
    for (let wakes = 0; this.client.nextWake() <= until; wakes++) {
      assert.ok(wakes < 1000, "the client wakes up again and again");
      this.now = Math.max(this.now, Math.ceil(this.client.nextWake()));
      this.step({ type: "wake" });
    }
    this.now = until;
  }

  /**
   * Runs without faults for `rounds` of 100 ms. That is shorter than the timeout after which the client resends unanswered inputs anyway.
   */
  heal(rounds: number): void {
    this.step({ type: "hint" });
    for (let round = 0; round < rounds; round++) {
      while (this.deliver(false));
      this.pass(100);
    }
  }
}

function disturb(world: World): void {
  const { server } = world;
  switch (world.below(14)) {
    case 0:
      return world.cut(world.chance(3));
    case 1:
      server.resumes = world.chance(2);
      server.honoursSince = world.chance(2);
      server.repeats = world.below(3);
      return;
    case 2:
      return server.forget();
    case 3:
      return server.save();
    case 4:
      if (world.chance(4)) {
        world.restores += 1;
        server.restore();
      }
      return;
    case 5:
      return world.pass(world.below(4000));
    case 6:
    case 7:
      return server.publish(`k${world.below(4)}`, world.chance(4) ? undefined : world.count());
    case 8:
    case 9:
      return server.say();
    default:
      return world.send();
  }
}

function play(seed: number): World {
  const world = new World(seed);
  for (let step = 0; step < STEPS; step++) {
    disturb(world);
    for (let frames = world.below(6); frames > 0; frames--) world.deliver(world.chance(40));
    world.pass(world.below(40));
  }
  world.heal(80);
  world.server.say();
  world.heal(5);
  return world;
}

test("whatever happens to the connection, outputs come in order and once, and inputs are applied in order and once", () => {
  let resets = 0;
  let heard = 0;
  let applied = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    try {
      const world = play(seed);
      const inputs = world.server.applied as number[];
      for (const [index, input] of inputs.entries())
        assert.ok(index === 0 || input > (inputs[index - 1] as number), `input ${input} was applied twice or late`);
      for (const [call, input] of world.asked) {
        assert.equal(world.settled.get(call), "done", `input ${input} has no answer`);
        // What came after the last save is forgotten when a match's node dies.
        if (!world.restores) assert.ok(inputs.includes(input), `input ${input} was not applied`);
      }
      assert.deepEqual(world.values, new Map([...world.server.values].map(([key, { data }]) => [key, data])));
      assert.ok(world.heard.length > 0);
      resets += world.resets;
      heard += world.heard.length;
      applied += inputs.length;
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
  }
  // The disturbances were there, and most of the play went on through them.
  assert.ok(resets > SEEDS && heard > 20 * SEEDS && applied > 30 * SEEDS, `${resets} resets, ${heard} heard, ${applied} applied`);
});
