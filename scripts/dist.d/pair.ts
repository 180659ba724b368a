// For scripts/dist.d/train, which puts it beside a game's bot and writes nodes.ts. `rookery load game` speaks JSON, so each bot brings a
// second one that speaks MessagePack.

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
