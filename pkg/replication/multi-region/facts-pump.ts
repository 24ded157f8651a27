import type { LogIndex } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { RegionInfo, RegionLog } from "../ports/index.js";

export interface FactsPumpParts {
  readonly log: Pick<RegionLog, "facts">;
  readonly clock: Clock;
  applied(): LogIndex;
  /** Minimum interval between polls; 0 while a write waits for the result. */
  pauseMs(): number;
  /** Delivers a result that reflects at least the entry at `index`. */
  seen(facts: RegionInfo | undefined, index: LogIndex): void;
  failed(error: unknown): void;
}

/**
 * MR-45: polls the state machine for its `RegionInfo` after entries are applied, one poll at a
 * time.
 */
export class FactsPump {
  readonly #parts: FactsPumpParts;
  #underWay = false;
  /** The applied index at the last poll; null forces another poll. */
  #askedAt: LogIndex | null = null;
  #askedMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(parts: FactsPumpParts) {
    this.#parts = parts;
  }

  /** Called after every step. */
  look(): void {
    const { applied, clock, pauseMs } = this.#parts;
    if (this.#underWay || this.#closed || applied() === this.#askedAt) return;
    if (clock.monotonicMs() - this.#askedMs < pauseMs()) return;
    void this.#ask(applied());
  }

  /** Forces the next poll even if nothing was applied. */
  again(): void {
    this.#askedAt = null;
  }

  close(): void {
    this.#closed = true;
  }

  async #ask(index: LogIndex): Promise<void> {
    this.#underWay = true;
    this.#askedAt = index;
    this.#askedMs = this.#parts.clock.monotonicMs();
    let facts: RegionInfo | undefined;
    try {
      facts = await this.#parts.log.facts();
    } catch (error) {
      this.#underWay = false;
      this.#askedAt = null;
      if (!this.#closed) this.#parts.failed(error);
      return;
    }
    this.#underWay = false;
    if (!this.#closed) this.#parts.seen(facts, index);
  }
}
