import { cpSync, mkdtempSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  chooseHistory,
  originOf,
  planRecovery,
  type RecoveryTarget,
  Repository,
  replay,
} from "../../../pkg/backup/index.ts";
import { BACKUP_LIMITS } from "../../../pkg/backup/limits.ts";
import { parseName } from "../../../pkg/backup/names.ts";
import { loadOrCreateIdentity } from "../../../pkg/data-dir/identity.ts";
import {
  OPEN_STORAGE,
  type RestoreSource,
  stageNode,
} from "../../../pkg/database/wiring/stage-node.ts";
import type { BackupHealth, ReplicatorClient } from "../../../pkg/replication/index.ts";
import { forceSingleVoter } from "../../../pkg/replication/raft/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import type { ModeName } from "../../../pkg/simulation/topology.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { openSegmentedLog } from "../../../pkg/wal/index.ts";
import { MemoryBucket } from "../../support/backup/memory-bucket.ts";
import { readMarkers } from "../../support/backup/model.ts";
import { seededRandom, VirtualTime } from "../../support/index.ts";
import type { Machine } from "../queries/machine.ts";
import { settleDiskAndRemovals } from "../support/settle-disk.ts";
import { BackupSimulation } from "./simulation.ts";

export const LIMIT = { ticksMax: 2_000_000 };
const SETTLE_MS = 4_000;

type Settings = Readonly<Record<string, string>>;
type Source = RestoreSource & { readonly model: "graph" | "region" };

/** Several deployments that have the same backup URL. */
export class SharedBucket {
  readonly time = new VirtualTime({ settle: settleDiskAndRemovals });
  readonly bucket = new MemoryBucket();
  readonly deployments: Deployment[] = [];
  readonly mode: ModeName;
  /** The encryption key with which the backup is read. */
  key: string | undefined;
  readonly #seed: number;

  constructor(mode: ModeName, seed: number) {
    this.mode = mode;
    this.#seed = seed;
  }

  /** Creates a stopped deployment with empty disks. */
  add(own: Settings = {}, mode = this.mode, bucket = this.bucket): Deployment {
    const settings = { NORNICDB_BACKUP_URL: "file:///backup", ...own };
    // Even seeds compact the log.
    const seed = this.#seed * 101 + 2 * this.deployments.length;
    const { time } = this;
    const deployment = new Deployment(mode, seed, { time, bucket, settings });
    this.deployments.push(deployment);
    return deployment;
  }

  /** Creates a stopped deployment whose database began with another backup. */
  async addForeign(own: Settings): Promise<Deployment> {
    const elsewhere = this.add(own, this.mode, new MemoryBucket());
    await elsewhere.write("x");
    elsewhere.kill();
    return this.add(own).copy(elsewhere);
  }

  repository(bucket = this.bucket): Repository {
    return new Repository(bucket.connect(), this.key, seededRandom("reader"));
  }

  /** The heads, segments and snapshots. */
  dataObjects(): string[] {
    return [...this.bucket.objects.keys()].filter((name) => parseName(name) !== undefined);
  }

  /** Leaves the bucket and the stopped nodes as a release without identities does. */
  async removeIdentities(): Promise<void> {
    for (const name of this.bucket.objects.keys())
      if (parseName(name) === undefined) this.bucket.objects.delete(name);
    for (const { files } of this.deployments.flatMap(({ machines }) => machines)) {
      files.disk.remove("/replication/history.json");
      await this.time.run(files.disk.syncDirectory("/replication"), LIMIT);
    }
  }

  /** What `nornicctl restore` would restore now. */
  async source(target: RecoveryTarget = {}): Promise<Source> {
    const frozen = new MemoryBucket();
    for (const [name, bytes] of this.bucket.objects) frozen.objects.set(name, bytes);
    const repository = this.repository(frozen);
    const history = chooseHistory(await repository.catalog(), "", target);
    const plan = planRecovery(history, history.end.index);
    const origin = await originOf(plan, repository);
    return { ...origin, history: history.log, load: (store) => replay(plan, repository, store) };
  }

  /** The ids of the writes that a restore returns. */
  async restored(target: RecoveryTarget = {}): Promise<string[]> {
    const { model, clusterId, load } = await this.source(target);
    const folder = mkdtempSync(join((this.deployments[0] as Deployment).folder, "restored-"));
    const storage = await OPEN_STORAGE[model](join(folder, "graph.db"), clusterId);
    try {
      await load(storage);
      return (await readMarkers(storage)).map(({ id }) => id).sort();
    } finally {
      await storage.close();
    }
  }
}

/** One deployment, with an operator's actions. The other region stays down. */
export class Deployment extends BackupSimulation {
  #hasStarted = false;
  #members = [...this.machines];

  #run<T>(work: Promise<T>): Promise<T> {
    return this.time.run(work, LIMIT);
  }

  /** Starts the nodes if necessary, writes, and returns the state of the backup once it is stable. */
  async write(...ids: string[]): Promise<BackupHealth> {
    await this.boot();
    for (const id of ids) {
      const findLeader = async () => {
        const replicator = this.leader()?.process?.replicator;
        return (await replicator?.health())?.state === "ready" ? replicator : undefined;
      };
      const leader = await this.#run(this.until("a leader", findLeader));
      await this.apply(leader, id);
    }
    await this.#run(this.wait(SETTLE_MS));
    const settled = async () => {
      const { backup, appliedIndex } = (await this.leader()?.process?.replicator?.health()) ?? {};
      return backup?.state === "failing" || backup?.archivedIndex === appliedIndex
        ? backup
        : undefined;
    };
    return this.#run(this.until("the backup", settled));
  }

  /** Like `write` on stopped nodes, but the bucket responds only after the writes. */
  async writeDuringOutage(...ids: string[]): Promise<BackupHealth> {
    this.failureRate = 1_000;
    await this.write(...ids);
    this.failureRate = 0;
    await this.#run(this.wait(BACKUP_LIMITS.retryMsMax - SETTLE_MS));
    return this.write();
  }

  async apply(replicator: ReplicatorClient, id: string): Promise<void> {
    const command = encodeOperations([{ op: "put_node", id, labels: ["Write"], properties: {} }]);
    await this.#run(replicator.apply(command));
  }

  /** Starts the nodes, stops them, and returns the errors of those that did not start. */
  async refusals(): Promise<string[]> {
    await this.boot();
    await this.#run(this.wait(2_000));
    this.kill();
    return this.problems.splice(0);
  }

  async boot(): Promise<void> {
    if (!this.#hasStarted) await this.#run(this.start([]));
    this.#hasStarted = true;
    for (const machine of this.#members) machine.boot();
  }

  kill(): void {
    for (const machine of this.machines) machine.end("kill");
  }

  /** Copies the disks of a stopped deployment. */
  async copy(original: Deployment): Promise<this> {
    for (const [at, { files: from }] of original.machines.entries()) {
      const { files } = this.machines[at] as Machine;
      cpSync(dirname(from.store), dirname(files.store), { recursive: true });
      for (const [path, bytes] of from.disk.snapshotFiles()) {
        await this.#run(files.disk.makeDirectory(dirname(path)));
        const file = files.disk.open(path, "create");
        file.write(bytes, 0);
        file.close();
      }
    }
    return this;
  }

  /** Follows the restore runbook of the mode on the first node. */
  async restore(source: Source, newCluster?: string): Promise<this> {
    const { name, files, config } = this.machines[0] as Machine;
    const stage = { dataDir: dirname(files.store), replicationDir: "/replication" };
    const bootstrap = newCluster === undefined ? undefined : { name: newCluster, address: null };
    const system = { fileSystem: files.disk, clock: this.time, random: this.random };
    const options = { source, stage, wanted: name, joins: false, bootstrap };
    await this.#run(stageNode(options, source.model, system));
    if (config.mode === "raft" || config.mode === "multi_region") await this.recover();
    return this;
  }

  /** Makes the first node the only voter, as `nornicctl recover` does. */
  async recover(): Promise<void> {
    const machine = this.machines[0] as Machine;
    const { clusterId } = machine.config.cluster;
    const system = { fileSystem: machine.files.disk, clock: this.time, random: this.random };
    const force = async () => {
      const own = await loadOrCreateIdentity({ nodeId: null, clusterId }, "/replication", system);
      const ports = { ...system, logger: silentLogger, metrics: noMetrics };
      const log = await openSegmentedLog({ ...ports, directory: "/replication/wal", clusterId });
      const self = { id: own.nodeId, address: `${machine.name}:7688`, disk: own.diskId };
      await forceSingleVoter(log, self, this.time.wallMs());
      await log.close();
    };
    await this.#run(force());
    this.#members = [machine];
  }
}
