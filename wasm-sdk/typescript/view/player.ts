// One player in the view of `rookery dev`: the project's page in an iframe, with its own simulated network and storage.

import { Network } from "./network.ts";
import { Published } from "./published.ts";
import { separate } from "./storage.ts";

/** The time window over which the bytes per second are averaged. */
const TRAFFIC_MS = 2000;
/**
 * The view shows that datagrams are in use if one arrived within this time. A seated client receives something at least this often, if
 * only the answer to its ping.
 */
const DATAGRAMS_MS = 3000;
/** The most state values that are listed for a player. More would make the view slower than the game. */
const VALUES_SHOWN = 200;

export type Page = Window & typeof globalThis;

export function find<E extends HTMLElement>(selector: string, within: ParentNode = document): E {
  return within.querySelector(selector) as E;
}

export function copyOf(template: string): HTMLElement {
  return find<HTMLTemplateElement>(template).content.firstElementChild?.cloneNode(true) as HTMLElement;
}

export class Player {
  private readonly section = find("main").appendChild(copyOf("#player"));
  readonly published = new Published();
  private readonly network = new Network((frame) => this.published.hear(frame));
  private readonly traffic: { at: number; up: number; down: number }[] = [];
  private readonly rows = new Map<string, HTMLElement>();
  readonly frame = find<HTMLIFrameElement>("iframe", this.section);

  constructor(private readonly name: string) {
    this.frame.title = name;
    this.slider("latency", "ms", (ms) => {
      this.network.latencyMs = ms;
    });
    this.slider("loss", "%", (percent) => {
      this.network.loss = percent / 100;
    });
    find("button", this.section).addEventListener("click", () => this.network.drop());
  }

  /** Loads the project's page into this player's iframe. `start` is the page's path. */
  load(start: string): void {
    const url = new URL(start, location.origin);
    url.searchParams.set("name", this.name);
    // A frame that is there already would only scroll to a fragment.
    if (url.hash && this.frame.contentWindow?.location.href === url.href) this.frame.contentWindow.location.reload();
    else this.frame.src = url.href;
  }

  /** Gives the page in the iframe this player's simulated network, separate storage and node. Called before the page's own scripts run. */
  adopt(page: Page, server: string | undefined): void {
    Object.assign(page, { WebSocket: this.network.socketClass(page.WebSocket), rookeryServer: server });
    if (page.WebTransport) page.WebTransport = this.network.transportClass(page.WebTransport);
    separate(page, `${this.name}:`);
    this.published.clear();
  }

  showTraffic(): void {
    const now = { at: performance.now(), ...this.network.bytes };
    this.traffic.push(now);
    while (this.traffic.length > 2 && now.at - this.traffic[1].at > TRAFFIC_MS) this.traffic.shift();
    const [then] = this.traffic;
    const rate = (way: "up" | "down"): string => {
      const bytes = ((now[way] - then[way]) * 1000) / (now.at - then.at || 1);
      return bytes < 1000 ? `${Math.round(bytes)} B/s` : `${(bytes / 1000).toFixed(1)} kB/s`;
    };
    const way = now.at - this.network.datagramAt < DATAGRAMS_MS ? " · datagrams" : "";
    find(".traffic", this.section).textContent = `↓ ${rate("down")} · ↑ ${rate("up")}${way}`;
  }

  /** Updates the list of the player's state values. It reuses the rows' elements, so that an expanded row stays expanded. */
  showState(): void {
    const entries = this.published.entries();
    const values = new Map(entries.slice(0, VALUES_SHOWN));
    if (entries.length > VALUES_SHOWN) values.set("…", `${entries.length - VALUES_SHOWN} more keys`);
    for (const [key, row] of this.rows) if (!values.has(key) && this.rows.delete(key)) row.remove();
    for (const [key, value] of values) {
      const row = this.rows.get(key) ?? find(".published", this.section).appendChild(copyOf("#value"));
      this.rows.set(key, row);
      const texts = {
        b: key,
        span: JSON.stringify(value)?.slice(0, 200),
        pre: row.hasAttribute("open") ? JSON.stringify(value, null, 2) : "",
      };
      for (const [part, text] of Object.entries(texts)) if (find(part, row).textContent !== text) find(part, row).textContent = text;
    }
  }

  showNode(nodes: { name: string; url: string }[]): void {
    const hosts = [...this.network.sockets].map((socket) => new URL(socket.url).host);
    const node = nodes.find(({ url }) => hosts.includes(new URL(url).host));
    find("h2", this.section).textContent = node && nodes.length > 1 ? `${this.name} on ${node.name}` : this.name;
  }

  private slider(name: string, unit: string, set: (value: number) => void): void {
    const input = find<HTMLInputElement>(`[name=${name}]`, this.section);
    input.addEventListener("input", () => {
      set(input.valueAsNumber);
      find(`[name=${name}] + output`, this.section).textContent = `${input.value} ${unit}`;
    });
    // Or the arrow keys of the game would move the slider.
    input.addEventListener("pointerup", () => this.frame.contentWindow?.focus());
  }
}
