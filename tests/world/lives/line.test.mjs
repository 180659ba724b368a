import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { WebSocket } from "../../launch/client.mjs";
import { Line } from "./line.mjs";

test("a page does not hear what follows the message at which it has closed its socket", async (t) => {
  const server = new WebSocket.WebSocketServer({ host: "127.0.0.1", port: 0 });
  t.after(() => server.close());
  server.on("connection", (socket) => {
    for (const type of ["session.going_away", "match.joined"]) socket.send(JSON.stringify({ type }));
  });
  await once(server, "listening");
  const line = new Line("balancer", () => ({ url: `http://127.0.0.1:${server.address().port}` }));
  const heard = [];
  line.on("heard", ({ type }) => heard.push(type));
  const socket = new line.WebSocket("ws://balancer/");
  socket.on("message", () => socket.close());
  await once(socket, "close");
  assert.deepEqual(heard, ["session.going_away"]);
});
