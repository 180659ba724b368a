// The entry point for synced state: a live copy of what the seat sees, with interpolation and prediction. Loading this file has the side
// effect that sessions request synced state. `sync` is defined here so that a bundler that keeps `sync` also keeps that side effect.

import { DatagramCarrier } from "./datagrams/carrier.js";
import type { Match, MatchTypes } from "./match.js";
import type { FrameReceiver, MakeReceiver, WithReceiver } from "./port.js";
import { reason } from "./refusal.js";
import { Receiver } from "./state/receiver.js";
import type { AnyState, Schema } from "./state/types.js";
import { World } from "./state/world.js";

export type { Prediction, RowsPrediction } from "./state/predictor.js";
export type { FieldJson, SchemaJson, TableJson } from "./state/schema.js";
export type { Draft, FieldHandler, Key, Schema, TableHandlers, Traffic } from "./state/types.js";
/** `SyncedState` is what `sync` resolves to. `World` is its older name, and has nothing to do with a world of zones. */
export type { World as SyncedState, World };

const carry: FrameReceiver["carry"] = (offer, host) => new DatagramCarrier(offer, host);
const makeReceiver: MakeReceiver = (errorOf, warn) =>
  Object.assign(new Receiver(errorOf, warn), { carry: typeof WebTransport === "function" ? carry : undefined });
(globalThis as WithReceiver).rookeryReceiver = makeReceiver;

/**
 * Resolves to a live copy of the match's synced state, once the first view has arrived. `schema` gives the types, and defaults for what the
 * server's version lacks. Rejects with `not_synced` if the module has no synced state, and with `match.closed` if the match is over.
 * Handlers that are attached to the match right after the `await` also hear the events that came during it.
 */
export function sync<V = AnyState, T extends MatchTypes = AnyState>(
  match: Match<T>,
  schema?: Schema<V>,
  { signal }: { signal?: AbortSignal } = {},
): Promise<World<V, T["input"]>> {
  return new Promise((resolve, reject) => {
    if (typeof match?.keep !== "function") throw new TypeError("sync takes a match of this version of the client: await the join first");
    const receiver = match.frames(makeReceiver) as Receiver;
    const world = new World<V, T["input"]>(match, receiver, schema);
    const ends: (() => void)[] = [];
    const stopKeeping = match.keep();
    const settle = (error?: unknown) => {
      for (const end of ends) end();
      if (error !== undefined) world.close();
      if (!stopKeeping())
        receiver.warn(reason("backlog_full", "too many events came before the first view: late handlers miss the oldest"));
      if (error === undefined) resolve(world);
      else reject(error);
    };
    const refuse = (...why: Parameters<typeof reason>) => settle(receiver.errorOf(reason(...why)));
    const aborted = () => (signal?.reason === undefined ? refuse("aborted", "the call was aborted") : settle(signal.reason));
    const check = () => {
      if (match.isOver) refuse("match.closed", "the match is over");
      else if (world.version > 0) settle();
      else if (!match.isSynced && !receiver.has(match.id)) refuse("not_synced", `the module ${match.module} has no synced state`);
    };
    if (signal?.aborted) return aborted();
    signal?.addEventListener("abort", aborted);
    ends.push(() => signal?.removeEventListener("abort", aborted), world.subscribe(check));
    for (const name of ["over", "left", "moved", "reset"] as const) ends.push(match.on(name, check));
    check();
  });
}
