// Speeds up `world.step` in Rapier 0.21 for worlds without soft bodies. After each step, that version compares every body and collider
// with its JavaScript object, in case a soft body has torn. That takes longer than the physics of a small world. Without soft bodies it is
// enough to compare their counts.

import type { Rapier } from "./rapier-api.ts";

/**
 * Patches `World.mapNewSoftBodies` to skip its full comparison when there are no soft bodies. Only Rapier 0.21 gets the shortcut, since
 * other versions may do more in that method.
 */
export function shortenSteps({ World }: Rapier, version: () => string): void {
  const compareAll = World.prototype.mapNewSoftBodies;
  if (!compareAll) return;
  let isKnown: boolean | undefined;
  World.prototype.mapNewSoftBodies = function (this: Rapier): void {
    isKnown ??= version().startsWith("0.21.");
    if (!(isKnown && isRigidAndMapped(this))) compareAll.call(this);
    // Rapier does not count these.
    else if (this.multibodyJoints.map.size > 0) this.multibodyJoints.unmapRemovedJoints();
  };
}

function isRigidAndMapped({ softBodies, bodies, colliders, impulseJoints }: Rapier): boolean {
  return (
    softBodies.raw.len() === 0 &&
    bodies.raw.len() === bodies.map.size &&
    colliders.raw.len() === colliders.map.size &&
    impulseJoints.raw.len() === impulseJoints.map.size
  );
}
