import { edgeImage, hasEnd, nodeImage } from "../crdt/apply/images.ts";
import type { Session } from "../crdt/apply/materialize.ts";
import type { Image } from "../crdt/conflicts/conflict-resolver.ts";
import { diffImages, type EntityWrite } from "../crdt/merge/write-change.ts";
import type { Operation } from "../graph/graph.ts";
import type { WriteSet } from "../graph/write-set.ts";

/**
 * Below format level 8: converts a client command's write set into one CRDT write per changed entity.
 * Deleting a node also deletes its hidden edges: those that still exist in the CRDT state but are
 * absent from the graph because their other endpoint is deleted.
 */
export function toEntityWrites(writeSet: WriteSet, session: Session): EntityWrite[] {
  const writes: EntityWrite[] = [];
  for (const [id, { before, after }] of writeSet.edges) {
    if (before === after) continue;
    const key = `e:${id}`;
    const known = before === undefined ? hiddenImage(session, key) : edgeImage(before);
    const write = diffImages(key, known, edgeImage(after));
    writes.push(withIncrements(write, edgeImage(before), edgeImage(after), writeSet));
  }
  const hidden = new Set<string>();
  for (const [id, { before, after }] of writeSet.nodes) {
    if (before === after) continue;
    const [was, is] = [nodeImage(before), nodeImage(after)];
    writes.push(withIncrements(diffImages(`n:${id}`, was, is), was, is, writeSet));
    if (after !== undefined) continue;
    for (const { key } of session.entities.edgesAt(id)) {
      if (writeSet.edges.has(key.slice(2)) || session.state.image(key) !== undefined) continue;
      if (hasEnd(hiddenImage(session, key)?.shape, id)) hidden.add(key);
    }
  }
  for (const key of hidden) writes.push({ key, existence: false });
  return writes;
}

/** Marks the assignments that a command made under a version precondition as read-modify-writes. */
export function markGuarded(
  writes: readonly EntityWrite[],
  operations: readonly Operation[],
): EntityWrite[] {
  const guarded = new Set<string>();
  for (const operation of operations) {
    if (!("if" in operation) || operation.if === undefined) continue;
    if (!("version" in operation.if) || operation.if.version === 0) continue;
    guarded.add(`${operation.op.endsWith("_node") ? "n" : "e"}:${operation.id}`);
  }
  return writes.map((write) =>
    write.properties?.size && guarded.has(write.key) ? { ...write, guarded: true } : write,
  );
}

/**
 * If the command only incremented a property, replicates the delta instead of the new value, so
 * that concurrent increments are not lost. A property that the same command also assigned stays an
 * assignment.
 */
function withIncrements(
  write: EntityWrite,
  before: Image | undefined,
  after: Image | undefined,
  { increments }: WriteSet,
): EntityWrite {
  const sums = increments.get(write.key);
  if (sums === undefined || before === undefined || after === undefined) return write;
  const properties = new Map(write.properties);
  const added = new Map<string, number>();
  for (const [name, by] of sums) {
    const was = Object.hasOwn(before.properties, name) ? before.properties[name] : 0;
    const isSum = typeof was === "number" && after.properties[name] === was + by;
    if (!isSum || !properties.has(name) || !Number.isSafeInteger(by)) continue;
    properties.delete(name);
    added.set(name, by);
  }
  return { ...write, properties, increments: added };
}

/** An edge's merged value, even if a deleted endpoint hides it; undefined if it is deleted. */
function hiddenImage({ state, entities }: Session, key: string): Image | undefined {
  const entity = entities.get(key);
  const isAlive = entity !== undefined && state.conflictResolver.isAlive(entity);
  return isAlive ? state.conflictResolver.image(entity) : undefined;
}
