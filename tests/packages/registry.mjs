// A registry of npm on loopback that has the packed files of one directory, and nothing else.

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";

/** Returns its URL. */
export async function serveRegistry(dir) {
  const answers = new Map();
  const server = createServer((request, response) => {
    const answer = answers.get(decodeURIComponent(request.url));
    response.writeHead(answer ? 200 : 404).end(answer ?? "{}");
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const file of readdirSync(dir)) {
    const manifest = JSON.parse(execFileSync("tar", ["-xzOf", path.join(dir, file), "package/package.json"]));
    const versions = { [manifest.version]: { ...manifest, dist: { tarball: `${url}/${file}` } } };
    answers.set(`/${manifest.name}`, JSON.stringify({ name: manifest.name, "dist-tags": { latest: manifest.version }, versions }));
    answers.set(`/${file}`, readFileSync(path.join(dir, file)));
  }
  return url;
}
