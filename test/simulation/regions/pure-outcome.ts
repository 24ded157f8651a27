import { parseRegionId, type RegionId } from "../../../pkg/base/index.ts";
import { parseChange } from "../../../pkg/storage/crdt/codec/change-codec.ts";
import { closedName } from "../../../pkg/storage/crdt/conflicts/closed-conflicts.ts";
import type { Strategy } from "../../../pkg/storage/crdt/conflicts/conflict-resolver.ts";
import { RegionState } from "../../../pkg/storage/crdt/merge/region-state.ts";
import { REGION_RULES } from "../../../pkg/storage/crdt/merge/rules.ts";
import type { SeededRandom } from "../../support/index.ts";
import { MemoryEntityStore } from "../../support/memory-entity-store.ts";
import { EDGE_IDS, NODE_IDS } from "./random-operations.ts";
import { type Definition, definitionLine, SCHEMA_KEYS } from "./schema-model.ts";

/** The visible state, with the open and closed conflicts. */
export interface RegionOutcome {
  readonly graph: readonly string[];
  readonly schema: readonly string[];
  /** Between concurrent writes; constraint violations follow from `graph` and `schema`. */
  readonly conflicts: readonly string[];
  readonly closed: readonly string[];
}

/**
 * Computes the expected outcome with the CRDT alone, from the changes up to the version vector
 * `upTo`.
 * @param random - interleaves the regions; each region's changes stay in sequence
 */
export function pureOutcome(
  changes: ReadonlyMap<RegionId, readonly string[]>,
  upTo: ReadonlyMap<RegionId, number>,
  strategy: Strategy,
  moreNodes: readonly string[] = [],
  random?: SeededRandom,
): RegionOutcome {
  const self = parseRegionId("zz") as RegionId;
  const others = [...changes.keys()];
  const bounds = { driftMsMax: 10_000, closedConflictsMax: 1_000 };
  const state = new RegionState(
    { self, others, strategy, ...bounds },
    new MemoryEntityStore(),
    REGION_RULES,
  );
  for (let moved = true; moved;) {
    moved = false;
    for (const [region, texts] of random?.shuffle([...changes]) ?? changes) {
      const have = state.meta.have.get(region) ?? 0;
      const next = have < (upTo.get(region) ?? 0) ? texts[have] : undefined;
      if (next === undefined) continue;
      if (state.receive(parseChange(JSON.parse(next)), 1).outcome === "applied") moved = true;
    }
  }
  const keys = [
    ...[...NODE_IDS, ...moreNodes].map((id) => `n:${id}`),
    ...EDGE_IDS.map((id) => `e:${id}`),
  ];
  const graph = keys.flatMap((key) => {
    const image = state.image(key);
    if (image === undefined) return [];
    return [JSON.stringify([key, image.labels, image.properties, image.shape ?? null])];
  });
  return {
    graph: graph.sort(),
    schema: SCHEMA_KEYS.flatMap((key) => state.image(key)?.shape ?? [])
      .map((shape) => definitionLine(shape as unknown as Definition))
      .sort(),
    conflicts: state
      .conflicts()
      .map((conflict) => JSON.stringify(conflict))
      .sort(),
    closed: state.meta.closed.map(closedName),
  };
}
