import { ReplicationError } from "../../../replication/errors.ts";
import { LEVEL_FLOOR } from "../../../storage/apply/format-level.ts";
import { edgeKey, nodeKey } from "../../../storage/graph/command-keys.ts";
import {
  CREATION_BATCH_MIN,
  type CreationBatch,
  encodeCreations,
} from "../../../storage/graph/creation-batch.ts";
import { ABSENT, isCreation } from "../../../storage/graph/creations.ts";
import { mayHaveFloats } from "../../../storage/graph/packed-operations.ts";
import { validateOperations } from "../../../storage/graph/validate.ts";
import type { Operation, Precondition } from "../../../storage/index.ts";
import { type EdgeValue, type NodeValue, toStoredMap } from "../../../storage/values/index.ts";
import type { WriteSet } from "../../cypher/index.ts";
import type { WriteMode } from "./protocol.ts";
import { withIntent } from "./write-intents.ts";

type Guard = { readonly if?: Precondition };

/**
 * Converts a write set to operations for the log. Each written entity is guarded by the version that
 * the transaction read, so that a writer which takes no locks cannot go unnoticed.
 *
 * @param skipped - keys of the entities that had the id which a MERGE derived. Their versions are
 * guarded too, or two MERGEs could arrive at different ids
 */
export function toOperations(
  writeSet: WriteSet,
  skipped: ReadonlySet<string>,
  mode?: WriteMode,
): Operation[] {
  const { nodes, edges } = writeSet.changes();
  const guarded = new Set<string>();
  const guard = (key: string): Guard => {
    guarded.add(key);
    const seen = writeSet.readSet.get(key);
    return seen === undefined ? {} : { if: { version: seen.version } };
  };
  const operations: Operation[] = [
    ...nodes.created.map(createNode),
    ...nodes.changed.flatMap(({ id, properties, labelsAdded, labelsRemoved }): Operation[] => {
      const entry = writeSet.entries.nodes.get(id);
      const patch = {
        ...(properties.size === 0 ? {} : { properties: toStoredMap(properties) }),
        ...(labelsAdded.length + labelsRemoved.length > 0
          ? { labels: entry?.value.labels ?? [] }
          : {}),
      };
      const check = guard(nodeKey(id));
      return Object.keys(patch).length === 0 ? [] : [{ op: "patch_node", id, ...patch, ...check }];
    }),
    ...edges.created.map(createEdge),
    ...edges.changed.flatMap(({ id, properties }): Operation[] => {
      const check = guard(edgeKey(id));
      if (properties.size === 0) return [];
      return [{ op: "patch_edge", id, properties: toStoredMap(properties), ...check }];
    }),
    ...edges.deleted.map((id) => ({ op: "delete_edge" as const, id, ...guard(edgeKey(id)) })),
    ...nodes.deleted.map((id) => ({ op: "delete_node" as const, id, ...guard(nodeKey(id)) })),
    ...nodes.touched.map((id) => ({ op: "touch_node" as const, id, ...guard(nodeKey(id)) })),
    ...edges.touched.map((id) => ({ op: "touch_edge" as const, id, ...guard(edgeKey(id)) })),
  ];
  for (const key of skipped) {
    const version = writeSet.readSet.get(key)?.version ?? 0;
    if (guarded.has(key) || version === 0) continue;
    const op = key.startsWith("n:") ? ("patch_node" as const) : ("patch_edge" as const);
    operations.push({ op, id: key.slice(2), ...UNCHANGED, if: { version } });
  }
  const { entries } = writeSet;
  return mode?.isMultiRegion ? operations.map((one) => withIntent(one, entries)) : operations;
}

/**
 * Encodes the write set of a load where it was built, so that no other thread handles its entities
 * before the writer.
 * @returns undefined if the operations must be sent as a list, which also reports an invalid one
 */
export function toCreationBatch(operations: readonly Operation[]): CreationBatch | undefined {
  const isLoad = operations.length >= CREATION_BATCH_MIN && operations.every(isCreation);
  if (!isLoad || mayHaveFloats(operations)) return undefined;
  try {
    return encodeCreations(validateOperations(operations, LEVEL_FLOOR));
  } catch (error) {
    if (error instanceof ReplicationError) return undefined;
    throw error;
  }
}

/** A patch that changes nothing still refuses the command when the version is another one. */
const UNCHANGED = { properties: {} } as const;

function createNode({ id, labels, properties }: NodeValue): Operation {
  return { op: "put_node", id, labels, properties: toStoredMap(properties), if: ABSENT };
}

function createEdge({ id, from, to, type, properties }: EdgeValue): Operation {
  return { op: "put_edge", id, from, to, type, properties: toStoredMap(properties), if: ABSENT };
}
