// The app's root component. The URL picks the screen, so a reload or a link leads back there: /quick, /ranked, /play/CODE or /watch/CODE.

import { type Match, RookeryError } from "@rookery/client";
import { useLink, useMatch } from "@rookery/client/react";
import { isInTimeline } from "@rookery/client/watch";
import { type ReactNode, useEffect, useState } from "react";
import { name, type Types } from "rookery/game";
import { game } from "./game.ts";
import { Lobby } from "./Lobby.tsx";
import { Link, urlOf, usePath } from "./router.tsx";
import { Table } from "./Table.tsx";

/** The length of a room code. A quick or ranked game has no code, only its id, which is not shown as one. */
const CODE_LENGTH = 8;

const REFUSALS: Record<string, string> = {
  "match.not_found": "There is no room with this code.",
  "match.full": "This room is full.",
  "match.closed": "A round is under way, or the room has closed.",
  "queue.expired": "No opponent was found.",
};

export function App() {
  const path = usePath();
  // The timeline of `rookery dev` shows a recording in this page. Any join leads to it.
  const [, way, code] = /^(quick|ranked|play|watch)\/?([^/]*)/.exec(isInTimeline ? "quick" : path) ?? [];
  const link = useLink(game);
  return (
    <>
      {link !== "online" && <output className="link">{link === "offline" ? "Offline. Reload the page." : "Connecting…"}</output>}
      {way ? <Room way={way} code={code} /> : <Lobby />}
    </>
  );
}

function Room({ way, code }: { way: string; code: string }) {
  const [attempt, setAttempt] = useState(0);
  const { match, error } = useMatch<Types>(
    game,
    (signal) => {
      if (way === "play" || way === "watch") return game.join(code, null, { signal, role: way === "watch" ? "spectator" : "player" });
      return way === "ranked" ? game.queue<Types>(name, {}, { signal }) : game.quick<Types>(name, null, { signal });
    },
    [way, code, attempt],
  );
  const again = (text: string) => (
    <button type="button" onClick={() => setAttempt(attempt + 1)}>
      {text}
    </button>
  );
  const leave = <Link to="">Leave</Link>;
  if (error) {
    return (
      <Notice text={(error instanceof RookeryError && REFUSALS[error.code]) || error.message}>
        {again("Try again")}
        {way === "play" && <Link to={`watch/${code}`}>Watch</Link>}
        {leave}
      </Notice>
    );
  }
  if (!match) return <Notice text={way === "ranked" ? "Finding an opponent of your strength…" : "Finding your seat…"}>{leave}</Notice>;
  if (match.isOver) {
    return (
      <Notice text="Your seat is in another tab now, or the room has closed.">
        {again("Play here")}
        {leave}
      </Notice>
    );
  }
  return (
    <>
      <header>
        {code.length === CODE_LENGTH ? (
          <p>
            Room <strong className="code">{code.toUpperCase()}</strong>
          </p>
        ) : (
          <p>{way === "ranked" ? "Ranked game" : "Quick game"}</p>
        )}
        <a href={urlOf(`watch/${code || match.id}`)} onClick={(event) => share(event.currentTarget.href, event)}>
          Link for spectators
        </a>
        {leave}
      </header>
      <Table match={match} />
      <Pause match={match} />
    </>
  );
}

/** Shows a banner while the match is paused, as during a restart of the server. It covers the connection's banner. */
function Pause({ match }: { match: Match<Types> }) {
  const [why, setWhy] = useState<string | null>(null);
  const link = useLink(game);
  useEffect(() => match.on("waiting", setWhy), [match]);
  return why && link !== "offline" && <output className="link">The game is paused. It continues when the server is back.</output>;
}

/** Shows the watch link in a prompt for copying, instead of following it, which would give up the player's seat. */
function share(url: string, click: { preventDefault(): void }): void {
  click.preventDefault();
  prompt("Whoever opens this link watches the game:", url);
}

export function Notice({ text, children }: { text: string; children: ReactNode }) {
  return (
    <section className="panel">
      <p role="status">{text}</p>
      {children}
    </section>
  );
}
