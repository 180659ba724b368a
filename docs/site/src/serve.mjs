// Serves a built site on loopback: `serve.mjs FOLDER`. VitePress' own preview listens on every address.

import { createServer } from "node:http";
import sirv from "sirv";

const server = createServer(sirv(process.argv[2], { dev: true }));
server.listen(0, "127.0.0.1", () => {
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  console.log(`open http://127.0.0.1:${port}/`);
});
