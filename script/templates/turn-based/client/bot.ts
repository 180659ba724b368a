import type { Rookery } from "@rookery/client";
import { name, type Types } from "rookery/game";
import { boxesAt, freeLines } from "../shared/board.ts";

/** `rookery dev` calls this with a new guest. It takes a box where it can, and avoids giving one away. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.quick<Types>(name);
  setInterval(() => {
    const table = match.state.get("table");
    if (table?.turn !== match.seat || match.isOver) return;
    const worth = (line: number): number => 3 * boxesAt(table.board, line, 3).length - boxesAt(table.board, line, 2).length;
    const rated = freeLines(table.board).map((line) => ({ line, worth: worth(line) + Math.random() }));
    match.send({ line: rated.sort((one, other) => other.worth - one.worth)[0].line });
  }, 700);
}
