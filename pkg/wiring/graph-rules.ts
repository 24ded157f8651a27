import type { GateHost, WriteGate } from "../replication/index.js";
import type { Clock } from "../runtime/index.js";
import {
  encodeRegionOperation,
  keysOfCommand,
  onlyDeletes,
  VERSION_GUARDS,
} from "../storage/index.js";
import { LeaderGate, STORAGE_COMMAND_RULES } from "../txn/index.js";

/** What replication needs to know about the commands of the built-in store. Loaded on demand. */
export const GRAPH_RULES = {
  onlyDeletes,
  keysOf: keysOfCommand,
  guards: VERSION_GUARDS,
  encodeRegionOperation,
  openGate: (host: GateHost, clock: Clock): WriteGate =>
    new LeaderGate(host, STORAGE_COMMAND_RULES, clock),
};

export type GraphRules = typeof GRAPH_RULES;
