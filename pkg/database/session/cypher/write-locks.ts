import { hash } from "node:crypto";
import { edgeKey, nodeKey } from "../../../storage/graph/command-keys.ts";
import type { SchemaDefinition } from "../../../storage/index.ts";
import {
  type EdgeValue,
  NodeValue,
  plainName,
  toStored,
  type Value,
} from "../../../storage/values/index.ts";
import type { EdgeEntry, Entries, NodeEntry } from "../../cypher/index.ts";
import { existenceKey, GRAPH_PREDICATES } from "../../txn/coordinator/graph-footprint.ts";
import type { LockMode, LockSet } from "../../txn/index.ts";
import { packKeys } from "../../txn/locks/lock-modes.ts";
import { baseValue } from "./constrained-entities.ts";
import { normalized, uniqueValue } from "./unique-values.ts";

type AddLock = (mode: LockMode, key: string) => void;

export interface SavedLocks {
  readonly mergedNodes: readonly (readonly [string, string])[];
  readonly mergedEdges: readonly string[];
  readonly shared: readonly string[];
}

/**
 * Derives a transaction's locks from its write set. Every written entity is locked, whether or not
 * its value changed. A new entity needs no lock, because no other transaction can see it.
 */
export class WriteLocks {
  /** The key of the pattern for which MERGE created each node. */
  readonly #mergedNodes: Map<string, string>;
  readonly #mergedEdges: Set<string>;
  readonly #shared: Set<string>;

  constructor(saved?: SavedLocks) {
    this.#mergedNodes = new Map(saved?.mergedNodes);
    this.#mergedEdges = new Set(saved?.mergedEdges);
    this.#shared = new Set(saved?.shared);
  }

  save(): SavedLocks {
    return {
      mergedNodes: [...this.#mergedNodes],
      mergedEdges: [...this.#mergedEdges],
      shared: [...this.#shared],
    };
  }

  onMerge(entity: NodeValue | EdgeValue): void {
    if (entity instanceof NodeValue) this.#mergedNodes.set(entity.id, patternKey(entity));
    else this.#mergedEdges.add(entity.id);
  }

  lockShared(entity: NodeValue | EdgeValue): void {
    this.#shared.add(entity instanceof NodeValue ? nodeKey(entity.id) : edgeKey(entity.id));
  }

  /** Call when a batch of `IN TRANSACTIONS` ends. */
  endBatch(): void {
    this.#shared.clear();
    this.#mergedNodes.clear();
    this.#mergedEdges.clear();
  }

  /**
   * The locks for some of a transaction's writes. Keys are sorted, which avoids most deadlocks.
   * @param all - the whole write set
   * @param storedEnds - the stored nodes that gain relationships, if the entries do not show them all
   */
  of(
    written: Entries,
    all: Entries,
    constraints: readonly SchemaDefinition[],
    storedEnds?: string[],
  ): LockSet {
    const locks = new Map<LockMode, Set<string>>();
    const add: AddLock = (mode, key) => {
      const keys = locks.get(mode);
      if (keys === undefined) locks.set(mode, new Set([key]));
      else keys.add(key);
    };
    for (const key of this.#shared) add("share", key);
    const onNodes = constraints.filter(({ entity }) => entity === undefined);
    for (const [id, entry] of written.nodes) {
      const key = entry.base === undefined ? this.#mergedNodes.get(id) : nodeKey(id);
      if (key !== undefined) add("exclusive", key);
      if (entry.base !== undefined && entry.deleted) add("access exclusive", existenceKey(id));
      for (const constraint of onNodes) lockUniqueValues(constraint, entry, add);
    }
    const onEdges = constraints.filter(({ entity }) => entity !== undefined);
    const ends = new Set<string>();
    const isStored = (end: string): boolean =>
      all.nodes.size === 0 || !all.nodes.has(end) || all.nodes.get(end)?.base !== undefined;
    for (const [id, entry] of written.edges) {
      const { base, value } = entry;
      for (const constraint of onEdges) lockUniqueValues(constraint, entry, add);
      if (base !== undefined) add("exclusive", edgeKey(id));
      else ends.add(value.from).add(value.to);
      if (base === undefined && this.#mergedEdges.has(id))
        for (const end of [value.from, value.to].filter(isStored)) add("exclusive", nodeKey(end));
    }
    // Comparing concatenated keys would flatten each of them first.
    const shared = inLockOrder(storedEnds ?? [...ends].filter(isStored));
    const sorted = [...locks].map(([mode, keys]) => [mode, inLockOrder([...keys])]);
    if (shared.length >= PACKED_KEYS_MIN)
      return { ...Object.fromEntries(sorted), packed: packKeys(existenceKey(""), shared) };
    if (shared.length > 0) sorted.push(["access share", shared.map(existenceKey)]);
    return Object.fromEntries(sorted);
  }
}

const PACKED_KEYS_MIN = 256;
/** Sorting more keys costs more than the deadlocks, which the lock manager resolves by yielding. */
const SORTED_KEYS_MAX = 4_096;

const inLockOrder = (keys: string[]): string[] =>
  keys.length > SORTED_KEYS_MAX ? keys : keys.sort();

/** Locks the values that an entity takes or gives up, also if it was created and deleted again. */
function lockUniqueValues(
  constraint: SchemaDefinition,
  entry: NodeEntry | EdgeEntry,
  add: AddLock,
): void {
  const { base, value, deleted, patch } = entry;
  const isRelabeled = "labels" in entry && entry.labels.has(constraint.label);
  const isKept = !isRelabeled && !constraint.properties.some((name) => patch.has(plainName(name)));
  if (base !== undefined && !deleted && isKept) return;
  const before = uniqueValue(constraint, baseValue(base));
  const after = uniqueValue(constraint, value);
  if (before?.key === after?.key && !deleted) return;
  const predicate = GRAPH_PREDICATES[constraint.entity === undefined ? "value" : "edgeValue"];
  for (const unique of [before, after]) {
    if (unique === undefined) continue;
    add("exclusive", unique.key);
    // A write outside a transaction knows no constraints: it waits for a locked property value.
    const last = toStored(unique.values.at(-1) as Value);
    add("share", predicate(constraint.properties.at(-1) as string, last));
  }
}

/** Equal for equivalent patterns, in any order of labels and keys and any spelling of a number. */
function patternKey({ labels, properties }: NodeValue): string {
  const pairs = [...properties.keys()]
    .sort()
    .map((name) => [name, normalized(properties.get(name) as Value)]);
  return `m:${hash("sha1", JSON.stringify([labels, pairs]), "base64url")}`;
}
