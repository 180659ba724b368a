// Measures round-trip times to regions. It uses sockets without a session, on which a node refuses each request immediately.

import type { SocketLike } from "../driver.js";
import type { Region } from "../protocol.js";
import { IGNORE, until } from "../signals.js";

type Dial = (node: string) => SocketLike | undefined;

// The shortest of these counts, since a busy page or network only adds time.
const PINGS = 3;
// Two nodes of a region are measured together, so one that is down costs no time.
const NODES = 2;

/** Measures the round-trip time to each region, in whole milliseconds. Regions that do not answer within `timeoutMs` are left out. */
export async function roundTrips(regions: Region[], dial: Dial, timeoutMs: number, signal?: AbortSignal): Promise<Record<string, number>> {
  const best = new Map<string, number>();
  const sockets: SocketLike[] = [];
  const measure = ({ region, nodes }: Region) =>
    new Promise<void>((done) => {
      const own = open(nodes, dial);
      sockets.push(...own);
      let alive = own.length;
      if (!alive) done();
      for (const socket of own) {
        socket.onclose = () => --alive || done();
        ping(socket, (ms) => best.set(region, Math.min(best.get(region) ?? ms, ms)), done);
      }
    });
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise((done) => {
    timer = setTimeout(done, timeoutMs);
  });
  try {
    await until(Promise.race([Promise.all(regions.map(measure)), late]), signal);
    return Object.fromEntries(best);
  } finally {
    clearTimeout(timer);
    sockets.forEach(close);
  }
}

/** Opens sockets to some of the nodes, starting at a random one so that players spread over them. */
function open(nodes: string[], dial: Dial): SocketLike[] {
  const sockets: SocketLike[] = [];
  const first = Math.floor(Math.random() * nodes.length);
  for (const node of [...nodes.slice(first), ...nodes.slice(0, first)]) {
    try {
      const socket = sockets.length < NODES && dial(node);
      if (socket) sockets.push(socket);
    } catch {
      // The page may not connect there.
    }
  }
  return sockets;
}

function ping(socket: SocketLike, note: (ms: number) => void, done: () => void): void {
  let [sent, sentAt] = [0, 0];
  const send = () => {
    sentAt = performance.now();
    socket.send(`{"type":"session.ping","id":${++sent}}`);
  };
  socket.onopen = send;
  socket.onmessage = () => {
    note(Math.round(performance.now() - sentAt));
    if (sent < PINGS) send();
    else done();
  };
}

function close(socket: SocketLike): void {
  socket.onopen = socket.onmessage = IGNORE;
  try {
    socket.close();
  } catch {
    // Some sockets throw when they are closed before they are open.
  }
}
