import type { RegionId } from "../../base/index.js";
import type { FormatInfo } from "../ports/index.js";

/**
 * MR-54: the format level of each other region, as its nodes said last. What a region writes at its
 * level all members of a lower one may not apply alike, so it is told nothing until it is there, too.
 */
export class RegionFormats {
  readonly #own: () => FormatInfo | undefined;
  readonly #heard = new Map<RegionId, FormatInfo>();
  readonly #held = new Map<RegionId, string>();

  constructor(own: () => FormatInfo | undefined) {
    this.#own = own;
  }

  heard(region: RegionId, facts: FormatInfo): void {
    this.#heard.set(region, facts);
    if (this.#behind(region) === undefined) this.#held.delete(region);
  }

  /** Asked before changes are told; @returns why they may not be. */
  objection(region: RegionId): string | undefined {
    const reason = this.#behind(region);
    if (reason !== undefined) this.#held.set(region, reason);
    return reason;
  }

  /** Why changes are held back. */
  held(region: RegionId): string | undefined {
    return this.#held.get(region);
  }

  #behind(region: RegionId): string | undefined {
    const here = this.#own()?.level ?? 1;
    const there = this.#heard.get(region)?.level ?? here;
    if (there >= here) return undefined;
    return `its format level is ${there}, here it is ${here}: it follows once all its members run this version`;
  }
}
