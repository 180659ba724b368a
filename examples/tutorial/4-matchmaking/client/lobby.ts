// client/lobby.ts
import type { Match, Rookery } from "@rookery/client";
import type { Types } from "rookery/game";

export function show(id: string, text: string): void {
  document.getElementById(id)?.replaceChildren(text);
}

export async function findMatch(game: Rookery): Promise<Match<Types>> {
  show("status", "Waiting for an opponent…");
  const match = await game.queue<Types>("duel");

  show("status", "Ten points win. Click here, then steer with the arrow keys.");
  match.on("over", (why, result) => {
    const news = result ? `${result.winner} wins!` : `The match is over (${why}).`;
    show("status", `${news} Press Enter to play again.`);
    addEventListener("keydown", (event) => event.key === "Enter" && location.reload());
  });
  return match;
}

addEventListener("error", (event) => show("status", event.message));
