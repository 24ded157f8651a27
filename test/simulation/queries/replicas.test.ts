import { beforeAll, describe, expect, it } from "vitest";
import { latestBookmark, parseBookmark } from "../../../pkg/database/service/index.ts";
import type { Queries } from "../../../pkg/database/session/index.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import type { ModeName } from "../../../pkg/simulation/topology.ts";
import type { RegionStorage } from "../../../pkg/storage/open-region-storage.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { allRows } from "../../support/query-fixture.ts";
import type { Machine } from "./machine.ts";
import { QueriesSimulation } from "./simulation.ts";

/** A seed that selects `semi_sync`, in which a write is acknowledged before the standby applies it. */
const SEED = 1;
const CONVERGENCE_MS = 20_000;

// Virtual time does not wait for the modules that a node imports at startup.
beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

async function rows({ process }: Machine, text: string): Promise<unknown[][]> {
  const queries = process?.queries as Queries;
  return allRows(await queries.run(text, {}, { kind: "json", jsonFormat: "readable" }));
}

async function simulate(mode: ModeName, story: (simulation: QueriesSimulation) => Promise<void>) {
  const simulation = new QueriesSimulation(mode, SEED, undefined);
  const run = async () => {
    await simulation.start();
    await simulation.awaitLeaders();
    await simulation.wait(1_000, 1_000);
    await story(simulation);
  };
  try {
    await simulation.time.run(run(), { ticksMax: 2_000_000 });
    expect(simulation.problems).toEqual([]);
  } finally {
    await simulation.close();
  }
}

it("a write on a standby sees the primary's state, and a read there needs no primary", () =>
  simulate("ha_standby", async ({ clusters }) => {
    const machines = clusters[0]?.machines ?? [];
    const primary = machines.find(({ process }) => process?.replicator?.isLeader()) as Machine;
    const standby = machines.find((machine) => machine !== primary) as Machine;
    for (let n = 0; n < 20; n += 1) {
      await rows(primary, `CREATE (:Item {n: ${n}})`);
      const update = `MATCH (i:Item {n: ${n}}) SET i.seen = true RETURN i.n`;
      expect(await rows(standby, update)).toEqual([[n]]);
    }
    primary.end("kill");
    expect(await rows(standby, "MATCH (i:Item) RETURN count(i)")).toEqual([[20]]);
  }));

describe.each(["raft", "ha_standby", "multi_region"] as const)("%s: on a follower", (mode) => {
  const onFollower = (story: (follower: Machine) => Promise<void>) =>
    simulate(mode, ({ clusters }) => {
      const machines = clusters[0]?.machines ?? [];
      return story(machines.find(({ process }) => !process?.replicator?.isLeader()) as Machine);
    });

  it("each batch of IN TRANSACTIONS commits, and sees the earlier ones", () =>
    onFollower(async (follower) => {
      const batches = `UNWIND range(1, 100) AS i
        CALL () { MATCH (t:T) WITH count(t) AS seen CREATE (:T {seen: seen}) } IN TRANSACTIONS OF 10 ROWS
        WITH count(*) AS written MATCH (t:T) RETURN written, count(DISTINCT t.seen)`;
      expect(await rows(follower, batches)).toEqual([[100, 100]]);
    }));

  it("SV-13 a change stream outlasts an idle cluster, and ends once its node is cut off", () =>
    simulate(mode, async (simulation) => {
      const { machines } = simulation.clusters[0];
      const follower = machines.find(({ process }) => !process.replicator.isLeader());
      const request = { after: 0, follow: true, signal: new AbortController().signal };
      let failure: unknown;
      const follow = async () => {
        for await (const batch of await follower.process.service.changes(request))
          expect(batch).toHaveLength(1);
      };
      follow().catch((error) => {
        failure = error;
      });
      await rows(follower, "CREATE ()");
      await simulation.wait(10_000, 10_000);
      expect(failure).toBeUndefined();
      simulation.isolate(follower);
      await simulation.wait(8_000, 8_000);
      expect(failure).toMatchObject({ code: "LAGGING" });
      await expect(follow()).rejects.toMatchObject({ code: "LAGGING" });
    }));

  it("a constraint that first needs an index is created", () =>
    onFollower(async (follower) => {
      await rows(follower, "UNWIND range(1, 2100) AS i CREATE (:T {i: i})");
      await rows(follower, "CREATE CONSTRAINT FOR (t:T) REQUIRE t.i IS UNIQUE");
      await expect(rows(follower, "CREATE (:T {i: 1})")).rejects.toThrow("have the same i");
    }));
});

it("HI-11 a bookmark is honoured on every node of its region, and rejected in another", () =>
  simulate("multi_region", async (simulation) => {
    const [eu, us] = simulation.clusters.map(({ machines }) => machines.map((one) => one.process));
    const put = async ({ service }, id) => (await service.write([{ op: "put_node", id }])).bookmark;
    const count = async ({ queries }, ...bookmarks) => {
      const options = { after: latestBookmark(bookmarks), level: "ONE" };
      const format = { kind: "json", jsonFormat: "readable" };
      return allRows(await queries.run("MATCH (n) RETURN count(n)", {}, format, options));
    };
    simulation.setRegionsCut(true);
    let local = "";
    for (let n = 0; n < 20; n += 1) local = await put(us[0], `us${n}`);
    for (const [at, writer] of eu.entries()) {
      const bookmark = await put(writer, `eu${at}`);
      const released = bookmark.slice(0, bookmark.lastIndexOf(":"));
      for (const reader of eu) {
        expect(await count(reader, bookmark)).toEqual([[at + 1]]);
        expect(await count(reader, released)).toEqual([[at + 1]]);
      }
      for (const reader of us) {
        const rejected = { code: "INVALID", details: { field: "after" } };
        await expect(count(reader, bookmark)).rejects.toMatchObject(rejected);
        await expect(count(reader, bookmark, local)).rejects.toMatchObject(rejected);
        const request = { after: parseBookmark(bookmark), signal: new AbortController().signal };
        await expect(reader.service.changes(request)).rejects.toMatchObject({ code: "COMPACTED" });
      }
    }
  }));

describe("concurrent statements in two regions", () => {
  /** Runs one statement in each region during a partition, and then `inspect` in both. */
  const diverge = (
    setup: string,
    statements: readonly [string, string],
    inspect: (machine: Machine, conflicts: readonly string[]) => Promise<void>,
  ) =>
    simulate("multi_region", async (simulation) => {
      const regions = simulation.clusters.slice(0, 2).map(({ machines }) => machines[0] as Machine);
      await rows(regions[0] as Machine, setup);
      await simulation.wait(CONVERGENCE_MS, CONVERGENCE_MS);
      simulation.setRegionsCut(true);
      for (const [at, text] of statements.entries()) await rows(regions[at] as Machine, text);
      simulation.setRegionsCut(false);
      await simulation.wait(CONVERGENCE_MS, CONVERGENCE_MS);
      for (const machine of regions) {
        const storage = machine.process?.storage as RegionStorage;
        const { conflicts } = await storage.conflicts("", 100);
        await inspect(machine, conflicts.map(({ field }) => field).sort());
      }
    });

  it("increments add up", () => {
    const transfer = (to: number) => `MATCH (a:Account {k: 0})-[r]->(b:Account {k: ${to}})
      SET a.balance = a.balance - 10, b.balance = 10 + b.balance, a.uses = coalesce(a.uses, 0) + 1,
          r.moved = r.moved + 10`;
    const setup = `CREATE (a:Account {k: 0, balance: 100}) WITH a UNWIND [1, 2] AS k
      CREATE (a)-[:PAYS {moved: 0}]->(:Account {k: k, balance: 100})`;
    return diverge(setup, [transfer(1), transfer(2)], async (machine, conflicts) => {
      expect(
        await rows(machine, "MATCH (a:Account) RETURN a.balance, a.uses ORDER BY a.k"),
      ).toEqual([
        [80, 2],
        [110, null],
        [110, null],
      ]);
      expect(await rows(machine, "MATCH ()-[r]->() RETURN sum(r.moved)")).toEqual([[20]]);
      expect(conflicts).toEqual([]);
    });
  });

  it("MR-77 the preconditions with which a query commits claim nothing", () => {
    const statements = ["MATCH (a:A) SET a.x = 1", "MATCH (a:A) SET a.y = 1"] as const;
    return diverge("CREATE (:A)", statements, async (_, conflicts) => {
      expect(conflicts).toEqual([]);
    });
  });

  it("other read-modify-writes conflict even with equal results, and equal MERGEs do not", () => {
    const update = `MATCH (n:Item) SET n.doubled = n.doubled * 2, n.float = n.float + 0.5,
      n.reset = 5 SET n.reset = n.reset + 1 MERGE (:Tag {name: 'a'})`;
    const setup = "CREATE (:Item {doubled: 1, float: 1, reset: 0})";
    return diverge(setup, [update, update], async (machine, conflicts) => {
      const values = await rows(machine, "MATCH (n:Item) RETURN n.doubled, n.float, n.reset");
      expect(values).toEqual([[2, 1.5, 6]]);
      expect(await rows(machine, "MATCH (t:Tag) RETURN count(t)")).toEqual([[1]]);
      expect(conflicts).toEqual(["property:doubled", "property:float", "property:reset"]);
    });
  });

  it("a node that is merged after a deletion inherits no relationship", () => {
    const remove = "MATCH (u:User) DELETE u";
    const link = "MATCH (u:User), (d:Document) CREATE (u)-[:OWNS]->(d)";
    const setup = "MERGE (:User {name: 'x'}) CREATE (:Document)";
    return diverge(setup, [remove, link], async (machine) => {
      const merge = "MERGE (u:User {name: 'x'}) RETURN COUNT { (u)--() }";
      expect(await rows(machine, merge)).toEqual([[0]]);
      expect(await rows(machine, "MATCH (u:User) RETURN COUNT { (u)--() }")).toEqual([[0]]);
    });
  });
});
