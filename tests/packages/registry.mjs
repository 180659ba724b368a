// An npm registry on loopback that serves only the package tarballs of one directory.

import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { gunzipSync } from "node:zlib";

/**
 * Extracts package.json from a package tarball. It parses the tar format itself, because Wine has no `tar`. Each file has a 512-byte
 * header, with its name at 0 and its size at 124.
 */
function manifestOf(packed) {
  const tar = gunzipSync(packed);
  for (let at = 0; at < tar.length;) {
    const size = Number.parseInt(tar.toString("latin1", at + 124, at + 136), 8);
    if (tar.toString("latin1", at, at + 21) === "package/package.json\0") return JSON.parse(tar.subarray(at + 512, at + 512 + size));
    at += 512 + Math.ceil(size / 512) * 512;
  }
  throw new Error("a package has no package.json");
}

/** Starts an npm registry on loopback for the packages in `dir`, and returns its URL. */
export async function serveRegistry(dir) {
  const answers = new Map();
  const server = createServer((request, response) => {
    const answer = answers.get(decodeURIComponent(request.url));
    response.writeHead(answer ? 200 : 404).end(answer ?? "{}");
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const file of readdirSync(dir)) {
    const manifest = manifestOf(readFileSync(path.join(dir, file)));
    const versions = { [manifest.version]: { ...manifest, dist: { tarball: `${url}/${file}` } } };
    answers.set(`/${manifest.name}`, JSON.stringify({ name: manifest.name, "dist-tags": { latest: manifest.version }, versions }));
    answers.set(`/${file}`, readFileSync(path.join(dir, file)));
  }
  return url;
}
