import { CallRefused } from "@rookery/client";
import { useEffect, useState } from "react";
import { name } from "rookery/game";
import { BACKS, type Back, type Look, PRICES } from "../shared/backs.ts";
import { game } from "./game.ts";

const words = (error: Error): string => (error instanceof CallRefused ? error.reason : error.message);

export function Shop() {
  const [shop, setShop] = useState<Look & { gold: number }>();
  const [trouble, setTrouble] = useState("");
  useEffect(() => {
    game.call(name, "shop").then(setShop, (error) => setTrouble(words(error)));
  }, []);

  async function wear(back: Back): Promise<void> {
    try {
      await game.call(name, "wear", back);
      setShop(await game.call(name, "shop"));
      setTrouble("");
    } catch (error) {
      setTrouble(words(error as Error));
    }
  }

  return (
    <section className="box" aria-label="Shop">
      <h2>Shop {shop && <small>{shop.gold} gold</small>}</h2>
      <div className="wares">
        {BACKS.map((back) => (
          <button key={back} type="button" aria-label={back} aria-pressed={shop?.worn === back} onClick={() => wear(back)}>
            <i className={`back ${back}`} />
            <small>{shop?.owned.includes(back) ? "yours" : PRICES[back]}</small>
          </button>
        ))}
      </div>
      <small role="alert">{trouble}</small>
    </section>
  );
}
