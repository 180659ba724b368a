import { useMatches } from "@rookery/client/react";
import { name } from "rookery/game";
import { game } from "./game.ts";
import { Link } from "./router.tsx";

/** The public matches, kept up to date while the lobby is shown. Private rooms are not listed. */
export function OpenTables() {
  const tables = useMatches(game, { module: name, limit: 20 })?.filter(({ players }) => players > 0);
  return (
    <section className="box" aria-label="Tables">
      <h2>Tables</h2>
      <ol>
        {tables?.map(({ match, label, players, max_players, joinable }) => (
          <li key={match}>
            <span>{label.host}</span> <small>{`${players}/${max_players}`}</small>{" "}
            {joinable && players < max_players ? <Link to={`play/${match}`}>Join</Link> : <Link to={`watch/${match}`}>Watch</Link>}
          </li>
        ))}
      </ol>
      <small>{tables?.length === 0 && "Nobody is playing."}</small>
    </section>
  );
}
