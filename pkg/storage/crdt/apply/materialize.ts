import { canonicalText, labelsText } from "../../canonical.ts";
import { type EdgeRecord, edgeRecord, type NodeRecord, nodeRecord } from "../../graph/records.ts";
import { WriteSet } from "../../graph/write-set.ts";
import { hasConflicts } from "../conflicts/conflict.ts";
import type { ConflictResolver, Image } from "../conflicts/conflict-resolver.ts";
import { type Entity, isDetached, isEdgeKey, isUserKey } from "../merge/entity.ts";
import { hasConcurrentIntents, isResolved, isRetention } from "../merge/intents.ts";
import type { RegionState } from "../merge/region-state.ts";
import type { Register } from "../merge/register.ts";
import { Mark, type RegionStore } from "../store/region-store.ts";
import type { EntityWriteSet } from "./entity-write-set.ts";
import { isSchemaKey, reconcileSchema } from "./schema-replication.ts";

export interface Session {
  readonly state: RegionState;
  readonly entities: EntityWriteSet;
  /** The stored graph and CRDT metadata, without the current command's uncommitted changes. */
  readonly view: RegionStore;
}

interface MaterializeOptions {
  /** The graph records that the command wrote, if it came from a client of this region. */
  readonly own: WriteSet | undefined;
  /** The record version (log index) given to the graph records that change. */
  readonly version: number;
}

/**
 * Derives the graph records of these entities from their merged CRDT state. Also covers the edges
 * that become visible or hidden because an endpoint was created or deleted.
 */
export function materialize(
  { state, entities, view }: Session,
  keys: readonly string[],
  { own, version }: MaterializeOptions,
): WriteSet {
  const writeSet = new WriteSet(view);
  const earlier = own?.before ?? view;
  const edges = new Set<string>();
  for (const key of keys) {
    if (isEdgeKey(key)) {
      edges.add(key);
      continue;
    }
    if (isUserKey(key)) {
      const versions = entities.get(key)?.existence.versions ?? [];
      entities.mark(key, versions.every(({ value }) => value === false) ? Mark.hasTombstone : 0);
      continue;
    }
    if (isSchemaKey(key)) {
      entities.mark(key, marksOf(entities.get(key), state.conflictResolver));
      if (own === undefined)
        reconcileSchema(writeSet, key, state.image(key)?.shape, { view, version });
      continue;
    }
    const id = key.slice(2);
    const before = earlier.node(id);
    const { marks, isPlain } = summarize(entities.get(key), state.conflictResolver);
    const done = isPlain ? own?.nodes.get(id) : undefined;
    const after = done === undefined ? nodeOf(id, state.image(key), before, version) : done.after;
    writeSet.setNode(id, before, after);
    entities.mark(key, marks);
    const isOld = entities.was(key) !== undefined;
    if (isOld && (before === undefined) !== (after === undefined)) {
      for (const edge of entities.edgesAt(id)) edges.add(edge.key);
    }
  }
  for (const key of edges) {
    const id = key.slice(2);
    const before = earlier.edge(id);
    const entity = entities.get(key);
    const { marks, isPlain } = summarize(entity, state.conflictResolver);
    const done = isPlain ? own?.edges.get(id) : undefined;
    const after = done === undefined ? edgeOf(id, state.image(key), before, version) : done.after;
    writeSet.setEdge(id, before, after);
    const isHidden =
      after === undefined &&
      entity !== undefined &&
      state.conflictResolver.isAlive(entity) &&
      !isDetached(entity);
    entities.mark(key, isHidden ? marks | Mark.hidden : marks);
  }
  for (const { before, after } of own?.indexes.values() ?? []) writeSet.setIndex(before, after);
  return writeSet;
}

/** The `Mark` flags that depend only on the entity itself. */
export function marksOf(entity: Entity | undefined, conflictResolver: ConflictResolver): number {
  return summarize(entity, conflictResolver).marks;
}

function nodeOf(
  id: string,
  image: Image | undefined,
  before: NodeRecord | undefined,
  version: number,
): NodeRecord | undefined {
  if (image === undefined) return undefined;
  const labels = labelsText(image.labels);
  const properties = canonicalText(image.properties);
  if (before?.labels === labels && before.properties === properties) return before;
  return nodeRecord(id, labels, properties, version);
}

function edgeOf(
  id: string,
  image: Image | undefined,
  before: EdgeRecord | undefined,
  version: number,
): EdgeRecord | undefined {
  if (image === undefined) return undefined;
  const { from, to, type } = image.shape as { from: string; to: string; type: string };
  const properties = canonicalText(image.properties);
  const isSame = before?.from === from && before.to === to && before.type === type;
  if (isSame && before.properties === properties) return before;
  return edgeRecord({ id, from, to, type, properties, version });
}

interface EntitySummary {
  readonly marks: number;
  /**
   * True if no field of the entity has concurrent versions or increments. The graph record that a
   * local command wrote can then be used without merging.
   */
  readonly isPlain: boolean;
}

function summarize(entity: Entity | undefined, conflictResolver: ConflictResolver): EntitySummary {
  if (entity === undefined) return { marks: 0, isPlain: true };
  let hasTombstone = false;
  let isPlain = !hasConcurrentIntents(entity);
  // Visit the fields with a callback, because a generator is slower and this runs for every entity
  // that any command changes.
  const inspect = ({ versions, runs }: Register) => {
    if (versions.length > 1 || runs !== undefined) isPlain = false;
    for (const { value } of versions)
      if (value === undefined || value === false) hasTombstone = true;
  };
  inspect(entity.existence);
  inspect(entity.shape);
  for (const register of entity.labels.values()) inspect(register);
  for (const register of entity.properties.values()) inspect(register);
  let isConflicted = !isPlain && hasConflicts(entity, conflictResolver);
  entity.intents?.forEach((register, name) => {
    if (!isRetention(name)) return;
    if (isResolved(register)) hasTombstone = true;
    else isConflicted = true;
  });
  const marks = (hasTombstone ? Mark.hasTombstone : 0) | (isConflicted ? Mark.conflicted : 0);
  return { marks, isPlain };
}
