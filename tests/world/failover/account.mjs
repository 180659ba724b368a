// Manages a guest's tokens over plain HTTP. The client library would hide a refused token by signing in again.

import { randomUUID } from "node:crypto";
import { until } from "../../rig/waiting.mjs";

const ANSWER_MS = 5000;
/** How long an account call is retried. It stays below the 30 s for which a token refresh may be repeated. */
const REPEAT_MS = 25_000;
const REFUSALS = [400, 401, 403];

/** Repeats an account call until a node accepts or refuses it. */
export function auth(node, call, body, token) {
  const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) };
  const attempt = async () => {
    const request = { method: "POST", headers, body: JSON.stringify(body), signal: AbortSignal.timeout(ANSWER_MS) };
    const response = await fetch(`${node.url}/v1/auth/${call}`, request);
    const text = await response.text();
    if (response.ok) return { isAccepted: true, answer: JSON.parse(text || "{}") };
    return REFUSALS.includes(response.status) && { isAccepted: false };
  };
  return until(`${node.name} answers ${call}`, attempt, REPEAT_MS);
}

export class Account {
  static async open(node) {
    const { answer } = await auth(node, "guest", { device: randomUUID() });
    return Object.assign(new Account(), answer);
  }

  /** Refreshes the account's tokens on `node`. Returns whether the refresh token is accepted. */
  async refresh(node, refresh_token = this.refresh_token) {
    const { isAccepted, answer } = await auth(node, "refresh", { refresh_token });
    Object.assign(this, answer);
    return isAccepted;
  }

  /** Returns whether the access token is accepted. */
  async enter(node, token = this.access_token) {
    return (await auth(node, "credentials", {}, token)).isAccepted;
  }

  async signOut(node) {
    return (await auth(node, "logout", { refresh_token: this.refresh_token })).isAccepted;
  }
}
