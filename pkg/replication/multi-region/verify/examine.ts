import type { RegionId } from "../../../base/index.ts";
import type { EntityDetail, RegionResults } from "../../ports/index.ts";
import type { RegionDifference } from "../../region-results.ts";
import { includes } from "../core/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import type { RegionAccess } from "../region-access.ts";
import { classify, compareCopies } from "./compare.ts";

export interface Finding extends RegionDifference {
  /**
   * The other region's copy. Undefined if it is corrupt, may lack local changes, or does not fit
   * in the repair.
   */
  readonly replacement: string | null | undefined;
}

export interface Examination {
  readonly findings: readonly Finding[];
  /** The keys that could not be compared, because they were being written. */
  readonly undecided: readonly string[];
}

const { recoveryRetryMs, catchUpMs, repairBytesMax } = REGION_STREAM_LIMITS;

/**
 * Confirms suspected differences. The local copy is read before and after the remote one, so that
 * a deletion and its garbage collection in between are not mistaken for a loss.
 */
export async function examine(
  access: RegionAccess,
  region: RegionId,
  keys: readonly string[],
): Promise<Examination> {
  const findings: Finding[] = [];
  const undecided: string[] = [];
  let bytes = 0;
  for (let done = 0; done < keys.length;) {
    const own = await access.local({ kind: "details", keys: keys.slice(done) });
    const query = { kind: "details", keys: own.entities.map(({ key }) => key) } as const;
    const other = await readCaughtUp(access, region, own);
    const again = await access.local(query);
    const ownHave = new Map(own.have);
    const otherHave = new Map(other.have);
    for (const [at, there] of other.entities.entries()) {
      const here = own.entities[at] as EntityDetail;
      const outcome =
        here.text === again.entities[at]?.text && here.hash === again.entities[at]?.hash
          ? compareCopies({ entity: here, have: ownHave }, { entity: there, have: otherHave })
          : "in_transit";
      if (outcome === "in_transit") undecided.push(here.key);
      if (outcome !== "different") continue;
      const isUsable = there.isIntact && includes(otherHave, ownHave) && bytes < repairBytesMax;
      bytes += Buffer.byteLength(there.text ?? "");
      const replacement = isUsable ? there.text : undefined;
      findings.push({ key: here.key, kind: classify(here, there), replacement });
    }
    done += Math.max(1, other.entities.length);
  }
  return { findings, undecided };
}

/** Reads the same entities in the other region, preferably once it has all changes of `own`. */
async function readCaughtUp(
  access: RegionAccess,
  region: RegionId,
  own: RegionResults["details"],
): Promise<RegionResults["details"]> {
  const keys = own.entities.map(({ key }) => key);
  for (let waitedMs = 0; ; waitedMs += recoveryRetryMs) {
    const other = await access.remote(region, { kind: "details", keys });
    if (waitedMs >= catchUpMs || includes(new Map(other.have), new Map(own.have))) return other;
    await access.pause(recoveryRetryMs);
  }
}
