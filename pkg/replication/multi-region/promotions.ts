import type { RegionId } from "../../base/index.js";
import type { Promotion, RegionInfo } from "../ports/index.js";
import type { RegionOperation } from "./operations.js";
import type { OperationOutcome } from "./region-proposals.js";

export interface PromotionsParts {
  facts(): RegionInfo | undefined;
  propose(operation: RegionOperation, done: (outcome: OperationOutcome) => void): void;
  /** Sends a message to the region now. Rejects if there is no response. */
  tell(region: RegionId): Promise<void>;
  /** Called when the promotion has changed since the last tick. */
  changed(promotion: Promotion): void;
}

/**
 * MR-50: propagates the latest promotion, which every region stores. Each message carries it, and
 * the leader sends an extra message to regions that it has not yet notified.
 */
export class Promotions {
  readonly #parts: PromotionsParts;
  readonly #told = new Map<RegionId, string>();
  readonly #telling = new Set<RegionId>();
  /** The promotion at the last tick; undefined before the first. */
  #seen: string | undefined;
  /** The promotion being proposed. */
  #written: string | undefined;

  constructor(parts: PromotionsParts) {
    this.#parts = parts;
  }

  /** Proposes a promotion reported by another region, if it is newer. */
  heard(promotion: Promotion | undefined): void {
    const { facts, propose } = this.#parts;
    const name = nameOf(promotion);
    if (promotion === undefined || this.#written === name) return;
    if (!isNewer(promotion, facts()?.promotion)) return;
    this.#written = name;
    propose({ op: "promote", ...promotion }, () => {
      this.#written = undefined;
    });
  }

  /** A new leader does not know which regions its predecessor notified. */
  begin(): void {
    this.#told.clear();
  }

  /** Called periodically on the leader. */
  tick(): void {
    const facts = this.#parts.facts();
    if (facts === undefined) return;
    const name = nameOf(facts.promotion);
    const isNew = this.#seen !== undefined && this.#seen !== name;
    this.#seen = name;
    if (facts.promotion === undefined) return;
    if (isNew) this.#parts.changed(facts.promotion);
    for (const region of facts.others) {
      const isTold = this.#told.get(region) === name || this.#telling.has(region);
      if (!isTold && !facts.lost.has(region)) void this.#tell(region, name);
    }
  }

  async #tell(region: RegionId, name: string): Promise<void> {
    this.#telling.add(region);
    try {
      await this.#parts.tell(region);
      this.#told.set(region, name);
    } catch {
      // Retried at the next tick.
    } finally {
      this.#telling.delete(region);
    }
  }
}

/** The highest epoch wins, and the greater region name breaks ties. */
function isNewer(promotion: Promotion, before: Promotion | undefined): boolean {
  if (before === undefined || promotion.epoch !== before.epoch) {
    return promotion.epoch > (before?.epoch ?? 0);
  }
  return promotion.region > before.region;
}

function nameOf(promotion: Promotion | undefined): string {
  return promotion === undefined ? "" : `${promotion.epoch} ${promotion.region}`;
}
