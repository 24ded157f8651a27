/** The `CommandRules` of the built-in stores. */

import type { GateHost, WriteGate } from "../../replication/index.js";
import type { Clock } from "../../runtime/index.js";
import { freeCommandGarbage } from "../../runtime/node/command-garbage.js";
import { LARGE_COMMAND_BYTES } from "../../storage/apply/state-engine.js";
import { STORAGE_COMMAND_RULES } from "../txn/coordinator/command-rules.js";
import { type CommandRules, LeaderGate } from "../txn/coordinator/leader-gate.js";

export { onlyDeletes } from "../../storage/apply/only-deletes.js";
export { VERSION_GUARDS as guards } from "../../storage/apply/version-guards.js";
export { encodeRegionOperation } from "../../storage/crdt/codec/region-commands.js";
export { keysOfCommand as keysOf } from "../../storage/graph/command-keys.js";

/** Also frees the decoded copies of a large command, before the log and the writer make theirs. */
const locksOf: CommandRules["locksOf"] = (payload) => {
  const locks = STORAGE_COMMAND_RULES.locksOf(payload);
  if (payload.length >= LARGE_COMMAND_BYTES) freeCommandGarbage(payload.length);
  return locks;
};

export function openGate(host: GateHost, clock: Clock): WriteGate {
  return new LeaderGate(host, { ...STORAGE_COMMAND_RULES, locksOf }, clock);
}
