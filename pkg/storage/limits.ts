import { COMMAND_DATA_BYTES_MAX } from "../replication/command-envelope.ts";
import { EXPIRY_GRACE_MS } from "../state-machine/idempotency-cache.ts";
import { isFeatureEnabled } from "./apply/format-level.ts";

/**
 * Limits on commands and state. They are enforced when a log entry is applied, so they must be
 * identical on every replica, and changing one changes the result of replaying the log.
 */
export const STORAGE_LIMITS = {
  /** UTF-8 bytes of a node's or an edge's id. */
  idBytesMax: 512,
  /** UTF-8 bytes of a label, an edge type or a property key. */
  nameBytesMax: 256,
  labelsMax: 1_000,
  /** Nesting depth of lists and maps in one property value. */
  valueDepthMax: 32,
  /** Operations in one command, below format level 11. */
  operationsMax: 100_000,
  /**
   * The same from level 11. No list within `commandBytesMax` has as many; it bounds the expansion of
   * a creation batch.
   */
  decodedOperationsMax: 700_000,
  /** Bytes of one command's data, and of the properties of one node or edge. */
  commandBytesMax: COMMAND_DATA_BYTES_MAX,
  /** Edges that one `delete_node` with `detach` may delete. */
  detachEdgesMax: 100_000,
  /**
   * Size of one command's write set in characters, counting both the old and the new value of each
   * changed record.
   */
  changedCharsMax: 128 * 1024 * 1024,
  /** Characters in the text of a `note` operation. */
  noteCharsMax: 65_536,
  /** UTF-8 bytes of a row key: the primary key, or the values of a unique constraint. */
  rowKeyBytesMax: 2_048,
  /** Row changes and preconditions in one command that writes SQL tables. */
  rowStepsMax: 200_000,
  /** Nodes or edges that one `check` operation may examine. */
  checkedMax: 10_000,
  /**
   * The idempotency window: the number of most recent log entries whose request ids, results and
   * change stream events are retained.
   */
  rememberedRequestsMax: 200_000,
  digestShards: 1_024,
  /** Items in one page of results or of the change stream. */
  pageMax: 10_000,
  /** Characters of properties in one page of results or changes. A page has at least one item. */
  pageCharsMax: 8 * 1024 * 1024,
  expiryGraceMs: EXPIRY_GRACE_MS,
} as const;

/** The most operations that a command may have at a format level. */
export function operationsMaxAt(level: number): number {
  const { operationsMax, decodedOperationsMax } = STORAGE_LIMITS;
  return isFeatureEnabled("largeCommands", level) ? decodedOperationsMax : operationsMax;
}
