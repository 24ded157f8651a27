import type { Key, RangeSeek, SearchIndex } from "../../../storage/keyed-graph.ts";
import {
  groupingKey,
  NodeValue,
  numericId,
  SORT_KEY_BYTES_KEPT,
  sortKey,
  type Value,
} from "../../../storage/values/index.ts";
import type { EdgeEntry, NodeEntry } from "./entries.ts";
import { type EntryIndex, HashIndex, OrderedIndex, type OrderedKey } from "./entry-indexes.ts";

type Entry = NodeEntry | EdgeEntry;

/** Which relationships of a node are wanted. */
export interface Incidence {
  readonly node: Key;
  readonly isOutgoing: boolean;
  readonly type: string | undefined;
  /** The node at the other end. */
  readonly other: Key | undefined;
}

const NONE: readonly never[] = [];
const ALL = [0] as const;

export const namesOf = ({ value }: Entry): readonly string[] =>
  value instanceof NodeValue ? value.labels : [value.type];

/** Equal for lists of values that are pairwise equal; undefined if one is null, which equals nothing. */
export function equalityKey(values: readonly Value[]): unknown {
  if (values.includes(null)) return undefined;
  return groupingKey(values.length === 1 ? (values[0] as Value) : values);
}

/** The key that a range index has for the values of its properties, as an `OrderedKey` holds it. */
export function orderOf(values: readonly Value[]): string {
  return Buffer.concat(values.map(sortKey)).toString("latin1", 0, SORT_KEY_BYTES_KEPT);
}

/**
 * The written nodes or relationships of a transaction. Each index over them is built at its first
 * use, so that a statement that only writes maintains none. The sets that the indexes return change
 * with the next write.
 */
export class WrittenEntities<E extends Entry> {
  readonly byId = new Map<string, E>();
  readonly byKey = new Map<Key, E>();
  /** The entries of entities that exist in the snapshot. Each becomes an operation in the log. */
  storedCount = 0;
  /** Those of them that the transaction has deleted. */
  deletedCount = 0;
  /** Those of them that another transaction has deleted since, and that have a negative key. */
  orphanCount = 0;
  /** The new entities that have not been deleted again. */
  createdCount = 0;
  /** How often an entry has been set or removed. */
  writes = 0;
  /** The entries that have been visited in bulk. */
  probes = 0;
  readonly #indexes = new Map<string | number, EntryIndex<E>>();

  /** Sets or removes an entry. @returns the previous one */
  set(id: string, entry: E | undefined): E | undefined {
    const before = this.byId.get(id);
    this.writes += 1;
    if (before !== undefined) this.#count(before, -1);
    // After a restore, another entry may have taken over the key already.
    if (before !== undefined && before.key !== entry?.key && this.byKey.get(before.key) === before)
      this.byKey.delete(before.key);
    if (entry === undefined) this.byId.delete(id);
    else {
      this.byId.set(id, entry);
      this.byKey.set(entry.key, entry);
      this.#count(entry, 1);
    }
    if (before !== undefined && entry !== undefined && before.key !== entry.key)
      this.#indexes.clear();
    if (this.#indexes.size > 0)
      for (const index of this.#indexes.values()) index.replace(before, entry);
    return before;
  }

  clear(): void {
    for (const part of [this.byId, this.byKey, this.#indexes]) part.clear();
    this.storedCount = 0;
    this.deletedCount = 0;
    this.orphanCount = 0;
    this.createdCount = 0;
  }

  /** The entries that have one of the keys; all entries without keys. */
  among(keys: readonly ArrayLike<Key>[] | undefined): Iterable<E> {
    const wanted = keys && new Set(keys.flatMap((part) => Array.from(part)));
    this.probes += (wanted ?? this.byId).size;
    if (wanted === undefined) return this.byId.values();
    return [...wanted].flatMap((key) => this.byKey.get(key) ?? []);
  }

  /** The entities with a label or of a type, or all of them, except deleted ones. */
  named(name: string | undefined): ReadonlySet<Key> {
    return name === undefined
      ? this.#hashed("all", ({ deleted }) => (deleted ? NONE : ALL)).get(0)
      : this.#byName().get(name);
  }

  /** The labels or types of the entities that have not been deleted. */
  names(): string[] {
    return this.#byName().groups() as string[];
  }

  propertyKeys(): string[] {
    return this.#hashed("properties", ({ deleted, value }) =>
      deleted ? NONE : [...value.properties.keys()],
    ).groups() as string[];
  }

  withNumericId(id: number): ReadonlySet<Key> {
    return this.#hashed("id", ({ deleted, value }) => (deleted ? NONE : [numericId(value.id)])).get(
      id,
    );
  }

  /** How the writes change the snapshot's count of a label or type, or of all entities. */
  countChange(name: string | undefined): number {
    if (name === undefined) return this.named(name).size - this.storedCount + this.orphanCount;
    const replaced = this.#hashed("stored names", ({ base, key }) => {
      if (base === undefined || key < 0) return NONE;
      return "type" in base ? [base.type] : base.labels;
    });
    return this.named(name).size - replaced.get(name).size;
  }

  /** The entities of `named` whose properties may equal the values. */
  withValues(
    name: string | undefined,
    properties: readonly string[],
    values: readonly Value[],
  ): ReadonlySet<Key> {
    return this.#hashed(`values\0${name ?? ""}\0${properties.join("\0")}`, (entry) => {
      const group = isNamed(entry, name) ? equalityKey(valuesOf(entry, properties)) : undefined;
      return group === undefined ? NONE : [group];
    }).get(equalityKey(values));
  }

  /** The entities that a range of an index would hold after the commit, in its order. */
  inRange({ label, properties }: SearchIndex, seek: RangeSeek): Iterator<OrderedKey, void> {
    const create = (): OrderedIndex<E> =>
      new OrderedIndex((entry) =>
        isNamed(entry, label) && entry.value.properties.has(properties[0] as string)
          ? orderOf(valuesOf(entry, properties))
          : undefined,
      );
    return this.#index(`order\0${label}\0${properties.join("\0")}`, create).range(seek);
  }

  /** The relationships of a node that the transaction has created, or stored ones that it has deleted. */
  incident(change: "created" | "deleted", wanted: Incidence): ReadonlySet<Key> {
    const { node, isOutgoing, type, other } = wanted;
    const isCreated = change === "created";
    const hasType = type !== undefined;
    const hasOther = other !== undefined;
    const shape = (isCreated ? 8 : 0) + (isOutgoing ? 4 : 0) + (hasType ? 2 : 0) + Number(hasOther);
    return this.#hashed(shape, (entry) => {
      const { key, base, deleted, source, target, value } = entry as EdgeEntry;
      if (isCreated ? base !== undefined || deleted : key < 0 || !deleted) return NONE;
      const far = hasOther ? (isOutgoing ? target : source) : undefined;
      return [incidenceKey(isOutgoing ? source : target, hasType ? value.type : undefined, far)];
    }).get(incidenceKey(node, type, other));
  }

  #byName(): HashIndex<E> {
    return this.#hashed("names", (entry) => (entry.deleted ? NONE : namesOf(entry)));
  }

  #hashed(name: string | number, groupsOf: (entry: E) => readonly unknown[]): HashIndex<E> {
    return this.#index(name, () => new HashIndex(groupsOf));
  }

  #index<I extends EntryIndex<E>>(name: string | number, create: () => I): I {
    let index = this.#indexes.get(name) as I | undefined;
    if (index === undefined) {
      index = create();
      this.#indexes.set(name, index);
      this.probes += this.byId.size;
      for (const entry of this.byId.values()) index.replace(undefined, entry);
    }
    return index;
  }

  #count({ base, deleted, key }: E, sign: 1 | -1): void {
    if (base === undefined) {
      if (!deleted) this.createdCount += sign;
      return;
    }
    this.storedCount += sign;
    if (deleted) this.deletedCount += sign;
    if (key < 0) this.orphanCount += sign;
  }
}

const isNamed = (entry: Entry, name: string | undefined): boolean =>
  !entry.deleted && (name === undefined || namesOf(entry).includes(name));

const valuesOf = ({ value }: Entry, properties: readonly string[]): Value[] =>
  properties.map((name) => value.properties.get(name) ?? null);

const incidenceKey = (node: Key, type: string | undefined, other: Key | undefined): unknown =>
  type === undefined && other === undefined ? node : `${node} ${other} ${type}`;
