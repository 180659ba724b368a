// Saves Rapier's controllers, which a world's snapshot does not include. Their settings are read on save and set again on load. The
// results of their last computation have no setters, so a loaded controller returns the saved results until it computes again.

import { answer, type Carrier, type Rapier, wrap } from "./rapier-api.ts";

/** The result of each of a controller's getters, by name. A getter that takes an index has a list of results. */
type Readings = Record<string, Rapier>;

const CHARACTER_SETTINGS = ["offset", "normalNudgeFactor", "slideEnabled", "maxSlopeClimbAngle", "minSlopeSlideAngle"];
const CHARACTER_RESULTS = ["computedMovement", "computedGrounded", "numComputedCollisions"];

const ofWheel = (names: string): string[] => names.split(" ").map((name) => `wheel${name}`);
/** The names of the wheel getters whose results are the arguments of `addWheel`, in order. */
const WHEEL_SHAPE = ofWheel("ChassisConnectionPointCs DirectionCs AxleCs SuspensionRestLength Radius");
const WHEEL_SETTINGS = [
  ...ofWheel("MaxSuspensionTravel SuspensionStiffness SuspensionCompression SuspensionRelaxation MaxSuspensionForce"),
  ...ofWheel("Brake Steering EngineForce FrictionSlip SideFrictionStiffness"),
];
const WHEEL_RESULTS = ofWheel(
  "ForwardImpulse SideImpulse SuspensionForce ContactNormal ContactPoint SuspensionLength HardPoint IsInContact GroundObject",
);

const setterOf = (getter: string): string => `set${getter[0].toUpperCase()}${getter.slice(1)}`;

/** Calls each of `getters` that this Rapier has, and returns the results by name. With `count`, each is called for 0 to `count - 1`. */
function read(controller: Rapier, getters: string[], count?: number): Readings {
  const resultOf = (name: string): unknown =>
    count === undefined ? controller[name]() : Array.from({ length: count }, (_, index) => controller[name](index));
  return Object.fromEntries(getters.filter((name) => controller[name]).map((name) => [name, resultOf(name)]));
}

/**
 * Patches the getters so that a loaded controller returns its saved results until the method `compute` is called. Returns the map that
 * holds those results, by the controller's pointer.
 */
function keptResults(prototype: Rapier, getters: string[], compute: string): WeakMap<object, Readings> {
  const kept = new WeakMap<object, Readings>();
  for (const name of getters) {
    wrap(prototype, name, (controller, call, [first, second]) => {
      const result = kept.get(controller.raw)?.[name];
      if (!Array.isArray(result)) return result === undefined ? call() : answer(result, first);
      return first in result ? answer(result[first], second) : call();
    });
  }
  wrap(prototype, compute, (controller, call) => {
    kept.delete(controller.raw);
    return call();
  });
  return kept;
}

export function characters({ KinematicCharacterController: Controller, VectorOps }: Rapier): Carrier {
  const kept = keptResults(Controller.prototype, [...CHARACTER_RESULTS, "computedCollision"], "computeColliderMovement");
  return {
    paths: [["raw"], ["rawCharacterCollision"]],
    save: (one) => ({
      settings: { ...read(one, CHARACTER_SETTINGS), up: VectorOps.fromRaw(one.raw.up()) },
      autostep: one.autostepEnabled() && [one.autostepMaxHeight(), one.autostepMinWidth(), one.autostepIncludesDynamicBodies()],
      snap: one.snapToGroundEnabled() && [one.snapToGroundDistance()],
      results: { ...read(one, CHARACTER_RESULTS), ...read(one, ["computedCollision"], one.numComputedCollisions()) },
    }),
    load({ settings, autostep, snap, results }) {
      const one = new Controller(settings.offset);
      for (const [name, value] of Object.entries(settings)) one[setterOf(name)](value);
      if (autostep) one.enableAutostep(...autostep);
      if (snap) one.enableSnapToGround(...snap);
      kept.set(one.raw, results);
      return one;
    },
  };
}

export function vehicles({ DynamicRayCastVehicleController: Controller }: Rapier): Carrier {
  const kept = keptResults(Controller.prototype, ["currentVehicleSpeed", ...WHEEL_RESULTS], "updateVehicle");
  /** How far each loaded vehicle controller's wheels had rotated before the load. That matters only for drawing, not for physics. */
  const turned = new WeakMap<object, number[]>();
  wrap(Controller.prototype, "wheelRotation", (one, call, [wheel]) => {
    const before = turned.get(one.raw)?.[wheel];
    return before ? before + call() : call();
  });
  return {
    paths: [["raw"]],
    save: (one) => ({
      handle: one.chassis().handle,
      axes: [one.indexUpAxis, one.indexForwardAxis],
      wheels: read(one, [...WHEEL_SHAPE, ...WHEEL_SETTINGS, "wheelRotation"], one.numWheels()),
      results: { ...read(one, ["currentVehicleSpeed"]), ...read(one, WHEEL_RESULTS, one.numWheels()) },
    }),
    load({ handle, axes, wheels, results }) {
      const one = new Controller({ handle });
      one.raw.set_index_up_axis(axes[0]);
      one.raw.set_index_forward_axis(axes[1]);
      for (const wheel of wheels.wheelRadius.keys()) {
        one.addWheel(...WHEEL_SHAPE.map((name) => wheels[name][wheel]));
        for (const name of WHEEL_SETTINGS) one[setterOf(name)]?.(wheel, wheels[name][wheel]);
      }
      kept.set(one.raw, results);
      turned.set(one.raw, wheels.wheelRotation);
      return one;
    },
  };
}

/** How a PID controller was made, and the last call of each setter for each set of axes. */
interface PidHistory {
  args: [kp: number, ki: number, kd: number, axes: number];
  calls: Map<string, [method: string, ...args: number[]]>;
}

/**
 * Returns the carrier that saves and loads PID controllers. They have no getters, so it records how each was created and configured, and
 * replays those calls.
 */
export function pids({ PidController, World }: Rapier): Carrier {
  const histories = new WeakMap<object, PidHistory>();
  wrap(World.prototype, "createPidController", (_, call, args) => {
    const one = call();
    histories.set(one.raw, { args: args as PidHistory["args"], calls: new Map() });
    return one;
  });
  for (const method of ["setKp", "setKi", "setKd", "setAxes"]) {
    wrap(PidController.prototype, method, (one, call, args) => {
      const [calls, key] = [histories.get(one.raw)?.calls, `${method} ${args[1]}`];
      calls?.delete(key);
      calls?.set(key, [method, ...args]);
      return call();
    });
  }
  return {
    paths: [["raw"]],
    save(one) {
      const history = histories.get(one.raw);
      if (!history) return "a PID controller that `world.createPidController` has not made";
      const integrates = history.args[1] !== 0 || history.calls.values().some(([method, gain]) => method === "setKi" && gain !== 0);
      return integrates ? "the integrals of a PID controller, which Rapier does not show. Use a `ki` of 0" : history;
    },
    load(history: PidHistory) {
      const one = new PidController(undefined, undefined, ...history.args);
      for (const [method, ...args] of history.calls.values()) one[method](...args);
      histories.set(one.raw, history);
      return one;
    },
  };
}
