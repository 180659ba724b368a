import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { DatagramCarrier } from "../src/datagrams/carrier.js";
import { readEnvelope, writeEnvelope, writeMark } from "../src/datagrams/envelope.js";
import { Sequencer } from "../src/datagrams/sequencer.js";
import type { Frame } from "../src/port.js";

const bytesOf = (text: string) =>
  new Uint8Array(
    Buffer.from(
      text.replace(/\((\d+)\)/g, (_, count) => "78".repeat(count)),
      "hex",
    ),
  );

test("the sequencer does what the node's does, byte for byte", () => {
  const lines = readFileSync("../../protocol/datagrams/tests/golden/sequencer.jsonl", "utf8").trim().split("\n");
  const [socket, datagrams]: [Uint8Array[], Uint8Array[]] = [[], []];
  const sequencer = new Sequencer(
    (frame) => socket.push(frame),
    (datagram) => datagrams.push(datagram),
  );
  assert.ok(lines.length > 1000);
  for (const line of lines) {
    const [now, call, given, expected, wakeAt, isWorking] = JSON.parse(line);
    if (call === "push") {
      sequencer.push(bytesOf(given));
    } else if (call === "flush") {
      sequencer.flush(now);
      const did = [socket.splice(0), datagrams.splice(0), sequencer.nextWake, sequencer.isWorking];
      assert.deepEqual(did, [given.map(bytesOf), expected.map(bytesOf), wakeAt ?? Number.POSITIVE_INFINITY, isWorking], line);
    } else {
      const delivered: Uint8Array[] = call === "socket" && sequencer.incoming.fromSocket(bytesOf(given)) ? [bytesOf(given)] : [];
      if (call === "datagram") sequencer.takeDatagram(now, bytesOf(given));
      for (let frame = sequencer.incoming.next(); frame; frame = sequencer.incoming.next()) delivered.push(frame);
      assert.deepEqual(delivered, expected.map(bytesOf), line);
    }
  }
});

/** Creates the client's datagram carrier on a mock WebTransport. `style` selects which browser API provides the writable stream. */
function carried(style: "writable" | "createWritable" = "writable") {
  const [written, heard, changes, sent] = [[] as Frame[], [] as Frame[], [] as string[], [] as Uint8Array[]];
  const peer = { opened: [] as unknown[], isClosed: false, open: () => {}, fail: (_: Error) => {} };
  let incoming: ReadableStreamDefaultController<Uint8Array> | undefined;
  class Transport {
    ready = new Promise<void>((open, fail) => Object.assign(peer, { open, fail }));
    closed = new Promise(() => {});
    #writable = new WritableStream({ write: (datagram) => void sent.push(datagram) });
    datagrams = {
      readable: new ReadableStream({
        start: (controller) => {
          incoming = controller;
        },
      }),
      [style]: style === "writable" ? this.#writable : () => this.#writable,
    };
    constructor(...opened: unknown[]) {
      peer.opened = opened;
    }
    close() {
      peer.isClosed = true;
    }
  }
  Object.assign(globalThis, { WebTransport: Transport });
  const carrier = new DatagramCarrier(
    { url: "https://node:7700/v1/datagrams", hashes: ["00ff"], ticket: "abc" },
    { isText: true, write: (frame) => written.push(frame), hear: (frame) => heard.push(frame), changed: (way) => changes.push(way) },
  );
  const receive = async (datagram: Uint8Array) => {
    incoming?.enqueue(datagram);
    await turn();
  };
  const answer = (first = 0, ...frames: string[]) =>
    receive(
      writeEnvelope({ seesLoss: false, seesFreshLoss: false, asks: false, count: 1, echo: 1, received: 0 }, first, frames.map(encoded)),
    );
  const work = async () => {
    peer.open();
    await turn();
    await answer();
  };
  return { carrier, peer, written, heard, changes, sent, receive, answer, work };
}

const encoded = (text: string) => new TextEncoder().encode(text);

for (const style of ["writable", "createWritable"] as const) {
  test(`with ${style}, frames take the socket until datagrams work, and what is unconfirmed takes it at the close`, async () => {
    const { carrier, peer, written, changes, sent, work } = carried(style);
    carrier.send("early");
    await work();
    const pinned = [{ algorithm: "sha-256", value: new Uint8Array([0, 255]) }];
    const options = { congestionControl: "low-latency", serverCertificateHashes: pinned };
    assert.deepEqual(peer.opened, ["https://node:7700/v1/datagrams?ticket=abc", options]);
    carrier.send("grüß");
    carrier.send(new Uint8Array([0xc1, 1]));
    await turn();
    assert.deepEqual(readEnvelope(sent.at(-1) as Uint8Array).frames, [encoded("grüß"), new Uint8Array([0xc1, 1])]);
    assert.deepEqual(written.splice(0), ["early", writeMark(1)]);
    carrier.close();
    assert.deepEqual([written, changes, peer.isClosed], [["grüß", new Uint8Array([0xc1, 1])], ["datagrams", "websocket"], true]);
  });
}

test("a datagram waits for the socket's frames before it, and a repair is not heard twice", async () => {
  const { carrier, heard, answer, work } = carried();
  await work();
  await answer(2, "two");
  for (const frame of ["before", writeMark(1), "one", "two", "three"]) carrier.fromSocket(frame);
  assert.deepEqual(heard, ["before", "one", "two", "three"]);
  assert.throws(() => carrier.fromSocket(writeMark(9)), /gap/);
  carrier.close();
});

test("a connection that fails, or a damaged datagram, leaves the session on its socket", async () => {
  const failing = carried();
  failing.peer.fail(new Error("blocked"));
  await turn();
  failing.carrier.send("up");
  failing.carrier.fromSocket("down");
  assert.deepEqual([failing.written, failing.heard, failing.changes], [["up"], ["down"], []]);

  const { carrier, peer, written, changes, receive, work } = carried();
  await work();
  await receive(new Uint8Array([0, 2, 1, 0, 1, 200]));
  carrier.send("up");
  await turn();
  assert.deepEqual([written, changes, peer.isClosed], [["up"], ["datagrams", "websocket"], true]);
});
