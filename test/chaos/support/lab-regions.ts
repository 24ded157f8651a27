import { setTimeout as sleep } from "node:timers/promises";
import { NetworkLab } from "./network-lab.js";
import {
  createNodes,
  destroyNodes,
  type Nodes,
  RaftCluster,
  type RaftNode,
} from "./raft-cluster.js";

const REGIONS = { eu: ["n1", "n2", "n3"], us: ["n4", "n5", "n6"] };
/** Not often: who answers has as little time as who converges, on the same processor. */
const POLL_MS = 100;
const PAGE = 1_000;

/** What a node's health says of another region, as far as it is looked at here. */
export interface RemoteHealth {
  readonly region: string;
  readonly state: string;
  readonly lag_entries: number;
  readonly lag_ms: number;
}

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

/** The nodes of one region: a raft cluster whose links to the other one can be cut. */
export class LabRegion extends RaftCluster {
  readonly name: string;

  constructor(name: string, ids: readonly string[], all: Nodes) {
    super(
      all,
      all.nodes.filter(({ id }) => ids.includes(id)),
    );
    this.name = name;
  }

  /** How the region's leader sees the others. */
  async remotes(): Promise<readonly RemoteHealth[]> {
    const leader = await this.leader();
    const { replication } = (await leader.get("/health")) as {
      readonly replication: { readonly regions: readonly RemoteHealth[] };
    };
    return replication.regions;
  }
}

/** Two regions of three nodes, each node in a network of its own. */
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

  /** Nothing passes between the regions. */
  cut(): void {
    this.#lab.split(...this.regions.map(({ nodes }) => nodes.map(({ index }) => index)));
  }

  heal(): void {
    this.#lab.healAll();
  }

  /** What the regions have not told each other, as their leaders know it. */
  async backlog(): Promise<number> {
    const all = await Promise.all(this.regions.map((region) => region.remotes()));
    return all.flat().reduce((sum, { lag_entries }) => sum + lag_entries, 0);
  }

  /** Waits until every node of each region has applied what all regions have; milliseconds it took. */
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
        throw new Error(`not even within ${timeoutMs} ms: ${JSON.stringify(seen)}`);
      }
      await sleep(POLL_MS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await destroyNodes(this.#all);
    await this.#lab[Symbol.asyncDispose]();
  }
}

/** All nodes that a server shows, without their versions: those are positions in its region's log. */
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
  // biome-ignore lint/suspicious/noExplicitAny: what a server answers is looked at field by field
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
