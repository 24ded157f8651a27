import { type Entity, endpointsOf, isEdgeKey } from "../../pkg/storage/crdt/merge/entity.ts";
import type { EntityStore } from "../../pkg/storage/crdt/merge/region-state.ts";

export class MemoryEntityStore implements EntityStore {
  readonly #entities = new Map<string, Entity>();

  get(key: string): Entity | undefined {
    return this.#entities.get(key);
  }

  set(key: string, entity: Entity | undefined): void {
    if (entity === undefined) this.#entities.delete(key);
    else this.#entities.set(key, entity);
  }

  *edgesAt(nodeId: string): Iterable<Entity> {
    for (const entity of this.#entities.values()) {
      if (isEdgeKey(entity.key) && endpointsOf(entity).includes(nodeId)) yield entity;
    }
  }

  withTombstones(): Iterable<Entity> {
    return [...this.#entities.values()];
  }

  conflicted(): Iterable<Entity> {
    return this.#entities.values();
  }
}
