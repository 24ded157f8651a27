/**
 * A speculative autocommit write skips its read barrier and reads the last committed snapshot. The
 * leader admits its commit only if nothing that it read has changed since.
 */

import { TABLES } from "../../sql/index.ts";
import { keyspaceKey, type LockSet } from "../../txn/index.ts";
import type { SqlWriting } from "./protocol.ts";

/** Whether an execution ends in a commit, and depends on nothing but the rows that it read. */
export const isSelfContained = ({ command, failure, drawn }: SqlWriting): boolean =>
  command !== null && failure === undefined && Object.keys(drawn).length === 0;

/**
 * Adds the keys that a speculative execution read, and the catalog, as ACCESS SHARE locks. These
 * exclude no writer of a row, but make the leader check that the keys are unchanged.
 */
export function withReadLocks(own: LockSet, reads: readonly string[]): LockSet {
  const unlocked = reads.filter((key) => !own.exclusive?.includes(key));
  const shared = [...(own["access share"] ?? []), ...unlocked, keyspaceKey(TABLES)];
  return { ...own, "access share": shared };
}
