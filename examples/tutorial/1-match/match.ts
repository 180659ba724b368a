// match.ts
import type { Context, Manifest, Match, Player, Seat } from "rookery";

type Types = { input: "grab"; data: string };

export default class Gems implements Match<Types> {
  static manifest: Manifest = { name: "gems", maxPlayers: 4 };

  names = new Map<Seat, string>();
  hasGem = true;

  join(ctx: Context<Types>, { seat, name }: Player): void {
    this.names.set(seat, name);
    ctx.send("everyone", `${name} is here.`);
  }

  message(ctx: Context<Types>, from: Seat): void {
    if (this.hasGem) {
      this.hasGem = false;
      ctx.send("everyone", `${this.names.get(from)} grabs the gem!`);
      ctx.after(3000, "dropGem");
    } else {
      ctx.send(from, "Too slow.");
    }
  }

  dropGem(ctx: Context<Types>): void {
    this.hasGem = true;
    ctx.send("everyone", "A gem appears.");
  }
}
