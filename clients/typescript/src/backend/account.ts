// The account of the player who is signed in: the ways to sign in to it, its password, its export and its deletion.

import type { Check, Proof } from "../account.js";
import type { Rookery } from "../rookery.js";

/** One way to sign in to an account. */
export interface Credential {
  kind: "device" | "password" | "provider" | "external";
  /** The provider's name, for the kind `provider`. */
  provider?: string;
  /** The player's id at that provider. */
  subject?: string;
  /** When the credential was added, in Unix milliseconds. */
  created_at: number;
}

interface Listed {
  credentials: Credential[];
  provider_token?: string;
}

/** The result of a password reset: the account that the reset code belonged to. */
export interface PasswordReset {
  player: string;
  /** The account name to pass to `game.login`. */
  name: string;
  credentials: Credential[];
}

const isListed: Check = ({ credentials }) => Array.isArray(credentials);
const isOfPlayer: Check = ({ player }) => typeof player === "string";

export class PlayerAccount {
  readonly #game: Pick<Rookery, "accountCall" | "logout">;

  constructor(game: Pick<Rookery, "accountCall" | "logout">) {
    this.#game = game;
  }

  /** Lists the ways to sign in to this account, the oldest first. */
  credentials(signal?: AbortSignal): Promise<Credential[]> {
    return this.#list("credentials", {}, signal);
  }

  /**
   * Lets the player sign in with a provider from now on. They keep their id and all their data, and are no guest any more: `game.resume`
   * brings them back, and `game.guest` does not. Rejects with `account.conflict` if that
   * account of the provider belongs to another player. `providerToken` is as for `game.signIn`.
   */
  async link(
    provider: string,
    proof: Proof,
    signal?: AbortSignal,
  ): Promise<{ credentials: Credential[]; providerToken: string | undefined }> {
    const { credentials, provider_token } = await this.#game.accountCall<Listed>("link", { ...proof, provider }, signal, isListed);
    return { credentials, providerToken: provider_token };
  }

  /** Lets `game.guest(name, { device })` sign in to this account. */
  linkDevice(device: string, signal?: AbortSignal): Promise<Credential[]> {
    return this.#list("link", { device }, signal);
  }

  /** Removes a provider. Rejects with `account.conflict` if no other way to sign in would be left. */
  unlink(provider: string, signal?: AbortSignal): Promise<Credential[]> {
    return this.#list("unlink", { provider }, signal);
  }

  /** Removes all devices. Rejects as `unlink` does. */
  unlinkDevices(signal?: AbortSignal): Promise<Credential[]> {
    return this.#list("unlink", { devices: true }, signal);
  }

  /**
   * Changes the password. The player's other sign-ins end and their devices are removed; this one plays on. Show the player the providers
   * in the result, since a thief may have linked one. Rejects with `forbidden` if `current` is wrong.
   */
  changePassword(current: string, password: string, signal?: AbortSignal): Promise<Credential[]> {
    return this.#list("password", { current, password }, signal);
  }

  /** Removes the password. Rejects as `unlink` does, and with `forbidden` if `current` is wrong. */
  removePassword(current: string, signal?: AbortSignal): Promise<Credential[]> {
    return this.#list("unlink", { password: current }, signal);
  }

  /**
   * Sets a new password using a reset code, and ends all sign-ins of the code's account. It does not need a sign-in and does not sign in:
   * call `game.login` next. `name` is used only if the account has no password and its name is taken. A bad code rejects with
   * `unauthenticated`.
   */
  resetPassword(code: string, password: string, name?: string, signal?: AbortSignal): Promise<PasswordReset> {
    return this.#game.accountCall("reset", { code, password, name }, signal, isListed);
  }

  /** Returns all data that the server stores about the player, as one document. */
  export(signal?: AbortSignal): Promise<Record<string, unknown>> {
    return this.#game.accountCall("export", {}, signal, isOfPlayer);
  }

  /** Deletes the account and all the player's data for good, ends the session and forgets the tokens. */
  async delete(): Promise<void> {
    await this.#game.accountCall("erase", {}, undefined, isOfPlayer);
    // The tokens are void already, so it does not matter whether the server hears of the logout.
    await this.#game.logout().catch(() => {});
  }

  async #list(call: string, body: object, signal?: AbortSignal): Promise<Credential[]> {
    return (await this.#game.accountCall<Listed>(call, body, signal, isListed)).credentials;
  }
}
