import type { Position } from "../../base/index.js";

/** Keys as `KeyLocks` has them. */
export interface Locked {
  readonly keys: readonly string[];
  /** Held by any number of owners at once. */
  readonly shared: readonly string[];
}

/** A statement from before it looks at the data until its rows are locked. */
export interface UnderWay {
  readonly since: number;
}

const SHARED = "shared ";

/**
 * What sessions of this node have written while a statement was on its way. A row may be free again by the time
 * that the statement locks it, and yet be another one than it has read.
 */
export class WrittenRows {
  #count = 0;
  /** Which write was the last of each key, the latest at the end; only what somebody under way may ask for. */
  readonly #last = new Map<string, number>();
  /** In the order in which they began. */
  readonly #underWay = new Set<UnderWay>();
  /** Of the last write: whoever sees it sees all that was noted. */
  position: Position | undefined;

  begin(): UnderWay {
    const one = { since: this.#count };
    this.#underWay.add(one);
    return one;
  }

  end(one: UnderWay): void {
    this.#underWay.delete(one);
    const [oldest] = this.#underWay;
    for (const [key, at] of this.#last) {
      if (oldest !== undefined && at > oldest.since) break;
      this.#last.delete(key);
    }
  }

  /** To be called while the keys are still locked. */
  note({ keys, shared }: Locked, position: Position): void {
    this.#count += 1;
    if (position.index > (this.position?.index ?? 0)) this.position = position;
    if (this.#underWay.size === 0) return;
    for (const key of [...keys, ...shared.map((one) => SHARED + one)]) {
      this.#last.delete(key);
      this.#last.set(key, this.#count);
    }
  }

  /** Whether others have written any of the keys since the statement began. */
  areNewer({ keys, shared }: Locked, { since }: UnderWay): boolean {
    const isNewer = (key: string) => (this.#last.get(key) ?? 0) > since;
    return shared.some(isNewer) || keys.some((key) => isNewer(key) || isNewer(SHARED + key));
  }

  /** The state is replaced by another one, whose entries count anew. */
  forget(): void {
    this.position = undefined;
  }
}
