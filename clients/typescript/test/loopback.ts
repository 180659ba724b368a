// A test fixture with a scripted server on loopback, and a client connected to it.

import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { after } from "node:test";
import { WebSocket, WebSocketServer } from "ws";
import type { Message } from "../src/frames.js";
import { type Keep, Rookery } from "../src/index.js";

const OPENED = {
  session: "s",
  player: "p",
  node: "n",
  nodes: [],
  resume_token: "r",
  resumed: false,
  matches: [],
  gone: [],
  grace_ms: 1,
  heartbeat_ms: 15000,
};
const endings: (() => void)[] = [];
after(() => {
  for (const end of endings) end();
});

/**
 * Starts a server that replies with what `answer` returns, and returns a client of it. The replies are sent at once, in one turn of the
 * event loop.
 */
export async function play(
  answer: (asked: Message, tokens: string[]) => Message[],
  keep: Keep = "memory",
): Promise<{ game: Rookery; tokens: string[] }> {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  server.on("connection", (socket) => {
    socket.on("message", (frame) => {
      const asked = JSON.parse(String(frame));
      const answers = answer(asked, tokens);
      // Corked, so that the client reads all of them at once.
      const { _socket: stream } = socket as unknown as { _socket: { cork(): void; uncork(): void } };
      stream.cork();
      for (const message of answers) socket.send(JSON.stringify(message));
      stream.uncork();
    });
  });
  const tokens: string[] = [];
  const fetch = (async (url: string, { body }: { body: string }) => {
    const call = url.split("/").at(-1) ?? "";
    tokens.push(`${call} ${body}`);
    if (call === "refresh" && body.includes("stolen")) {
      return Response.json({ code: "unauthenticated", message: "no", details: {} }, { status: 401 });
    }
    return Response.json({ player: "p", access_token: `${call}-${tokens.length}`, refresh_token: "again", expires_in: 3600 });
  }) as unknown as typeof globalThis.fetch;
  const game = new Rookery(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { WebSocket, fetch, keep });
  endings.push(() => {
    game.close();
    server.close();
  });
  return { game, tokens };
}

/** A server script that answers `session.open`, and nothing else. */
export const opens = (asked: Message): Message[] =>
  asked.type === "session.open" ? [{ type: "session.opened", id: asked.id ?? null, ...OPENED }] : [];
