/** The `CommandRules` of the built-in stores. */

import type { GateHost, WriteGate } from "../../replication/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { freeCommandGarbage } from "../../runtime/node/command-garbage.ts";
import { LARGE_COMMAND_BYTES } from "../../storage/apply/state-engine.ts";
import { STORAGE_COMMAND_RULES } from "../txn/coordinator/command-rules.ts";
import { type CommandRules, LeaderGate } from "../txn/coordinator/leader-gate.ts";

export { onlyDeletes } from "../../storage/apply/only-deletes.ts";
export { VERSION_GUARDS as guards } from "../../storage/apply/version-guards.ts";
export { encodeRegionOperation } from "../../storage/crdt/codec/region-commands.ts";
export { keysOfCommand as keysOf } from "../../storage/graph/command-keys.ts";

/** Also frees the decoded copies of a large command, before the log and the writer make theirs. */
const locksOf: CommandRules["locksOf"] = (payload) => {
  const locks = STORAGE_COMMAND_RULES.locksOf(payload);
  if (payload.length >= LARGE_COMMAND_BYTES) freeCommandGarbage(payload.length);
  return locks;
};

export function openGate(host: GateHost, clock: Clock): WriteGate {
  return new LeaderGate(host, { ...STORAGE_COMMAND_RULES, locksOf }, clock);
}
