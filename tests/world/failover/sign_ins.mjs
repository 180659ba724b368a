// Changes existing accounts while the standby lags, and checks who can sign in after the failover. Each case has its own account, because
// a wrong token may revoke the sign-in.

import { until } from "../../rig/waiting.mjs";
import { Account } from "./account.mjs";

const operate = (node, ...request) => until(`${node.name} answers ${request[1]}`, () => node.ask(...request), 30_000);
const refresh = (account, node) => account.refresh(node);
const enter = (account, node) => account.enter(node);
const signOut = (account, node) => account.signOut(node);
const ban = ({ player }, node) => operate(node, "PUT", `players/${player}/ban`, { reason: "cheating" });
const erase = ({ player }, node) => operate(node, "DELETE", `players/${player}`);
const both = (first, second) => async (account, node) => (await first(account, node)) && second(account, node);

/**
 * Changes one character in a token's last part, at the fraction `share` of its length. It never picks the last character, some of whose
 * bits are unused.
 */
function altered(token, share) {
  const start = token.lastIndexOf(".") + 1;
  const at = start + Math.floor(share * (token.length - 2 - start));
  return `${token.slice(0, at)}${token[at] === "A" ? "B" : "A"}${token.slice(at + 1)}`;
}

/** Tries a forged refresh token: this account's token family, combined with a secret that a node has really issued for another sign-in. */
async function borrow(account, node) {
  const other = await Account.open(node);
  await both(refresh, refresh)(other, node);
  return account.refresh(node, other.refresh_token.replace(/^[^.]*/, account.refresh_token.split(".")[0]));
}

/**
 * The sign-in cases to test. Access tokens are revoked only "within seconds", so the cases of revoked access tokens are tried only later.
 */
const CASES = [
  { name: "an untouched sign-in", act: enter, attempt: both(enter, refresh), mayEnter: true },
  { name: "a sign-in that was refreshed", act: refresh, attempt: both(enter, both(refresh, refresh)), mayEnter: true },
  { name: "a sign-in that was refreshed twice", act: both(refresh, refresh), attempt: both(refresh, enter), mayEnter: true },
  ...Object.entries({ "signed-out": signOut, "refreshed and signed-out": both(refresh, signOut), banned: ban, erased: erase }).flatMap(
    ([name, act]) => [
      { name: `the refresh token of the ${name} player`, act, attempt: refresh },
      { name: `the access token of the ${name} player`, act, attempt: enter, isOnlyLater: true },
    ],
  ),
  ...[0, 0.5, 1].map((share) => ({
    name: `a refresh token that is forged at ${share} of its secret`,
    act: refresh,
    attempt: (account, node) => account.refresh(node, altered(account.refresh_token, share)),
  })),
  { name: "a refresh token with the secret of another", act: refresh, attempt: borrow },
  { name: "a forged access token", act: refresh, attempt: (account, node) => account.enter(node, altered(account.access_token, 0.5)) },
];

export class SignIns {
  #cases = ["at once", "later"].flatMap((when) =>
    CASES.filter(({ isOnlyLater }) => when === "later" || !isOnlyLater).map((one) => ({ ...one, when })),
  );

  /** Creates each case's account, and picks one node for its action and another for its later attempt. */
  async prepare(nodes) {
    for (const [at, one] of this.#cases.entries()) {
      const [here, there] = [at, at + 1].map((number) => nodes[number % nodes.length]);
      Object.assign(one, { here, there, account: await Account.open(here) });
    }
  }

  /** Runs each case's action through `gap`, which records whether it finished before the primary died. */
  act(gap) {
    for (const one of this.#cases) one.acted = gap.run(one.name, () => one.act(one.account, one.here));
  }

  /** Tries to sign in for each case, and returns `{ name, mayEnter, hasEntered }`. `hasEntered` is undefined if no node answered. */
  attempt(when) {
    const attempt = async ({ name, mayEnter = false, acted, attempt, account, there }) => {
      await acted;
      return { name: `${name}, ${when}`, mayEnter, hasEntered: await attempt(account, there).catch(() => undefined) };
    };
    return Promise.all(this.#cases.filter((one) => one.when === when).map(attempt));
  }

  /**
   * Returns the cases whose ban or erasure is not correctly stored in the database. A node that has a ban only in memory would forget it
   * on restart.
   */
  async unwritten(database) {
    const { banned, erased } = await database.snapshot({
      banned: "select player from sanctions where kind = 'ban'",
      erased: "select player from erased_players where player not in (select id from players)",
    });
    const missing = (deed, rows, name) =>
      this.#cases
        .filter(({ act, account }) => act === deed && !rows.some(({ player }) => player === account.player))
        .map(({ account }) => `the ${name} of ${account.player}`);
    return [...missing(ban, banned, "ban"), ...missing(erase, erased, "erasure")];
  }
}
