// A channel of chat as the application sees it.

import { Events } from "./events.js";
import type { Message } from "./frames.js";
import type { Answers, ChatLine } from "./protocol.js";
import type { Requester } from "./requester.js";

export interface ChannelEvents {
  /** A chat message, including this player's own. Each arrives once and in order. */
  message: (line: ChatLine) => void;
  /** Players joined or left. `channel.members` is already updated. */
  members: (joined: string[], left: string[]) => void;
  /** More messages were missed than the server resends. `history` has them. */
  missed: () => void;
  /** The session has left the channel. */
  left: () => void;
}

export class Channel extends Events<ChannelEvents> {
  readonly name: string;
  /** The players in the channel, as far as the server reports them. */
  readonly members = new Set<string>();
  #held: Message[] | null = [];

  /** Use `game.channel`. */
  constructor(
    private readonly server: Requester,
    joined: Answers["channel.joined"],
  ) {
    super();
    this.name = joined.channel;
    this.#tell({ type: "channel.joined", ...joined });
    setTimeout(() => {
      const held = this.#held ?? [];
      this.#held = null;
      for (const push of held) this.#tell(push);
    });
  }

  /** Sends a chat message, and returns its number. */
  async say(text: string, signal?: AbortSignal): Promise<number> {
    return (await this.server.request("channel.send", { channel: this.name, text }, signal)).message;
  }

  /** Reads the history: the newest `limit` messages below the number `before`. */
  async history(which: { before?: number; limit?: number } = {}, signal?: AbortSignal): Promise<ChatLine[]> {
    return (await this.server.request("channel.history", { channel: this.name, ...which }, signal)).messages;
  }

  async leave(): Promise<void> {
    await this.server.request("channel.leave", { channel: this.name });
    this.emit("left");
  }

  /** @internal */
  hear(push: Message): void {
    if (this.#held) this.#held.push(push);
    else this.#tell(push);
  }

  #tell(push: Message): void {
    switch (push.type) {
      case "channel.message":
        return this.emit("message", push);
      case "channel.joined": {
        // After a lost connection this is how it is now: whoever came or left meanwhile is told like the others.
        const left = [...this.members].filter((player) => !push.members.includes(player));
        const joined = push.members.filter((player: string) => !this.members.has(player));
        if (joined.length || left.length) this.#changed(joined, left);
        if (push.truncated) this.emit("missed");
        return;
      }
      case "channel.members":
        return this.#changed(push.joined, push.left);
      case "error":
        return this.emit("left");
    }
  }

  #changed(joined: string[], left: string[]): void {
    for (const player of joined) this.members.add(player);
    for (const player of left) this.members.delete(player);
    this.emit("members", joined, left);
  }
}
