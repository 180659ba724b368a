// Tests `scripts/release publish` with the workflow's npm, against mocks of the registry and of GitHub's identities.
// `gh`, `docker` and `dotnet` only record their calls. The packages have the names and manifests of real ones, and no contents.
// Usage: node publishing.mjs PACKAGES NEW_DIR

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { json } from "node:stream/consumers";

const [packages, dir] = process.argv.slice(2).map((given) => path.resolve(given));
const checkout = path.resolve(import.meta.dirname, "../..");
const REPOSITORY = { type: "git", url: "git+https://forge.invalid/rooks/rookery.git" };
const SCOPED = ["client", "darwin-arm64", "darwin-x64", "linux-arm64", "linux-x64", "win32-x64"].map((name) => `@rookery/${name}`);
const IN_ORDER = [...SCOPED, "rookery", "create-rookery"];

/** @type {{ packages: Map<string, { "dist-tags": object }>, untrusted?: string, failing?: string }} */
const registry = { packages: new Map() };

/** @param {import("node:http").IncomingMessage} request @returns {Promise<object | false | undefined>} */
async function answer(request) {
  const [route, token] = [decodeURIComponent(request.url).slice(1), request.headers.authorization];
  if (route.startsWith("identity?")) return token === "Bearer job" && { value: "identity" };
  const [, name] = route.split("-/npm/v1/oidc/token/exchange/package/");
  if (name) return token === "Bearer identity" && name !== registry.untrusted && { token: name };
  if (request.method !== "PUT") return registry.packages.get(route);
  return token === `Bearer ${route}` && route !== registry.failing && registry.packages.set(route, await json(request));
}

const server = createServer(async (request, response) => {
  const body = await answer(request);
  response.writeHead(body ? 200 : 404).end(JSON.stringify(body || {}));
});
await once(server.listen(0, "127.0.0.1").unref(), "listening");
const url = `http://127.0.0.1:${server.address().port}`;

cpSync(`${checkout}/scripts/release`, `${dir}/scripts/release`);
process.chdir(dir);
const [npm] = /npm@[\d.]+/.exec(readFileSync(`${checkout}/.github/workflows/release.yml`, "utf8"));
execFileSync("npm", ["install", "--silent", "--no-audit", "--prefer-offline", "--prefix", "tools", npm]);
const bin = `${dir}/tools/node_modules/.bin`;
for (const program of ["gh", "docker", "dotnet"]) {
  const script = `#!/bin/sh\ncase "$*" in "release view"* | *refused*) exit 1 ;; login*) exit ;; esac\necho "${program} $*" >> asked\n`;
  writeFileSync(`${bin}/${program}`, script, { mode: 0o755 });
}
const manifests = readdirSync(`${packages}/npm`).map((file) =>
  JSON.parse(execFileSync("tar", ["-xzOf", `${packages}/npm/${file}`, "package/package.json"])),
);

/** @param {string} version @param {string[]} names @param {object | null} repository */
function pack(version, names = IN_ORDER, repository = REPOSITORY) {
  rmSync("target", { recursive: true, force: true });
  for (const folder of ["target/packages/npm", "package"]) mkdirSync(folder, { recursive: true });
  writeFileSync("Cargo.toml", `[workspace.package]\nversion = "${version}"\n`);
  writeFileSync("CHANGELOG.md", `## ${version}\n`);
  const files = readdirSync(packages).map((file) => file.replace(manifests[0].version, version));
  for (const file of [...files, `Rookery.Client.${version}.nupkg`]) if (file !== "npm") writeFileSync(`target/packages/${file}`, "");
  execFileSync("sh", ["-c", "sha256sum -- *.* > SHA256SUMS"], { cwd: "target/packages" });
  for (const name of names) {
    writeFileSync("package/package.json", JSON.stringify({ ...manifests.find((real) => real.name === name), name, version, repository }));
    execFileSync("tar", ["-czf", `target/packages/npm/${name.replace("@rookery/", "rookery-")}-${version}.tgz`, "package"]);
  }
}

/** @param {Record<string, string>} changes @returns {Promise<{ error: Error | null, asked: string }>} */
async function publish(changes = {}) {
  const env = {
    PATH: `${bin}:${process.env.PATH}`,
    HOME: dir,
    npm_config_registry: url,
    npm_config_globalconfig: `${dir}/none`,
    GITHUB_ACTIONS: "true",
    GITHUB_SERVER_URL: "https://forge.invalid",
    GITHUB_REPOSITORY: "rooks/rookery",
    ACTIONS_ID_TOKEN_REQUEST_URL: `${url}/identity`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: "job",
    IMAGE: "images.invalid/rookery",
    ...Object.fromEntries(["GH_TOKEN", "NUGET_KEY", "NUGET_SOURCE", "IMAGE_USER", "IMAGE_TOKEN"].map((name) => [name, "none"])),
    ...changes,
  };
  writeFileSync("asked", "");
  const error = await new Promise((resolve) => execFile("scripts/release", ["publish"], { env }, resolve));
  return { error, asked: readFileSync("asked", "utf8") };
}

/** @param {RegExp} why @param {Record<string, string>} [changes] */
async function publishesNothing(why, changes) {
  const { error, asked } = await publish(changes);
  assert.match(String(error), why);
  assert.deepEqual([asked, registry.packages.size], ["", 0]);
}

/**
 * Publishes, and checks that all packages got these dist-tags. Returns the recorded calls of the mock programs. @param {object} tags
 * @returns {Promise<string>}
 */
async function publishesAll(tags) {
  const { error, asked } = await publish();
  assert.ifError(error);
  assert.deepEqual([...registry.packages.keys()], IN_ORDER);
  for (const published of registry.packages.values()) assert.deepEqual(published["dist-tags"], tags);
  assert.match(asked, /gh release upload .*godot.zip.*macos-aarch64.tar.gz.*windows-x86_64.zip.*SHA256SUMS.*dotnet nuget push/s);
  registry.packages.clear();
  return asked;
}

pack("1.2.0", IN_ORDER.toSpliced(3, 1));
await publishesNothing(/lacks @rookery\/linux-arm64/);
pack("1.2.0", IN_ORDER, null);
await publishesNothing(/does not name its repository/);
pack("1.2.0");
await publishesNothing(/id-token: write/, { ACTIONS_ID_TOKEN_REQUEST_URL: "" });
await publishesNothing(/NUGET_KEY is not set/, { NUGET_KEY: "" });
await publishesNothing(/cannot log in to images.invalid/, { IMAGE_USER: "refused" });
registry.untrusted = "create-rookery";
await publishesNothing(/does not trust this workflow with create-rookery/);

// A run that fails halfway is completed by the next.
Object.assign(registry, { untrusted: undefined, failing: "rookery" });
assert((await publish()).error && registry.packages.size === SCOPED.length);
registry.failing = undefined;
assert.match(await publishesAll({ latest: "1.2.0" }), /imagetools create --tag=\S+:1.2.0 --tag=\S+:latest/);

pack("1.3.0-rc.1");
const asked = await publishesAll({ next: "1.3.0-rc.1" });
assert(asked.includes("--prerelease") && !asked.includes(":latest"), asked);
