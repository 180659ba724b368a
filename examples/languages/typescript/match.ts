// The conformance test match in TypeScript. ../README.md describes its behaviour, and ../conformance.txt has the expected output.

import type { Context, LeaveReason, Manifest, Match, Outcome, Player, Saved, Seat, Setup, Signal, Storage } from "rookery";
import { Refusal } from "rookery";
import { audience, halves, number, option, split, text, Words } from "./words.ts";

export default class Conformance implements Match {
  static manifest: Manifest = {
    name: "conformance",
    version: "1.0.0",
    codec: "binary",
    tickHz: 10,
    maxPlayers: 4,
    maxSpectators: 2,
    graceMs: 5000,
    extra: { language: "typescript" },
  };

  count = 0;
  hash = 2166136261;
  clock = new DataView(new ArrayBuffer(8));
  kept = "";
  held = new Uint8Array(0);

  start(ctx: Context, { matchId, name, params, invited }: Setup): void {
    ctx.publish("match", `${matchId} ${name ?? "-"} ${unlessRefused(params)}`);
    for (const [index, { playerId, team, party, properties }] of invited.entries()) {
      ctx.publish(`invited.${index}`, `${playerId} ${team} ${party ?? "-"} ${JSON.stringify(properties)}`);
    }
    console.log("started at", Date.now());
    this.announce(ctx, `started ${invited.length}`);
  }

  join(ctx: Context, { seat, role, team, id, name, extra }: Player, data: unknown): void {
    const extras = Object.entries(extra).map(([name, value]) => ` ${name}=${value}`);
    this.announce(ctx, `joined ${seat} ${role} ${team ?? "-"} ${id} ${name} ${extras.length}${extras.join("")} ${unlessRefused(data)}`);
  }

  leave(ctx: Context, seat: Seat, reason: LeaveReason): void {
    this.announce(ctx, `left ${seat} ${reason}`);
  }

  message(ctx: Context, from: Seat, input: Uint8Array, n: number): void {
    this.hear(input);
    const words = new Words(text(input));
    const [verb, verbs] = [words.next(), { ...requests(ctx, words), ...this.verbs(ctx, words, n) }];
    const reply = Object.hasOwn(verbs, verb) ? verbs[verb]() : `? ${text(input)}`;
    if (reply !== undefined) ctx.send(from, reply);
  }

  tick(ctx: Context, elapsedMs: number): void {
    this.clock.setFloat64(0, this.clock.getFloat64(0) * 1.0001 + elapsedMs / 3);
    ctx.publish("clock", halves(this.clock.getBigUint64(0)));
  }

  timer(ctx: Context, id: number): void {
    this.announce(ctx, `timer ${id} ${performance.now()}`);
  }

  receive(ctx: Context, sender: string, data: unknown): void {
    this.announce(ctx, `mail ${sender} ${text(data)}`);
  }

  answer(ctx: Context, request: number, { entries, error }: Outcome): void {
    const found = entries.map(({ key, version, data }) => ` ${key} ${version} ${text(data)}`);
    this.announce(ctx, `answer ${request} ${error === undefined ? `ok${found.join("")}` : `error ${error}`}`);
  }

  signal(ctx: Context, { topic, ...data }: Signal): void {
    this.announce(ctx, `signal ${topic} ${JSON.stringify(data)}`);
  }

  resync(ctx: Context, seat: Seat): void {
    ctx.send(seat, `view ${this.count} ${this.hash} ${this.kept}`);
  }

  save(): string {
    return `v1 ${this.count} ${this.hash} ${halves(this.clock.getBigUint64(0))} ${this.kept}`;
  }

  load(ctx: Context, _setup: Setup, { by, state }: Saved): void {
    const words = new Words(text(state));
    if (words.next() !== "v1") throw new Refusal("not a state of this match");
    [this.count, this.hash] = [words.number(), words.number()];
    for (const at of [0, 4]) this.clock.setUint32(at, words.number());
    this.kept = words.rest;
    ctx.publish("loaded", `${by} ${this.count}`);
  }

  private verbs(ctx: Context, words: Words, n: number): Verbs {
    return {
      keep: () => {
        this.kept = words.rest;
      },
      kept: () => `kept ${this.count} ${this.hash} ${this.kept}`,
      number: () => `number ${n}`,
      trap: () => {
        this.announce(ctx, words.rest);
        throw new Error("a trap on demand");
      },
      spend: () => {
        let value = 1;
        for (let round = 0, rounds = words.number(); round < rounds; round++) value = (Math.imul(value, 31) + round) >>> 0;
        return `spent ${value}`;
      },
      grow: () => {
        this.held = new Uint8Array(words.number());
        for (let at = 0; at < this.held.length; at += 4096) this.held[at] = 1;
        return `grown ${this.held.length}`;
      },
    };
  }

  private hear(bytes: Uint8Array): void {
    this.count += 1;
    for (const byte of bytes) this.hash = Math.imul(this.hash ^ byte, 16777619) >>> 0;
  }

  private announce(ctx: Context, line: string): void {
    const bytes = new TextEncoder().encode(line);
    this.hear(bytes);
    ctx.send("everyone", bytes);
  }
}

/** Command handlers by command name. Each returns its reply, if it has one. */
type Verbs = Record<string, () => unknown>;

function unlessRefused(data: unknown): string {
  if (text(data).startsWith("refuse ")) throw new Refusal(text(data).slice(7));
  return text(data);
}

/** Returns the handlers of the commands that only make a call to the node. */
function requests(ctx: Context, words: Words): Verbs {
  const stored = (): [number, Storage] => {
    const [request, owner, collection] = [words.number(), option(words.next()), words.next()];
    return [request, owner === undefined ? ctx.storage(collection) : ctx.storageOf(owner, collection)];
  };
  return {
    send: () => ctx.send(audience(words.next()), words.rest),
    publish: () => {
      const [to, key, value] = [option(words.next()), words.next(), option(words.rest)];
      const seat = to === undefined ? undefined : number(to);
      if (value === undefined) ctx.unpublish(key, seat);
      else if (seat === undefined) ctx.publish(key, value);
      else ctx.publishTo(seat, key, value);
    },
    kick: () => ctx.kick(words.number(), words.rest),
    bot: () => `bot ${ctx.addBot(words.rest) ?? "none"}`,
    joinable: () => ctx.setJoinable(words.next() === "yes"),
    label: () => ctx.setLabel(words.rest.split(" ").flatMap((pair) => (pair ? [split(pair, "=")] : []))),
    finish: () => ctx.finish(words.rest),
    now: () => `now ${ctx.nowMs} ${ctx.unixMs}`,
    timer: () => ctx.setTimer(words.number(), words.number()),
    cancel: () => ctx.cancelTimer(words.number()),
    bits: () => `bits ${halves(ctx.random.bits())}`,
    below: () => `below ${ctx.random.below(words.number())}`,
    unit: () => `unit ${Math.floor(Math.random() * 2 ** 32)}`,
    log: () => {
      const level = words.next();
      console[level === "info" || level === "warn" || level === "error" ? level : "debug"](words.rest);
    },
    tell: () => ctx.mail.tell(words.number(), words.next(), words.rest),
    transfer: () => ctx.mail.transfer(words.number(), words.number(), words.next(), words.rest),
    say: () => ctx.mail.say(words.next(), words.rest),
    claim: () => ctx.mail.claim(words.number(), words.rest),
    release: () => ctx.mail.release(words.rest),
    read: () => {
      const [request, storage] = stored();
      storage.read(request, words.rest);
    },
    write: () => {
      const [[request, storage], key, version, value] = [stored(), words.next(), option(words.next()), option(words.rest)];
      if (value === undefined) storage.delete(request, key, version);
      else storage.write(request, key, value, version);
    },
    scan: () => {
      const [[request, storage], limit] = [stored(), words.number()];
      storage.scan(request, words.rest, limit);
    },
    content: () => ctx.readContent(words.number(), words.next(), words.rest),
    backfill: () => {
      const seats = option(words.next());
      if (seats === undefined) ctx.closeBackfill();
      else ctx.openBackfill(number(seats));
    },
  };
}
