import type { Config } from "../config/index.js";
import type { ReplicatorNode } from "../database/wiring/prepare-node.js";
import { ReplicationError } from "../replication/errors.js";
import { toLogger, type WithAnyLogger } from "../runtime/index.js";
import type { CreateReplicatorOptions } from "./create-replicator.js";
import { type ConfigSources, toConfig } from "./settings/config-sources.js";

/**
 * Opens the graph storage and the replicator of the configured mode, and starts them. It resolves
 * when the log is recovered; a cluster may not have a leader yet.
 * @param source - where to read the settings, or a configuration from `loadConfig`
 * @throws ConfigError for invalid settings; Error `ELOCKED` if the data directory is in use;
 * ReplicationError or StateMachineError if its data does not fit the settings or cannot be read
 */
export async function openReplicator(
  source: Config | ConfigSources,
  given: WithAnyLogger<CreateReplicatorOptions> = {},
): Promise<ReplicatorNode> {
  const options = { ...given, logger: toLogger(given.logger) };
  const loaded = toConfig(source, options.logger);
  if (loaded.witness) {
    throw new ReplicationError("INVALID", "a witness stores no data and has no replicator", {
      field: "NORNICDB_WITNESS",
      hint: "run it with nornicd --witness",
    });
  }
  // Loaded on demand: an application with its own state machine does not need the graph.
  const { prepareNode } = await import("../database/wiring/prepare-node.js");
  const { replicator, storage, config, start, close } = await prepareNode(loaded, options);
  try {
    await start();
  } catch (error) {
    await close().catch(() => {});
    throw error;
  }
  return { replicator, storage, config, close, [Symbol.asyncDispose]: close };
}
