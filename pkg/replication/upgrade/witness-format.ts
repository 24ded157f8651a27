/** UP-6: a witness applies no entries, but from `ENCRYPTION_LEVEL` on it must be able to encrypt. */

import { messageOf } from "../../base/message-of.js";
import { ReplicationError } from "../errors.js";
import { type Arbiter, ENCRYPTION_LEVEL, type FormatInfo } from "../ports/index.js";
import type { LinkedFormat } from "./upgrade.js";

/** The highest level at which the nodes could use their arbiter, as of its last handshake. */
export function arbiterCeiling({ witness }: Pick<Arbiter, "witness">): number {
  return witness?.canEncrypt === false ? ENCRYPTION_LEVEL - 1 : Number.POSITIVE_INFINITY;
}

/** Queries the witness, if there is one and the next raise of the level depends on it. */
export async function witnessFormats(
  arbiter: Pick<Arbiter, "witness" | "read">,
  { level, newest }: FormatInfo,
): Promise<readonly LinkedFormat[]> {
  const { witness } = arbiter;
  if (witness === undefined || level >= ENCRYPTION_LEVEL || newest < ENCRYPTION_LEVEL) return [];
  const response = await arbiter.read().then(
    () => ({ level, newest: Math.min(newest, arbiterCeiling(arbiter)) }),
    (error: unknown) => new ReplicationError("NO_LEADER", messageOf(error)),
  );
  return [{ name: `witness ${witness.address}`, role: "witness", response }];
}
