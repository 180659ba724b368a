// Tests for `rookery test`: the Rapier objects that a match holds either survive an upgrade or are refused. They run on any build, in 2D
// and 3D.

import { defineSave, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

const vector = (x, y, z = 0) => ({ x, y, z });
const OWNERS = new WeakMap();
let RAPIER;

// Another package with WebAssembly: a module that has only a memory.
new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0, 5, 3, 1, 0, 1)));

class Game {
  static manifest = { name: "game" };
  static transient = ["WebAssembly", "scratch"];
  static schema = t.struct({ rows: t.list(t.struct({ x: t.int(), body: t.local(null) })) });
  state = { rows: [] };
  world = new RAPIER.World(vector(0, -10));
  floor = this.world.createCollider(RAPIER.ColliderDesc.cuboid(30, 1, 30).setTranslation(0, -1, 0));

  start(ctx) {
    this.ctx = ctx;
  }

  add(x, y, kind = "dynamic") {
    const body = this.world.createRigidBody(RAPIER.RigidBodyDesc[kind]().setTranslation(x, y, 0));
    this.world.createCollider(RAPIER.ColliderDesc.ball(0.5).setActiveEvents(3), body);
    return body;
  }

  hinge(one, other, kind = "createImpulseJoint") {
    return this.world[kind](RAPIER.JointData.revolute(vector(1, 0), vector(-1, 0), vector(0, 0, 1)), one, other, true);
  }

  remove(_ctx, body) {
    this.world.removeRigidBody(body);
  }
}

class Probe {
  #body;

  constructor(body) {
    this.#body = body;
    this.x = body.translation().x;
  }

  static {
    defineSave(Probe, { save: (probe) => probe.#body, load: (body) => new Probe(body) });
  }
}

class Refusing extends Game {
  load() {
    throw new Error("not this version");
  }
}

/**
 * Plays a match twice: undisturbed, and with upgrades, restores and refused upgrades in between. `step` must return the same values in
 * both.
 */
function goesOnAlike(prepare, step, steps = 40) {
  const [steady, disturbed] = [false, true].map((isDisturbed) => {
    const host = new MockHost(Game);
    prepare(host.game);
    return Array.from({ length: steps }, (_, count) => {
      if (isDisturbed && count % 7 === 1) assertThrows(() => host.upgrade(Refusing), "not this version");
      if (isDisturbed && count % 5 === 0) host.upgrade();
      if (isDisturbed && count % 15 === 0) host.restore();
      return JSON.stringify([step(host.game, count), host.game.world.bodies.getAll().map((body) => [body.handle, body.translation()])]);
    });
  });
  for (let count = 0; count < steps; count++) assertEqual([count, disturbed[count]], [count, steady[count]]);
  return steady.join();
}

function upgraded(prepare, logic = Game, next = logic) {
  const host = new MockHost(logic);
  prepare(host.game);
  host.upgrade(next);
  return host;
}

function testObjects() {
  test("bodies, colliders and joints keep their identity and properties, also removed ones", () => {
    const host = upgraded((game) => {
      const [ball, other, gone] = [game.add(1, 2), game.add(3, 2), game.add(5, 2)];
      game.gone = [gone, gone.collider(0), game.hinge(other, gone)];
      game.world.removeRigidBody(gone);
      game.heir = game.add(7, 2);
      game.state.rows.push({ x: 0, body: ball });
      [ball.userData, gone.userData, other.collider(0).team] = [game.state.rows[0], "gone", "red"];
      Object.assign(game, { joint: game.hinge(ball, other), names: new Map([[ball, "ball"]]), probe: new Probe(other) });
      Object.assign(game, { place: ball.translation(), desc: RAPIER.ColliderDesc.ball(2), gravity: game.world.gravity });
      game.ctx.after(10, "remove", ball);
    });
    const { world, state, gone, heir, joint, names, probe, place, desc, gravity } = host.game;
    const ball = state.rows[0].body;
    assert(ball.userData === state.rows[0] && joint.body1() === ball && ball.collider(0).parent() === ball && gravity === world.gravity);
    assertEqual([names.get(world.getRigidBody(ball.handle)), joint.body2().collider(0).team, probe.x], ["ball", "red", 3]);
    assertEqual([gone[0].userData, ...[...gone, heir].map((one) => one.isValid())], ["gone", false, false, false, true]);
    assert(place.constructor === ball.translation().constructor && world.createCollider(desc).radius() === 2);
    host.advance(10);
    assertEqual([ball.isValid(), host.node.lines], [false, []]);
  });

  test("a match may have several worlds, freed ones, and one of its own class", () => {
    class Moon extends RAPIER.World {
      events = new RAPIER.EventQueue(true);
    }
    const prepare = (game) => {
      game.old = game.add(0, 0);
      game.world.free();
      game.moons = [-1, -2].map((y) => Object.assign(new Moon(vector(0, y)), { timestep: -y / 8 }));
    };
    const { moons } = upgraded(prepare, Object.assign(class extends Game {}, { classes: { Moon } })).game;
    for (const moon of moons) moon.step(moon.events);
    assertEqual([moons[0].timestep, moons[1].timestep], [0.125, 0.25]);
  });
}

function testSteps() {
  test("a step compares bodies with their objects only if some are missing, or the world has a soft body", () => {
    const { game } = new MockHost(Game);
    const { world } = game;
    const ball = game.add(0, 5);
    const joint = game.hinge(ball, game.add(2, 5));
    const compares = () => {
      let hasCompared = false;
      world.bodies.unmapRemovedBodies = () => (hasCompared = true);
      world.step();
      return hasCompared;
    };
    assert(!compares());
    world.colliders.unmap(game.floor.handle);
    assert(compares() && world.getCollider(game.floor.handle));
    world.bodies.map.delete(ball.handle);
    assert(compares() && world.getRigidBody(ball.handle));
    world.impulseJoints.raw.remove(joint.handle, true);
    assert(compares() && world.impulseJoints.len() === 0 && !compares());
    world.softBodies.raw.len = () => 1;
    assert(compares());
  });
}

function testGoingOn() {
  test("a world goes on exactly while bodies and joints come and go", () => {
    const step = (game, count) => {
      const hit = game.world.castRay(new RAPIER.Ray(vector(-20, 5), vector(0, -1)), 9, true);
      game.world.step();
      const body = game.add((count % 5) * 0.7, 0.6 + (count % 3));
      if (count % 4 === 0) game.hinge(body, game.bodies.at(-1));
      if (game.bodies.push(body) > 8) game.world.removeRigidBody(game.bodies.shift());
      return count > 0 && hit.collider === game.floor;
    };
    goesOnAlike((game) => {
      game.bodies = [game.add(0, 1)];
      game.arm = game.hinge(game.add(20, 5, "fixed"), game.add(22, 5), "createMultibodyJoint");
    }, step);
  });

  test("events that wait in a queue come once, unless a step or `clear` drops them", () => {
    const step = ({ world, queue }, count) => {
      const events = [];
      if (count === 20) queue.clear();
      if (count % 3 === 0) {
        queue.drainCollisionEvents((...event) => events.push(["collision", event]));
        queue.drainContactForceEvents((event) => events.push(["force", event.collider2(), event.totalForce()]));
      }
      world.step(queue);
      return events;
    };
    for (const autoDrain of [true, false]) {
      const seen = goesOnAlike((game) => {
        game.queue = new RAPIER.EventQueue(autoDrain);
        for (let x = 0; x < 12; x++) game.add(2 * x, 0.5 + x / 20);
      }, step);
      assert(seen.includes("collision") && seen.includes("force"));
    }
  });

  test("a character controller keeps its settings and its last results", () => {
    const prepare = (game) => {
      [game.hero, game.walker] = [game.add(0, 0.6, "kinematicPositionBased"), game.world.createCharacterController(0.02)];
      game.world.createCollider(RAPIER.ColliderDesc.cuboid(0.5, 0.3, 1).setTranslation(2, 0, 0));
      game.walker.enableAutostep(0.4, 0.1, true);
      game.walker.enableSnapToGround(0.5);
      game.walker.setMaxSlopeClimbAngle(0.3);
      game.world.step();
    };
    const seen = goesOnAlike(prepare, ({ world, hero, walker }) => {
      const met = walker.computedCollision(0);
      const last = [walker.computedGrounded(), walker.computedMovement(), met?.normal1, met?.collider.handle];
      walker.computeColliderMovement(hero.collider(0), vector(0.1, -0.05));
      const [at, by] = [hero.translation(), walker.computedMovement()];
      hero.setNextKinematicTranslation(vector(at.x + by.x, at.y + by.y));
      world.step();
      return last;
    });
    assert(seen.includes("true"));
  });

  if (RAPIER.PidController) {
    test("a PID controller keeps its gains, and is refused if it has integrals", () => {
      const prepare = (game) => {
        [game.drone, game.pid] = [game.add(0, 3), game.world.createPidController(5, 0, 0.5, 3)];
        game.pid.setKp(9, 1);
      };
      const step = ({ world, drone, pid }) => [pid.applyLinearCorrection(drone, vector(4, 4), vector(0, 0)), world.step()];
      goesOnAlike(prepare, step, 10);
      assertThrows(() => upgraded(({ world }) => world.createPidController(5, 1, 0, 3)), "this.world.pidControllers.values()[0].raw");
    });
  }

  if (RAPIER.DynamicRayCastVehicleController) {
    test("a vehicle drives on", () => {
      const prepare = (game) => {
        game.car = game.world.createVehicleController(game.add(0, 0.9));
        for (let wheel = 0; wheel < 4; wheel++) {
          game.car.addWheel(vector(wheel & 1 ? 0.6 : -0.6, 0, wheel & 2 ? 0.6 : -0.6), vector(0, -1), vector(0, 0, 1), 0.7, 0.3);
          game.car.setWheelSuspensionStiffness(wheel, 24);
          game.car.setWheelEngineForce(wheel, 0.2);
          game.car.setWheelSteering(wheel, wheel & 1 ? 0.2 : 0);
        }
        game.world.step();
      };
      goesOnAlike(prepare, ({ world, car }) => {
        const last = [car.currentVehicleSpeed(), car.wheelIsInContact(1), car.wheelContactPoint(2), car.wheelRotation(0).toFixed(2)];
        car.updateVehicle(1 / 60);
        world.step();
        return last;
      });
    });
  }
}

function testRefusals() {
  test("a world that no field holds is refused until it is freed, and so are its bodies", () => {
    const host = new MockHost(Object.assign(class extends Game {}, { transient: [] }));
    const outside = new RAPIER.World(vector(0, 0));
    host.game.stray = outside.createRigidBody(RAPIER.RigidBodyDesc.fixed());
    assertThrows(() => host.upgrade(), "cannot save this.stray.rawSet, which holds a part of a world that is not saved");
    host.game.stray = undefined;
    assertThrows(() => host.upgrade(), "a world of Rapier that no saved field holds, first at saving.js:");
    outside.free();
    assertThrows(() => host.upgrade(), "it uses the WebAssembly of saving.js");
  });

  test("beside another package such a world is reported, unless a transient field holds it", () => {
    const worlds = [0, 1].map(() => new RAPIER.World(vector(0, 0)));
    const said = (prepare) => JSON.stringify(upgraded(prepare).node.lines);
    assert(said(() => worlds[0].step()).includes("the save lacks a world of Rapier"));
    assertEqual(
      said((game) => Object.assign(game, { scratch: worlds[1] }).scratch.step()),
      "[]",
    );
  });

  test("a use of the constructor's world after a load is reported", () => {
    let leaked;
    class Leaking extends Game {
      constructor() {
        super();
        leaked = this.world;
      }
    }
    const host = upgraded(() => {}, Leaking);
    assertEqual(host.node.lines, []);
    leaked.castRay(new RAPIER.Ray(vector(0, 5), vector(0, -1)), 9, true);
    assert(/uses the world of its constructor.*saving.js:/.test(JSON.stringify(host.node.lines)));
  });

  test("a new field with a body of the constructor's world is refused, unless `load` makes it anew", () => {
    class Next extends Game {
      bonus = this.add(0, 9);
    }
    class Mended extends Next {
      load() {
        this.bonus = this.add(0, 9);
      }
    }
    assertThrows(() => upgraded(() => {}, Game, Next), "cannot load this.bonus.rawSet: it belongs to the world of the constructor");
    assertEqual(upgraded(() => {}, Game, Mended).game.world.bodies.len(), 1);
  });

  test("another version of Rapier, other pointers and a body in a WeakMap are refused", () => {
    const older = Object.assign(class extends Game {}, { classes: { "World of rapier2d 0.1.0": RAPIER.World } });
    assertThrows(() => upgraded(() => {}, older, Game), "this.world: the saved state has a World of rapier2d 0.1.0, and this version has");
    const raw = RAPIER.VectorOps.intoRaw(vector(0, 0));
    assertThrows(() => upgraded((game) => Object.assign(game, { raw })), "cannot save this.raw, which holds a");
    assertThrows(() => upgraded((game) => OWNERS.set(game.floor, 1)), "cannot save this.floor, which holds a Collider of");
  });

  test("the author's own snapshot gives a warning if `load` leaves `userData` out", () => {
    class Own extends Game {
      save() {
        return this.world.takeSnapshot().toBase64();
      }

      load(_ctx, _setup, { state }) {
        this.world = RAPIER.World.restoreSnapshot(Uint8Array.fromBase64(state));
      }
    }
    class Careful extends Own {
      load(...args) {
        super.load(...args);
        this.world.getRigidBody(0).userData = "ball";
      }
    }
    const said = (logic, userData) => JSON.stringify(upgraded((game) => Object.assign(game.add(0, 1), { userData }), logic).node.lines);
    assert(/saving.js:\d+:\d+: the restored world has lost `userData` on 1 of its bodies/.test(said(Own, "ball")));
    assertEqual([said(Own, undefined), said(Careful, "ball")], ["[]", "[]"]);
  });
}

/** @param {object} library Rapier's exports, after `init` if it has that. */
export function testSaving(library) {
  RAPIER = library;
  testObjects();
  if (RAPIER.version().startsWith("0.21.")) testSteps();
  testGoingOn();
  testRefusals();
}
