import { EMPTY_REGISTER, type Register } from "./register.js";

/**
 * A node (`n:id`), an edge (`e:id`), or an index or constraint (see `schema-replication.ts`), with the
 * origin of each part. It stays after its deletion, as a tombstone, until every region has seen that.
 */
export interface Thing {
  readonly key: string;
  /** true: somebody wrote to it; false: somebody deleted it. */
  readonly life: Register;
  /** Of an edge: `{from, to, type}`; of an index or constraint: its definition. */
  readonly shape: Register;
  readonly labels: ReadonlyMap<string, Register>;
  readonly properties: ReadonlyMap<string, Register>;
}

const NONE: ReadonlyMap<string, Register> = new Map();

export function emptyThing(key: string): Thing {
  return { key, life: EMPTY_REGISTER, shape: EMPTY_REGISTER, labels: NONE, properties: NONE };
}

export function isNodeKey(key: string): boolean {
  return key.startsWith("n:");
}

export function isEdgeKey(key: string): boolean {
  return key.startsWith("e:");
}

/** Ids of the nodes that any version of the edge hangs on. */
export function endsOf(thing: Thing): readonly string[] {
  const ends = new Set<string>();
  for (const { value } of thing.shape.versions) {
    const { from, to } = value as unknown as { from: string; to: string };
    ends.add(from).add(to);
  }
  return [...ends];
}
