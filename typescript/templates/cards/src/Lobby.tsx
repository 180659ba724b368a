import { type SubmitEvent, useState } from "react";
import { name } from "rookery/game";
import { CardFace } from "./Card.tsx";
import { game } from "./game.ts";
import { Ranking } from "./Ranking.tsx";
import { Shop } from "./Shop.tsx";

export function Lobby() {
  const [typed, setTyped] = useState("");
  const [trouble, setTrouble] = useState("");
  const [isOpening, setOpening] = useState(false);

  async function openRoom(): Promise<void> {
    setOpening(true);
    try {
      location.hash = `play/${(await game.createRoom(name)).code}`;
    } catch (error) {
      setTrouble((error as Error).message);
    }
    setOpening(false);
  }

  function enter(event: SubmitEvent<HTMLFormElement>): void {
    event.preventDefault();
    const way = event.nativeEvent.submitter?.getAttribute("value") ?? "play";
    location.hash = `${way}/${typed.normalize("NFKC").replace(/[^a-z0-9]/gi, "")}`;
  }

  return (
    <section className="panel">
      <div className="fan" aria-hidden="true">
        {(["8S", "8H", "8C", "8D"] as const).map((card) => (
          <CardFace key={card} card={card} />
        ))}
      </div>
      <h1>Crazy Eights</h1>
      <p>You play as {game.name}.</p>
      <div className="row">
        <a className="primary" href="#quick">
          Quick game
        </a>
        <a href="#ranked">Ranked game</a>
        <button type="button" onClick={openRoom} disabled={isOpening}>
          Open a private room
        </button>
      </div>
      <form className="row" onSubmit={enter}>
        <input aria-label="Room code" placeholder="Room code" value={typed} onChange={({ target }) => setTyped(target.value)} required />
        <button type="submit" value="play">
          Join
        </button>
        <button type="submit" value="watch">
          Watch
        </button>
      </form>
      {trouble && <p role="alert">{trouble}</p>}
      <div className="boxes">
        <Ranking board="rating" title="Rating" />
        <Ranking board="wins" title="Wins this week" />
        <Shop />
      </div>
    </section>
  );
}
