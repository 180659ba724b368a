// Draws the match's state, and sends the player's moves. The server decides whether they count.

import type { Match } from "@rookery/client";
import { usePlayers } from "@rookery/client/react";
import { useSynced, useWorld } from "@rookery/client/state/react";
import { useEffect, useState, useSyncExternalStore } from "react";
import type { Seen } from "rookery";
import type { Types } from "rookery/game";
import { type Card, DECK, fits, rankOf, SUITS, WILD } from "../shared/cards.ts";
import { type Clock, type Seated, State } from "../shared/state.ts";
import { CardFace, SIGNS, SUIT_NAMES } from "./Card.tsx";
import { game } from "./game.ts";

const BACKS_SHOWN = 10;
const HURRY_SECONDS = 5;

type TableView = Seen<typeof State>;
type PlayerView = Seen<typeof Seated>;

export function Table({ match }: { match: Match<Types> }) {
  const { world: synced, error } = useWorld(match, State);
  const table = useSynced(synced);
  const spectators = [...usePlayers(match).values()].filter(({ role }) => role === "spectator").length;
  // A refusal and the choice of a suit belong to one moment of the game, and so end with the next move.
  const moment = [table?.turn, table?.top, table?.stock].join();
  const [refusal, setRefusal] = useState<{ text: string; at: string }>();
  const [eight, setEight] = useState<{ card: Card; at: string }>();
  useEffect(() => match.on("data", ({ refused }) => setRefusal({ text: refused, at: moment })), [match, moment]);
  if (!table) return <p className="status">{error?.message ?? "Waiting for players"}</p>;

  const { players, turn, top, suit, stock, clock } = table;
  const me = players.get(match.seat);
  const isMyTurn = turn === match.seat;
  const send = (input: Types["input"]) => match.send(input).catch((error: Error) => setRefusal({ text: error.message, at: moment }));
  const play = (card: Card) => (rankOf(card) === WILD ? setEight({ card, at: moment }) : send({ type: "play", card }));

  return (
    <div className="table">
      <ul className="seats">
        {[...players].map(([seat, player]) => (
          <Seat key={seat} player={player} isMe={player === me} clock={seat === turn ? clock : undefined} />
        ))}
      </ul>
      {top && (
        <div className="middle">
          <button type="button" className="card back" disabled={!isMyTurn} onClick={() => send({ type: "draw" })}>
            Draw <small>{stock} left</small>
          </button>
          <span className="pile">
            <CardFace key={top} card={top} />
          </span>
          <span className={`suit ${SUIT_NAMES[suit]}`} role="img" aria-label={`Follow ${SUIT_NAMES[suit]}`}>
            {SIGNS[suit]}
          </span>
        </div>
      )}
      <div className="row status">
        <p role="status">{refusal?.at === moment ? refusal.text : eight?.at === moment ? "Name a suit" : statusOf(table, match.seat)}</p>
        {eight?.at === moment &&
          SUITS.map((suit) => (
            <button
              key={suit}
              type="button"
              className={`suit ${SUIT_NAMES[suit]}`}
              aria-label={`Name ${SUIT_NAMES[suit]}`}
              onClick={() => send({ type: "play", card: eight.card, suit })}
            >
              {SIGNS[suit]}
            </button>
          ))}
        {me && !turn && !me.isReady && (
          <button type="button" className="primary" onClick={() => send({ type: "ready" })}>
            {top ? "Rematch" : "Ready"}
          </button>
        )}
      </div>
      <div className={isMyTurn ? "hand active" : "hand"}>
        {DECK.filter((card) => me?.hand.includes(card)).map((card) => (
          <button key={card} type="button" disabled={!(isMyTurn && top && fits(card, top, suit))} onClick={() => play(card)}>
            <CardFace card={card} />
          </button>
        ))}
      </div>
      <footer>{me ? spectators > 0 && `${spectators} watching` : "You are watching. Hands stay hidden."}</footer>
    </div>
  );
}

function statusOf({ players, turn, winner }: TableView, own: number): string {
  if (turn) return turn === own ? "Your turn" : `${players.get(turn)?.name} is thinking`;
  if (winner && !players.get(own)?.isReady) return `${winner} wins!`;
  return players.size < 2 ? "Waiting for a second player" : "Waiting until all are ready";
}

/** Shows the seconds left in the turn. It uses the server's time, so a device with a wrong clock shows the same. */
function Countdown({ endsAt, seconds }: Seen<typeof Clock>) {
  const left = useSyncExternalStore(everyMoment, () => Math.min(Math.max(Math.ceil((endsAt - game.now()) / 1000), 0), seconds));
  return (
    <span role="timer" className={left <= HURRY_SECONDS ? "hurry" : undefined}>
      {left} s
      <i style={{ width: `${(100 * left) / seconds}%` }} />
    </span>
  );
}

function everyMoment(changed: () => void): () => void {
  const timer = setInterval(changed, 100);
  return () => clearInterval(timer);
}

function Seat({ player, isMe, clock }: { player: PlayerView; isMe: boolean; clock: Seen<typeof Clock> | undefined }) {
  const { name, rating, back, cards, wins, isReady } = player;
  return (
    <li className={clock ? "seat turn" : "seat"}>
      <strong>
        {name} {isMe && <small>you</small>} <small title="Rating">{rating}</small>
      </strong>
      {clock && <Countdown {...clock} />}
      <span className="backs" aria-hidden="true">
        {DECK.slice(0, Math.min(cards, BACKS_SHOWN)).map((key) => (
          <i key={key} className={`back ${back}`} />
        ))}
      </span>
      <small>
        {isReady ? "ready" : `${cards} ${cards === 1 ? "card" : "cards"}`} · {wins} won
      </small>
    </li>
  );
}
