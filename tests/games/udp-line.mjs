// A way for UDP on loopback that loses packets.

import { createSocket } from "node:dgram";
import { once } from "node:events";

/**
 * Passes packets to a free port and back. `line.loss` is the share that it drops, from 0 to 1.
 * @param {{ loss: number }} line
 * @returns {Promise<{ near: string, far: string }>} Where senders reach it, and where their peer is to listen.
 */
export async function udpLine(line) {
  const [near, free] = [createSocket("udp4"), createSocket("udp4")];
  await Promise.all([near, free].map((socket) => once(socket.bind(0, "127.0.0.1").unref(), "listening")));
  const { port } = free.address();
  free.close();
  const ways = new Map();
  const passes = () => Math.random() >= line.loss;
  near.on("message", (packet, from) => {
    if (!ways.has(from.port)) {
      const way = createSocket("udp4").unref();
      way.on("message", (answer) => passes() && near.send(answer, from.port, from.address));
      ways.set(from.port, way);
    }
    if (passes()) ways.get(from.port).send(packet, port, "127.0.0.1");
  });
  return { near: `127.0.0.1:${near.address().port}`, far: `127.0.0.1:${port}` };
}
