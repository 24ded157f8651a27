/** A process of a `ProcessGroup` finds the process that signals it. */

import { ownStatus, statusOf } from "./processes.ts";

export const OWNER_VARIABLE = "NORNIC_PROCESS_OWNER";

/** @returns undefined if there is none, or if this process has left the command's session */
export function groupOwner(): number | undefined {
  const owner = Number(process.env[OWNER_VARIABLE]);
  const own = ownStatus();
  const leader = own && statusOf(own.session);
  return owner > 0 && (leader === undefined || leader.parent === owner) ? owner : undefined;
}
