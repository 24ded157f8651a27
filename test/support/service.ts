import {
  type LogIndex,
  type NodeId,
  type Position,
  toLogIndex,
  toTerm,
} from "../../pkg/base/index.ts";
import { createService, type ServiceDeps } from "../../pkg/database/service/create-service.ts";
import type { Service } from "../../pkg/database/service/service.ts";
import type { ServiceStorage } from "../../pkg/database/service/service-storage.ts";
import { reportProblems } from "../../pkg/replication/health/report-problems.ts";
import {
  type ApplyOptions,
  type Command,
  type Health,
  PayloadPacker,
  type Receipt,
  ReplicationError,
  type Replicator,
  type ReplicatorEvent,
  unpackPayloads,
} from "../../pkg/replication/index.ts";
import type { ConflictEvent } from "../../pkg/replication/ports/conflict-events.ts";
import {
  type Entry,
  encodeLevel,
  RAISE_VERSION_ACTION,
  type StateMachine,
} from "../../pkg/replication/ports/index.ts";
import { noMetrics, silentLogger } from "../../pkg/runtime/index.ts";
import { createMemoryStorage, type MemoryStorage } from "../../pkg/storage/index.ts";
import type { MemoryStorageOptions } from "../../pkg/storage/memory/memory-storage.ts";

const TIMESTAMP = "2026-01-01T00:00:00Z";

/**
 * A fake replicator for tests of the service and the front ends. It applies each command directly
 * to memory storage, with no log. Tests can block writes with `hold`, inject errors and override
 * the health report.
 */
export class DirectReplicator implements Replicator {
  readonly storage: MemoryStorage;
  /** Overrides fields of the `health` report. */
  healthOverride: Partial<Health> = {};
  /** While set, writes fail with this error. */
  refuse: ReplicationError | undefined;
  readonly conflictListeners = new Set<(event: ConflictEvent) => void>();
  readonly #listeners = new Set<(event: ReplicatorEvent) => void>();
  readonly #term = toTerm(1);
  #index = 0;
  #held: Promise<void> | undefined;
  #requests = 0;

  readonly #machine: StateMachine;

  /** @param machine - applies the commands instead of the memory storage */
  constructor(options?: MemoryStorageOptions, machine?: StateMachine) {
    this.storage = createMemoryStorage(options);
    this.#machine = machine ?? this.storage;
  }

  async start(): Promise<void> {}

  /** Blocks writes until the returned function is called. */
  hold(): () => void {
    let release = () => {};
    this.#held = new Promise((resolve) => {
      release = resolve;
    });
    return () => {
      this.#held = undefined;
      release();
    };
  }

  async apply(command: Command, options: ApplyOptions = {}): Promise<Receipt> {
    if (this.refuse) throw this.refuse;
    if (this.#held) await unlessAborted(this.#held, options.signal);
    return this.#apply(command);
  }

  applyBatch(commands: readonly Command[]) {
    return Promise.allSettled(commands.map((command) => this.apply(command)));
  }

  async read(): Promise<Position> {
    return this.#machine.getWALPosition();
  }

  emit(event: ReplicatorEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  async health(): Promise<Health> {
    const at = toLogIndex(this.#index);
    const report: Omit<Health, "problems"> = {
      mode: "standalone",
      nodeId: this.nodeId(),
      clusterId: "test",
      address: null,
      role: "standalone",
      isLeader: true,
      leaderId: this.nodeId(),
      leaderAddr: null,
      state: "ready",
      reason: null,
      healthy: true,
      term: this.#term,
      lastIndex: at,
      durableIndex: at,
      commitIndex: at,
      appliedIndex: at,
      firstIndex: toLogIndex(1),
      logBytes: 0,
      pendingProposals: 0,
      lagEntries: 0,
      lagMs: 0,
      region: null,
      peers: [],
      ...this.healthOverride,
    };
    return { problems: reportProblems(report), ...report };
  }

  isLeader = () => true;
  leaderAddr = () => null;
  leaderId = () => this.nodeId();
  async order(action: string) {
    if (action !== RAISE_VERSION_ACTION) throw new Error(`unexpected admin command: ${action}`);
    return null;
  }
  mode = () => "standalone" as const;
  nodeId = () => "n1" as NodeId;
  waitForLeader = async () => this.nodeId();

  onEvent(listener: (event: ReplicatorEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  onConflict(listener: (event: ConflictEvent) => void): () => void {
    this.conflictListeners.add(listener);
    return () => this.conflictListeners.delete(listener);
  }

  async shutdown(): Promise<void> {}

  [Symbol.asyncDispose](): Promise<void> {
    return this.shutdown();
  }

  /**
   * Builds the log entry for a command. If the storage is below the newest format level (the
   * version of the rules by which entries are applied), the entry also raises the level.
   */
  async #entry(index: LogIndex, payload: Uint8Array): Promise<Entry> {
    const format = await this.#machine.format?.();
    if (format === undefined || format.level === format.newest) {
      return { index, term: this.#term, kind: "command", payload };
    }
    const raised = encodeLevel(format.newest, payload);
    return { index, term: this.#term, kind: "level", payload: raised };
  }

  async #apply(command: Command): Promise<Receipt> {
    this.#requests += 1;
    const requestId = command.requestId ?? (`made-up-${this.#requests}` as never);
    const packer = new PayloadPacker();
    packer.add(command.type, command.data, TIMESTAMP, requestId);
    const [payload] = unpackPayloads(packer.take());
    const index = toLogIndex(this.#index + 1);
    this.#index = index;
    const [result] = await this.#machine.applyBatch([await this.#entry(index, payload!)]);
    const { replayed } = result!;
    if (!result!.ok) {
      const details = replayed ? { replayed } : {};
      throw new ReplicationError(result!.code, result!.message, details);
    }
    const { value } = result!;
    return { index, term: this.#term, durability: "local", replayed, result: value };
  }
}

function unlessAborted(held: Promise<void>, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(new ReplicationError("COMMIT_UNKNOWN", "the wait was aborted"));
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort, { once: true });
    held.then(resolve, reject);
  });
}

/**
 * Creates a service on a `DirectReplicator`, for tests. Any dependency may be overridden.
 * @param machine - a storage to use instead of the memory storage
 */
export function createTestService(
  deps: Pick<ServiceDeps, "clock" | "timers" | "random"> & Partial<ServiceDeps>,
  storageOptions?: MemoryStorageOptions,
  machine?: StateMachine & ServiceStorage,
): { readonly service: Service; readonly replicator: DirectReplicator } {
  const replicator = new DirectReplicator(storageOptions, machine);
  const service = createService({
    replicator,
    storage: machine ?? replicator.storage,
    logger: silentLogger,
    metrics: noMetrics,
    authentication: { kind: "none" },
    ...deps,
  });
  return { service, replicator };
}
