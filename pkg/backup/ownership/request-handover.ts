import { delay } from "../../runtime/index.ts";
import { type Catalog, newestTimelineId } from "../catalog.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { handoverName } from "../names.ts";
import type { Claim } from "./core/state.ts";
import { Handover, type HandoverDeps } from "./handover.ts";
import { baseOf, restoreMsOf } from "./handover-records.ts";

const POLL_MS = 250;

/** What an empty node restores, and the claim with which it then starts. */
export interface Grant {
  readonly catalog: Catalog;
  readonly claim: Claim;
}

/** @param granted - undefined for a node that starts without a handover, and repeats its request */
export function grantOf(catalog: Catalog, granted: string | undefined): Grant {
  return { catalog, claim: { ...baseOf(catalog), granted } };
}

/**
 * BK-23: asks the backup's writer to upload its last writes and accept no more, and waits until it
 * has done so or has stopped.
 * @returns undefined if the writer keeps running
 */
export async function requestHandover(deps: HandoverDeps): Promise<Grant | undefined> {
  const { repository, clock, timers, logger } = deps;
  const beganMs = clock.monotonicMs();
  let handover = new Handover(deps, undefined);
  let wasHeld = false;
  for (let surveys = 0; ; surveys += 1) {
    const listed = await handover.survey();
    const newest = newestTimelineId(listed);
    const holders = [newest, baseOf(listed).timeline];
    const isReleased = holders.every((id) =>
      listed.handovers.includes(handoverName(id, "released")),
    );
    wasHeld ||= !isReleased;
    const { phase } = handover.state;
    if (phase.name === "requesting") {
      const isAccepted = holders.some((id) =>
        listed.handovers.includes(handoverName(id, "accepted")),
      );
      const waitMs = isAccepted ? restoreMsOf(listed) : BACKUP_LIMITS.ignoredRequestMs;
      // Only a sign of life ends the wait, so that a period of silence is always completed.
      if ((phase.quiet?.sinceMs ?? beganMs) > beganMs + waitMs) return undefined;
      if (surveys > 0) await delay(timers, POLL_MS);
      continue;
    }
    // A listing is not atomic: the one that has the release may lack the last segment.
    const catalog = await repository.catalog();
    if (newestTimelineId(catalog) === newest) {
      const { url } = repository.store;
      const text = `This node takes the backup ${url} over from a running instance, which refuses writes now. If this is no redeployment, stop this node before it writes, and give it another NORNICDB_BACKUP_URL`;
      if (wasHeld && isReleased) logger.log("warn", "backup_taken_over", text, { url });
      return grantOf(catalog, newest);
    }
    handover = new Handover(deps, undefined);
  }
}
