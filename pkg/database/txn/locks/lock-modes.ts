/**
 * PostgreSQL's table-level lock modes, which serve for every kind of key. A row or an entity is
 * locked in `exclusive` mode to write it, and in `row share` mode to keep it unchanged.
 */
export const LOCK_MODES = [
  "access share",
  "row share",
  "row exclusive",
  "share update exclusive",
  "share",
  "share row exclusive",
  "exclusive",
  "access exclusive",
] as const;

export type LockMode = (typeof LOCK_MODES)[number];

/** Lock keys, grouped by mode. */
export type LockSet = { readonly [Mode in LockMode]?: readonly string[] } & {
  /** Further locks, in the mode `access share`. Needs format level 11. */
  readonly packed?: PackedKeys;
};

/** Many keys in one string, which crosses threads and stays in the commit history at little cost. */
interface PackedKeys {
  readonly prefix: string;
  /** The rest of each key, separated by line feeds. */
  readonly suffixes: string;
  readonly count: number;
}

/** @param suffixes - at least one, and none with a line feed */
export function packKeys(prefix: string, suffixes: readonly string[]): PackedKeys {
  return { prefix, suffixes: suffixes.join("\n"), count: suffixes.length };
}

export interface Lock {
  readonly key: string;
  readonly mode: LockMode;
}

/** Bit N is set if the mode conflicts with `LOCK_MODES[N]`. */
const CONFLICTS: Readonly<Record<LockMode, number>> = {
  "access share": 0b10000000,
  "row share": 0b11000000,
  "row exclusive": 0b11110000,
  "share update exclusive": 0b11111000,
  share: 0b11101100,
  "share row exclusive": 0b11111100,
  exclusive: 0b11111110,
  "access exclusive": 0b11111111,
};

const BITS = Object.fromEntries(LOCK_MODES.map((mode, at) => [mode, 1 << at])) as Readonly<
  Record<LockMode, number>
>;

export const modeBit = (mode: LockMode): number => BITS[mode];

/** @param modes - a union of `modeBit` values */
export const conflictsWith = (mode: LockMode, modes: number): boolean =>
  (CONFLICTS[mode] & modes) !== 0;

/** Flattens a lock set. Weaker modes come first, so table locks precede row locks. */
export function listLocks(locks: LockSet): Lock[] {
  const list: Lock[] = [];
  const { packed } = locks;
  if (packed !== undefined)
    for (const suffix of packed.suffixes.split("\n"))
      list.push({ key: packed.prefix + suffix, mode: "access share" });
  for (const mode of LOCK_MODES) for (const key of locks[mode] ?? []) list.push({ key, mode });
  return list;
}

export function countLocks(locks: LockSet): number {
  let count = locks.packed?.count ?? 0;
  for (const mode of LOCK_MODES) count += locks[mode]?.length ?? 0;
  return count;
}

export function toLockSet(locks: Iterable<Lock>): LockSet {
  const set: { [Mode in LockMode]?: string[] } = {};
  for (const { key, mode } of locks) {
    const keys = set[mode];
    if (keys === undefined) set[mode] = [key];
    else keys.push(key);
  }
  return set;
}
