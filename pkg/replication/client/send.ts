import type { JsonValue } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Mode } from "../replicator.ts";
import { ADMIN_COMMANDS, type AdminAction } from "../requests.ts";
import { withPlannedMove } from "./planned-move.ts";
import type { ReplicatorClient } from "./replicator-client.ts";

/**
 * Sends an admin command to the local node. Undefined arguments are omitted.
 * @throws ReplicationError `CONFLICT` if the node's mode does not support the command
 */
export async function sendAdminCommand(
  replicator: Pick<ReplicatorClient, "mode" | "order">,
  action: AdminAction,
  args: object = {},
  timeoutMs?: number,
): Promise<JsonValue> {
  const { modes, sentAs } = ADMIN_COMMANDS[action];
  const mode = replicator.mode();
  if (!modes.includes(mode)) throw wrongMode(action, mode);
  const defined = Object.fromEntries(
    Object.entries(args).filter(([, value]) => value !== undefined),
  );
  return withPlannedMove(replicator, action, defined, () =>
    replicator.order(sentAs?.[mode] ?? action, defined, { timeoutMs }),
  );
}

/** Names the modes that support the command, and the equivalent command of this mode. */
function wrongMode(action: AdminAction, mode: Mode): ReplicationError {
  const isRaft = mode === "raft" || mode === "multi_region";
  // NC-52: a Raft cluster needs elections to stay available.
  if (isRaft && (action === "pause failover" || action === "resume failover")) {
    const cause =
      "a Raft cluster has no failover to pause: it elects a new leader only after losing the old one";
    const hint = "to keep the leader off a machine: nornicctl transfer-leader ID";
    return new ReplicationError("CONFLICT", cause, { hint });
  }
  const needed = ADMIN_COMMANDS[action].modes.join(", ").replace(/, (\w+)$/, " or $1");
  const hint =
    isRaft && (action === "promote" || action === "switch over")
      ? "to move leadership: nornicctl transfer-leader"
      : "nornicctl status shows a node's mode; --endpoint selects another node";
  const message = `"${action}" needs mode ${needed}; this node runs ${mode}`;
  return new ReplicationError("CONFLICT", message, { hint });
}
