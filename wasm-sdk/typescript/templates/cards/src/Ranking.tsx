import type { Entry } from "@rookery/client/backend";
import { useEffect, useState } from "react";
import { name } from "rookery/game";
import { backend, game } from "./game.ts";

const SHOWN = 5;

/** Shows the best players of a leaderboard, and the player's own rank if it is below theirs. */
export function Ranking({ board, title }: { board: string; title: string }) {
  const [entries, setEntries] = useState<Entry[]>();
  const [trouble, setTrouble] = useState("");
  useEffect(() => {
    const scores = backend.leaderboard(name, board);
    Promise.all([scores.top({ limit: SHOWN }), scores.around({ limit: 1 })]).then(
      ([top, own]) => setEntries([...top.entries, ...own.entries.filter(({ rank }) => rank > SHOWN)]),
      (error: Error) => setTrouble(error.message),
    );
  }, [board]);
  return (
    <section className="box" aria-label={title}>
      <h2>{title}</h2>
      <ol>
        {entries?.map(({ owner, name, rank, score }) => (
          <li key={owner} className={owner === game.player ? "own" : undefined}>
            <small>{rank}</small> <span>{name}</span> {score}
          </li>
        ))}
      </ol>
      <small>{trouble || (entries?.length === 0 && "Nobody has played yet.")}</small>
    </section>
  );
}
