import { setTimeout as sleep } from "node:timers/promises";
import type { TestContext } from "vitest";
import { EtcdProcess } from "../../harness/peers/etcd-process.ts";
import { skipUnless } from "../../harness/prerequisites.ts";
import { LabEtcd } from "./lab-etcd.ts";
import type { NetworkLab } from "./network-lab.ts";
import {
  ChaosCluster,
  createNodes,
  type NodeHealth,
  type Nodes,
  type RaftNode,
} from "./raft-cluster.ts";

export type ArbiterKind = "peer" | "witness" | "etcd";
export type SyncMode = "async" | "semi_sync" | "sync";

export interface ChaosPairOptions {
  readonly arbiter: ArbiterKind;
  readonly syncMode: SyncMode;
  readonly environment?: Readonly<Record<string, string>>;
  /** The standby's data directory. Defaults to a temporary one. */
  readonly standbyDir?: string;
  /** Three network namespaces, for n1, n2 and the arbiter, whose links can be cut. */
  readonly lab?: NetworkLab;
}

/** Timeouts that replace a failed primary in about a second. */
export const FAST_PAIR: Readonly<Record<string, string>> = {
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "100",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "1s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "1s",
  NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "20ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "100ms",
};

const SECRET = "a secret of one pair";
const MEMBERS = ["n1", "n2"];
const POLL_MS = 20;
/** How long to wait for the standby before checking again which node is primary. */
const SYNC_WAIT_MS = 2_000;
const STREAMS_MS_MAX = 60_000;

export function skipWithoutArbiter(context: TestContext, kind: ArbiterKind): void {
  if (kind === "etcd") skipUnless(context, "etcd");
}

/** A witness or etcd process that keeps its data across restarts. */
export interface ArbiterProcess {
  readonly addresses: readonly string[];
  start(): Promise<void>;
  kill(): Promise<void>;
  close(): Promise<void>;
}

/** A primary and a standby process, with an optional arbiter. */
export class ChaosPair extends ChaosCluster {
  readonly arbiter: ArbiterProcess | undefined;

  private constructor(all: Nodes, arbiter: ArbiterProcess | undefined) {
    super(all, all.nodes.slice(0, MEMBERS.length));
    this.arbiter = arbiter;
  }

  /** Starts `n1` as primary and `n2` as standby, and waits until `n2` is in sync. */
  static async open(options: ChaosPairOptions): Promise<ChaosPair> {
    const { lab, standbyDir } = options;
    const witness = options.arbiter === "witness" ? "witness" : undefined;
    const etcd = options.arbiter === "etcd" ? await startEtcd(lab) : undefined;
    const all = await createNodes(
      witness === undefined ? MEMBERS : [...MEMBERS, witness],
      { mode: "ha_standby", members: MEMBERS, witness },
      {
        lab,
        dataDirs: standbyDir === undefined ? {} : { n2: standbyDir },
        environment: {
          NORNICDB_CLUSTER_SECRET: SECRET,
          NORNICDB_CLUSTER_HA_SYNC_MODE: options.syncMode,
          NORNICDB_CLUSTER_HA_ARBITER: options.arbiter,
          ...(etcd && { NORNICDB_CLUSTER_HA_ARBITER_ADDR: etcd.addresses.join() }),
          ...options.environment,
        },
      },
    );
    const witnessNode = all.nodes[MEMBERS.length];
    const pair = new ChaosPair(all, witnessNode === undefined ? etcd : asArbiter(witnessNode));
    try {
      if (witnessNode !== undefined) await pair.arbiter?.start();
      await Promise.all(pair.nodes.map((node) => node.start()));
      await pair.streams(pair.node("n2"));
    } catch (error) {
      await pair[Symbol.asyncDispose]();
      throw error;
    }
    return pair;
  }

  other(node: RaftNode): RaftNode {
    return this.nodes.find((one) => one !== node) as RaftNode;
  }

  /** Waits until the node is streaming and in sync. @returns the wait in milliseconds */
  async streams(node: RaftNode, timeoutMs = STREAMS_MS_MAX): Promise<number> {
    const startMs = performance.now();
    let seen: NodeHealth | undefined;
    while (performance.now() - startMs < timeoutMs) {
      seen = await node.health(2_000);
      if (seen?.stage === "streaming" && seen.in_sync === true) return performance.now() - startMs;
      await sleep(POLL_MS);
    }
    const log = node.log().split("\n").slice(-20).join("\n");
    throw new Error(
      `${node.id} is not in sync within ${timeoutMs} ms: ${JSON.stringify(seen)}\n${log}`,
    );
  }

  /**
   * Waits until one node is primary and the other in sync, allowing for a promotion in progress.
   */
  async waitUntilInSync(timeoutMs = STREAMS_MS_MAX): Promise<RaftNode> {
    const untilMs = performance.now() + timeoutMs;
    for (;;) {
      const primary = await this.leader();
      const found = await this.streams(this.other(primary), SYNC_WAIT_MS).catch(
        (error: unknown) => {
          if (performance.now() >= untilMs) throw error;
        },
      );
      if (found !== undefined) return primary;
    }
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    await this.arbiter?.close();
  }
}

function asArbiter(witness: RaftNode): ArbiterProcess {
  const kill = async () => {
    if (witness.server !== undefined) await witness.kill();
  };
  return {
    addresses: [witness.clusterAddress],
    start: async () => {
      if (witness.server === undefined) await witness.start({ NORNICDB_CLUSTER_SECRET: SECRET });
    },
    kill,
    close: kill,
  };
}

async function startEtcd(lab: NetworkLab | undefined): Promise<ArbiterProcess> {
  if (lab !== undefined) return LabEtcd.start(lab);
  const etcd = await EtcdProcess.start();
  return {
    addresses: etcd.addresses,
    start: () => etcd.startAll(),
    kill: () => etcd.killAll(),
    close: () => etcd.close(),
  };
}
