// One player of the view: the project's page in a frame, with a network and a storage of its own.

import { Network } from "./network.ts";

export type Page = Window & typeof globalThis;

export function find<E extends HTMLElement>(selector: string, within: ParentNode = document): E {
  return within.querySelector(selector) as E;
}

export function copyOf(template: string): HTMLElement {
  return find<HTMLTemplateElement>(template).content.firstElementChild?.cloneNode(true) as HTMLElement;
}

export class Player {
  private readonly section = find("main").appendChild(copyOf("#player"));
  private readonly network = new Network();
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

  load(): void {
    this.frame.src = `/?name=${this.name}`;
  }

  /** Called before the page's own scripts run. */
  adopt(page: Page, server: string | undefined): void {
    Object.assign(page, { WebSocket: this.network.socketClass(page.WebSocket), rookeryServer: server });
    // Frames of one origin share their storage, and would be one guest.
    const prefix = `${this.name}:`;
    for (const method of ["getItem", "setItem", "removeItem"] as const) {
      const shared = page.Storage.prototype[method];
      page.Storage.prototype[method] = function (this: Storage, key: string, value?: string) {
        return Reflect.apply(shared, this, [prefix + key, value]);
      };
    }
  }

  showNode(nodes: { name: string; url: string }[]): void {
    const hosts = [...this.network.sockets].map((socket) => new URL(socket.url).host);
    const node = nodes.find(({ url }) => hosts.includes(new URL(url).host));
    find("strong", this.section).textContent = node && nodes.length > 1 ? `${this.name} on ${node.name}` : this.name;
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
