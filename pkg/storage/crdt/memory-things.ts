import type { EntityStore } from "./region-state.js";
import { type Entity, endpointsOf, isEdgeKey } from "./thing.js";

export class MemoryEntityStore implements EntityStore {
  readonly #entities = new Map<string, Entity>();

  get(key: string): Entity | undefined {
    return this.#entities.get(key);
  }

  set(key: string, thing: Entity | undefined): void {
    if (thing === undefined) this.#entities.delete(key);
    else this.#entities.set(key, thing);
  }

  *edgesAt(nodeId: string): Iterable<Entity> {
    for (const thing of this.#entities.values()) {
      if (isEdgeKey(thing.key) && endpointsOf(thing).includes(nodeId)) yield thing;
    }
  }

  withTombstones(): Iterable<Entity> {
    return [...this.#entities.values()];
  }

  conflicted(): Iterable<Entity> {
    return this.#entities.values();
  }
}
