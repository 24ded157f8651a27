import { NO_POSITION, type RequestId } from "../../../pkg/base/index.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import type { ReplicationLimits, ReplicatorClient } from "../../../pkg/replication/index.ts";
import type { StateMachine } from "../../../pkg/replication/ports/index.ts";
import {
  createMemoryStorage,
  encodeOperations,
  type Operation,
} from "../../../pkg/storage/index.ts";
import { type SimDisk, SimNetwork, seededRandom, type VirtualTime } from "../../support/index.ts";
import { clusterConfigOf, SimNode } from "../../support/sim-node.ts";

export interface StandaloneOptions {
  readonly time: VirtualTime;
  readonly disk: SimDisk;
  readonly limits?: Partial<ReplicationLimits>;
  readonly lacksDeletes?: boolean;
  readonly segmentBytesMax?: number;
  /** Wraps the memory storage, to inject faults. */
  readonly wrapStorage?: (storage: StateMachine) => StateMachine;
}

/** A standalone node with the graph in memory, so that each start replays the whole log. */
export class StandaloneNode extends SimNode {
  readonly #options: StandaloneOptions;
  storage = createMemoryStorage();
  client: ReplicatorClient;

  constructor(options: StandaloneOptions) {
    const ports = { time: options.time, random: seededRandom("standalone") };
    super("n1", { ...ports, network: new SimNetwork(ports) });
    this.#options = options;
    this.disk = options.disk;
    this.client = this.#newClient();
  }

  #newClient(): ReplicatorClient {
    const { limits, lacksDeletes, segmentBytesMax, wrapStorage } = this.#options;
    const config = clusterConfigOf({ NODE_ID: this.name, DATA_DIR: "/replication" });
    return this.open(config, wrapStorage?.(this.storage) ?? this.storage, {
      limits,
      kind: lacksDeletes ? { ...GRAPH_KIND, commandRules: undefined } : GRAPH_KIND,
      hooks: { segmentBytesMax },
    });
  }

  start(): Promise<void> {
    return this.#options.time.run(this.client.start(), { ticksMax: 100_000 });
  }

  write(operations: readonly Operation[], requestId?: string) {
    const command = encodeOperations(operations);
    return this.client.apply({ ...command, requestId: requestId as RequestId | undefined });
  }

  /** Ends the process and prepares the next one. `crash` is a power failure. */
  die(how: "crash" | "kill"): void {
    this.crash(how === "crash" ? "power failure" : how);
    this.storage = createMemoryStorage();
    this.client = this.#newClient();
  }

  async node(id: string) {
    return this.storage.getNode(id, NO_POSITION);
  }
}
