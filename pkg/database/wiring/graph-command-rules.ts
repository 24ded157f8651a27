import type { GateHost, WriteGate } from "../../replication/index.js";
import type { Clock } from "../../runtime/index.js";
import { onlyDeletes } from "../../storage/apply/only-deletes.js";
import { VERSION_GUARDS } from "../../storage/apply/version-guards.js";
import { encodeRegionOperation } from "../../storage/crdt/codec/region-commands.js";
import { keysOfCommand } from "../../storage/graph/command-keys.js";
import { STORAGE_COMMAND_RULES } from "../../txn/coordinator/command-rules.js";
import { LeaderGate } from "../../txn/coordinator/leader-gate.js";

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
