import type { RegionId } from "../../base/index.ts";
import { FIRST_FORMAT, type FormatInfo, type RegionInfo, type Vector } from "../ports/index.ts";

/**
 * MR-54: tracks the format level that each other region last reported. A region at a lower level
 * might apply a change differently, so changes are withheld from it until it reaches the local
 * level.
 */
export class RegionFormats {
  readonly #own: () => FormatInfo | undefined;
  readonly #reported = new Map<RegionId, FormatInfo>();
  readonly #hasChanges = new Map<RegionId, boolean>();
  readonly #held = new Map<RegionId, string>();

  constructor(own: () => FormatInfo | undefined) {
    this.#own = own;
  }

  /**
   * The highest level at which a new region can start. It takes the level of an existing
   * deployment, because a higher one would finish that deployment's upgrade.
   */
  get ceiling(): number {
    const limits = [...this.#reported].map(([region, { level, newest }]) =>
      level > FIRST_FORMAT.level || this.#hasChanges.get(region) ? level : newest,
    );
    return Math.min(...limits);
  }

  /** Whether the region is known to run a release without the level. */
  lacks(region: RegionId, level: number): boolean {
    return (this.#reported.get(region)?.newest ?? level) < level;
  }

  /** Whether the region's responses have shown if it is new. */
  isKnown(region: RegionId): boolean {
    return (
      this.#hasChanges.has(region) || (this.#reported.get(region)?.level ?? 0) > FIRST_FORMAT.level
    );
  }

  /** @param have - the region's version vector, which only its leader reports */
  heard(region: RegionId, info: FormatInfo, have?: Vector): void {
    if (have !== undefined) this.#hasChanges.set(region, have.size > 0);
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

/** Whether the region has made or received a change. The data of its bootstrap does not count. */
export function hasChanges(info: RegionInfo | undefined): boolean {
  if (info === undefined || info.have.size === 0) return false;
  const { self, have, floor, known } = info;
  const hasOnlyBase = have.size === 1 && have.get(self) === 1 && floor.get(self) === 1;
  return !hasOnlyBase || [...known.values()].some((vector) => vector.has(self));
}
