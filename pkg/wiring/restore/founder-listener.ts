/** BK-20: lets the peers tell a node that waits to restore from one that has not started. */

import type { NodeId } from "../../base/index.ts";
import type { Config } from "../../config/index.ts";
import { handleAdminCommand } from "../../replication/admin/admin-rpc.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { MessageType, type Transport } from "../../replication/ports/index.ts";
import type { SeedFailure } from "../../replication/raft/membership/survey.ts";
import { toPort } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";
import { createCommandTransport } from "../skip/with-members.ts";

const SETTING = "backup.restore_if_empty";

/** Answers every request with an error, so that no peer bootstraps a cluster with this node. */
export async function listenAsFounder(config: Config, system: NodeSystem): Promise<Transport> {
  const identity = { nodeId: config.nodeId as NodeId, clusterId: config.cluster.clusterId };
  const transport = createCommandTransport(system, toPort(config), identity);
  const text = `${config.nodeId} is empty, and restores the backup if all its peers are`;
  const error = new ReplicationError("NO_LEADER", text, { field: SETTING });
  await transport
    .listen((_from, message) =>
      message.type === MessageType.order
        ? handleAdminCommand(message, async () => error)
        : Promise.reject(error),
    )
    // The node binds the same address when it starts, and reports the cause then.
    .catch(() => {});
  return transport;
}

export function waitsToRestore({ field }: SeedFailure): boolean {
  return field === SETTING;
}
