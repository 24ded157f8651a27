import { sh } from "../../base/shell.ts";
import { isActiveActive } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import { databaseFile } from "../../data-dir/layout.ts";
import { CommandType } from "../../replication/command.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import { REGION_COMMAND } from "../../storage/crdt/codec/region-commands.ts";
import {
  containsCommand,
  inspectStore,
  type StoreInfo,
  storeProblem,
} from "../../storage/inspect-store.ts";
import type { LogView } from "../../wal/index.ts";

/**
 * Whether a store in multi-region format already belongs to a region: either the region has been
 * bootstrapped in it, or its log has a multi-region command that is not yet applied.
 */
export function hasRegionHistory(store: StoreInfo, log: LogView): boolean {
  return (
    store.isBootstrapped || containsCommand(log.batchesAfter(store.position.index), REGION_COMMAND)
  );
}

/**
 * Checks that the configured mode can open the store, and writes nothing.
 * @throws ReplicationError `INVALID` for the wrong mode; StateMachineError for a store of another
 * cluster or a newer format
 */
export function checkStoreMode(config: Config, log: LogView): void {
  const path = databaseFile(config);
  const store = ifReadable(() => inspectStore(path));
  if (store === undefined) return;
  const model = isActiveActive(config) ? "region" : "graph";
  if (model === "graph" && store.model === "region") {
    throw hasRegionHistory(store, log) ? ofRegion(path, config) : converted(path, config);
  }
  const problem = ifReadable(() => storeProblem(path, model, config.cluster.clusterId));
  if (problem !== undefined) throw new StateMachineError("STORAGE_FAILED", problem);
  if (store.model === model) return;
  // Converting a store to multi-region format fails if it has SQL tables, but that check misses SQL
  // writes that are logged and not yet applied. Refuse those here, or they would be lost.
  if (!containsCommand(log.batchesAfter(store.position.index), CommandType.rows)) return;
  throw new ReplicationError(
    "INVALID",
    `the log has SQL writes that are not yet applied to ${path}, and a region cannot apply them`,
    {
      field: "NORNICDB_CLUSTER_MODE",
      hint: "start the node in its previous mode, drop its SQL tables, and stop it cleanly",
    },
  );
}

/**
 * Returns the result of `read`, or undefined if it throws. The error can be ignored because opening
 * the storage later repairs a corrupt file or reports it with a hint.
 */
function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function ofRegion(path: string, { mode, region }: Config): ReplicationError {
  if (region.primary !== undefined) {
    const message = `${path} belongs to an active-active region, which cannot get a primary region; its data is unchanged`;
    const hint =
      "unset it; to convert, run nornicctl export and import the files into a new cluster";
    return new ReplicationError("INVALID", message, {
      field: "NORNICDB_CLUSTER_PRIMARY_REGION",
      hint,
    });
  }
  return new ReplicationError(
    "INVALID",
    `${path} belongs to one of several regions; in mode ${mode} its writes would not reach the others`,
    {
      field: "NORNICDB_CLUSTER_MODE",
      hint: "set it to multi_region; if there never was another region, nornicctl region revert --force converts the directory back",
    },
  );
}

function converted(path: string, { dataDir }: Config): ReplicationError {
  return new ReplicationError(
    "INVALID",
    `an earlier start that did not complete left ${path} in the format of a region; its data is intact. Convert it back with: ${sh`nornicctl region revert --data-dir ${dataDir}`}`,
  );
}
