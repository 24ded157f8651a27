import type { JsonValue } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { WriteSet } from "../../graph/write-set.ts";
import { STORAGE_LIMITS } from "../../limits.ts";
import { encodeChange } from "../codec/change-codec.ts";
import type { Region } from "../codec/region-record.ts";
import type { Change } from "../merge/change.ts";
import type { VersionVector } from "../merge/version-vector.ts";
import type { PageWrite } from "../store/staged-pages.ts";
import type { Session } from "./materialize.ts";

/** An applied change with the JSON that is sent to other regions. */
export interface EncodedChange {
  readonly change: Change;
  readonly text: string;
}

/** The uncommitted result of one command in a bootstrapped region. */
export interface CommandResult extends Session {
  readonly changes: readonly EncodedChange[];
  /**
   * Extra changes that send other regions the indexes and constraints that were never replicated,
   * because they predate this region's bootstrap or the upgrade that added schema replication.
   */
  readonly published?: readonly EncodedChange[] | undefined;
  readonly value: JsonValue;
  /** The new metadata, if the command changed the settings or the promoted region. */
  readonly region?: Region | undefined;
  /** Entities whose CRDT state did not change, but whose records must be recomputed from it. */
  readonly keys?: readonly string[] | undefined;
  /** The node, edge and index records that the command writes. Set only for a client command. */
  readonly writeSet?: WriteSet | undefined;
  /** True if the state is now a copy of another region's, which voids the retained changes. */
  readonly dropsChanges?: boolean | undefined;
  readonly pages?: readonly PageWrite[] | undefined;
  /** If another region's state was merged: the version vector before that. */
  readonly mergedAfter?: VersionVector | undefined;
}

/** Reserved for the header line of a `receive` command. */
const HEADER_BYTES = 64 * 1024;

/**
 * Encodes a local change for replication.
 * @throws ReplicationError `TOO_LARGE` if it would not fit in a `receive` command; `CONFLICT` if
 * the sum of this region's increments to a property is no longer a safe integer
 */
export function encodeLocalChange(change: Change, level: number): EncodedChange {
  for (const { key, runs } of change.entities) {
    for (const [name, { total }] of runs) {
      if (!Number.isSafeInteger(total)) throw overflow(key, name);
    }
  }
  const text = encodeChange(change, level);
  const bytesMax = STORAGE_LIMITS.commandBytesMax - HEADER_BYTES;
  if (text.length * 3 > bytesMax && Buffer.byteLength(text) > bytesMax) {
    throw new ReplicationError(
      "TOO_LARGE",
      `what other regions must be told of it takes more than ${bytesMax} bytes; split it into several commands`,
    );
  }
  return { change, text };
}

function overflow(key: string, property: string): ReplicationError {
  return new ReplicationError(
    "CONFLICT",
    `what this region has added to property "${property}" of "${key.slice(2)}" would exceed 2^53 - 1; assign it`,
  );
}
