// Fills the rooms of a run with players. In a cluster it waits until every match has a backup and its players are on its owner.

import { setTimeout as sleep } from "node:timers/promises";
import { waiter } from "../../../tests/rig/waiting.mjs";
import { ColyseusPlayer } from "./colyseus-player.ts";
import type { Player } from "./player.ts";
import { RookeryPlayer } from "./rookery-player.ts";

/** The command line of players.ts. */
export interface Run {
  server: string;
  urls: string[];
  pids: string[];
  ops: string[];
  /** Overrides the game's default number of rooms. `seats` overrides its default number of players per room. */
  rooms: number | undefined;
  seats: number | undefined;
  warmupMs: number;
  measuredMs: number;
}

export interface Plan {
  module: string;
  params?: object;
  rooms: number;
  seats: number;
  /** One player in this many decodes the state, and at least one in each room. */
  sample: number;
}

export interface Seat {
  player: Player;
  number: number;
  decodes: boolean;
}

export const isCluster = ({ urls }: Run): boolean => urls.length > 1;

export const until = waiter({ withinMs: 30_000, everyMs: 20 });

/** Fills the rooms one after the other, which spreads their ticks. */
export async function fillRooms(run: Run, plan: Plan): Promise<Seat[][]> {
  const { module, params, sample } = plan;
  const size = run.seats ?? plan.seats;
  const rooms = Array.from({ length: run.rooms ?? plan.rooms }, (): Seat[] => []);
  for (const [room, seats] of rooms.entries()) {
    for (let number = 1; number <= size; number++) {
      const player = run.server === "colyseus" ? new ColyseusPlayer() : new RookeryPlayer();
      // The place of the decoding player differs from room to room, because a server writes to its players in order.
      const decodes = (number - 1) % sample === room % Math.min(sample, size);
      const url = run.urls[(room + number) % run.urls.length];
      await player.join({ url, module, params, match: seats[0]?.player.match, number, decodes });
      seats.push({ player, number, decodes });
    }
  }
  if (isCluster(run)) await settle(run, rooms);
  return rooms;
}

export async function nodesOf({ ops }: Run, match: string): Promise<{ owner: string; backup?: string }> {
  return (await fetch(`${ops[0]}/v1/matches/${match}`)).json();
}

async function settle(run: Run, rooms: Seat[][]): Promise<void> {
  for (const seats of rooms) {
    await until("every match has a backup, and its players are on its owner", async () => {
      const { owner, backup } = await nodesOf(run, seats[0].player.match);
      return !!backup && seats.every(({ player }) => (player as RookeryPlayer).opened.node === owner);
    });
  }
  // The views that the last joins and moves bring are no part of the game.
  await sleep(500);
}
