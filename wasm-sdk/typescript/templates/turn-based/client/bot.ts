import type { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { boxesAt, freeLines } from "../shared/board.ts";
import { State } from "../shared/state.ts";

/** Plays as a bot: it completes a box where it can, and avoids giving one away. `rookery dev` calls this with the client of a new guest. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.quick<Types>(name);
  const synced = await sync(match, State);
  setInterval(() => {
    const { board, turn } = synced.state;
    if (turn !== match.seat || match.isOver) return;
    const worth = (line: number): number => 3 * boxesAt(board, line, 3).length - boxesAt(board, line, 2).length;
    const rated = freeLines(board).map((line) => ({ line, worth: worth(line) + Math.random() }));
    match.send({ type: "draw", line: rated.sort((one, other) => other.worth - one.worth)[0].line });
  }, 700);
}
