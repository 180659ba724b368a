import { type SubmitEvent, useState } from "react";
import { name } from "rookery/game";
import { CardFace } from "./Card.tsx";
import { game } from "./game.ts";
import { OpenTables } from "./OpenTables.tsx";
import { Ranking } from "./Ranking.tsx";
import { go, Link } from "./router.tsx";
import { Shop } from "./Shop.tsx";

export function Lobby() {
  const [typed, setTyped] = useState("");
  const [trouble, setTrouble] = useState("");
  const [isOpening, setOpening] = useState(false);
  const [ownName, setOwnName] = useState(game.name);

  async function rename(): Promise<void> {
    const wanted = prompt("Your name:", ownName);
    if (!wanted || wanted === ownName) return;
    setTrouble("");
    await game.rename(wanted).catch((error: Error) => setTrouble(error.message));
    setOwnName(game.name);
  }

  async function openRoom(): Promise<void> {
    setOpening(true);
    try {
      go(`play/${(await game.createRoom(name)).code}`);
    } catch (error) {
      setTrouble((error as Error).message);
    }
    setOpening(false);
  }

  function enter(event: SubmitEvent<HTMLFormElement>): void {
    event.preventDefault();
    const way = event.nativeEvent.submitter?.getAttribute("value") ?? "play";
    go(`${way}/${typed.normalize("NFKC").replace(/[^a-z0-9]/gi, "")}`);
  }

  return (
    <section className="panel">
      <div className="fan" aria-hidden="true">
        {(["8S", "8H", "8C", "8D"] as const).map((card) => (
          <CardFace key={card} card={card} />
        ))}
      </div>
      <h1>Crazy Eights</h1>
      <p className="row">
        You play as {ownName}.
        <button type="button" onClick={rename}>
          Rename
        </button>
      </p>
      <div className="row">
        <Link className="primary" to="quick">
          Quick game
        </Link>
        <Link to="ranked">Ranked game</Link>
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
      <div className="boxes" key={ownName}>
        <OpenTables />
        <Ranking board="rating" title="Rating" />
        <Ranking board="wins" title="Wins this week" />
        <Shop />
      </div>
    </section>
  );
}
