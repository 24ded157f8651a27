import { resolveIdentity } from "../../../pkg/data-dir/identity.ts";
import { walDirectory } from "../../../pkg/data-dir/layout.ts";
import { decodeHistory, type History } from "../../../pkg/replication/history/index.ts";
import { forceSingleVoter } from "../../../pkg/replication/raft/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { openSegmentedLog } from "../../../pkg/wal/index.ts";
import { stageApplication } from "../../../pkg/wiring/restore/stage-application.ts";
import { stageReplication } from "../../../pkg/wiring/restore/stage-replication.ts";
import { addressOf, DIRECTORIES } from "./layout.ts";
import type { Machine } from "./machine.ts";
import { bytesOf, streamOf } from "./stores.ts";
import type { World } from "./world.ts";

/** The content of a snapshot file. */
export interface Snapshot {
  readonly bytes: Uint8Array;
  readonly history: History;
}

export async function saveSnapshot({ process, name }: Machine): Promise<Snapshot> {
  if (process === undefined) throw new Error(`${name} is not running`);
  const bytes = await bytesOf(await process.store.storage.snapshot());
  const identity = await process.replicator.order("history identity", {}, { timeoutMs: 1_000 });
  return { bytes, history: decodeHistory(identity) };
}

/**
 * Runs `nornicctl snapshot restore` on a simulated disk.
 * @param purpose - `join` seeds a Raft member with `bootstrap: false`. `roll back` begins a new
 * history, and on a member of a larger group includes `nornicctl recover`.
 */
export async function restoreSnapshot(
  world: World,
  machine: Machine,
  { bytes, history }: Snapshot,
  purpose: "join" | "roll back",
): Promise<void> {
  const { time, random, layout } = world;
  const clock = time.clock();
  const store = await machine.openStore(new Map(), clock);
  const position = await store.storage.restore(streamOf(bytes));
  await store.storage.close();
  clock.halt();
  const files = layout.hasOwnState ? new Map() : await store.files(false);
  await machine.mount({ replication: new Map(), store: files });
  const joins = purpose === "join";
  if (joins) machine.settings = { ...machine.settings, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" };
  const source = { clusterId: machine.config.cluster.clusterId, history };
  const options = { source, stage: DIRECTORIES, wanted: machine.name, joins, bootstrap: undefined };
  const system = { fileSystem: machine.disk, clock: time, random };
  if (layout.hasOwnState) {
    const snapshot = { position, chunks: () => streamOf(bytes) };
    const staged = { ...source, application: "custom", snapshot, position } as const;
    await stageApplication({ ...options, source: staged }, system);
  } else await stageReplication(options, position, system);
  const isMember = layout.groups.some((group) => group.length > 2 && group.includes(machine.name));
  if (!joins && isMember) await recover(world, machine);
}

/** Runs `nornicctl recover --yes` on a simulated disk. */
export async function recover(
  { time, random }: World,
  { disk, config, name }: Machine,
): Promise<void> {
  const { clusterId } = config.cluster;
  const ports = { fileSystem: disk, random, clock: time, logger: silentLogger, metrics: noMetrics };
  const { nodeId, diskId } = resolveIdentity(
    { nodeId: name, clusterId },
    DIRECTORIES.replicationDir,
    ports,
  );
  const log = await openSegmentedLog({ ...ports, directory: walDirectory(DIRECTORIES), clusterId });
  await forceSingleVoter(
    log,
    { id: nodeId, address: addressOf(name), disk: diskId },
    time.wallMs(),
  );
  await log.close();
}
