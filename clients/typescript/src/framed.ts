// Detects whether the page is embedded in the timeline viewer of `rookery dev` or the console. The client then connects to no node, with
// or without `/watch`.

/** Whether this page is in the iframe of the timeline viewer of `rookery dev` or the console. It should then skip any lobby. */
export const isInTimeline: boolean =
  /[?&]rookery-timeline(=|&|$)/.test(globalThis.location?.search) && globalThis.parent !== globalThis.window;

/** Posts a message to the timeline viewer in the parent window. It holds only the viewer's own data, so any origin may receive it. */
export function tellTimeline(type: string, fields?: object): void {
  globalThis.parent.postMessage({ rookery: "timeline", type, ...fields }, "*");
}
