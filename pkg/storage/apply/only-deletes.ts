import { CommandType } from "../../replication/command.ts";
import type { Envelope } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { REGION_COMMAND, readRegionOperation } from "../crdt/codec/region-commands.ts";
import { readCommand } from "../graph/commands.ts";
import type { Operation } from "../graph/graph.ts";
import { ObjectCommandType, readOperation } from "../objects/commands.ts";
import { decodeRows, type RowCommand } from "../tables/row-command.ts";
import { INDEX_KEYSPACE, NOTIFICATION_KEYSPACE } from "../tables/row-store.ts";
import { decodeUserCommand } from "../users/user-command.ts";
import { isClaimMarker } from "./claim-marker.ts";
import { LEVEL_NEWEST } from "./format-level.ts";

const DELETES: ReadonlySet<Operation["op"]> = new Set([
  "delete_node",
  "delete_edge",
  "drop_index",
  "drop_schema",
]);

/** A query adds these to its deletes, to validate its reads and to cache its result. */
const BOOKKEEPING: ReadonlySet<Operation["op"]> = new Set([
  "touch_node",
  "touch_edge",
  "check",
  "note",
]);

/** Keyspaces without table data. `TRUNCATE` and `DROP` rewrite definitions in them. */
const SYSTEM_KEYSPACES: ReadonlySet<string> = new Set([
  "tables",
  "sequences",
  INDEX_KEYSPACE,
  NOTIFICATION_KEYSPACE,
]);

/**
 * DR-12: whether a command deletes data and adds none. Such a command is accepted while the disk is
 * nearly full, because it frees space.
 */
export function onlyDeletes(envelope: Envelope): boolean {
  try {
    if (envelope.type === CommandType.rows) return onlyDeletesRows(decodeRows(envelope.data));
    if (envelope.type === CommandType.users) {
      const operations = decodeUserCommand(envelope.data);
      return operations.length > 0 && operations.every(({ op }) => op === "drop");
    }
    if (envelope.type === REGION_COMMAND)
      return readRegionOperation(envelope, LEVEL_NEWEST).op === "trim";
    // An application may use the same type codes, so the fields are validated too.
    if (envelope.type === ObjectCommandType.remove || envelope.type === ObjectCommandType.evict) {
      readOperation(envelope);
      return true;
    }
  } catch (error) {
    if (error instanceof ReplicationError) return false;
    throw error;
  }
  const { operations } = readCommand(envelope, LEVEL_NEWEST);
  const writes = operations.filter(({ op }) => !BOOKKEEPING.has(op));
  if (writes.length === 0) return operations.some(isClaimMarker);
  return writes.every(({ op }) => DELETES.has(op));
}

function onlyDeletesRows({ rows, drop = [] }: RowCommand): boolean {
  let hasDelete = drop.length > 0;
  let indexesCreated = 0;
  let indexesDropped = 0;
  for (const step of rows) {
    if (!("key" in step) || step.data === undefined) continue;
    const isIndex = step.space === INDEX_KEYSPACE;
    if (step.data === null) {
      hasDelete = true;
      if (isIndex) indexesDropped += 1;
    } else if (!SYSTEM_KEYSPACES.has(step.space)) return false;
    else if (isIndex) indexesCreated += 1;
  }
  // A new index can be large, but `TRUNCATE` replaces each one with an empty one.
  return hasDelete && indexesCreated <= (drop.length > 0 ? indexesDropped : 0);
}
