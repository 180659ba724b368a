// Tests the JavaScript of the Unity package's WebGL transport against a node, from a page of another origin. The page stands in for
// Emscripten and for the C# that calls it, so neither of those is tested.

import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { expect } from "./stage.mjs";

const FOLDER = "clients/csharp/Unity/WebGL";

/**
 * Runs in the page, and loads the JavaScript library as Emscripten would. Each member is recreated from its source text, so it cannot
 * refer to anything else in the file.
 */
function link(source) {
  const library = {};
  new Function("mergeInto", "autoAddDeps", "LibraryManager", source)(Object.assign, () => {}, { library });
  const copy = (value) => {
    if (typeof value === "function") return new Function(`return ${value}`)();
    return typeof value === "object" ? Object.fromEntries(Object.entries(value).map(([name, one]) => [name, copy(one)])) : value;
  };
  for (const [name, member] of Object.entries(library)) globalThis[name.replace("$", "")] = copy(member);

  globalThis.HEAPU8 = new Uint8Array(1 << 22);
  globalThis.UTF8ToString = (at) => new TextDecoder().decode(HEAPU8.subarray(at, HEAPU8.indexOf(0, at)));
  let free = 8;
  globalThis.put = (data) => {
    const bytes = typeof data === "string" ? new TextEncoder().encode(data) : data;
    HEAPU8.set(bytes, free);
    free += bytes.length + 1;
    return free - bytes.length - 1;
  };
  globalThis.until = async (what, probe) => {
    for (const end = Date.now() + 20000; !probe(); await new Promise((resolve) => setTimeout(resolve, 5))) {
      if (Date.now() > end) throw new Error(`not within 20 s: ${what}`);
    }
  };
  globalThis.next = async (id) => {
    await until("an event", () => RookeryPeek(id) >= 0);
    const [length, at] = [RookeryPeek(id), 1 << 21];
    const taken = RookeryTake(id, at);
    const bytes = HEAPU8.slice(at, at + length);
    return { kind: ["opened", "text", "binary", "closed"][taken % 4], code: taken >> 2, text: new TextDecoder().decode(bytes), first: bytes[0] };
  };
  globalThis.post = (url, body, token = "") => next(RookeryPost(put(url), put(JSON.stringify(body)), put(token)));
  globalThis.connect = (url, encoding) => RookeryConnect(put(`${url.replace("http", "ws")}/v1/ws`), put(`rookery.v1.${encoding}`));
  globalThis.say = (id, message) => RookerySendText(id, put(JSON.stringify(message)));
  globalThis.save = (item, text) => RookerySave(put(item), put(text));
  globalThis.load = (item, size = 1024) => {
    const at = put(new Uint8Array(size));
    const length = RookeryLoad(put(item), at, size);
    return [length, UTF8ToString(at)];
  };
  globalThis.signIn = async (url, name) => JSON.parse((await post(`${url}/v1/auth/guest`, { name })).text).access_token;
  globalThis.session = async (url, name) => {
    const [token, id] = [await signIn(url, name), connect(url, "json")];
    await next(id);
    say(id, { type: "session.open", id: 1, token, state: 1 });
    await next(id);
    return id;
  };
  return Object.entries(library).flatMap(([name, member]) => (name.startsWith("$") ? [] : [`${name}/${member.length}`]));
}

export async function playWebGL(stage, url) {
  const server = createServer((request, response) => (request.url === "/" ? response.end("WebGL") : request.socket.destroy()));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const broken = `http://127.0.0.1:${server.address().port}`;
  const { page } = await stage.tab("WebGL");
  await page.goto(broken);
  const plugin = await readFile(`${FOLDER}/Rookery.jslib`, "utf8");
  const exported = await page.evaluate(link, plugin);
  const same = (seen, expected) => expect(JSON.stringify(seen) === JSON.stringify(expected), `${JSON.stringify(seen)}, not ${JSON.stringify(expected)}`);
  const inPage = (sentence, expected, body) => stage.check(`WebGL: ${sentence}`, async () => same(await page.evaluate(body, { url, broken }), expected));

  await stage.check("WebGL: C# imports the functions that the plug-in has", async () => {
    const sources = await Promise.all(["BrowserTransport.cs", "LocalStorage.cs"].map((file) => readFile(`${FOLDER}/${file}`, "utf8")));
    const imports = sources.join("").matchAll(/extern \w+ (\w+)\((.*)\)/g);
    same([...imports].map(([, name, parameters]) => `${name}/${parameters.split(",").length}`), exported);
  });
  await inPage("a request carries its token, and a refusal has its status and body", [200, 401, "unauthenticated"], async ({ url }) => {
    const known = await post(`${url}/v1/auth/credentials`, {}, await signIn(url, "Ana"));
    const unknown = await post(`${url}/v1/auth/credentials`, {});
    return [known.code, unknown.code, JSON.parse(unknown.text).code];
  });
  await inPage("a guest joins a match in text, and gets its state in binary", [true, 0xc1], async ({ url }) => {
    const id = await session(url, "Zoë 🐦");
    say(id, { type: "match.quick", id: 2, module: "race" });
    let [event, texts] = [await next(id), ""];
    for (; event.kind === "text"; event = await next(id)) texts += event.text;
    RookeryClose(id);
    return [texts.includes("Zoë 🐦"), event.first];
  });
  await inPage("a binary message reaches the node", ["opened", "binary", true], async ({ url }) => {
    const [token, id] = [await signIn(url, "Bo"), connect(url, "msgpack")];
    const opened = await next(id);
    const text = (words) => [0xda, words.length >> 8, words.length & 255, ...new TextEncoder().encode(words)];
    const frame = [0x83, ...text("id"), 1, ...["type", "session.open", "token", token].flatMap(text)];
    RookerySendBinary(id, put([...frame, 0xc1]), frame.length);
    const answer = await next(id);
    RookeryClose(id);
    return [opened.kind, answer.kind, answer.text.includes("session.opened")];
  });
  await inPage("the node's close code arrives", ["closed", 1000], async ({ url }) => {
    const id = await session(url, "Cy");
    say(id, { type: "session.close", id: 2 });
    let event = await next(id);
    while (event.kind === "text") event = await next(id);
    return [event.kind, event.code];
  });
  await inPage("a server that hangs up and a bad URL end in an event", ["closed 1006", "closed 1006", "closed 0"], async ({ broken }) => {
    const events = [await next(connect(broken, "json")), await next(connect("ftp://127.0.0.1", "json")), await post(`${broken}/v1`, {})];
    return events.map(({ kind, code }) => `${kind} ${code}`);
  });
  await inPage("a closed handle is forgotten, and its socket closes", [-1, false], async ({ url }) => {
    const id = await session(url, "Di");
    const { socket } = rookeryWeb.handles[id];
    RookeryClose(id);
    const isOpen = socket.readyState === WebSocket.OPEN;
    say(id, { type: "session.ping" });
    return [RookeryPeek(id), isOpen || id in rookeryWeb.handles];
  });
  await inPage("a socket that nobody polls is closed when its queue is full, and has skipped nothing", [true, 1006, -1], async ({ url }) => {
    const id = await session(url, "Ed");
    rookeryWeb.QUEUED_BYTES_MAX = 500;
    for (let n = 2; n < 12; n++) say(id, { type: "session.ping", id: n });
    await until("the socket closes", () => rookeryWeb.handles[id].socket.readyState !== WebSocket.OPEN);
    const ids = [];
    let event = await next(id);
    for (; event.kind === "text"; event = await next(id)) ids.push(JSON.parse(event.text).id);
    return [ids.length > 0 && ids.every((one, index) => one === index + 2), event.code, RookeryPeek(id)];
  });
  await stage.check("WebGL: a tab that is open already reads what another one saves", async () => {
    const other = await page.context().newPage();
    await other.goto(broken);
    await other.evaluate(link, plugin);
    same(await other.evaluate(() => load("account")), [-1, ""]);
    for (const [text, length] of [["Zoë 🐦", 9], ["", 0]]) {
      same(await page.evaluate((saved) => save("account", saved), text), 1);
      await other.evaluate((bytes) => until("the item arrives", () => load("account")[0] === bytes), length);
      same(await other.evaluate(() => load("account")), [length, text]);
    }
  });
  await inPage("an item that is longer than the buffer is only measured", [1, [5, ""]], () => [save("account", "12345"), load("account", 4)]);
  await inPage("a full storage refuses new tokens, and keeps no old ones", [0, [-1, ""]], () => {
    for (let size = 1 << 23; size >= 1; size /= 2) {
      try {
        localStorage.setItem(`another game ${size}`, "x".repeat(size));
      } catch {}
    }
    return [save("account", "x".repeat(500)), load("account")];
  });
  await stage.check("WebGL: a frame that may not use the storage gets no exception", async () => {
    await page.setContent(`<iframe sandbox="allow-scripts" src="${broken}"></iframe>`);
    const frame = page.frames()[1];
    await frame.evaluate(link, plugin);
    same(await frame.evaluate(() => [save("account", "tokens"), load("account")]), [0, [-1, ""]]);
  });
  server.close();
}
