import { join } from "node:path";
import { FILES } from "../../data-dir/layout.ts";
import { removeFile } from "../../data-dir/move-files.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { REJOIN_REQUEST } from "../../replication/set-aside/inventory.ts";
import type { FileSystem, Logger } from "../../runtime/index.ts";
import type { NodeSetup } from "./node-setup.ts";

/**
 * Disables bootstrap for a node that rejoins or awaits a restore, until it has its first entries.
 * @throws ReplicationError `INVALID` if the node cannot rejoin as it was started
 */
export async function toRejoiningSetup(
  setup: NodeSetup,
  isLogEmpty: boolean,
  { fileSystem, logger }: { readonly fileSystem: FileSystem; readonly logger: Logger },
): Promise<NodeSetup> {
  const { raft, ha, directory } = setup;
  if (fileSystem.exists(join(directory, REJOIN_REQUEST))) {
    const message = `a rejoin is requested in ${directory}, but the state machine is already open`;
    const hint =
      "run nornicctl rejoin --yes while the node is stopped, or nornicctl rejoin --cancel";
    throw new ReplicationError("INVALID", message, { hint });
  }
  if (!isLogEmpty) await removeFile(fileSystem, join(directory, FILES.rejoining));
  const deferred = join(directory, FILES.restoreDeferred);
  if (fileSystem.exists(deferred)) {
    if (!isLogEmpty || setup.backup === undefined) await removeFile(fileSystem, deferred);
    else if (raft?.settings.bootstrap) {
      const settings = { ...raft.settings, awaitsRestore: true };
      return { ...setup, raft: { ...raft, settings } };
    }
  }
  if (!fileSystem.exists(join(directory, FILES.rejoining))) return setup;
  logger.log("info", "rejoining", "Rejoining: waiting for the data of the other nodes");
  if (raft !== undefined)
    return {
      ...setup,
      raft: { ...raft, settings: { ...raft.settings, bootstrap: false, isRejoining: true } },
    };
  if (ha !== undefined)
    return { ...setup, ha: { ...ha, settings: { ...ha.settings, startsAsPrimary: false } } };
  throw new ReplicationError("INVALID", `${directory} waits to rejoin a cluster or a pair`, {
    field: "NORNICDB_CLUSTER_MODE",
    hint: "set it to the mode of the other nodes; to start an empty database: nornicctl rejoin --cancel",
  });
}
