import { ReplicationError } from "../replication/index.js";
import type { AdminAction } from "./service.js";

const PAIR = "ha_standby";
const REGIONS = "multi_region";
const CLUSTER = `raft or ${REGIONS}`;
const SEVERAL_NODES = `${PAIR}, ${CLUSTER}`;

/**
 * The replication mode that each admin command requires. Commands not listed work in every mode.
 */
const MODES: Readonly<Partial<Record<AdminAction, string>>> = {
  promote: PAIR,
  "switch over": PAIR,
  "pause failover": PAIR,
  "resume failover": PAIR,
  "list salvage": PAIR,
  "show salvage": PAIR,
  "replay salvage": PAIR,
  "discard salvage": PAIR,
  "add member": CLUSTER,
  "remove member": CLUSTER,
  "promote member": CLUSTER,
  "transfer leadership": SEVERAL_NODES,
  "step down": SEVERAL_NODES,
  reseed: SEVERAL_NODES,
  "region status": REGIONS,
  "promote region": REGIONS,
  "give up region": REGIONS,
  "readmit region": REGIONS,
  "adopt region": REGIONS,
  "rejoin region": REGIONS,
  "repair region": REGIONS,
  "list conflicts": REGIONS,
  "show conflict": REGIONS,
  "resolve conflict": REGIONS,
};

/**
 * Builds the error for an admin command that this mode does not support. It names the required mode
 * and any equivalent command.
 */
export function wrongMode(action: AdminAction, mode: string): ReplicationError {
  const needed = MODES[action];
  const message =
    needed === undefined
      ? `mode ${mode} does not support "${action}"`
      : `"${action}" needs mode ${needed}; this node runs ${mode}`;
  const movesRole = action === "promote" || action === "switch over";
  const isCluster = mode === "raft" || mode === REGIONS;
  const hint =
    movesRole && isCluster
      ? "to move leadership: nornicctl transfer-leader"
      : "nornicctl status shows a node's mode; --endpoint selects another node";
  return new ReplicationError("CONFLICT", message, { hint });
}
