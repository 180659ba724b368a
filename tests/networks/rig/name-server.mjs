// A name server over UDP and TCP, whose records and faults a case can change at any time. It forwards nothing.

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIP, isIPv6 } from "node:net";
import packet from "dns-packet";

/** @typedef {string | { target: string, port: number }} Entry An address, the target of a CNAME, or that of an SRV record. */
/** @typedef {"silent" | "truncated" | keyof typeof CODES} Fault */
/** @typedef {{ name: string, type: string, transport: "udp" | "tcp" }} Query Its name is in lower case. */

const CODES = { SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5 };
const DATAGRAM_BYTES_MAX = 512;

export class NameServer {
  /** @type {(query: Query) => Fault | false | Promise<Fault | false>} */
  fault = () => false;
  /** @type {Query[]} */
  asked = [];
  /** @type {Map<string, () => Entry[] | Promise<Entry[]>>} */
  #names = new Map();

  /**
   * @param {string} host
   * @param {number} port
   */
  async listen(host, port) {
    const udp = createSocket(isIPv6(host) ? "udp6" : "udp4", async (bytes, sender) => {
      const reply = await this.#reply(packet.decode(bytes), "udp");
      // The sender's address may be gone by now.
      if (reply) udp.send(packet.encode(reply), sender.port, sender.address, () => {});
    });
    const tcp = createServer((socket) => this.#serve(socket));
    await Promise.all([once(udp.bind(port, host), "listening"), once(tcp.listen(port, host), "listening")]);
    return this;
  }

  /**
   * Sets the DNS records of a name. A name without entries is answered as nonexistent.
   * @param {string} name
   * @param {Entry[] | (() => Entry[] | Promise<Entry[]>)} entries A function is called for each query.
   */
  set(name, entries) {
    this.#names.set(name, typeof entries === "function" ? entries : () => entries);
    return this;
  }

  /** @param {import("node:net").Socket} socket */
  #serve(socket) {
    let unread = Buffer.alloc(0);
    socket.on("error", () => {});
    socket.on("data", (/** @type {Buffer} */ bytes) => {
      unread = Buffer.concat([unread, bytes]);
      while (unread.length >= 2 && unread.length >= 2 + unread.readUInt16BE()) {
        const end = 2 + unread.readUInt16BE();
        this.#reply(packet.decode(unread.subarray(2, end)), "tcp").then((reply) => reply && socket.write(packet.streamEncode(reply)));
        unread = unread.subarray(end);
      }
    });
  }

  /**
   * @param {packet.Packet} request
   * @param {Query["transport"]} transport
   * @returns {Promise<packet.Packet | undefined>}
   */
  async #reply({ id, questions = [] }, transport) {
    const [{ name, type }] = questions;
    const query = { name: name.toLowerCase(), type, transport };
    this.asked.push(query);
    /** @type {(flags: number, answers?: packet.Answer[]) => packet.Packet} */
    const reply = (flags, answers = []) => ({
      id,
      type: "response",
      flags: flags | packet.RECURSION_DESIRED | packet.RECURSION_AVAILABLE,
      questions,
      answers,
    });
    const fault = await this.fault(query);
    if (fault === "silent") return;
    if (fault) return reply(fault === "truncated" ? packet.TRUNCATED_RESPONSE : CODES[fault]);
    const answers = await this.#answers(name, type);
    const whole = reply(answers ? 0 : CODES.NXDOMAIN, answers);
    return transport === "udp" && packet.encodingLength(whole) > DATAGRAM_BYTES_MAX ? reply(packet.TRUNCATED_RESPONSE) : whole;
  }

  /**
   * @param {string} name
   * @param {string} type
   * @returns {Promise<packet.Answer[] | undefined>}
   */
  async #answers(name, type) {
    const entries = (await this.#names.get(name.toLowerCase())?.()) ?? [];
    const [first] = entries;
    if (!first) return;
    if (typeof first === "string" && !isIP(first))
      return [{ name, type: "CNAME", data: first }, ...((await this.#answers(first, type)) ?? [])];
    /** @type {packet.Answer[]} */
    const records = entries.map((data) =>
      typeof data === "string" ? { name, type: isIPv6(data) ? "AAAA" : "A", data } : { name, type: "SRV", data },
    );
    return records.filter((record) => record.type === type);
  }
}
