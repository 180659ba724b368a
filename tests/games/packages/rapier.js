// 100 bodies in a box, stirred by a paddle so that none falls asleep. The same code builds it in Rapier 2D and 3D, in a match and in Node.js.

import { BODIES } from "./rows.js";

const vector = (x, y, z = 0) => ({ x, y, z });

export class Scene {
  constructor(RAPIER) {
    this.world = new RAPIER.World(vector(0, -10));
    this.bodies = this.fill(RAPIER);
  }

  fill({ ColliderDesc, RigidBodyDesc, Vector3 }) {
    const { world } = this;
    const walls = [
      [vector(0, -1), vector(15, 1, 3)],
      [vector(-16, 15), vector(1, 15, 3)],
      [vector(16, 15), vector(1, 15, 3)],
      ...(Vector3 ? [-3, 3].map((z) => [vector(0, 15, z), vector(15, 15, 1)]) : []),
    ];
    for (const [at, half] of walls) world.createCollider(ColliderDesc.cuboid(half.x, half.y, half.z).setTranslation(at.x, at.y, at.z));
    const paddle = RigidBodyDesc.kinematicVelocityBased().setTranslation(0, 4.5, 0);
    world.createCollider(ColliderDesc.cuboid(4, 0.3, 2), world.createRigidBody(paddle.setAngvel(Vector3 ? vector(0, 0, 1) : 1)));
    return Array.from({ length: BODIES }, (_, index) => {
      const [x, y] = [(index % 20) * 1.4 - 13.5 + (index % 7) / 32, 1 + Math.floor(index / 20) * 1.2];
      const body = world.createRigidBody(
        RigidBodyDesc.dynamic()
          .setCanSleep(false)
          .setTranslation(x, y, (index % 5) / 8),
      );
      const shape = index % 2 ? ColliderDesc.ball(0.5) : ColliderDesc.cuboid(0.5, 0.5, 0.5);
      world.createCollider(shape.setFriction(0.3).setRestitution(0.2), body);
      return body;
    });
  }

  /** Advances the simulation by one step, and copies each body's position into the row with its index. */
  step(rows) {
    this.world.step();
    for (let index = 0; index < BODIES; index++) {
      const [row, { x, y, z = 0 }] = [rows[index], this.bodies[index].translation()];
      row.x = x;
      row.y = y;
      row.z = z;
    }
  }
}
