// Finds the nearest of several addresses: the one at which a socket opens first. Nobody waits for a far or a dead one.

import { close, type SocketClass, type SocketLike } from "./driver.js";
import { IGNORE } from "./signals.js";

const WITHIN_MS = 3000;

/** Resolves to nothing if none answers in time. */
export function nearest(urls: string[], WebSocket: SocketClass): Promise<string | undefined> {
  return new Promise((resolve) => {
    const sockets: SocketLike[] = [];
    const end = (url?: string) => {
      clearTimeout(timer);
      sockets.splice(0).forEach(close);
      resolve(url);
    };
    const timer = setTimeout(end, WITHIN_MS);
    let left = urls.length;
    const failed = () => --left || end();
    for (const url of urls) {
      try {
        const socket = new WebSocket(`${url.replace(/^http/, "ws")}/v1/ws`, "rookery.v1.json");
        socket.onopen = () => end(url);
        socket.onclose = failed;
        socket.onerror = IGNORE;
        sockets.push(socket);
      } catch {
        // The page may not connect there.
        failed();
      }
    }
  });
}
