import type { NodeId } from "../../../pkg/base/index.ts";
import type { Config } from "../../../pkg/config/index.ts";
import { resolveIdentity } from "../../../pkg/data-dir/identity.ts";
import type { ReplicatorClient } from "../../../pkg/replication/index.ts";
import type { Transport } from "../../../pkg/replication/ports/index.ts";
import type { RaftCore, RaftInput, RaftState } from "../../../pkg/replication/raft/index.ts";
import type { LogFields } from "../../../pkg/runtime/index.ts";
import type { NodeTime, SeededRandom, SimNetwork, VirtualTime } from "../../support/index.ts";
import { clusterConfigOf, SimNode } from "../../support/sim-node.ts";
import { StateFile, type StorageObserver, SurvivingStorage } from "../support/surviving-storage.ts";
import {
  type CallFaults,
  type CallHits,
  UnreliableTransport,
} from "../support/unreliable-transport.ts";
import type { Swarm } from "./swarm.ts";

const PORT = 7688;
const DIRECTORY = "/replication";

export type CoreStep = ReturnType<RaftCore["step"]>;

/** Observes one machine's steps, log lines and failures. */
export interface Observer {
  onStep(machine: Machine, before: RaftState, input: RaftInput, step: CoreStep): void;
  storageOf(machine: Machine): StorageObserver;
  onLine(machine: Machine, event: string, message: string, fields: LogFields): void;
  /** The node reported a failure or could not start. */
  onFailure(machine: Machine, reason: string): void;
}

export interface SimulationDeps {
  readonly time: VirtualTime;
  readonly network: SimNetwork;
  readonly random: SeededRandom;
  readonly swarm: Swarm;
  readonly observer: Observer;
  readonly calls: () => CallFaults;
  readonly callHits: CallHits;
}

/** One process on a machine: a complete node, from the client to the disk. */
export interface NodeProcess {
  readonly clock: NodeTime;
  readonly client: ReplicatorClient;
  /** Resolves when the process has ended. */
  readonly ended: PromiseWithResolvers<void>;
  readonly storage: SurvivingStorage;
  /** Set during startup. */
  transport: Transport | undefined;
  /** The core and its state; undefined before recovery. */
  core: { readonly core: RaftCore; state: RaftState } | undefined;
  started: boolean;
  /** A disk error was injected, so the node is allowed to fail. */
  mayFail: boolean;
  stopping: boolean;
}

/** A machine whose disk and clock outlive its processes. */
export class Machine extends SimNode {
  readonly id: NodeId;
  readonly address: string;
  readonly #deps: SimulationDeps;
  readonly #random: SeededRandom;
  readonly #config: Config;
  readonly #ratePpm: number;
  #skewMs: number;
  #incarnations = 0;
  /** Empty until a process has opened the disk. */
  diskId = "";
  #file = new StateFile();
  readonly #holds = new Set<string>();
  process: NodeProcess | undefined;

  constructor(
    id: NodeId,
    initialVoters: readonly NodeId[],
    bootstrap: boolean,
    deps: SimulationDeps,
  ) {
    super(id, deps);
    this.id = id;
    this.address = addressOf(id);
    this.#deps = deps;
    this.#random = deps.random.fork(`machine-${id}`);
    const { swarm } = deps;
    this.#ratePpm = this.#random.between(-swarm.ratePpmMax, swarm.ratePpmMax);
    this.#skewMs = this.#random.between(-500, 500);
    this.disk.syncDelayMs = this.#random.below(swarm.syncMsMax + 1);
    const { electionMs, heartbeatMs, leaseMs } = swarm.timing;
    const config = clusterConfigOf({
      MODE: "raft",
      NODE_ID: id,
      DATA_DIR: DIRECTORY,
      BIND_ADDR: this.address,
      ...(swarm.secret
        ? { SECRET: "a secret of the whole simulated cluster" }
        : { INSECURE: "true" }),
      RAFT_BOOTSTRAP: `${bootstrap}`,
      RAFT_PEERS: initialVoters.map((voter) => `${voter}:${addressOf(voter)}`).join(),
      RAFT_ELECTION_TIMEOUT: `${electionMs}ms`,
      RAFT_HEARTBEAT_TIMEOUT: `${heartbeatMs}ms`,
      RAFT_LEADER_LEASE_TIMEOUT: `${leaseMs}ms`,
      RAFT_EARLY_ELECTION: `${swarm.seed % 2 === 0}`,
      RAFT_COMMIT_TIMEOUT: `${4 * electionMs}ms`,
      RAFT_MAX_INFLIGHT_LOGS: `${swarm.inflightMessagesMax}`,
      RAFT_TRAILING_LOGS: `${swarm.trailingEntries}`,
      RAFT_SNAPSHOT_THRESHOLD: `${swarm.compactionThresholdEntries}`,
    });
    // The setting has a minimum of one second.
    const verifyIntervalMs = swarm.verifyElections * electionMs;
    this.#config = { ...config, cluster: { ...config.cluster, verifyIntervalMs } };
  }

  get incarnation(): number {
    return this.#incarnations;
  }

  get up(): boolean {
    return this.process !== undefined;
  }

  /** Starts a process if none runs. */
  boot(): void {
    if (this.process !== undefined) return;
    this.#incarnations += 1;
    const { time, observer } = this.#deps;
    const clock = time.clock({ ratePpm: this.#ratePpm, skewMs: this.#skewMs });
    const { random } = this.spawn({ clock });
    const storage = new SurvivingStorage({
      file: this.#file,
      witness: observer.storageOf(this),
      timers: clock,
      random: random.fork("storage"),
    });
    const process: NodeProcess = {
      clock,
      client: this.#newClient(storage, random, () => process),
      ended: Promise.withResolvers<void>(),
      storage,
      transport: undefined,
      core: undefined,
      started: false,
      mayFail: false,
      stopping: false,
    };
    this.process = process;
    process.client.onEvent((event) => {
      if (event.kind !== "state" || event.state !== "failed") return;
      if (this.process === process) observer.onFailure(this, event.reason ?? "");
    });
    storage
      .load()
      .then(() => this.process === process && process.client.start())
      .then(
        () => {
          process.started = true;
        },
        (error: Error) => {
          if (this.process === process) observer.onFailure(this, `start failed: ${error.message}`);
        },
      );
  }

  #newClient(
    storage: SurvivingStorage,
    random: SeededRandom,
    process: () => NodeProcess,
  ): ReplicatorClient {
    const { swarm, observer, calls, callHits } = this.#deps;
    return this.open(this.#config, storage, {
      log: (_level, event, message, fields = {}) => observer.onLine(this, event, message, fields),
      limits: {
        housekeepingIntervalMs: swarm.housekeepingIntervalMs,
        applyBatchEntriesMax: swarm.applyBatchEntriesMax,
        drainTimeoutMs: 4 * swarm.timing.electionMs,
      },
      hooks: {
        segmentBytesMax: swarm.segmentBytesMax,
        wrapTransport: (transport) => {
          process().transport = transport;
          const ports = { timers: process().clock, random: random.fork("calls") };
          return new UnreliableTransport({ ...ports, transport, faults: calls, hits: callHits });
        },
        onRaftOpened: (mode) => {
          const wanted = { nodeId: this.id, clusterId: this.#config.cluster.clusterId };
          this.diskId = resolveIdentity(wanted, DIRECTORY, {
            fileSystem: this.disk,
            random,
          }).diskId;
          // The node gets its core from this property, so wrapping it exposes every step.
          Object.defineProperty(mode, "core", { value: this.#observed(process(), mode.core) });
        },
      },
    });
  }

  #observed(process: NodeProcess, core: RaftCore): RaftCore {
    const { observer } = this.#deps;
    return {
      ...core,
      step: (state, input) => {
        const step = core.step(state, input);
        if (this.process !== process) return step;
        process.core = { core, state: step.state };
        observer.onStep(this, state, input, step);
        return step;
      },
    };
  }

  /** Ends the process. A power loss also drops some or all of the unsynced data. */
  end(how: "power" | "kill"): void {
    const { process } = this;
    if (process === undefined) return;
    this.process = undefined;
    process.storage.end();
    this.#file.crash(this.#random);
    this.crash(how === "power" ? "power failure" : how);
    this.#holds.clear();
    process.ended.resolve();
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.end("kill");
    void this.loadDisk();
    this.disk.syncDelayMs = this.#random.below(this.#deps.swarm.syncMsMax + 1);
    this.diskId = "";
    this.#file = new StateFile();
  }

  /** Freezes the process, as a blocked event loop would. */
  pause(): void {
    this.process?.clock.pause();
    this.hold("pause");
  }

  resume(): void {
    this.process?.clock.resume();
    this.release("pause");
  }

  /** Stalls syncs until every reason has been released. */
  hold(reason: string): void {
    this.#holds.add(reason);
    this.disk.stall();
  }

  release(reason: string): void {
    this.#holds.delete(reason);
    if (this.#holds.size === 0) this.disk.unstall();
  }

  stepWall(byMs: number): void {
    this.#skewMs += byMs;
    this.process?.clock.stepWall(byMs);
  }
}

export function addressOf(id: NodeId): string {
  return `${id}:${PORT}`;
}
