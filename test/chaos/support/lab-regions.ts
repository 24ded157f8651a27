import { setTimeout as sleep } from "node:timers/promises";
import { NetworkLab } from "./network-lab.ts";
import {
  ChaosCluster,
  createNodes,
  destroyNodes,
  type NodeHealth,
  type Nodes,
  type RaftNode,
} from "./raft-cluster.ts";

const REGIONS = { eu: ["n1", "n2", "n3"], us: ["n4", "n5", "n6"] };
/** Polling shares the CPU with the catch-up that is being timed, so it is infrequent. */
const POLL_MS = 100;
const PAGE = 1_000;

/** The fields that tests use from a remote region's entry in `/health`. */
export interface RemoteHealth {
  readonly region: string;
  readonly state: string;
  readonly lag_entries: number;
  readonly lag_ms: number;
}

type RegionHealth = NodeHealth & { readonly regions: readonly RemoteHealth[] };

interface ConflictSide {
  readonly origin: string;
  readonly value?: unknown;
}

export interface ListedConflict {
  readonly id: string;
  readonly key: string;
  readonly winner: ConflictSide;
  readonly losers: readonly ConflictSide[];
}

export interface ShownNode {
  readonly id: string;
  readonly labels: readonly string[];
  readonly properties: Readonly<Record<string, unknown>>;
}

/** The Raft cluster of one region. */
export class LabRegion extends ChaosCluster {
  readonly name: string;
  #lastLeader: RaftNode | undefined;

  constructor(name: string, ids: readonly string[], all: Nodes) {
    super(
      all,
      all.nodes.filter(({ id }) => ids.includes(id)),
    );
    this.name = name;
  }

  /** The state of the remote regions, according to this region's leader. */
  async remotes(): Promise<readonly RemoteHealth[]> {
    for (;;) {
      // Ask the last known leader first, so that polling does not load the followers.
      this.#lastLeader ??= await this.leader();
      const health = (await this.#lastLeader.health()) as RegionHealth | undefined;
      if (health?.is_leader === true) return health.regions;
      this.#lastLeader = undefined;
    }
  }
}

/** Two regions of three nodes, with each node in its own network namespace. */
export class LabRegions implements AsyncDisposable {
  readonly regions: readonly LabRegion[];
  readonly #lab: NetworkLab;
  readonly #all: Nodes;

  private constructor(lab: NetworkLab, all: Nodes) {
    this.#lab = lab;
    this.#all = all;
    this.regions = Object.entries(REGIONS).map(([name, ids]) => new LabRegion(name, ids, all));
  }

  static async open(environment: Readonly<Record<string, string>> = {}): Promise<LabRegions> {
    const ids = Object.values(REGIONS).flat();
    const lab = await NetworkLab.create(ids.length);
    const all = await createNodes(
      ids,
      { mode: "multi_region", regions: REGIONS },
      {
        lab,
        environment: { NORNICDB_CLUSTER_SECRET: "a secret of the chaos lane", ...environment },
      },
    );
    const both = new LabRegions(lab, all);
    try {
      await Promise.all(both.nodes().map((node) => node.start()));
      await both.even();
    } catch (error) {
      await both[Symbol.asyncDispose]();
      throw error;
    }
    return both;
  }

  nodes(): readonly RaftNode[] {
    return this.regions.flatMap(({ nodes }) => nodes);
  }

  /** Partitions the regions from each other. */
  cut(): void {
    this.#lab.split(...this.regions.map(({ nodes }) => nodes.map(({ index }) => index)));
  }

  heal(): void {
    this.#lab.healAll();
  }

  /** The number of entries not yet replicated between the regions, according to their leaders. */
  async backlog(): Promise<number> {
    const all = await Promise.all(this.regions.map((region) => region.remotes()));
    return all.flat().reduce((sum, { lag_entries }) => sum + lag_entries, 0);
  }

  /**
   * Waits until every node has applied the writes of all regions. @returns the wait in milliseconds
   */
  async even(timeoutMs = 60_000): Promise<number> {
    const startMs = performance.now();
    for (;;) {
      const seen = await Promise.all(this.regions.map((region) => region.remotes()));
      const isEven = seen.flat().every((one) => one.state === "streaming" && one.lag_entries === 0);
      if (isEven) {
        for (const region of this.regions) await region.converged();
        return performance.now() - startMs;
      }
      if (performance.now() - startMs > timeoutMs) {
        throw new Error(
          `the regions did not converge within ${timeoutMs} ms: ${JSON.stringify(seen)}`,
        );
      }
      await sleep(POLL_MS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await destroyNodes(this.#all);
    await this.#lab[Symbol.asyncDispose]();
  }
}

/**
 * All graph nodes of a server, without versions, which are indexes in the log of its own region.
 */
export function shownNodes(node: RaftNode): Promise<readonly ShownNode[]> {
  return paged(node, "/nodes?consistency=ONE", "items", "cursor", ({ id, labels, properties }) => ({
    id,
    labels,
    properties,
  }));
}

export function listedConflicts(node: RaftNode): Promise<readonly ListedConflict[]> {
  return paged(node, "/admin/conflicts?", "conflicts", "after", (conflict) => conflict);
}

async function paged<T>(
  node: RaftNode,
  route: string,
  list: string,
  next: string,
  // biome-ignore lint/suspicious/noExplicitAny: tests inspect responses field by field
  pick: (item: any) => T,
): Promise<readonly T[]> {
  const items: T[] = [];
  let at: string | undefined;
  do {
    const after = at === undefined ? "" : `&${next}=${encodeURIComponent(at)}`;
    const page = (await node.get(`${route}&limit=${PAGE}${after}`, 30_000)) as Readonly<
      Record<string, unknown>
    >;
    const found = page[list];
    if (!Array.isArray(found)) throw new Error(`${route}: ${JSON.stringify(page)}`);
    items.push(...found.map(pick));
    at = (page[next] ?? undefined) as string | undefined;
  } while (at !== undefined);
  return items;
}
