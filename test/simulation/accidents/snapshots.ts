import { termOfNewHistory, toLogIndex } from "../../../pkg/base/index.js";
import { forceSingleVoter } from "../../../pkg/replication/raft/index.js";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.js";
import { openSegmentedLog } from "../../../pkg/wal/index.js";
import { loadOrCreateIdentity } from "../../../pkg/wiring/node-identity.js";
import { addressOf, REPLICATION_DIRECTORY } from "./layout.js";
import type { Machine } from "./machine.js";
import { bytesOf, streamOf } from "./stores.js";
import type { World } from "./world.js";

export interface Snapshot {
  readonly bytes: Uint8Array;
}

export async function saveSnapshot({ process, name }: Machine): Promise<Snapshot> {
  if (process === undefined) throw new Error(`${name} is not running`);
  return { bytes: await bytesOf(await process.store.storage.snapshot()) };
}

/**
 * Builds the directory of `nornicctl snapshot restore` on a simulated disk.
 * @param purpose - `join` seeds a Raft member with `bootstrap: false`. `roll back` begins a new
 * history, and on a member of a larger group includes `nornicctl recover`.
 */
export async function restoreSnapshot(
  world: World,
  machine: Machine,
  snapshot: Snapshot,
  purpose: "join" | "roll back",
): Promise<void> {
  const { time, random } = world;
  const clock = time.clock();
  const store = await machine.openStore(new Map(), clock);
  const position = await store.storage.restore(streamOf(snapshot.bytes));
  await store.storage.close();
  clock.halt();
  await machine.mount({ replication: new Map(), store: await store.files(false) });
  if (purpose === "join")
    machine.settings = { ...machine.settings, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" };
  const { clusterId } = machine.config.cluster;
  const ports = {
    fileSystem: machine.disk,
    random,
    clock: time,
    logger: silentLogger,
    metrics: noMetrics,
  };
  const wanted = { nodeId: machine.name, clusterId };
  const { nodeId, diskId } = await loadOrCreateIdentity(wanted, REPLICATION_DIRECTORY, ports);
  const log = await openSegmentedLog({
    ...ports,
    directory: `${REPLICATION_DIRECTORY}/wal`,
    clusterId,
  });
  const term = purpose === "join" ? position.term : termOfNewHistory(position.term, time.wallMs());
  log.saveHardState({ term, votedFor: null, commit: toLogIndex(0), epoch: 0 });
  await log.sync();
  await log.reset(position);
  const isMember = world.layout.groups.some((group) => group.length > 2 && group.includes(nodeId));
  if (purpose === "roll back" && isMember)
    await forceSingleVoter(
      log,
      { id: nodeId, address: addressOf(nodeId), disk: diskId },
      time.wallMs(),
    );
  await log.close();
}
