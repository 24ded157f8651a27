import type { Key } from "../../storage/keyed-graph.js";
import { groupingKey, NodeValue, type Value } from "../../values/index.js";
import type { EdgeEntry, NodeEntry } from "./entries.js";

type Entry = NodeEntry | EdgeEntry;

/** The groups to which an entry belongs in one index. */
type Grouping<E> = (entry: E) => readonly unknown[];

const NONE: ReadonlySet<Key> = new Set();

export const namesOf = ({ value }: Entry): readonly string[] =>
  value instanceof NodeValue ? value.labels : [value.type];

/**
 * The written nodes or relationships of a transaction. Each index over them is built at its first
 * use, so that a statement that only writes maintains none.
 */
export class WrittenEntities<E extends Entry> {
  readonly byId = new Map<string, E>();
  readonly byKey = new Map<Key, E>();
  /** The entries of entities that exist in the snapshot. Each becomes an operation in the log. */
  storedCount = 0;
  /** The new entities that have not been deleted again. */
  createdCount = 0;
  /** The entries that have been written, visited or looked up in bulk. */
  probes = 0;
  readonly #indexes = new Map<
    string,
    { readonly groupsOf: Grouping<E>; readonly keys: Map<unknown, Set<Key>> }
  >();

  /** Sets or removes an entry. @returns the previous one */
  set(id: string, entry: E | undefined): E | undefined {
    const before = this.byId.get(id);
    this.probes += 1;
    if (before !== undefined) this.#account(before, -1);
    // After a restore, another entry may have taken over the key already.
    if (before !== undefined && before.key !== entry?.key && this.byKey.get(before.key) === before)
      this.byKey.delete(before.key);
    if (entry === undefined) this.byId.delete(id);
    else {
      this.byId.set(id, entry);
      this.byKey.set(entry.key, entry);
      this.#account(entry, 1);
    }
    if (before !== undefined && entry !== undefined && before.key !== entry.key)
      this.#indexes.clear();
    return before;
  }

  clear(): void {
    for (const part of [this.byId, this.byKey, this.#indexes]) part.clear();
    [this.storedCount, this.createdCount] = [0, 0];
  }

  values(): E["value"][] {
    this.probes += this.byId.size;
    return [...this.byId.values()].flatMap(({ value, deleted }) => (deleted ? [] : value));
  }

  /** The entities with a label or of a type, or all of them. Deleted ones are in no index. */
  named(name: string | undefined): ReadonlySet<Key> {
    return name === undefined
      ? this.#lookUp("all", () => [0], 0)
      : this.#lookUp("names", namesOf, name);
  }

  withValue(name: string, property: string, value: Value): ReadonlySet<Key> {
    const groupsOf = (entry: E): readonly unknown[] => {
      const own = namesOf(entry).includes(name) ? entry.value.properties.get(property) : undefined;
      return own === undefined ? [] : [groupingKey(own)];
    };
    return this.#lookUp(`value\0${name}\0${property}`, groupsOf, groupingKey(value));
  }

  /** The new relationships that have a node as their source or target. */
  createdAt(node: Key, end: "source" | "target"): ReadonlySet<Key> {
    return this.#lookUp(
      end,
      (entry) => (entry.base === undefined ? [(entry as EdgeEntry)[end]] : []),
      node,
    );
  }

  #lookUp(name: string, groupsOf: Grouping<E>, group: unknown): ReadonlySet<Key> {
    let index = this.#indexes.get(name);
    if (index === undefined) {
      index = { groupsOf, keys: new Map() };
      this.#indexes.set(name, index);
      this.probes += this.byId.size;
      for (const entry of this.byId.values())
        if (!entry.deleted) update(index.keys, groupsOf(entry), entry.key, 1);
    }
    const keys = index.keys.get(group) ?? NONE;
    this.probes += keys.size;
    return keys;
  }

  #account(entry: E, sign: 1 | -1): void {
    if (entry.base !== undefined) this.storedCount += sign;
    else if (!entry.deleted) this.createdCount += sign;
    if (entry.deleted || this.#indexes.size === 0) return;
    for (const { groupsOf, keys } of this.#indexes.values())
      update(keys, groupsOf(entry), entry.key, sign);
  }
}

function update(
  index: Map<unknown, Set<Key>>,
  groups: readonly unknown[],
  key: Key,
  sign: 1 | -1,
): void {
  for (const group of groups) {
    const keys = index.get(group);
    if (sign < 0) keys?.delete(key);
    else if (keys === undefined) index.set(group, new Set([key]));
    else keys.add(key);
  }
}
