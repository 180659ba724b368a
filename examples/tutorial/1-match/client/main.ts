// client/main.ts
import { Rookery } from "@rookery/client";
import { name, server, type Types } from "rookery/game";

const game = new Rookery(server);
await game.guest(new URLSearchParams(location.search).get("name") ?? "Guest");
const match = await game.quick<Types>(name);

match.on("data", (text) => document.body.append(document.createElement("br"), text));
document.querySelector("button")?.addEventListener("click", () => match.send("grab"));
