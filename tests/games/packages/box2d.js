// 100 boxes that fall into a heap in Box2D, which calls back into JavaScript for each contact.

import { BODIES } from "./rows.js";

export class Scene {
  contacts = 0;

  constructor({ b2_dynamicBody, b2BodyDef, b2EdgeShape, b2PolygonShape, b2Vec2, b2World, JSContactListener }) {
    this.world = new b2World(new b2Vec2(0, -10));
    this.world.SetAllowSleeping(false);
    const [ground, box, definition] = [new b2EdgeShape(), new b2PolygonShape(), new b2BodyDef()];
    ground.SetTwoSided(new b2Vec2(-100, 0), new b2Vec2(100, 0));
    this.world.CreateBody(definition).CreateFixture(ground, 0);
    box.SetAsBox(0.4, 0.4);
    definition.type = b2_dynamicBody;
    this.bodies = Array.from({ length: BODIES }, (_, index) => {
      definition.position = new b2Vec2((index % 10) + index / 64, 2 + index / 4);
      const body = this.world.CreateBody(definition);
      body.CreateFixture(box, 1);
      return body;
    });
    const ignore = () => undefined;
    const calls = { BeginContact: () => this.contacts++, EndContact: ignore, PreSolve: ignore, PostSolve: ignore };
    this.world.SetContactListener(Object.assign(new JSContactListener(), calls));
  }

  step(rows) {
    this.world.Step(1 / 60, 4, 2);
    for (const [index, body] of this.bodies.entries()) {
      const { x, y } = body.GetPosition();
      Object.assign(rows[index], { x, y, z: this.contacts });
    }
  }
}
