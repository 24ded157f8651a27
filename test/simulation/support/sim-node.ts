import { NO_POSITION, type NodeId, type RequestId } from "../../../pkg/base/index.js";
import {
  DEFAULT_LIMITS,
  type ReplicationLimits,
  ReplicatorClient,
  StandaloneMode,
} from "../../../pkg/replication/index.js";
import type { StateMachine } from "../../../pkg/replication/ports/index.js";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.js";
import { onlyDeletes } from "../../../pkg/storage/apply/only-deletes.js";
import {
  createMemoryStorage,
  encodeOperations,
  type Operation,
} from "../../../pkg/storage/index.js";
import { openSegmentedLog } from "../../../pkg/wal/index.js";
import { deleteRuleOf } from "../../../pkg/wiring/kinds/command-rules.js";
import { openDirectChannel } from "../../support/direct-channel.js";
import type { NodeTime, SimDisk, VirtualTime } from "../../support/index.js";

export interface SimNodeOptions {
  readonly time: VirtualTime;
  readonly disk: SimDisk;
  readonly limits?: Partial<ReplicationLimits>;
  readonly lacksDeletes?: boolean;
  readonly segmentBytesMax?: number;
  /** Wraps the memory storage, to inject faults. */
  readonly wrapStorage?: (storage: StateMachine) => StateMachine;
}

/**
 * A complete standalone node in one thread, on a simulated disk and clock: client, driver, core,
 * WAL and storage.
 */
export class SimNode {
  readonly #options: SimNodeOptions;
  #clock: NodeTime;
  storage = createMemoryStorage();
  client: ReplicatorClient;
  #ids = 0;

  constructor(options: SimNodeOptions) {
    this.#options = options;
    this.#clock = options.time.clock();
    this.client = this.#newClient();
  }

  #newClient(): ReplicatorClient {
    const { disk, limits } = this.#options;
    const timers = this.#clock;
    const all = { ...DEFAULT_LIMITS, ...limits };
    const nodeId = "n1" as NodeId;
    return new ReplicatorClient({
      mode: "standalone",
      nodeId,
      clock: timers,
      timers,
      createRequestId: () => `made-${++this.#ids}` as RequestId,
      limits: all,
      open: (deliver) => {
        void this.#openLog().then(
          (log) => {
            const open = openDirectChannel({
              identity: { mode: "standalone", nodeId, clusterId: "sim" },
              mode: new StandaloneMode({ nodeId, log }),
              log,
              stateMachine: this.#options.wrapStorage?.(this.storage) ?? this.storage,
              fileSystem: disk,
              logDirectory: "/wal",
              onlyDeletes: this.#options.lacksDeletes ? undefined : deleteRuleOf({ onlyDeletes }),
              clock: timers,
              timers,
              logger: silentLogger,
              metrics: noMetrics,
              limits: all,
              readMetrics: async () => null,
            });
            channel = open(deliver);
          },
          (error: Error) =>
            deliver({
              kind: "start_failed",
              error: { code: "STORAGE_FAILED", message: error.message, details: {} },
            }),
        );
        let channel: ReturnType<ReturnType<typeof openDirectChannel>> | undefined;
        return { send: (message) => channel?.send(message), close: async () => {} };
      },
    });
  }

  #openLog() {
    return openSegmentedLog({
      directory: "/wal",
      fileSystem: this.#options.disk,
      logger: silentLogger,
      metrics: noMetrics,
      clock: this.#clock,
      clusterId: "sim",
      ...(this.#options.segmentBytesMax === undefined
        ? {}
        : { segmentBytesMax: this.#options.segmentBytesMax }),
    });
  }

  start(): Promise<void> {
    return this.#options.time.run(this.client.start(), { ticksMax: 100_000 });
  }

  write(operations: readonly Operation[], requestId?: string) {
    const command = encodeOperations(operations);
    return this.client.apply({ ...command, requestId: requestId as RequestId | undefined });
  }

  /**
   * Kills the process. `crash` is a power failure, with torn and lost writes. The node can then be
   * restarted.
   */
  die(how: "crash" | "kill"): void {
    this.#clock.halt();
    if (how === "crash") this.#options.disk.crash();
    else this.#options.disk.kill();
    this.#clock = this.#options.time.clock();
    this.storage = createMemoryStorage();
    this.client = this.#newClient();
  }

  async node(id: string) {
    return this.storage.getNode(id, NO_POSITION);
  }
}
