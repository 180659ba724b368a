// The `Context` that match logic gets, on top of a host.

import type { Codec } from "./codec.ts";
import { type Host, SCAN, TO } from "./host.ts";
import type { Context, Mail, Random, Storage } from "./rookery.d.ts";
import { delayOf, FIRST_TIMEOUT } from "./timeouts.ts";

export function contextOf(host: Host, codec: Codec): Context {
  const { encode } = codec;
  return {
    sync: needSchema,
    touch: needSchema,
    asSeen: needSchema,
    send(to, data) {
      if (typeof to === "number") host.send(TO.one, to, encode(data));
      else if (to === "everyone" || to === "players" || to === "spectators") host.send(TO[to], 0, encode(data));
      else if (Array.isArray(to) && to.every(isSeat)) host.sendToSome(new Uint8Array(Uint32Array.from(to).buffer), encode(data));
      else if (to instanceof Object && "except" in to) host.send(TO.except, to.except, encode(data));
      else throw new TypeError('send takes "everyone", "players", "spectators", a seat, an array of seats or { except: seat } first');
    },
    publish: (key, value) => host.publish(undefined, key, encode(value)),
    publishTo(seat, key, value) {
      // Without a seat everybody would see it.
      if (!isSeat(seat)) throw new TypeError(`publishTo takes a seat, not ${seat}`);
      host.publish(seat, key, encode(value));
    },
    unpublish: (key, seat) => host.publish(seat, key, undefined),
    kick: (seat, reason) => host.kick(seat, reason),
    addBot: (name) => host.addBot(name),
    setJoinable: (joinable) => host.setJoinable(joinable ? 1 : 0),
    setLabel: (label) => host.setLabel(...(Array.isArray(label) ? label : Object.entries(label)).flat()),
    finish: (result) => host.finish(encode(result)),
    get nowMs() {
      return host.now();
    },
    get unixMs() {
      return host.unix();
    },
    setTimer: (id, afterMs) => host.setTimer(timerId(id), delayOf(afterMs)),
    cancelTimer: (id) => host.cancelTimer(timerId(id)),
    random: randomOf(host),
    mail: mailOf(host, codec),
    storage: (collection) => storageOf(host, codec, undefined, collection),
    storageOf(playerId, collection) {
      if (typeof playerId !== "string") throw new TypeError(`storageOf takes a player's id, not ${playerId}`);
      return storageOf(host, codec, playerId, collection);
    },
    readContent: (request, collection, key) => host.readContent(request, collection, key),
    openBackfill: (seats) => host.openBackfill(seats),
    closeBackfill: () => host.closeBackfill(),
  };
}

/** Stands for the methods that a match with a schema gets from synced.ts. */
function needSchema(): never {
  throw new TypeError("sync, touch and asSeen need `static schema = t.struct({ … })` in the class of the match");
}

function isSeat(seat: number): boolean {
  return seat === seat >>> 0;
}

function timerId(id: number): number {
  if (Number.isInteger(id) && id >= 0 && id < FIRST_TIMEOUT) return id;
  throw new RangeError(`the id of a timer is a whole number from 0 to ${FIRST_TIMEOUT - 1}, not ${id}`);
}

function randomOf(host: Host): Random {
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

function mailOf(host: Host, { encode }: Codec): Mail {
  return {
    tell: (request, target, data) => host.tell(request, target, encode(data)),
    transfer: (request, seat, target, data) => host.transfer(request, seat, target, encode(data)),
    say: (channel, text) => host.say(channel, text),
    claim: (request, name) => host.claim(request, name),
    release: (name) => host.release(name),
  };
}

function storageOf(host: Host, { encode }: Codec, owner: string | undefined, collection: string): Storage {
  return {
    read: (request, key) => host.read(request, owner, collection, key),
    write: (request, key, value, ifVersion) => host.write(request, owner, collection, key, encode(value), ifVersion),
    delete: (request, key, ifVersion) => host.write(request, owner, collection, key, undefined, ifVersion),
    scan(request, prefix, limit, cursor) {
      if (cursor !== undefined && typeof cursor !== "string") throw new TypeError(`scan takes the cursor of an outcome, not ${cursor}`);
      host.scan(request, owner, collection, cursor === undefined ? prefix : prefix + SCAN.after + cursor, limit);
    },
  };
}
