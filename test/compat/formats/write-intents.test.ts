import { it } from "vitest";
import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import { exchange, openRegions, type Region } from "../../simulation/regions-serial/region.ts";
import { type Cases, expectFixture } from "./fixture.ts";

const STATEMENTS = {
  counter:
    "MERGE (a:Z:A {k: 1.0}) ON CREATE SET a.n = 5 ON MATCH SET a.m = 1 SET a.n = a.n + 1.0, a.c = a.k",
  path: "MATCH (a:A) MERGE (a)-[:R]-(:B)",
  unchanged: "MATCH (a:A) SET a.c = a.c, a.d = 1, a:A REMOVE a:Z",
  replacement: "MATCH (b:B) SET b = {x: 1, y: 1}",
};

it("format level 8 pins MERGE ids, write intents, their changes and their metadata", () => {
  const regions = openRegions(2, "manual");
  const [eu, us] = regions as [Region, Region];
  for (const region of regions) region.store.rules.level = 8;
  const cases: Cases = {};
  const record = (name: string, body: () => unknown): void => {
    const seq = eu.meta.have.get(eu.name) ?? 0;
    cases[`${name} operations`] = JSON.stringify(body() ?? []);
    cases[`${name} change`] = eu.changesAfter(seq).join();
    exchange(regions);
    const rows = us.connection
      .prepare("SELECT * FROM region_things ORDER BY key")
      .raw()
      .all() as string[][];
    cases[`${name} metadata`] = rows.map(([key, text]) => `${key} ${text}`).join(" ");
  };
  for (const [name, cypher] of Object.entries(STATEMENTS))
    record(name, () => eu.execute({ cypher }));
  us.wallMs += 100;
  us.execute({ cypher: "MATCH (a:A), (b:B) SET a.e = 1, b.x = 2, b.y = 2" });
  record("detach", () =>
    eu.execute({ cypher: "MATCH (a:A), (b:B) SET b.x = 3, b.y = 3 DETACH DELETE a" }),
  );
  record("update in conflict", () => eu.execute({ cypher: "MATCH (a:A) SET a.e = 2" }));
  record("resolution", () =>
    eu.resolve(eu.conflicts().find(({ kind }) => kind === "value") as Conflict, "eu"),
  );
  record("put", () => eu.execute({ operations: [{ op: "put_node", id: "p", labels: ["P"] }] }));
  for (const region of regions) region.connection.close();
  expectFixture("region-write-intents", cases);
});

it("format level 9 pins claims, their conflicts and their resolution", () => {
  const regions = openRegions(2, "manual");
  const [eu, us] = regions as [Region, Region];
  for (const region of regions) region.store.rules.level = 9;
  eu.execute({ cypher: "MERGE (:V)-[:R]->(:A:New {n: 1}) MERGE (:X) MERGE (:Y)" });
  exchange(regions, true);
  const cases: Cases = {};
  for (const [name, cypher] of Object.entries({
    consumption:
      "MATCH (v:V)-->(a:New) WHERE a.n > 0 SET a.n = a.n - 1 REMOVE a:New DETACH DELETE v",
    joint: "MATCH (x:X), (y:Y) DELETE x, y",
  })) {
    cases[`${name} operations`] = JSON.stringify(eu.execute({ cypher }));
    us.execute({ cypher });
  }
  eu.pull(us);
  cases.conflicts = JSON.stringify(eu.conflicts());
  for (const conflict of eu.conflicts()) eu.resolve(conflict, "us");
  cases.changes = eu.changesAfter(1).join();
  const rows = eu.connection.prepare("SELECT * FROM region_things ORDER BY key").raw().all();
  cases.metadata = (rows as string[][]).map(([key, text]) => `${key} ${text}`).join(" ");
  for (const region of regions) region.connection.close();
  expectFixture("region-claims", cases);
});

it("format level 14 pins the claims of preconditions", () => {
  const regions = openRegions(2, "manual");
  const [eu, us] = regions as [Region, Region];
  for (const region of regions) region.store.rules.level = 14;
  eu.execute({ operations: ["a", "b", "c"].map((id) => ({ op: "put_node", id })) });
  exchange(regions, true);
  for (const region of regions) {
    const version = region.read((source) => source.node("a")?.version);
    region.execute({
      operations: [
        { op: "increment_node", id: "a", property: "n", by: -1, if: { version } },
        { op: "check", node: "b", direction: "out", count: 0, version: 0 },
        { op: "put_edge", id: region.name, from: "b", to: "a", type: "R" },
        { op: "delete_node", id: "c", if: { exists: true } },
        { op: "put_node", id: "d", if: { exists: false } },
      ],
    });
  }
  eu.pull(us);
  const cases: Cases = { conflicts: JSON.stringify(eu.conflicts()) };
  for (const conflict of eu.conflicts()) eu.resolve(conflict, "us");
  cases.changes = eu.changesAfter(1).join();
  for (const region of regions) region.connection.close();
  expectFixture("region-precondition-claims", cases);
});
