// Draws what the match publishes, and sends the player's moves. The server decides whether they count.

import type { Match } from "@rookery/client";
import { usePlayers, useValue } from "@rookery/client/react";
import { useEffect, useState } from "react";
import { type Card, DECK, fits, rankOf, SUITS, WILD } from "../shared/cards.ts";
import type { Input, PlayerView, TableView, Types } from "../shared/types.ts";
import { CardFace, SIGNS, SUIT_NAMES } from "./Card.tsx";

const BACKS_SHOWN = 10;
const HURRY_SECONDS = 5;

export function Table({ match }: { match: Match<Types> }) {
  const table = useValue(match, "table");
  const hand = useValue(match, "hand") ?? [];
  const clock = useValue(match, "clock");
  const spectators = [...usePlayers(match).values()].filter(({ role }) => role === "spectator").length;
  // Both belong to the table as it was, and so end with the next move.
  const [refusal, setRefusal] = useState<{ text: string; at?: TableView }>();
  const [eight, setEight] = useState<{ card: Card; at: TableView }>();
  useEffect(() => match.on("data", ({ refused }) => setRefusal({ text: refused, at: match.state.get("table") })), [match]);
  if (!table) return <p className="status">Waiting for players</p>;

  const { players, turn, top, suit, stock } = table;
  const me = players.find(({ seat }) => seat === match.seat);
  const isMyTurn = turn === match.seat;
  const send = (input: Input) => match.send(input).catch((error: Error) => setRefusal({ text: error.message, at: table }));
  const play = (card: Card) => (rankOf(card) === WILD ? setEight({ card, at: table }) : send({ do: "play", card }));

  return (
    <div className="table">
      <ul className="seats">
        {players.map((player) => (
          <Seat key={player.seat} player={player} isMe={player === me} clock={player.seat === turn ? clock : undefined} />
        ))}
      </ul>
      {top && (
        <div className="middle">
          <button type="button" className="card back" disabled={!isMyTurn} onClick={() => send({ do: "draw" })}>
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
        <p role="status">{refusal?.at === table ? refusal.text : eight?.at === table ? "Name a suit" : statusOf(table, me)}</p>
        {eight?.at === table &&
          SUITS.map((suit) => (
            <button
              key={suit}
              type="button"
              className={`suit ${SUIT_NAMES[suit]}`}
              aria-label={`Name ${SUIT_NAMES[suit]}`}
              onClick={() => send({ do: "play", card: eight.card, suit })}
            >
              {SIGNS[suit]}
            </button>
          ))}
        {me && !turn && !me.isReady && (
          <button type="button" className="primary" onClick={() => send({ do: "ready" })}>
            {top ? "Rematch" : "Ready"}
          </button>
        )}
      </div>
      <div className={isMyTurn ? "hand active" : "hand"}>
        {DECK.filter((card) => hand.includes(card)).map((card) => (
          <button key={card} type="button" disabled={!(isMyTurn && top && fits(card, top, suit))} onClick={() => play(card)}>
            <CardFace card={card} />
          </button>
        ))}
      </div>
      <footer>{me ? spectators > 0 && `${spectators} watching` : "You are watching. Hands stay hidden."}</footer>
    </div>
  );
}

function statusOf({ players, turn, winner }: TableView, me: PlayerView | undefined): string {
  if (turn) return turn === me?.seat ? "Your turn" : `${players.find(({ seat }) => seat === turn)?.name} is thinking`;
  if (winner && !me?.isReady) return `${winner} wins!`;
  return players.length < 2 ? "Waiting for a second player" : "Waiting until all are ready";
}

function Seat({ player, isMe, clock }: { player: PlayerView; isMe: boolean; clock: Types["state"]["clock"] | undefined }) {
  const { name, cards, wins, isReady } = player;
  return (
    <li className={clock ? "seat turn" : "seat"}>
      <strong>
        {name} {isMe && <small>you</small>}
      </strong>
      {clock && (
        <span role="timer" className={clock.left <= HURRY_SECONDS ? "hurry" : undefined}>
          {clock.left} s
          <i style={{ width: `${(100 * clock.left) / clock.of}%` }} />
        </span>
      )}
      <span className="backs" aria-hidden="true">
        {DECK.slice(0, Math.min(cards, BACKS_SHOWN)).map((key) => (
          <i key={key} className="back" />
        ))}
      </span>
      <small>
        {isReady ? "ready" : `${cards} ${cards === 1 ? "card" : "cards"}`} · {wins} won
      </small>
    </li>
  );
}
