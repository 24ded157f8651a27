/**
 * Converts a client command into CRDT writes from format level 8 on. They hold what the command wrote,
 * whereas those of `entity-writes.ts` hold only the difference that it made.
 */

import type { Operation } from "../../graph/graph.ts";
import type { WriteSet } from "../../graph/write-set.ts";
import { type Entity, endpointsOf, isDetached, isEdgeKey, isNodeKey } from "../merge/entity.ts";
import type { EntityWrite } from "../merge/write-change.ts";
import { toUpdate } from "./entity-update.ts";
import { edgeImage, hasEnd, nodeImage } from "./images.ts";
import type { Session } from "./materialize.ts";
import { writtenFields } from "./written-fields.ts";

export function toCommandWrites(
  operations: readonly Operation[],
  writeSet: WriteSet,
  session: Session,
  retains: boolean,
): EntityWrite[] {
  const writes = new Map<string, EntityWrite>();
  for (const [key, fields] of writtenFields(operations)) {
    const id = key.slice(2);
    const isEdge = isEdgeKey(key);
    const isChanged = (isEdge ? writeSet.edges : writeSet.nodes).has(id);
    if (!isChanged && fields.isEmpty) continue;
    const after = isEdge ? edgeImage(writeSet.edge(id)) : nodeImage(writeSet.node(id));
    if (after === undefined) continue;
    let before: typeof after | undefined = after;
    if (isChanged && isEdge) before = edgeImage(writeSet.edges.get(id)?.before);
    else if (isChanged) before = nodeImage(writeSet.nodes.get(id)?.before);
    writes.set(key, toUpdate(key, { before, after, fields, retains }, session));
  }
  addEdgeDeletions(writes, writeSet, session);
  for (const [id, { before, after }] of writeSet.nodes) {
    if ((before === undefined) === (after === undefined)) continue;
    const key = `n:${id}`;
    if (after === undefined) writes.set(key, { key, existence: false });
    if (session.entities.get(key) === undefined) continue;
    for (const edge of session.entities.edgesAt(id)) {
      if (writes.has(edge.key)) continue;
      const write = after === undefined ? detachHidden(edge, id, session) : deleteDetached(edge);
      if (write !== undefined) writes.set(edge.key, write);
    }
  }
  const all: EntityWrite[] = [];
  for (const write of writes.values()) {
    const { key } = write;
    const wasVisible = (isEdgeKey(key) ? writeSet.edges : writeSet.nodes).get(key.slice(2))?.before;
    all.push(wasVisible ? write : withEndpointConflicts(write, session));
  }
  return all;
}

/** A write of a hidden edge, or of the deleted node that hides it, supersedes their conflict. */
export function withEndpointConflicts(
  write: EntityWrite,
  { state, entities }: Session,
): EntityWrite {
  const { key, existence } = write;
  const entity = entities.get(key);
  if (entity === undefined) return write;
  if (isEdgeKey(key)) {
    if (existence && write.shape === undefined) return write;
    return {
      ...write,
      endpointConflicts: state.liveConflictsOf(entity).filter(({ kind }) => kind === "edge_end"),
    };
  }
  if (!existence || !isNodeKey(key) || state.conflictResolver.isAlive(entity)) return write;
  const id = key.slice(2);
  const conflicts = [...entities.edgesAt(id)].flatMap((edge) => state.liveConflictsOf(edge));
  return { ...write, endpointConflicts: conflicts.filter(({ field }) => field === `end:${id}`) };
}

function addEdgeDeletions(
  writes: Map<string, EntityWrite>,
  { nodes, edges }: WriteSet,
  { entities }: Session,
): void {
  const isDeleted = (id: string): boolean => nodes.has(id) && nodes.get(id)?.after === undefined;
  for (const [id, { before, after }] of edges) {
    if (before === undefined || after !== undefined) continue;
    const key = `e:${id}`;
    const edge = isDeleted(before.from) || isDeleted(before.to) ? entities.get(key) : undefined;
    writes.set(key, edge === undefined ? { key, existence: false } : detach(edge));
  }
}

/** Extends a resolution that deletes a node to the node's visible edges. */
export function withDetachedEdges(
  deletion: EntityWrite,
  { state, entities }: Session,
): readonly EntityWrite[] {
  const id = deletion.key.slice(2);
  const edges = isNodeKey(deletion.key) ? [...entities.edgesAt(id)] : [];
  const attached = edges.filter(
    (edge) => !isDetached(edge) && hasEnd(state.image(edge.key)?.shape, id),
  );
  return [deletion, ...attached.map(detach)];
}

/**
 * Deletes an edge for as long as an endpoint is deleted. An edge whose versions connect different
 * nodes is deleted outright, because another version could win later.
 */
function detach(edge: Entity): EntityWrite {
  const ends = endpointsOf(edge);
  const isUndisputed = edge.shape.versions.every(({ value }) =>
    ends.every((id) => hasEnd(value, id)),
  );
  return { key: edge.key, existence: false, detached: isUndisputed || undefined };
}

/** An edge that its other endpoint hides is in conflict, which under `manual` must stay open. */
function detachHidden(edge: Entity, id: string, { state }: Session): EntityWrite | undefined {
  const resolver = state.conflictResolver;
  if (resolver.strategy === "manual" || isDetached(edge) || !resolver.isAlive(edge))
    return undefined;
  return hasEnd(resolver.winner(edge.shape)?.value, id) ? detach(edge) : undefined;
}

/** A node that is created again does not inherit the edges that were deleted with it. */
function deleteDetached(edge: Entity): EntityWrite | undefined {
  return isDetached(edge) ? { key: edge.key, existence: false } : undefined;
}
