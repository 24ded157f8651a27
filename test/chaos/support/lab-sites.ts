import { execFile } from "node:child_process";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";
import { type LabHost, NetworkLab } from "./network-lab.ts";
import {
  ChaosCluster,
  createNodes,
  type NodeHealth,
  type Nodes,
  type RaftNode,
} from "./raft-cluster.ts";

const POLLS_MAX = 1_200;

/** The fields of `/health` that say whether a node serves. */
interface SiteHealth {
  readonly healthy: boolean;
  readonly reason?: string | null;
}

/**
 * Regions at default timings, of which the first is primary. Each node has its own network
 * namespace, and its id is its region's name and a number.
 */
export class LabSites extends ChaosCluster {
  readonly #lab: NetworkLab;
  readonly #all: Nodes;

  private constructor(lab: NetworkLab, all: Nodes) {
    super(all);
    this.#lab = lab;
    this.#all = all;
  }

  /** Starts no node. @param sizes - the number of nodes, by region */
  static async create(sizes: Readonly<Record<string, number>>): Promise<LabSites> {
    const regions = Object.fromEntries(
      Object.entries(sizes).map(([name, length]) => [
        name,
        Array.from({ length }, (_, at) => `${name}${at + 1}`),
      ]),
    );
    const ids = Object.values(regions).flat();
    const [primaryRegion] = Object.keys(sizes);
    const lab = await NetworkLab.create(ids.length);
    const all = await createNodes(
      ids,
      { mode: "multi_region", regions, primaryRegion },
      { lab, environment: { NORNICDB_CLUSTER_SECRET: "a secret of the chaos lane" } },
    );
    return new LabSites(lab, all);
  }

  region(name: string): RaftNode[] {
    return this.nodes.filter(({ id }) => id.startsWith(name));
  }

  /** Drops all packets between these nodes and the others. */
  isolate(nodes: readonly RaftNode[]): void {
    const others = this.nodes.filter((node) => !nodes.includes(node));
    this.#lab.split(...[nodes, others].map((side) => side.map(({ index }) => index)));
  }

  /** Kills the nodes as the loss of their machines would: nothing that they had sent arrives later. */
  async powerOff(nodes: readonly RaftNode[]): Promise<void> {
    await Promise.all(nodes.map((node) => node.kill()));
    for (const { index } of nodes) this.#lab.discardConnections(index);
  }

  heal(): void {
    this.#lab.healAll();
  }

  /** Runs `nornicctl` on the node's machine. @returns `exit CODE`, and the output in further lines */
  ctl(node: RaftNode, ...args: string[]): Promise<string> {
    const { wrapper } = this.#lab.hosts[node.index] as LabHost;
    const [program, ...rest] = [...wrapper, process.execPath, NORNICCTL, ...args];
    const env = {
      PATH: process.env.PATH,
      NORNICDB_HTTP_ADDR: this.#lab.httpAddress,
      ...this.#all.launcher.environmentOf(node.id),
    };
    return new Promise((resolve) =>
      execFile(program as string, rest, { env }, (error, out, err) =>
        resolve(`exit ${error?.code ?? 0}\n${err}${out}`),
      ),
    );
  }

  /** Waits until these nodes are healthy, and exactly the nodes of `region` vote. */
  async serving(region: string, nodes = this.running()): Promise<void> {
    const expected = this.region(region).map(({ id }) => id);
    await this.#untilHealth(`${region} is the primary region`, nodes, (health) => {
      const peers = health.peers.filter(({ role }) => role !== "learner").map(({ id }) => id);
      const hasVoters =
        !health.is_leader || `${[health.node_id, ...peers].sort()}` === `${expected}`;
      return health.healthy && health.leader_id?.startsWith(region) === true && hasVoters;
    });
  }

  superseded(node: RaftNode): Promise<void> {
    return this.#untilHealth(`${node.id} is superseded`, [node], ({ reason }) =>
      /superseded/.test(reason ?? ""),
    );
  }

  async #untilHealth(
    what: string,
    nodes: readonly RaftNode[],
    holds: (health: NodeHealth & SiteHealth) => boolean,
  ): Promise<void> {
    let seen: readonly unknown[] = [];
    const probe = async (): Promise<boolean> => {
      seen = await Promise.all(nodes.map((node) => node.health(2_000)));
      return seen.every((health) => health && holds(health as NodeHealth & SiteHealth));
    };
    await until(what, probe, POLLS_MAX).catch((error: Error) => {
      throw new Error(`${error.message}: ${JSON.stringify(seen)}`);
    });
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    await this.#lab[Symbol.asyncDispose]();
  }
}
