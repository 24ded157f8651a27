import { type NodeId, type Position, termOfNewHistory, toLogIndex } from "../../base/index.ts";
import { loadOrCreateIdentity } from "../../data-dir/identity.ts";
import { type DataDirectories, walDirectory } from "../../data-dir/layout.ts";
import type { StoredKind } from "../../data-dir/stored-kinds.ts";
import { type History, historyUpTo, writeStoredHistory } from "../../replication/history/index.ts";
import type { Learner } from "../../replication/raft/core/membership.ts";
import { forceSingleVoter } from "../../replication/raft/force-recovery.ts";
import { noMetrics, silentLogger } from "../../runtime/index.ts";
import { openSegmentedLog } from "../../wal/index.ts";
import type { NodeSystem } from "../node-system.ts";
import { writeRestoredFrom } from "./restored-from.ts";

/** The bootstrap parameters of `--new-cluster`. */
export interface NewCluster {
  readonly name: string;
  /** The advertised address of the new cluster's only voter; null unless the mode is `raft`. */
  readonly address: string | null;
}

export interface ReplicationOptions {
  readonly source: {
    readonly clusterId: string;
    readonly history: History | undefined;
    readonly application?: StoredKind;
    /** The data is new, so it supersedes no entries and has no claim to an existing backup. */
    readonly isImport?: boolean;
  };
  readonly stage: DataDirectories;
  /** The node id; null generates one. */
  readonly wanted: string | null;
  /**
   * True if the restored node will join a running cluster, in which case the snapshot only shortens
   * its catch-up.
   */
  readonly joins: boolean;
  readonly bootstrap: NewCluster | undefined;
  /** Makes the node the only voter of its cluster, as `nornicctl recover` does. */
  readonly voterAddress?: string | undefined;
  /** The nodes that the only voter contacts, and promotes once they have caught up. */
  readonly learners?: readonly Learner[] | undefined;
}

export interface StagedNode {
  readonly nodeId: NodeId;
  readonly position: Position;
}

export type StageSystem = Pick<NodeSystem, "fileSystem" | "clock" | "random">;

/** Builds the replication directory for a store that has been restored to `position`. */
export async function stageReplication(
  options: ReplicationOptions,
  position: Position,
  system: StageSystem,
): Promise<StagedNode> {
  const { source, stage, wanted, joins, bootstrap } = options;
  const { fileSystem, clock } = system;
  const clusterId = bootstrap?.name ?? source.clusterId;
  await fileSystem.makeDirectory(stage.replicationDir);
  await seedHistory(options, position, system);
  const identity = await loadOrCreateIdentity(
    { nodeId: wanted, clusterId, state: source.application?.name },
    stage.replicationDir,
    system,
  );
  const log = await openSegmentedLog({
    directory: walDirectory(stage),
    fileSystem,
    clock,
    logger: silentLogger,
    metrics: noMetrics,
    clusterId,
  });
  try {
    const term =
      joins || source.isImport ? position.term : termOfNewHistory(position.term, clock.wallMs());
    log.saveHardState({ term, votedFor: null, commit: toLogIndex(0), epoch: 0 });
    await log.sync();
    if (position.index > 0) await log.reset(position);
    const address = bootstrap?.address ?? options.voterAddress;
    if (address !== undefined) {
      const self = { id: identity.nodeId, address, disk: identity.diskId };
      await forceSingleVoter(log, self, clock.wallMs(), options.learners);
    }
  } finally {
    await log.close();
  }
  return { nodeId: identity.nodeId, position };
}

/** A new cluster inherits no history, so its first leader draws a new origin. */
async function seedHistory(
  { source, stage, bootstrap }: ReplicationOptions,
  { index, term }: Position,
  { fileSystem, random }: StageSystem,
): Promise<void> {
  const directory = stage.replicationDir;
  const byTerm: History = {
    origin: null,
    timelines: [{ first: Math.max(1, index), term, id: null, writer: null, cause: "unknown" }],
    last: index,
  };
  const history = historyUpTo(source.history ?? byTerm, index);
  const id = Buffer.from(random.bytes(8)).toString("hex");
  if (!source.isImport)
    await writeRestoredFrom(fileSystem, directory, { id, clusterId: source.clusterId, history });
  if (bootstrap === undefined && history.origin !== null)
    await writeStoredHistory({ fileSystem, directory }, history);
}
