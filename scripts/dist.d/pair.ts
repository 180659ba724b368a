// Runs a game's bot twice, once with JSON and once with MessagePack, because `rookery load game` itself only uses JSON.
// scripts/dist.d/train copies this file next to the game's bot and generates nodes.ts.

import { Rookery } from "@rookery/client";
import { play as playAlone } from "./bot.ts";
import nodes from "./nodes.ts";

const urls = nodes.split(" ");
const second = new Rookery(urls[Math.floor(Math.random() * urls.length)], { encoding: "msgpack" });
let signedIn: Promise<void> | undefined;

export async function play(first: Rookery): Promise<void> {
  signedIn ??= second.guest();
  await signedIn;
  await Promise.all([playAlone(first), playAlone(second)]);
}
