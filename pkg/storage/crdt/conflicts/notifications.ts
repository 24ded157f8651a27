import type { CommandResult } from "../apply/command-result.ts";
import type { StrategyName } from "../codec/region-settings.ts";
import { REGION_LIMITS } from "../limits.ts";
import { covers, type Dot } from "../merge/version-vector.ts";
import type { Conflict } from "./conflict.ts";

/** The notification of a new conflict. The details can be read by the conflict's id. */
export type ConflictNotice = Pick<Conflict, "id" | "key" | "field" | "kind">;

/**
 * The conflicts detected on this node since the database was opened. Notifications are numbered
 * from 1.
 */
export interface ConflictNotifications {
  readonly total: number;
  /** Undefined until the region is bootstrapped. */
  readonly strategy: StrategyName | undefined;
  /** The buffered notifications that follow the last one the caller has seen, oldest first. */
  readonly notices: readonly ConflictNotice[];
}

/** A bounded buffer of new conflicts for listeners to poll. Local to the node, not replicated. */
export class ConflictNotificationBuffer {
  readonly #notices: ConflictNotice[] = [];
  readonly #onAdded: (notice: ConflictNotice, index: number) => void;
  #total = 0;

  constructor(onAdded: (notice: ConflictNotice, index: number) => void) {
    this.#onAdded = onAdded;
  }

  /** Buffers a notification for each conflict that involves one of the changes just applied. */
  note({ changes, entities, state, mergedAfter }: CommandResult, index: number): void {
    if (changes.length === 0 && mergedAfter === undefined) return;
    const keys = entities.conflictedKeys();
    if (keys.length === 0) return;
    const firstSeqs = new Map<string, number>();
    for (const { change } of changes) {
      if (!firstSeqs.has(change.origin)) firstSeqs.set(change.origin, change.seq);
    }
    const isNew = (dot: Dot): boolean =>
      mergedAfter ? !covers(mergedAfter, dot) : dot.seq >= (firstSeqs.get(dot.origin) ?? Infinity);
    const isRemote =
      mergedAfter !== undefined || firstSeqs.keys().some((one) => one !== state.self);
    for (const key of keys) {
      const entity = entities.get(key);
      let before: ReadonlySet<string> | undefined;
      // Another region can retain a conflict whose versions were superseded here before they met.
      const wasListed = ({ id }: Conflict): boolean => {
        const was = entities.was(key);
        before ??= new Set(was && state.conflictsOf(was).map((one) => one.id));
        return before.has(id);
      };
      for (const conflict of entity === undefined ? [] : state.conflictsOf(entity)) {
        const sides = [conflict.winner, ...conflict.losers];
        if (sides.some(isNew) || (conflict.superseded && isRemote && !wasListed(conflict)))
          this.add(conflict, index);
      }
    }
  }

  since(after: number): Omit<ConflictNotifications, "strategy"> {
    const unreadCount = Math.max(0, this.#total - after);
    return {
      total: this.#total,
      notices: unreadCount === 0 ? [] : this.#notices.slice(-unreadCount),
    };
  }

  add({ id, key, field, kind }: ConflictNotice, index: number): void {
    this.#onAdded({ id, key, field, kind }, index);
    this.#total += 1;
    this.#notices.push({ id, key, field, kind });
    if (this.#notices.length > REGION_LIMITS.noticesMax) this.#notices.shift();
  }
}
