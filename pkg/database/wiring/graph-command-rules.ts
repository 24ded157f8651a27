/** The `CommandRules` of the built-in stores. */

import type { GateHost, WriteGate } from "../../replication/index.js";
import type { Clock } from "../../runtime/index.js";
import { STORAGE_COMMAND_RULES } from "../txn/coordinator/command-rules.js";
import { LeaderGate } from "../txn/coordinator/leader-gate.js";

export { onlyDeletes } from "../../storage/apply/only-deletes.js";
export { VERSION_GUARDS as guards } from "../../storage/apply/version-guards.js";
export { encodeRegionOperation } from "../../storage/crdt/codec/region-commands.js";
export { keysOfCommand as keysOf } from "../../storage/graph/command-keys.js";

export function openGate(host: GateHost, clock: Clock): WriteGate {
  return new LeaderGate(host, STORAGE_COMMAND_RULES, clock);
}
