import { afterEach, expect, test } from "vitest";
import { closeAll, exchange, link, type Node, pair, put } from "../../../../test/support/crdt.ts";
import { seededRandom } from "../../../../test/support/index.ts";
import { scaled } from "../../../../test/support/lane-sampling.ts";
import {
  naiveViolations,
  randomDefinition,
  randomWrite,
  readEntities,
} from "../../../../test/support/schema-model.ts";
import { NO_POSITION } from "../../../base/index.ts";
import type { Operation } from "../../graph/graph.ts";
import { GraphSnapshots, type SchemaDefinition } from "../../index.ts";
import { encodeRegionOperation } from "../codec/region-commands.ts";
import { isViolation } from "./constraint-violations.ts";

afterEach(closeAll);

const KEY: Operation = {
  op: "create_schema",
  name: "key",
  type: "key",
  entity: "relationship",
  label: "KNOWS",
  properties: ["p"],
};
const violations = (node: Node) => node.storage.conflicts("", 1_000).conflicts.filter(isViolation);

function definitionsOf({ storage }: Node): readonly SchemaDefinition[] {
  const snapshots = new GraphSnapshots(storage.path);
  try {
    return snapshots.open().source.definitions();
  } finally {
    snapshots.release();
  }
}

async function expectNaiveViolations(node: Node): Promise<readonly string[]> {
  const entities = await readEntities({
    getNode: (id) => node.storage.getNode(id, NO_POSITION),
    getEdge: (id) => node.storage.getEdge(id, NO_POSITION),
  });
  const listed = violations(node).map(({ id, kind }) => `${id} ${kind}`);
  expect(listed.sort()).toEqual(naiveViolations(entities, definitionsOf(node)));
  return listed;
}

test.each(scaled([1], [1, 2]))(
  "MR-27 regions list exactly the violations of the merged graph, seed %i",
  async (seed) => {
    const random = seededRandom(Number(process.env.SIM_SEED ?? seed));
    const [eu, us] = await pair();
    for (const node of [eu, us]) await node.raise(5);
    const kinds = new Set<string>();
    for (let round = 0; round < 60; round += 1) {
      for (let writes = 0; writes < 12; writes += 1) {
        const node = random.pick([eu, us]);
        const name = random.pick(["x", "y", "z"]);
        if (random.chance(1, 6)) {
          await node.write([{ op: "drop_schema", name }]);
          await node.write([{ op: "create_schema", ...randomDefinition(random, name) }]);
        } else await node.write([randomWrite(random)]);
      }
      for (const node of [eu, us]) await expectNaiveViolations(node);
      await exchange(eu, us);
      expect(definitionsOf(eu)).toEqual(definitionsOf(us));
      expect(violations(eu)).toEqual(violations(us));
      for (const line of await expectNaiveViolations(eu))
        kinds.add(`${line[0]} ${line.split(" ")[1]}`);
    }
    for (const node of [eu, us]) await node.isConsistent();
    expect([...kinds]).toEqual(
      expect.arrayContaining(["e unique_violation", "e not_null_violation", "e type_violation"]),
    );
  },
  120_000,
);

test("MR-28 a relationship that violates a remote constraint stays writable", async () => {
  const [eu, us] = await pair();
  for (const node of [eu, us]) await node.raise(5);
  await eu.write([
    KEY,
    { ...KEY, name: "all", type: "index", indexType: "lookup", label: "", properties: [] },
  ]);
  await us.write([put("a"), link("e", "a", "a")]);
  await exchange(eu, us);
  expect(definitionsOf(us).map(({ name }) => name)).toEqual(["all", "key"]);
  const resolve = { op: "resolve", id: "e:e/constraint:key", choice: { keep: "winner" } } as const;
  expect(await us.run(encodeRegionOperation(resolve))).toMatchObject({
    message: expect.stringContaining('Update or delete relationship "e"'),
  });
  expect(await us.write([{ op: "patch_edge", id: "e", properties: { q: 1 } }])).toMatchObject({
    ok: true,
  });
  expect(violations(us)).toHaveLength(1);
  await us.write([{ op: "patch_edge", id: "e", properties: { p: 1 } }]);
  expect(violations(us)).toEqual([]);
});

test("MR-26 a region below level 5 does not mistake a relationship type for a label", async () => {
  const [eu, us] = await pair();
  await eu.raise(5);
  await us.raise(4);
  await eu.write([KEY]);
  await expect(us.pullFrom(eu)).rejects.toThrow("wrong shape");
  await us.raise(5);
  await us.pullFrom(eu);
  expect(definitionsOf(us)).toEqual(definitionsOf(eu));
});
