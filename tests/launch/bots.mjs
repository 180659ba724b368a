// The well-behaved players of the launch test. They use the TypeScript client, and send the same requests as the template's page.
//
// Pairs at card tables wait for each answer, so they send less while the cluster is slow. Visitors arrive on schedule, whatever happens.

import { sleep } from "../rig/waiting.mjs";
import { CallRefused, connect, signIn, sync } from "./client.mjs";
import { GOLD, MODULE } from "./game.mjs";

const AFTER_FAILURE_MS = 500;

/** Calls a function of the shop that costs `price`, and notes the answer. A refusal is an answer. */
export async function buy(record, game, name, reason, price) {
  const purchase = { player: game.player, reason, price, answer: "unknown" };
  record.purchases.push(purchase);
  try {
    await game.call(MODULE, name, reason);
    purchase.answer = "bought";
  } catch (error) {
    if (!(error instanceof CallRefused)) throw error;
    purchase.answer = "refused";
  }
  return purchase.answer;
}

export const seated = ({ match, synced }) => synced.state.players.get(match.seat);

/** Plays a card that fits, or draws. */
function moveOf({ top, suit }, hand) {
  const [rankOf, suitOf] = [(card) => card.slice(0, -1), (card) => card.slice(-1)];
  const card = hand.find((card) => suitOf(card) === suit || rankOf(card) === rankOf(top)) ?? hand.find((card) => rankOf(card) === "8");
  return card ? { type: "play", card, suit: suitOf(hand.find((other) => other !== card) ?? card) } : { type: "draw" };
}

/** Summarizes the state of a card table that both players see. Every move changes the summary. */
function summary({ turn, top, stock, players }) {
  return JSON.stringify([turn, top, stock, [...players].map(([seat, { cards, wins, isReady }]) => [seat, cards, wins, isReady]).sort()]);
}

/** Resolves when both seats see the same state of the card table, and it differs from `before`. */
export function agreement(seats, before) {
  const ends = [];
  return new Promise((resolve, reject) => {
    const look = () => {
      const [one, other] = seats.map(({ synced }) => summary(synced.state));
      if (seats.some(({ match }) => match.isOver)) reject(Object.assign(new Error("the match is over"), { code: "match over" }));
      else if (one === other && one !== before) resolve();
    };
    for (const { match, synced } of seats) ends.push(synced.subscribe(look), match.on("over", look));
    look();
  }).finally(() => {
    for (const end of ends) end();
  });
}

/** Makes the move that is due, and resolves when both seats have seen it. */
export async function makeMove(seats) {
  const seat = seats.find((seat) => (seat.synced.state.turn ? seat.synced.state.turn === seat.match.seat : !seated(seat)?.isReady));
  if (!seat || !seated(seat)) throw Object.assign(new Error("nobody at the table can move"), { code: "no seat" });
  const { state } = seat.synced;
  const seen = summary(state);
  const move = state.turn ? moveOf(state, seated(seat).hand) : { type: "ready" };
  await seat.match.send(move);
  await agreement(seats, seen);
}

export class Bots {
  #isOpen = true;
  #tasks = [];
  #games = new Set();

  /** Creates the bots. `stored` is an iterator over existing accounts, which are used for returning players. */
  constructor({ cluster, record, stored, thinkMs }) {
    Object.assign(this, { cluster, record, stored, thinkMs });
    /** Visitors who have left, for the operator to erase. */
    this.gone = [];
  }

  start(random, { tables, visitsPerSecond }) {
    for (let table = 0; table < tables; table++) this.#tasks.push(this.#keepTable(random.fork(`table ${table}`)));
    this.#tasks.push(this.#admitVisitors(random.fork("visitors"), visitsPerSecond));
  }

  /** Stops starting new rounds and visits, and waits for the current ones to end. */
  async finish() {
    this.#isOpen = false;
    while (this.#tasks.length > 0) await this.#tasks.pop();
  }

  /** Ends all sessions, also in the middle of a round. */
  abort() {
    this.#isOpen = false;
    for (const game of this.#games) game.close();
  }

  async #admitVisitors(random, perSecond) {
    for (let visit = 0; this.#isOpen; visit++) {
      const own = random.fork(visit);
      const errand = () =>
        this.#withPlayers(own, 1, async ([game]) => {
          await this.#lobby(game, own);
          await this.record.request("read a value", () => game.storage.get("decks", "deck-1"));
          await this.record.request("write a value", () => game.storage.put("decks", "deck-1", { cards: [visit] }));
          await this.record.request("groups", () => game.request("group.list", { query: `group 00${own.below(100)}`, limit: 10 }));
          this.gone.push({ id: game.player, gold: game.storedGold });
        });
      this.#tasks.push(this.record.errand(errand));
      await sleep(random.between(0, 2000 / perSecond));
    }
  }

  async #keepTable(random) {
    await sleep(random.between(0, 15 * this.thinkMs));
    for (let sitting = 0; this.#isOpen; sitting++) {
      const own = random.fork(sitting);
      const errand = () =>
        this.#withPlayers(own, 2, async (games) => {
          for (const game of games) await this.#lobby(game, own);
          await this.#sit(games, own);
          for (const game of games) await this.#lobby(game, own);
        });
      if (!(await this.record.errand(errand))) await sleep(AFTER_FAILURE_MS);
    }
  }

  /** Signs players in, two in three of them as returning ones, and closes their sessions afterwards. */
  async #withPlayers(random, count, work) {
    const games = [];
    try {
      while (games.length < count) {
        const stored = random.chance(2 / 3) ? this.stored.next().value : undefined;
        const device = stored?.device ?? `device-of-${random.seed}-${games.length}`;
        const at = games.length;
        await this.record.request(stored ? "sign in, returning" : "sign in, new", () => {
          games[at]?.close();
          this.#games.delete(games[at]);
          games[at] = Object.assign(connect(this.cluster.any(random).url), { storedGold: stored?.gold ?? 0 });
          this.#games.add(games[at]);
          return signIn(games[at], device);
        });
        if (!stored) this.record.newcomers.push(games[at].player);
        else if (games[at].player !== stored.id) throw new Error(`the device of ${stored.id} has signed in as ${games[at].player}`);
      }
      await work(games);
    } finally {
      for (const game of games) {
        game.close();
        this.#games.delete(game);
      }
    }
  }

  async #lobby(game, random) {
    const { record } = this;
    const boards = ["rating", "wins"].flatMap((board) => [
      record.request("board", () => game.request("leaderboard.top", { module: MODULE, board, limit: 5 })),
      record.request("own rank", () => game.request("leaderboard.around", { module: MODULE, board, limit: 1 })),
    ]);
    const [{ owned }] = await Promise.all([record.request("shop", () => game.call(MODULE, "shop")), ...boards]);
    await this.#think(random);
    // Some of these are too dear, and are refused.
    const back = random.pick(Object.keys(GOLD.backs).filter((back) => !owned.includes(back)));
    if (back) await record.request("purchase", () => buy(record, game, "wear", back, GOLD.backs[back]));
  }

  async #sit(games, random) {
    const { record } = this;
    const note = (id) => {
      record.matches[id] ??= { wins: {}, isUnsure: false, losses: [] };
      return record.matches[id];
    };
    const room = random.chance(0.5) ? await record.request("open a room", () => games[0].createRoom(MODULE)) : undefined;
    if (room) note(room.match);
    const seats = [];
    for (const game of games) {
      const join = async () => {
        // The second player of a quick game follows the first by the match's id.
        const target = room?.code ?? seats[0]?.match.id;
        const match = await (target ? game.join(target) : game.quick(MODULE, null, { label: { table: random.seed } }));
        const noted = note(match.id);
        match.on("reset", () => Object.assign(noted, { isUnsure: true }));
        match.on("over", (why) => ["lost", "failed"].includes(why) && noted.losses.push(`${game.player} has heard that it is ${why}`));
        return { game, match, synced: await sync(match) };
      };
      seats.push(await record.request("join", join));
    }
    const noted = note(seats[0].match.id);
    try {
      await record.request("see the table", () => agreement(seats));
      do await this.#playRound(seats, noted, random);
      while (this.#isOpen && random.chance(0.3));
    } catch (error) {
      // Whoever is left at the table wins the round.
      noted.isUnsure = true;
      if (error.code === "no answer" && error.isNoted) noted.losses.push("it has not answered a move for a minute");
      throw error;
    }
    for (const { match } of seats) await record.request("leave", () => match.leave());
  }

  async #playRound(seats, noted, random) {
    const rounds = () => seats.reduce((sum, seat) => sum + (seated(seat)?.wins ?? 0), 0);
    const before = rounds();
    for (await this.#think(random); rounds() <= before; await this.#think(random)) {
      await this.record.request("move", () => makeMove(seats));
    }
    for (const seat of seats) noted.wins[seat.game.player] = seated(seat)?.wins ?? 0;
  }

  #think(random) {
    return sleep(random.between(0.5, 1.5) * this.thinkMs);
  }
}
