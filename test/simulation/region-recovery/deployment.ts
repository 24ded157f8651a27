import Database from "better-sqlite3";
import { expect } from "vitest";
import type { RegionId } from "../../../pkg/base/index.ts";
import type { RegionsVerification } from "../../../pkg/replication/index.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.ts";
import type { Operation } from "../../../pkg/storage/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import { randomOperations } from "../regions/random-operations.ts";
import { type LabNode, type NodeSettings, put, RegionsLab } from "../support/regions-lab.ts";

/** Simulated time within which every expected state must be reached. */
const PATIENCE_MS = 20_000;
const POLL_MS = 250;

/** Regions at a given format level, with checks that read the SQLite files directly. */
export class Deployment extends RegionsLab {
  static async open(
    regions: readonly RegionId[],
    given: NodeSettings = {},
    nodesEach = 1,
  ): Promise<Deployment> {
    const settings = { newestLevel: LEVEL_NEWEST, ...given };
    const all = Object.fromEntries(regions.map((region) => [region, settings]));
    const lab = new Deployment(regions, nodesEach, all);
    await lab.start(lab.nodes);
    await lab.converged();
    return lab;
  }

  get eu(): LabNode {
    return this.nodes[0] as LabNode;
  }

  get us(): LabNode {
    return this.nodes[1] as LabNode;
  }

  get ap(): LabNode {
    return this.nodes[2] as LabNode;
  }

  async expectSoon(check: () => Promise<void> | void): Promise<void> {
    for (let waitedMs = 0; waitedMs < PATIENCE_MS; waitedMs += POLL_MS) {
      await this.time.advance(POLL_MS);
      try {
        return await check();
      } catch {
        // The last attempt reports the failure.
      }
    }
    await check();
  }

  /** Waits until all running nodes are healthy and equal, and returns the ids of the graph's nodes. */
  async converged(): Promise<readonly string[]> {
    const running = this.nodes.filter(({ storage }) => storage !== undefined);
    await this.expectSoon(async () => {
      for (const node of running) {
        const { reason, regions, isLeader } = await node.health();
        expect(reason).toBeNull();
        for (const region of isLeader ? (regions ?? []) : [])
          expect(region).toMatchObject({ state: "streaming", reason: null, lagEntries: 0 });
        expect(contentOf(node)).toEqual(contentOf(running[0] as LabNode));
      }
    });
    return idsOf(running[0] as LabNode);
  }

  /** Also waits until the regions have dropped the changes that all of them have. */
  async settled(): Promise<void> {
    await this.converged();
    await this.time.advance(2_500);
  }

  async expectNoCorruption(): Promise<void> {
    for (const { storage } of this.nodes) {
      const clean = { damagedCount: 0, shards: [], lookUps: 0, other: [] };
      expect(await storage?.content?.check?.()).toMatchObject(clean);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export function withStore<T>(node: LabNode, body: (database: Database.Database) => T): T {
  const database = new Database(node.storeFile);
  try {
    return body(database);
  } finally {
    database.close();
  }
}

export function idsOf(node: LabNode): readonly string[] {
  const sql = "SELECT id FROM nodes ORDER BY id";
  return withStore(node, (database) => database.prepare(sql).pluck().all() as string[]);
}

export function contentOf(node: LabNode): unknown {
  const tables = withStore(node, (database) =>
    [
      "SELECT id, labels, properties FROM nodes ORDER BY id",
      "SELECT id, from_id, to_id, type, properties FROM edges ORDER BY id",
      "SELECT label, property FROM indexes ORDER BY 1, 2",
    ].map((sql) => database.prepare(sql).raw().all().join("\n")),
  );
  const open = node.storage?.conflicts("", 1_000).conflicts.map(({ id }) => id);
  return { tables, open: open?.sort(), ended: node.storage?.endedConflicts("", 1_000) };
}

/** Makes one acknowledged write for each of the ids that it returns. */
export async function writeNodes(node: LabNode, prefix: string, count: number): Promise<string[]> {
  const ids = Array.from({ length: count }, (_, at) => `${prefix}${at}`);
  for (const id of ids) expect(await node.write([put(id)])).toHaveProperty("durability");
  return ids.sort();
}

export async function verifyRegions(node: LabNode): Promise<RegionsVerification> {
  return (await node.order("verify regions")) as RegionsVerification;
}

/** Conflicting writes to a few entities, and creations and deletions of many. */
export function mixedOperations(random: SeededRandom): readonly Operation[] {
  const id = `k${random.below(40)}`;
  return random.pick<readonly Operation[]>([
    randomOperations(random),
    randomOperations(random),
    [put(id, { n: 0 }), { op: "put_edge", id, from: id, to: "a", type: "T" }],
    [{ op: "increment_node", id, property: "n", by: 1 }],
    [{ op: "delete_node", id, detach: true }],
    [{ op: random.pick(["create_index", "drop_index"] as const), label: "A", property: "p" }],
  ]);
}
