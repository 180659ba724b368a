import { assert, assertEqual, assertThrows, MockBackend, MockHost, test } from "rookery/testing";
import * as script from "./match.ts";
import Eights, { HAND_SIZE, PRIZE, TURN_SECONDS } from "./match.ts";
import { type Card, DECK } from "./shared/cards.ts";

/** Sets up a match whose first round has been dealt. It is the turn of `seats[0]`. */
function dealt({ seed = 1, names = ["Rook", "Wren"], backend = new MockBackend(script) } = {}) {
  const host = new MockHost(Eights, { seed, backend });
  const seats = names.map((name) => host.join(name));
  const spectator = host.join("Owl", { role: "spectator" });
  for (const seat of seats) host.message(seat, { type: "ready" });
  seats.push(...seats.splice(0, seats.indexOf(host.game.state.turn)));
  return { host, backend, seats, spectator };
}

/** Gives the player whose turn it is this hand, with the five of spades on the pile. */
function arrange({ game }: MockHost<Eights>, hand: Card[]): void {
  game.pile = ["5S"];
  game.state.suit = "S";
  Object.assign(game.state.players.get(game.state.turn) ?? {}, { hand });
}

test("a card fits by suit or rank, and an eight names the suit", () => {
  for (const [card, suit] of [
    ["KS", "S"],
    ["5H", "H"],
    ["8C", "D"],
  ] as const) {
    const { host, seats } = dealt();
    arrange(host, [card, "2C"]);
    host.message(seats[0], { type: "play", card, suit: "D" });
    const table = host.view(seats[1]);
    assertEqual([table.top, table.suit, table.turn], [card, suit, seats[1]]);
  }
});

test("what is no legal move is refused and changes nothing", () => {
  const { host, seats, spectator } = dealt();
  arrange(host, ["2C", "8C"]);
  const before = structuredClone(host.game.state);
  for (const [seat, input, refused] of [
    [seats[1], { type: "draw" }, "It is not your turn"],
    [spectator, { type: "draw" }, "Spectators only watch"],
    [seats[0], { type: "play", card: "KS" }, "You do not have that card"],
    [seats[0], { type: "play", card: "2C" }, "That card does not fit"],
    [seats[0], { type: "play", card: "8C" }, "An eight names a suit"],
    [seats[0], { type: "ready" }, "The round has begun"],
  ] as const) {
    host.message(seat, input);
    assertEqual(host.heard(seat), [{ refused }]);
  }
  assertEqual(host.game.state, before);
});

test("when the time is up, the match moves for the player", () => {
  const { host, seats } = dealt();
  arrange(host, ["2C"]);
  const { endsAt } = host.view(seats[1]).clock;
  host.advance(TURN_SECONDS * 1000 - 1);
  assertEqual(host.game.state.turn, seats[0]);
  host.advance(1);
  assertEqual([host.view(seats[1]).clock.endsAt, host.game.state.turn], [endsAt + TURN_SECONDS * 1000, seats[1]]);
  assertEqual(host.view(seats[0]).players.get(seats[0])?.hand.length, 2);
});

test("through whole rounds no card is lost, and each hand is shown to its seat alone", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const { host, seats, spectator } = dealt({ seed, names: ["Rook", "Wren", "Jay"] });
    host.upgrade();
    while (host.game.state.turn) {
      const { state, stock, pile } = host.game;
      const hidden = [...stock, ...[...state.players.values()].flatMap(({ hand }) => hand)];
      assertEqual([...hidden, ...pile].sort(), [...DECK].sort());
      for (const viewer of [...seats, spectator]) {
        const { players, ...table } = host.view(viewer);
        for (const [seat, { hand }] of state.players) assertEqual(players.get(seat)?.hand, seat === viewer ? hand : []);
        const open = JSON.stringify([table, [...players].filter(([seat]) => seat !== viewer)]);
        assert(!hidden.some((card) => open.includes(`"${card}"`)), `a hidden card is in ${open}`);
      }
      host.advance(TURN_SECONDS * 1000);
    }
    assert(host.view(spectator).winner);
  }
});

test("a rematch begins when all want it, and the wins are kept", () => {
  const { host, seats } = dealt();
  assertThrows(() => host.join("Late"), "closed");
  arrange(host, ["KS"]);
  host.message(seats[0], { type: "play", card: "KS" });
  host.message(seats[0], { type: "ready" });
  assertEqual(host.game.state.turn, 0);
  host.message(seats[1], { type: "ready" });
  const players = seats.map((seat) => host.view(seats[0]).players.get(seat));
  assertEqual(
    players.map((player) => [player?.cards, player?.wins]),
    [
      [HAND_SIZE, 1],
      [HAND_SIZE, 0],
    ],
  );
});

test("whoever leaves passes the turn on, and the last one at the table wins", () => {
  const { host, seats } = dealt({ names: ["Rook", "Wren", "Jay"] });
  host.leave(seats[0]);
  assertEqual(host.game.state.turn, seats[1]);
  host.leave(seats[2]);
  assertEqual(host.view(seats[1]).winner, host.game.state.players.get(seats[1])?.name);
});

test("each round pays, rates and reports its players, also one who has left it", () => {
  const { host, backend, seats } = dealt({ names: ["Rook", "Wren", "Jay"] });
  const [winner, second, leaver] = seats.map((seat) => host.game.state.players.get(seat)?.id ?? "");
  host.leave(seats[2]);
  host.upgrade();
  arrange(host, ["KS"]);
  host.message(seats[0], { type: "play", card: "KS" });
  assertEqual(
    backend.top("rating").map(({ owner, score }) => `${owner} ${score}`),
    [`${winner} 1016`, `${second} 1000`, `${leaver} 984`],
  );
  assertEqual([backend.counter(winner, "gold"), host.view(seats[1]).players.get(seats[0])?.rating], [PRIZE, 1016]);
  for (const seat of seats.slice(0, 2)) host.message(seat, { type: "ready" });
  host.leave(seats[1]);
  assertEqual([backend.top("wins")[0].score, backend.webhooks.map(({ type }) => type)], [2, ["round.won", "round.won"]]);
});

test("a player brings their rating and their back to the table", () => {
  const backend = new MockBackend(script);
  backend.commit((commit) => commit.submit("rating", "Rook", 50).add("Rook", "gold", PRIZE));
  backend.call("wear", "blue", { player: "Rook" });
  const { host, spectator } = dealt({ backend });
  const looks = [...host.view(spectator).players.values()].map(({ rating, back }) => `${rating} ${back}`);
  assertEqual(looks, ["1050 blue", "1000 red"]);
});
