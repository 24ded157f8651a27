import { NO_POSITION } from "../../../pkg/base/index.ts";
import { resolveIdentity } from "../../../pkg/data-dir/identity.ts";
import type { Health, ReplicatorClient } from "../../../pkg/replication/index.ts";
import { forceSingleVoter } from "../../../pkg/replication/raft/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import {
  createMemoryStorage,
  encodeOperations,
  type MemoryStorage,
} from "../../../pkg/storage/index.ts";
import { openSegmentedLog } from "../../../pkg/wal/index.ts";
import type { StateKind } from "../../../pkg/wiring/kinds/state-kind.ts";
import {
  type SeededRandom,
  type SimDisk,
  SimNetwork,
  seededRandom,
  VirtualTime,
} from "../../support/index.ts";
import { clusterConfigOf, SimNode } from "../../support/sim-node.ts";

/** Settings, without the prefix `NORNICDB_CLUSTER_`. */
export type Settings = Readonly<Record<string, string>>;

const DIRECTORY = "/replication";
const LIMIT = { ticksMax: 500_000 };

/** What a node runs. By default it is the graph. */
export interface Program {
  readonly kind?: StateKind;
  readonly storage?: MemoryStorage;
}

interface Process {
  readonly replicator: ReplicatorClient;
  readonly storage: MemoryStorage;
}

/** Nodes that the production wiring builds from their settings. Each start replays the whole log. */
export class ConfiguredNodes {
  readonly time = new VirtualTime();
  readonly random: SeededRandom;
  readonly network: SimNetwork;
  /** Log lines, as `host event`. */
  readonly events: string[] = [];
  readonly #machines = new Map<string, SimNode>();
  readonly #processes = new Map<string, Process>();
  #starts = 0;

  constructor(seed = 1) {
    this.random = seededRandom(`configured-${seed}`);
    const defaults = { delayMsMin: 1, delayMsMax: 10 };
    this.network = new SimNetwork({
      time: this.time,
      random: this.random.fork("network"),
      defaults,
    });
  }

  async start(hosts: readonly string[], settings: Settings, program: Program = {}): Promise<void> {
    for (const host of hosts) await this.run(this.#open(host, settings, program).start());
  }

  /** Founds a cluster of one, and restarts it without `bootstrap`, so that it may grow (RA-63). */
  async found(host: string): Promise<void> {
    await this.start([host], { RAFT_BOOTSTRAP: "once" });
    await this.leader();
    await this.start([host], {});
  }

  #open(host: string, settings: Settings, program: Program): ReplicatorClient {
    const config = clusterConfigOf({
      MODE: "raft",
      NODE_ID: host,
      BIND_ADDR: `${host}:7688`,
      SECRET: "a secret of the whole simulated cluster",
      DATA_DIR: DIRECTORY,
      ...settings,
    });
    const machine = this.machine(host);
    // Ends a process that has shut down or failed to start.
    if (machine.system !== undefined) machine.crash("kill");
    machine.spawn({ random: this.random.fork(`start-${++this.#starts}`) });
    const storage = program.storage ?? createMemoryStorage();
    const replicator = machine.open(config, storage, {
      kind: program.kind,
      log: (_level, event) => void this.events.push(`${host} ${event}`),
    });
    this.#processes.set(host, { replicator, storage });
    return replicator;
  }

  machine(host: string): SimNode {
    const machine = this.#machines.get(host) ?? new SimNode(host, this);
    this.#machines.set(host, machine);
    return machine;
  }

  disk(host: string): SimDisk {
    return this.machine(host).disk;
  }

  kill(...hosts: readonly string[]): void {
    for (const host of hosts) {
      this.#processes.delete(host);
      this.machine(host).crash("kill");
    }
  }

  powerOff(host: string): void {
    this.#processes.delete(host);
    this.machine(host).crash("power failure");
  }

  wipe(...hosts: readonly string[]): void {
    this.kill(...hosts);
    for (const host of hosts) this.#machines.delete(host);
  }

  /** Kills the node and replaces its disk with an image. */
  mount(host: string, image: ReadonlyMap<string, Uint8Array>): Promise<void> {
    this.kill(host);
    return this.machine(host).loadDisk(image);
  }

  identity(host: string): ReturnType<typeof resolveIdentity> {
    const ports = { fileSystem: this.disk(host), random: this.random };
    return resolveIdentity({ nodeId: null, clusterId: "nornicdb" }, DIRECTORY, ports);
  }

  /** Kills the node and makes it the only voter, as `nornicctl recover --yes` does. */
  async recover(host: string): Promise<void> {
    this.kill(host);
    const { nodeId, clusterId, diskId } = this.identity(host);
    const ports = {
      fileSystem: this.disk(host),
      clock: this.time,
      logger: silentLogger,
      metrics: noMetrics,
    };
    const log = await this.run(
      openSegmentedLog({ ...ports, directory: `${DIRECTORY}/wal`, clusterId }),
    );
    const self = { id: nodeId, address: `${host}:7688`, disk: diskId };
    await this.run(forceSingleVoter(log, self, this.time.wallMs()));
    await this.run(log.close());
  }

  node(host: string): Process {
    return this.#processes.get(host) as Process;
  }

  health(host: string): Promise<Health> {
    return this.run(this.node(host).replicator.health());
  }

  async leader(): Promise<string> {
    const find = () => [...this.#processes].find(([, one]) => one.replicator.isLeader())?.[0];
    await this.until("a leader", () => find() !== undefined);
    return find() as string;
  }

  /** The followers that the leader reports as healthy voters, and the leader itself. */
  async voters(): Promise<string[]> {
    const { nodeId, peers } = await this.health(await this.leader());
    const others = peers.filter(({ role, healthy }) => role === "follower" && healthy);
    return [nodeId, ...others.map(({ id }) => id)].sort();
  }

  async write(id: string): Promise<void> {
    const { replicator } = this.node(await this.leader());
    await this.run(replicator.apply(encodeOperations([{ op: "put_node", id, properties: {} }])));
  }

  async has(host: string, id: string): Promise<boolean> {
    return (await this.node(host).storage.getNode(id, NO_POSITION)) !== undefined;
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    const deadlineMs = this.time.monotonicMs() + 20_000;
    await this.time.runUntil(() => holds() || this.time.monotonicMs() > deadlineMs, LIMIT);
    if (!holds()) throw new Error(`not within 20 s: ${what}`);
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, LIMIT);
  }
}
