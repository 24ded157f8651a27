import type { Change } from "../merge/change.ts";
import { formatHlc, type HlcTimestamp } from "../merge/hlc.ts";
import type { RegionRules } from "../merge/rules.ts";
import type { ClosedConflict } from "./conflict.ts";

/** A resolved conflict and the write that resolved it. */
export interface ClosedEntry {
  readonly by: HlcTimestamp & { readonly seq: number };
  readonly conflict: ClosedConflict;
}

/**
 * Retains the `entriesMax` most recently resolved conflicts, by the HLC timestamp of the resolving
 * write. The retained set is independent of delivery order.
 */
export class ClosedConflicts {
  readonly #entriesMax: number;
  readonly #rules: RegionRules;
  #entries: readonly ClosedEntry[] = [];

  constructor(entriesMax: number, rules: RegionRules) {
    this.#entriesMax = entriesMax;
    this.#rules = rules;
  }

  /** The retained conflicts, most recently resolved first. */
  get entries(): readonly ClosedEntry[] {
    return this.#entries;
  }

  add(change: Change): void {
    if (change.closed.length === 0) return;
    const { origin, seq, ms, counter } = change;
    const by = { origin, seq, ms, counter };
    this.addAll(change.closed.map((conflict) => ({ by, conflict })));
  }

  addAll(added: readonly ClosedEntry[]): void {
    const entries = [...this.#entries];
    for (const entry of added) this.#insert(entries, entry);
    this.#entries = entries.slice(0, this.#entriesMax);
  }

  load(entries: readonly ClosedEntry[]): void {
    this.#entries = entries;
  }

  #insert(entries: ClosedEntry[], entry: ClosedEntry): void {
    let [from, to] = [0, entries.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      const order = compareClosed(entries[middle] as ClosedEntry, entry, this.#rules);
      if (order === 0) return;
      if (order < 0) from = middle + 1;
      else to = middle;
    }
    entries.splice(from, 0, entry);
  }
}

/** Orders resolved conflicts, most recently resolved first. Returns 0 only for the same entry. */
export function compareClosed(a: ClosedEntry, b: ClosedEntry, { compare }: RegionRules): number {
  const [one, other] = [a.conflict.id, b.conflict.id];
  return compare(b.by, a.by) || (one < other ? -1 : one > other ? 1 : 0);
}

/**
 * Returns the differences between two lists sorted by `compareClosed`. An entry that occurs in both
 * lists must be the same object in both.
 */
export function diffClosed(
  before: readonly ClosedEntry[],
  after: readonly ClosedEntry[],
  rules: RegionRules,
): { readonly gone: readonly ClosedEntry[]; readonly added: readonly ClosedEntry[] } {
  const gone: ClosedEntry[] = [];
  const added: ClosedEntry[] = [];
  let [at, to] = [0, 0];
  while (at < before.length || to < after.length) {
    const [old, now] = [before[at], after[to]];
    if (old === now) {
      at += 1;
      to += 1;
    } else if (now === undefined || (old !== undefined && compareClosed(old, now, rules) < 0)) {
      gone.push(old as ClosedEntry);
      at += 1;
    } else {
      added.push(now);
      to += 1;
    }
  }
  return { gone, added };
}

export function closedName({ by, conflict }: ClosedEntry): string {
  return `${conflict.id}<${formatHlc(by)}`;
}
