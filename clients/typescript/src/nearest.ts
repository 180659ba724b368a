// Finds the nearest of several addresses, by racing sockets to them: the first to open wins. A slow or dead address delays nothing.

import { close, dial, type SocketClass, type SocketLike } from "./driver.js";

const WITHIN_MS = 3000;

/** Resolves to the URL whose socket opens first, or to `undefined` if none opens in time. */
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
        const socket = dial(WebSocket, url, "json");
        socket.onopen = () => end(url);
        socket.onclose = failed;
        sockets.push(socket);
      } catch {
        // The page may not connect there.
        failed();
      }
    }
  });
}
