import type { RegionId } from "../../base/index.js";
import type { FormatInfo } from "../ports/index.js";

/**
 * MR-54: tracks the format level that each other region last reported. A region at a lower level
 * might apply a change differently, so changes are withheld from it until it reaches the local
 * level.
 */
export class RegionFormats {
  readonly #own: () => FormatInfo | undefined;
  readonly #reported = new Map<RegionId, FormatInfo>();
  readonly #held = new Map<RegionId, string>();

  constructor(own: () => FormatInfo | undefined) {
    this.#own = own;
  }

  heard(region: RegionId, info: FormatInfo): void {
    this.#reported.set(region, info);
    if (this.#behind(region) === undefined) this.#held.delete(region);
  }

  /**
   * Checks the region's format level before changes are sent to it.
   * @returns a message if its level is below the local one, in which case the changes must be
   * withheld
   */
  objection(region: RegionId): string | undefined {
    const reason = this.#behind(region);
    if (reason !== undefined) this.#held.set(region, reason);
    return reason;
  }

  /** The format level mismatch for which changes are withheld from the region, if any. */
  held(region: RegionId): string | undefined {
    return this.#held.get(region);
  }

  #behind(region: RegionId): string | undefined {
    const here = this.#own()?.level ?? 1;
    const there = this.#reported.get(region)?.level ?? here;
    if (there >= here) return undefined;
    return `its format level is ${there}, here it is ${here}: it follows once all its members run this version`;
  }
}
