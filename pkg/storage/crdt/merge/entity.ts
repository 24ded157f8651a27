import { EMPTY_REGISTER, type Register } from "./register.js";

/**
 * The CRDT state of a node (`n:id`), an edge (`e:id`), a user (`u:name`), or an index or
 * constraint (see `schema-replication.ts`). After a delete it remains as a tombstone until the delete is causally
 * stable.
 */
export interface Entity {
  readonly key: string;
  /** Whether the entity exists: a create or update assigns true, and a delete assigns false. */
  readonly existence: Register;
  /**
   * The fields other than labels and properties: an edge's endpoints and type (`{from, to, type}`),
   * or the definition of an index or constraint.
   */
  readonly shape: Register;
  readonly labels: ReadonlyMap<string, Register>;
  readonly properties: ReadonlyMap<string, Register>;
}

const NONE: ReadonlyMap<string, Register> = new Map();

export function emptyEntity(key: string): Entity {
  return { key, existence: EMPTY_REGISTER, shape: EMPTY_REGISTER, labels: NONE, properties: NONE };
}

export function isNodeKey(key: string): boolean {
  return key.startsWith("n:");
}

export function isUserKey(key: string): boolean {
  return key.startsWith("u:");
}

export function isEdgeKey(key: string): boolean {
  return key.startsWith("e:");
}

/** Ids of the nodes that any version of the edge references. */
export function endpointsOf(entity: Entity): readonly string[] {
  const ends = new Set<string>();
  for (const { value } of entity.shape.versions) {
    const { from, to } = value as unknown as { from: string; to: string };
    ends.add(from).add(to);
  }
  return [...ends];
}
