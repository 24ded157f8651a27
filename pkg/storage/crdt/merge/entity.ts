import { EMPTY_REGISTER, type Register } from "./register.ts";

/**
 * The CRDT state of a node (`n:id`), an edge (`e:id`), a user (`u:name`), or an index or
 * constraint (see `schema-replication.ts`). After a delete it remains as a tombstone until the delete is causally
 * stable.
 */
export interface Entity {
  readonly key: string;
  /**
   * Whether the entity exists: a create or update assigns true, and a delete assigns false. An edge
   * that is deleted with an endpoint is assigned null; see `isDetached`.
   */
  readonly existence: Register;
  /**
   * The fields other than labels and properties: an edge's endpoints and type (`{from, to, type}`),
   * or the definition of an index or constraint.
   */
  readonly shape: Register;
  readonly labels: ReadonlyMap<string, Register>;
  readonly properties: ReadonlyMap<string, Register>;
  /** The latest writes with each `Intent`. Undefined instead of empty. */
  readonly intents?: ReadonlyMap<string, Register> | undefined;
}

const NONE: ReadonlyMap<string, Register> = new Map();

export function emptyEntity(key: string): Entity {
  return {
    key,
    existence: EMPTY_REGISTER,
    shape: EMPTY_REGISTER,
    labels: NONE,
    properties: NONE,
    intents: undefined,
  };
}

/**
 * Whether the edge was deleted only because an endpoint was. It exists whenever both endpoints do, so
 * it shares the outcome of the node's deletion.
 */
export function isDetached({ existence: { versions } }: Entity): boolean {
  return versions.length > 0 && versions.every(({ value }) => value === null);
}

/** The versions that decide whether the entity exists. Detaching yields to any concurrent write. */
export function existenceOf(entity: Entity): Register {
  const { existence } = entity;
  if (existence.versions.length < 2 || isDetached(entity)) return existence;
  return { versions: existence.versions.filter(({ value }) => value !== null) };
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
