import type { RegionId } from "../../base/index.ts";
import type { Promotion, RegionInfo } from "../ports/index.ts";
import type { Propose } from "./region-proposals.ts";

export interface PromotionsDeps {
  info(): RegionInfo | undefined;
  readonly propose: Propose;
  /** Sends the latest promotion to the region. Rejects if there is no response. */
  notify(region: RegionId): Promise<void>;
  /** Called when the periodic check finds that the latest promotion has changed. */
  changed(promotion: Promotion): void;
}

/**
 * MR-50: propagates the latest promotion, which every region stores. A promotion names the region
 * that clients should use and has an increasing epoch. It is advisory: other regions still accept
 * writes. Every cross-region message carries it, and the leader sends an extra message to regions
 * that it has not yet notified.
 */
export class Promotions {
  readonly #deps: PromotionsDeps;
  readonly #notified = new Map<RegionId, string>();
  readonly #notifying = new Set<RegionId>();
  /** The promotion found by the last periodic check; undefined before the first check. */
  #seen: string | undefined;
  /** The promotion that is being proposed to the local Raft log, if any. */
  #written: string | undefined;

  constructor(deps: PromotionsDeps) {
    this.#deps = deps;
  }

  /** Proposes a promotion reported by another region, if it is newer. */
  observe(promotion: Promotion | undefined): void {
    const { info, propose } = this.#deps;
    const name = nameOf(promotion);
    if (promotion === undefined || this.#written === name) return;
    if (!isNewer(promotion, info()?.promotion)) return;
    this.#written = name;
    propose({ op: "promote", ...promotion }, () => {
      this.#written = undefined;
    });
  }

  /**
   * Called when this node becomes leader. Marks all regions as not yet notified of the promotion,
   * because it is unknown which ones the previous leader reached.
   */
  begin(): void {
    this.#notified.clear();
  }

  /**
   * Notifies the regions that have not been sent the current promotion. Called periodically on the
   * leader.
   */
  tick(): void {
    const info = this.#deps.info();
    if (info === undefined) return;
    const name = nameOf(info.promotion);
    const isNew = this.#seen !== undefined && this.#seen !== name;
    this.#seen = name;
    if (info.promotion === undefined) return;
    if (isNew) this.#deps.changed(info.promotion);
    for (const region of info.others) {
      const isNotified = this.#notified.get(region) === name || this.#notifying.has(region);
      if (!isNotified && !info.lost.has(region)) void this.#notify(region, name);
    }
  }

  async #notify(region: RegionId, name: string): Promise<void> {
    this.#notifying.add(region);
    try {
      await this.#deps.notify(region);
      this.#notified.set(region, name);
    } catch {
      // The region is not marked as notified, so the next periodic check retries.
    } finally {
      this.#notifying.delete(region);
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
