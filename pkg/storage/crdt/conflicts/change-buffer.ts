import type { ConflictChange } from "../../../replication/ports/conflict-events.ts";
import type { RegionInfo, RegionResults } from "../../../replication/ports/index.ts";
import { REGION_LIMITS } from "../limits.ts";
import type { VersionVector } from "../merge/version-vector.ts";
import type { ClosedEntry } from "./closed-conflicts.ts";
import type { ConflictNotice } from "./notifications.ts";

/**
 * The latest openings and endings of conflicts, by log index. It is local to one writer, so it starts
 * empty after a restore, and when the writer moves to another thread.
 */
export class ConflictChangeBuffer {
  readonly #since: VersionVector;
  readonly #entries: { readonly index: number; readonly change: ConflictChange }[] = [];
  #droppedIndex = 0;

  /** @param since - the changes that the region has applied already */
  constructor(since: VersionVector = new Map()) {
    this.#since = since;
  }

  /** Undefined if no conflict can have changed yet. */
  get extent(): RegionInfo["conflictBuffer"] {
    const lastIndex = this.#entries.at(-1)?.index ?? 0;
    return lastIndex === 0 && this.#since.size === 0
      ? undefined
      : { since: this.#since, lastIndex };
  }

  opened({ id, key, field, kind }: ConflictNotice, index: number): void {
    this.#add({ kind: "conflict", id, key, field, conflict: kind }, index);
  }

  /** @param added - the new entries of the list of closed conflicts, newest first */
  ended(added: readonly ClosedEntry[], index: number): void {
    for (const { conflict } of added.toReversed()) {
      const { id, key, field, kind, how } = conflict;
      this.#add({ kind: "conflict_ended", id, key, field, conflict: kind, how }, index);
    }
    // The list has a limit too, so the command may have ended more.
    if (added.length >= REGION_LIMITS.closedConflictsMax) this.#droppedIndex = index;
  }

  /** @param upTo - a `lastIndex` of this buffer, or of one that it has replaced */
  read(after: number, upTo: number): RegionResults["conflict changes"] {
    const entries = this.#entries.filter(({ index }) => index > after && index <= upTo);
    const isComplete = this.#droppedIndex <= after && entries.at(-1)?.index === upTo;
    return { changes: entries.map(({ change }) => change), isComplete };
  }

  #add(change: ConflictChange, index: number): void {
    if (this.#entries.push({ index, change }) <= REGION_LIMITS.conflictChangesMax) return;
    this.#droppedIndex = Math.max(this.#droppedIndex, this.#entries.shift()?.index ?? 0);
  }
}
