// A ball game. Rapier's world decides where things are, and each tick copies that into the synced state.

import RAPIER from "@dimforge/rapier2d";
import type { Context, Gates, Manifest, Match, Player, Seat } from "rookery";
import { GOAL, GRAIN, PITCH, type Point, REACH, RUNNER_RADIUS, run, STEP_HZ } from "./shared/running.ts";
import { BALL, BAR_WIDTH, Runner, State, type Team, Thing } from "./shared/state.ts";
import { type Controls, Inputs, type Types } from "./shared/types.ts";

// Change these while the ball flies.
const KINDS = {
  ball: { size: 0.5, mass: 1, bounce: 0.9, drag: 0.7 },
  crate: { size: 0.6, mass: 2.5, bounce: 0.2, drag: 3 },
  bar: { size: 1.3, mass: 3, bounce: 0.6, drag: 0.4 },
};
const KICK = 22;
const GOALS_TO_WIN = 3;
const CRATE_RETURNS_MS = 5000;

const CRATES = [-1, 1].flatMap((side) => [-4.5, -1.5, 1.5, 4.5].map((y) => ({ x: side * (4 + Math.abs(y) / 2), y })));
const BARS = [-4.5, 4.5].map((y) => ({ x: 0, y }));
const ORIGIN = { x: 0, y: 0 };
/**
 * Rapier's collision groups: the upper 16 bits are the groups that a collider is in, and the lower 16 those that it collides with. Runners
 * pass through walls.
 */
const [WALL, RUNNER] = [0x0001_ffff, 0x0002_fffe];

const rounded = (metres: number): number => Math.round(metres / GRAIN) * GRAIN;

/** The `userData` of a body, which identifies what the ball has hit: a goal for the team `scorer`, or the object with this `key`. */
type Tag = { scorer?: Team; key?: number };

/** Lets anyone watch and replay a match. Without these gates nobody may. */
export const gates = {
  watch: () => true,
  replay: () => true,
} satisfies Gates;

export default class Football implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    tickHz: STEP_HZ,
    // Each player makes one step in each tick, however unevenly their inputs arrive.
    pace: true,
    maxPlayers: 8,
    joinsAwait: "start",
    failingPlayers: "remove",
  };
  static schema = State;
  static inputs = Inputs;

  /** The synced state, of which every client has a live copy. */
  state = State.create();
  /** The physics world. The pitch is seen from above, so it has no gravity. */
  world = new RAPIER.World({ x: 0, y: 0 });
  events = new RAPIER.EventQueue(true);
  targets = { red: this.addTarget("red"), blue: this.addTarget("blue") };
  walls: RAPIER.Collider[] = [];
  /** The key for the next object in `state.things`. Keys are never reused, so a page cannot mistake a new object for a removed one. */
  nextKey = BALL;

  start(ctx: Context<Types>): void {
    this.layOut();
    // Only the ball asks for events, so it is one of the two colliders in each.
    this.add("ball", ORIGIN).collider(0).setActiveEvents(RAPIER.ActiveEvents.COLLISION_EVENTS);
    for (const home of CRATES) this.addCrate(ctx, home);
    // A joint pins each bar to the ground, where it turns like a turnstile.
    const ground = this.world.createRigidBody(RAPIER.RigidBodyDesc.fixed());
    for (const home of BARS) this.world.createImpulseJoint(RAPIER.JointData.revolute(home, ORIGIN), ground, this.add("bar", home), true);
  }

  join(_ctx: Context<Types>, { seat, name }: Player): void {
    const { runners } = this.state;
    const reds = [...runners.values()].filter(({ team }) => team === "red").length;
    const body = this.world.createRigidBody(RAPIER.RigidBodyDesc.dynamic().lockRotations());
    this.world.createCollider(RAPIER.ColliderDesc.ball(RUNNER_RADIUS).setMass(6).setRestitution(0.3).setCollisionGroups(RUNNER), body);
    const runner = Runner.create({ name, team: 2 * reds > runners.size ? "blue" : "red", body });
    runners.set(seat, runner);
    this.lineUp(runner);
  }

  leave(_ctx: Context<Types>, seat: Seat): void {
    const runner = this.state.runners.get(seat);
    if (runner) this.world.removeRigidBody(runner.body);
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
      const { body } = runner;
      const { x, y } = body.translation();
      body.setLinvel({ x: (runner.x - x) * STEP_HZ, y: (runner.y - y) * STEP_HZ }, true);
    }
    this.world.step(this.events);
    // If it has arrived, the row stays exactly as its player has predicted it. Only a collision corrects it.
    for (const runner of runners.values()) {
      const { body } = runner;
      const { x, y } = body.translation();
      if (Math.hypot(runner.x - x, runner.y - y) < 0.005) continue;
      const speed = body.linvel();
      Object.assign(runner, { x: rounded(x), y: rounded(y), vx: rounded(speed.x / STEP_HZ), vy: rounded(speed.y / STEP_HZ) });
    }
    for (const thing of things.values()) {
      const { x, y } = thing.body.translation();
      thing.x = x;
      thing.y = y;
      thing.angle = thing.body.rotation();
    }
    this.events.drainCollisionEvents((one, other, hasBegun) => {
      if (hasBegun) for (const handle of [one, other]) this.ballMeets(ctx, this.world.getCollider(handle)?.parent()?.userData as Tag);
    });
  }

  /**
   * Applies this version's constants to the physics world after an upgrade. All fields are carried over, including the world, but it still
   * has the old version's sizes and materials.
   */
  load(): void {
    this.layOut();
    for (const thing of this.state.things.values()) this.tune(thing);
  }

  kickOff(): void {
    const { runners, things, cheer } = this.state;
    if (cheer?.hasWon) this.state.goals = { red: 0, blue: 0 };
    this.state.cheer = undefined;
    for (const { body, home } of things.values()) {
      body.setTranslation(home, true);
      body.setLinvel(ORIGIN, true);
      body.setAngvel(0, true);
    }
    for (const runner of runners.values()) this.lineUp(runner);
  }

  addCrate(_ctx: Context<Types>, home: Point): void {
    this.add("crate", home);
  }

  private ballMeets(ctx: Context<Types>, { scorer, key = -1 }: Tag = {}): void {
    if (scorer && !this.state.cheer) {
      const hasWon = ++this.state.goals[scorer] >= GOALS_TO_WIN;
      this.state.cheer = { team: scorer, hasWon };
      ctx.mark(`Goal for ${scorer}`);
      ctx.after(hasWon ? 4000 : 1500, "kickOff");
    }
    const thing = this.state.things.get(key);
    if (thing?.kind === "crate") {
      this.world.removeRigidBody(thing.body);
      this.state.things.delete(key);
      ctx.after(CRATE_RETURNS_MS, "addCrate", thing.home);
    }
  }

  private kick(runner: Runner): void {
    for (const thing of this.state.things.values()) {
      const [x, y] = [thing.x - runner.x, thing.y - runner.y];
      const away = Math.hypot(x, y);
      if (away === 0 || away > RUNNER_RADIUS + REACH + thing.size) continue;
      const speed = KICK / KINDS[thing.kind].mass;
      thing.body.setLinvel({ x: (x / away) * speed, y: (y / away) * speed }, true);
    }
  }

  private lineUp(runner: Runner): void {
    const mates = [...this.state.runners.values()].filter(({ team }) => team === runner.team);
    const place = { x: runner.team === "red" ? -9 : 9, y: [-3, 3, 0, -6][mates.indexOf(runner) % 4] };
    Object.assign(runner, place, { vx: 0, vy: 0 });
    runner.body.setTranslation(place, true);
  }

  private add(kind: Thing["kind"], home: Point): RAPIER.RigidBody {
    const key = this.nextKey++;
    const body = this.world.createRigidBody(RAPIER.RigidBodyDesc.dynamic().setTranslation(home.x, home.y));
    body.userData = { key } satisfies Tag;
    this.world.createCollider(RAPIER.ColliderDesc.ball(1), body);
    const thing = Thing.create({ kind, ...home, home: { ...home }, body });
    this.state.things.set(key, thing);
    this.tune(thing);
    return body;
  }

  /** Adds the sensor that detects a goal for `scorer`. A sensor reports what enters it, and blocks nothing. */
  private addTarget(scorer: Team): RAPIER.Collider {
    const body = this.world.createRigidBody(RAPIER.RigidBodyDesc.fixed().setUserData({ scorer } satisfies Tag));
    return this.world.createCollider(RAPIER.ColliderDesc.cuboid(0.6, 20).setSensor(true), body);
  }

  /** Gives an object's body the shape and the material of its kind. The body keeps its position and velocity. */
  private tune(thing: Thing): void {
    const { size, mass, bounce, drag } = KINDS[thing.kind];
    const { body } = thing;
    body.setLinearDamping(drag);
    body.setAngularDamping(drag);
    const collider = body.collider(0);
    collider.setShape(thing.kind === "ball" ? new RAPIER.Ball(size) : new RAPIER.Cuboid(size, thing.kind === "bar" ? BAR_WIDTH / 2 : size));
    collider.setMass(mass);
    collider.setRestitution(bounce);
    thing.size = size;
  }

  private layOut(): void {
    this.world.timestep = 1 / STEP_HZ;
    this.targets.red.setTranslationWrtParent({ x: PITCH.x + GOAL.depth, y: 0 });
    this.targets.blue.setTranslationWrtParent({ x: -PITCH.x - GOAL.depth, y: 0 });
    for (const old of this.walls.splice(0)) this.world.removeCollider(old, false);
    // A wall is a thick block, so that nothing is squeezed through it.
    const wall = (x: number, y: number): void => {
      const block = RAPIER.ColliderDesc.cuboid(20, 20).setTranslation(x, y).setRestitution(0.8).setCollisionGroups(WALL);
      this.walls.push(this.world.createCollider(block));
    };
    for (const side of [-1, 1]) {
      wall(0, side * (PITCH.y + 20));
      wall(side * (PITCH.x + GOAL.depth + 20), 0);
      for (const post of [-1, 1]) wall(side * (PITCH.x + 20), post * (GOAL.halfWidth + 20));
    }
  }
}
