import { CommandType } from "../../../replication/command.ts";
import { decodeEnvelope, replaceCommand } from "../../../replication/command-envelope.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { LEVEL_NEWEST } from "../../../storage/apply/format-level.ts";
import {
  REGION_COMMAND,
  type RegionOperation,
  readRegionOperation,
} from "../../../storage/crdt/codec/region-commands.ts";
import { decodeCommand, encodeValidated, readCommand } from "../../../storage/graph/commands.ts";
import { decodeRows } from "../../../storage/tables/row-command.ts";
import { graphFootprint, mergeFootprint, operationLocks } from "./graph-footprint.ts";
import type { CommandRules } from "./leader-gate.ts";
import { rowFootprint } from "./row-footprint.ts";

/** No entity has this version, so the command fails unless its request id has a cached result. */
const PROBE = encodeValidated(
  [{ op: "touch_node", id: "probe", if: { version: Number.MAX_SAFE_INTEGER } }],
  "query",
);

/** How the leader interprets the commands of the built-in graph and tables. */
export const STORAGE_COMMAND_RULES: CommandRules = {
  footprint,
  locksOf: (payload) => operationLocks(decodeCommand(payload, LEVEL_NEWEST).operations),
  probeOf: (payload) => replaceCommand(payload, PROBE),
};

function footprint(payload: Uint8Array): readonly string[] | undefined {
  const envelope = decodeEnvelope(payload);
  if (envelope.type === CommandType.users) return [];
  if (envelope.type !== CommandType.rows && envelope.type !== REGION_COMMAND) {
    const { operations, refusal } = readCommand(envelope, LEVEL_NEWEST);
    return refusal === undefined ? graphFootprint(operations) : undefined;
  }
  try {
    return envelope.type === REGION_COMMAND
      ? regionFootprint(readRegionOperation(envelope, LEVEL_NEWEST))
      : rowFootprint(decodeRows(envelope.data));
  } catch (error) {
    if (error instanceof ReplicationError) return [];
    throw error;
  }
}

function regionFootprint(operation: RegionOperation): readonly string[] | undefined {
  switch (operation.op) {
    case "receive":
      return mergeFootprint(
        operation.changes.flatMap(({ entities }) => entities.map(({ key }) => key)),
      );
    case "forget":
    case "promote":
    case "publish_schema":
    case "trim":
      return [];
    default:
      // An operator's command, which may change the outcome of any conflict.
      return undefined;
  }
}
