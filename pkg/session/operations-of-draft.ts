import type { WriteSet } from "../cypher/index.js";
import type { Operation, Precondition, Properties } from "../storage/index.js";
import { type EdgeValue, type NodeValue, toStoredMap, type ValueMap } from "../values/index.js";

/**
 * What a transaction has changed, as operations for the log, which runs no query. Each is guarded by
 * the version that its thing had when the transaction first looked at it: a rival's write in between
 * refuses the whole command. Changes are patches, so that what others write elsewhere in the same
 * thing before that moment stays.
 *
 * @param merged - keys of things that a MERGE passed over, since they had the id it wanted: their
 * versions are guarded too, or two MERGEs could pass each other
 */
export function operationsOfDraft(draft: WriteSet, merged: ReadonlySet<string>): Operation[] {
  const { nodes, edges } = draft.changes();
  const guard = (key: string, always: boolean): { if?: Precondition } => {
    const seen = draft.readSet.get(key);
    return seen === undefined || !(seen.read || always) ? {} : { if: { version: seen.version } };
  };
  const written = new Set<string>();
  const operations: Operation[] = [
    ...nodes.created.map(createNode),
    ...nodes.changed.map(({ id, properties, labelsAdded, labelsRemoved }) => {
      const hasLabels = labelsAdded.length + labelsRemoved.length > 0;
      const labels = hasLabels ? { labels: draft.node(id)?.labels ?? [] } : {};
      written.add(`n:${id}`);
      return {
        op: "patch_node" as const,
        id,
        ...(properties.size === 0 ? {} : { properties: patchOf(properties) }),
        ...labels,
        ...guard(`n:${id}`, hasLabels),
      };
    }),
    ...edges.created.map(createEdge),
    ...edges.changed.map(({ id, properties }) => {
      written.add(`e:${id}`);
      const patch = { op: "patch_edge" as const, id, properties: patchOf(properties) };
      return { ...patch, ...guard(`e:${id}`, false) };
    }),
    ...edges.deleted.map((id) => ({ op: "delete_edge" as const, id, ...guard(`e:${id}`, true) })),
    ...nodes.deleted.map((id) => ({ op: "delete_node" as const, id, ...guard(`n:${id}`, true) })),
  ];
  for (const id of [...edges.deleted]) written.add(`e:${id}`);
  for (const id of [...nodes.deleted]) written.add(`n:${id}`);
  for (const id of nodes.touched) {
    written.add(`n:${id}`);
    operations.push({ op: "touch_node", id, ...guard(`n:${id}`, true) });
  }
  for (const id of edges.touched) {
    written.add(`e:${id}`);
    operations.push({ op: "touch_edge", id, ...guard(`e:${id}`, true) });
  }
  for (const key of merged) {
    const version = draft.readSet.get(key)?.version ?? 0;
    if (written.has(key) || version === 0) continue;
    const op = key.startsWith("n:") ? ("patch_node" as const) : ("patch_edge" as const);
    operations.push({ op, id: key.slice(2), ...UNCHANGED, if: { version } });
  }
  return operations;
}

/** A patch that changes nothing still refuses the command when the version is another one. */
const UNCHANGED = { properties: {} } as const;

export function isNewer({ op }: Operation): boolean {
  return op === "touch_node" || op === "touch_edge" || op === "note";
}

/**
 * For members that do not know them: two that only took the same thing as a lock are not told apart
 * there, and who repeats a request is told what would be so now.
 */
export function withoutNewer(operations: readonly Operation[]): readonly Operation[] {
  return operations.flatMap((one): Operation[] => {
    if (one.op === "touch_node") return [{ ...one, op: "patch_node", ...UNCHANGED }];
    if (one.op === "touch_edge") return [{ ...one, op: "patch_edge", ...UNCHANGED }];
    return one.op === "note" ? [] : [one];
  });
}

function createNode({ id, labels, properties }: NodeValue): Operation {
  const content = { labels, properties: toStoredMap(properties) };
  return { op: "put_node", id, ...content, if: { exists: false } };
}

function createEdge({ id, from, to, type, properties }: EdgeValue): Operation {
  const content = { from, to, type, properties: toStoredMap(properties) };
  return { op: "put_edge", id, ...content, if: { exists: false } };
}

/** `toStoredMap` keeps nulls, which remove properties. */
const patchOf = (properties: ValueMap): Properties => toStoredMap(properties);
