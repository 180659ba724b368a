// Builds the `Context` that match logic gets, on top of the host's interface.

import { flag, optionsOf, text } from "./arguments.ts";
import { entriesOf } from "./awaited.ts";
import { CODECS } from "./codec.ts";
import { engine, type Host, LEVELS, LOSSY, type Payload, TO } from "./host.ts";
import { SENT } from "./json.ts";
import { labelTexts } from "./label.ts";
import { caller } from "./origins.ts";
import type { Context, Mail, Random } from "./rookery.d.ts";
import { type Channel, content, storageOf } from "./storage.ts";
import { FIRST_TIMEOUT, type Timeouts } from "./timeouts.ts";
import { report } from "./trouble.ts";

const TELL = { lossy: flag };

export function contextOf(channel: Channel, timeouts: Timeouts, matchId: () => string): Context {
  const { host } = channel;
  const { encode } = channel.codec;
  const quickly = channel.codec === CODECS.json ? engine.stringify : undefined;
  /** Encodes what players are to get. If that fails, only this message does: it may hold what a player has sent. */
  const outgoing = (method: string, value: unknown): Payload | undefined => {
    try {
      return encode(value, "the message", SENT);
    } catch (error) {
      if (channel.codec === CODECS.binary || !(error instanceof TypeError)) throw error;
      report(host, "value_lost", caller() ?? method, `${method} has sent nothing: ${error.message}`, LEVELS.error);
      return undefined;
    }
  };
  const publish = (seat: number | undefined, key: string, value: unknown): void => {
    const payload = outgoing("publish", value);
    if (payload !== undefined) host.publish(seat, key, payload);
  };
  return {
    sync: needSchema,
    touch: needSchema,
    asSeen: needSchema,
    commit: needBackend,
    counter: needBackend,
    counters: needBackend,
    leaderboard: needBackend,
    relations: needBackend,
    http: needBackend,
    mark: needBackend,
    keepRecording: needBackend,
    watchers: 0,
    send(to, data) {
      const payload = quickly?.(data) ?? outgoing("send", data);
      if (payload === undefined) return;
      if (typeof to === "number") host.send(TO.one, to, payload);
      else if (to === "everyone" || to === "players" || to === "spectators") host.send(TO[to], 0, payload);
      else if (Array.isArray(to) && to.every(isSeat)) host.sendToSome(new Uint8Array(Uint32Array.from(to).buffer), payload);
      else if (to instanceof Object && "except" in to) host.send(TO.except, to.except, payload);
      else throw new TypeError('send takes "everyone", "players", "spectators", a seat, an array of seats or { except: seat } first');
    },
    publish: (key, value) => publish(undefined, key, value),
    publishTo(seat, key, value) {
      // Without a seat everybody would see it.
      if (!isSeat(seat)) throw new TypeError(`publishTo takes a seat, not ${seat}`);
      publish(seat, key, value);
    },
    unpublish: (key, seat) => host.publish(seat, key, undefined),
    kick: (seat, reason) => host.kick(seat, reason),
    addBot: (name) => host.addBot(name),
    setJoinable: (joinable) => host.setJoinable(joinable ? 1 : 0),
    setLabel: (label) => host.setLabel(...labelTexts(label)),
    finish: (result) => host.finish(encode(result, "the result")),
    get matchId() {
      return matchId();
    },
    get nowMs() {
      return host.now();
    },
    get unixMs() {
      return host.unix();
    },
    after: (ms, method, ...args) => timeouts.after(ms, method, args),
    every: (ms, method, ...args) => timeouts.every(ms, method, args),
    setTimer: (id, afterMs) => timeouts.setNumbered(timerId(id), afterMs),
    cancelTimer: (id) => timeouts.cancelNumbered(timerId(id)),
    random: randomOf(host),
    mail: mailOf(channel),
    storage: (collection) => storageOf(channel, undefined, collection),
    storageOf(playerId, collection) {
      if (typeof playerId !== "string") throw new TypeError(`storageOf takes a player's id, not ${playerId}`);
      return storageOf(channel, playerId, collection);
    },
    readContent: (request, collection, key) => host.readContent(request, collection, key),
    content: (collection, key) => content(channel, collection, key),
    openBackfill: (seats) => host.openBackfill(seats),
    closeBackfill: () => host.closeBackfill(),
  };
}

/** Throws. It is the placeholder for the context methods that only a match with a schema gets, from synced.ts. */
function needSchema(): never {
  throw new TypeError("sync, touch and asSeen need `static schema = t.struct({ … })` in the class of the match");
}

/** Throws. It is the placeholder for the context methods that only a match with a backend gets, from backend.ts. */
function needBackend(): never {
  throw new TypeError("this module was built without the backend: say `backend: true` in its manifest");
}

function isSeat(seat: number): boolean {
  return seat === seat >>> 0;
}

function timerId(id: number): number {
  if (Number.isInteger(id) && id >= 0 && id < FIRST_TIMEOUT) return id;
  throw new RangeError(`the id of a timer is a whole number from 0 to ${FIRST_TIMEOUT - 1}, not ${id}`);
}

export function randomOf(host: Pick<Host, "unit" | "below" | "bits">): Random {
  return {
    unit: () => host.unit(),
    below: (limit) => host.below(limit),
    bits: () => host.bits(),
    pick: (items) => items[host.below(items.length)],
    shuffle<I>(items: I[]): I[] {
      for (let last = items.length - 1; last > 0; last--) {
        const other = host.below(last + 1);
        [items[last], items[other]] = [items[other] as I, items[last] as I];
      }
      return items;
    },
  };
}

function mailOf({ host, codec: { encode }, awaited }: Channel): Mail {
  return {
    tell(request, target, data, options) {
      const isLossy = options !== undefined && optionsOf("tell", options, TELL).lossy;
      host.tell(request, isLossy ? LOSSY + text("the target of tell", target) : target, encode(data, "the data of tell"));
    },
    transfer: (request, seat, target, data) => host.transfer(request, seat, target, encode(data, "the data of transfer")),
    say: (channel, text) => host.say(channel, text),
    claim: ((first: number | string, name: string) => {
      if (typeof first !== "string") return host.claim(first, name);
      return awaited.ask(
        (request) => host.claim(request, first),
        (answer) => void entriesOf(`claim ${first}`, answer),
        new Error(),
      );
    }) as Mail["claim"],
    release: (name) => host.release(name),
  };
}
