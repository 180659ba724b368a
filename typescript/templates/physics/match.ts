// A ball game. Rapier's world decides where things are, and each tick copies that into the synced state.

import RAPIER from "@dimforge/rapier2d";
import type { Context, Manifest, Match, Player, Seat, Setup } from "rookery";
import { GOAL, GRAIN, PITCH, REACH, RUNNER_RADIUS, run, STEP_HZ } from "./shared/running.ts";
import { Runner, State, type Team, Thing } from "./shared/state.ts";
import { type Controls, Inputs, type Types } from "./shared/types.ts";

// Change these while the ball flies.
const KINDS = {
  ball: { size: 0.5, mass: 1, bounce: 0.9, drag: 0.7 },
  crate: { size: 0.6, mass: 2.5, bounce: 0.2, drag: 3 },
};
const KICK = 22;
const GOALS_TO_WIN = 3;

const CRATES = [-1, 1].flatMap((side) => [-4.5, -1.5, 1.5, 4.5].map((y) => ({ x: side * (4 + Math.abs(y) / 2), y })));
const KICK_OFF_TIMER = 1;
/** Collision groups: the upper 16 bits say what a collider is, and the lower ones what it meets. Runners pass through walls. */
const [WALL, RUNNER] = [0x0001_ffff, 0x0002_fffe];

const rounded = (metres: number): number => Math.round(metres / GRAIN) * GRAIN;

type Saved = Pick<Football["state"], "goals" | "cheer"> & { snapshot: string; runners: [Seat, Runner][]; things: [number, Thing][] };

export default class Football implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    tickHz: STEP_HZ,
    // Each player makes one step in each tick, however unevenly their inputs arrive.
    pace: true,
    maxPlayers: 8,
    joinsAwait: "start",
    durability: "replicated",
    accepts: "namespace",
    failingPlayers: "remove",
  };
  static schema = State;
  static inputs = Inputs;

  /** Every client has a live copy of this. */
  state = State.create();
  /** The pitch is seen from above, so it has no gravity. */
  world = new RAPIER.World({ x: 0, y: 0 });

  start(): void {
    this.buildWalls();
    this.kickOff();
  }

  join(_ctx: Context<Types>, { seat, name }: Player): void {
    const { runners } = this.state;
    const reds = [...runners.values()].filter(({ team }) => team === "red").length;
    const body = this.world.createRigidBody(RAPIER.RigidBodyDesc.dynamic().lockRotations());
    this.world.createCollider(RAPIER.ColliderDesc.ball(RUNNER_RADIUS).setMass(6).setRestitution(0.3).setCollisionGroups(RUNNER), body);
    const runner = Runner.create({ name, team: 2 * reds > runners.size ? "blue" : "red", body: body.handle });
    runners.set(seat, runner);
    this.lineUp(runner);
  }

  leave(_ctx: Context<Types>, seat: Seat): void {
    const runner = this.state.runners.get(seat);
    if (runner) this.world.removeRigidBody(this.bodyOf(runner));
    this.state.runners.delete(seat);
  }

  message(_ctx: Context<Types>, from: Seat, input: Controls): void {
    const runner = this.state.runners.get(from);
    if (!runner) return;
    // This runs and then rounds to the schema, as the client's prediction does.
    Runner.step(runner, input, run);
    if (input.kick) this.kick(runner);
  }

  tick(ctx: Context<Types>): void {
    const { runners, things } = this.state;
    // A runner's body gets the speed that takes it to where `run` has put the row.
    for (const runner of runners.values()) {
      const body = this.bodyOf(runner);
      const { x, y } = body.translation();
      body.setLinvel({ x: (runner.x - x) * STEP_HZ, y: (runner.y - y) * STEP_HZ }, true);
    }
    this.world.timestep = 1 / STEP_HZ;
    this.world.step();
    // If it has arrived, the row stays exactly as its player has predicted it. Only a collision corrects it.
    for (const runner of runners.values()) {
      const body = this.bodyOf(runner);
      const { x, y } = body.translation();
      if (Math.hypot(runner.x - x, runner.y - y) < 0.005) continue;
      const speed = body.linvel();
      Object.assign(runner, { x: rounded(x), y: rounded(y), vx: rounded(speed.x / STEP_HZ), vy: rounded(speed.y / STEP_HZ) });
    }
    for (const thing of things.values()) {
      const body = this.bodyOf(thing);
      const { x, y } = body.translation();
      thing.x = x;
      thing.y = y;
      thing.angle = body.rotation();
      if (thing.kind === "ball" && Math.abs(x) > PITCH.x + thing.size && !this.state.cheer) this.score(ctx, x > 0 ? "red" : "blue");
    }
  }

  timer(): void {
    this.kickOff();
  }

  /** A new version starts with an empty Rapier, so the world goes over as a snapshot. A move or a take-over needs none of this. */
  save(): Saved {
    const { runners, things, goals, cheer } = this.state;
    return { snapshot: this.world.takeSnapshot().toBase64(), runners: [...runners], things: [...things], goals, cheer };
  }

  load(_ctx: Context<Types>, _setup: Setup, { state }: { state: unknown }): void {
    const { snapshot, runners, things, ...rest } = state as Saved;
    const world = RAPIER.World.restoreSnapshot(Uint8Array.fromBase64(snapshot));
    if (!world) throw new Error("this version of Rapier cannot read the saved world");
    this.world.free();
    this.world = world;
    // `create` gives defaults to the fields that this version has added.
    this.state = State.create(rest);
    for (const [seat, runner] of runners) this.state.runners.set(seat, Runner.create(runner));
    for (const [key, thing] of things) this.state.things.set(key, Thing.create(thing));
    // The snapshot was made with the old version's constants.
    this.buildWalls();
    for (const thing of this.state.things.values()) this.tune(thing);
  }

  private bodyOf(row: Runner | Thing): RAPIER.RigidBody {
    return this.world.getRigidBody(row.body);
  }

  private kick(runner: Runner): void {
    for (const thing of this.state.things.values()) {
      const [x, y] = [thing.x - runner.x, thing.y - runner.y];
      const away = Math.hypot(x, y);
      if (away === 0 || away > RUNNER_RADIUS + REACH + thing.size) continue;
      const speed = KICK / KINDS[thing.kind].mass;
      this.bodyOf(thing).setLinvel({ x: (x / away) * speed, y: (y / away) * speed }, true);
    }
  }

  private score(ctx: Context<Types>, team: Team): void {
    const hasWon = ++this.state.goals[team] >= GOALS_TO_WIN;
    this.state.cheer = { team, hasWon };
    // A match with its own `save` has no `ctx.after`. The node keeps this timer, also through an upgrade.
    ctx.setTimer(KICK_OFF_TIMER, hasWon ? 4000 : 1500);
  }

  private kickOff(): void {
    const { runners, things, cheer } = this.state;
    if (cheer?.hasWon) this.state.goals = { red: 0, blue: 0 };
    this.state.cheer = undefined;
    for (const thing of things.values()) this.world.removeRigidBody(this.bodyOf(thing));
    things.clear();
    this.add("ball", 0, 0);
    for (const { x, y } of CRATES) this.add("crate", x, y);
    for (const runner of runners.values()) this.lineUp(runner);
  }

  private lineUp(runner: Runner): void {
    const mates = [...this.state.runners.values()].filter(({ team }) => team === runner.team);
    const place = { x: runner.team === "red" ? -9 : 9, y: [-3, 3, 0, -6][mates.indexOf(runner) % 4] };
    Object.assign(runner, place, { vx: 0, vy: 0 });
    this.bodyOf(runner).setTranslation(place, true);
  }

  private add(kind: Thing["kind"], x: number, y: number): void {
    const body = this.world.createRigidBody(RAPIER.RigidBodyDesc.dynamic().setTranslation(x, y));
    this.world.createCollider(RAPIER.ColliderDesc.ball(1), body);
    const thing = Thing.create({ kind, x, y, body: body.handle });
    this.state.things.set(this.state.things.size, thing);
    this.tune(thing);
  }

  /** Gives a body the shape and the material of its kind. It keeps its place and its speed. */
  private tune(thing: Thing): void {
    const { size, mass, bounce, drag } = KINDS[thing.kind];
    const body = this.bodyOf(thing);
    body.setLinearDamping(drag);
    body.setAngularDamping(drag);
    const collider = body.collider(0);
    collider.setShape(thing.kind === "ball" ? new RAPIER.Ball(size) : new RAPIER.Cuboid(size, size));
    collider.setMass(mass);
    collider.setRestitution(bounce);
    thing.size = size;
  }

  private buildWalls(): void {
    for (const collider of this.world.colliders.getAll()) if (!collider.parent()) this.world.removeCollider(collider, false);
    // A wall is a thick block, so that nothing is squeezed through it.
    const wall = (x: number, y: number): void => {
      this.world.createCollider(RAPIER.ColliderDesc.cuboid(20, 20).setTranslation(x, y).setRestitution(0.8).setCollisionGroups(WALL));
    };
    for (const side of [-1, 1]) {
      wall(0, side * (PITCH.y + 20));
      wall(side * (PITCH.x + GOAL.depth + 20), 0);
      for (const post of [-1, 1]) wall(side * (PITCH.x + 20), post * (GOAL.halfWidth + 20));
    }
  }
}
