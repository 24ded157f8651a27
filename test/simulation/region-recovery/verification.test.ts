import { expect, test } from "vitest";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import { keyspaceTable } from "../../../pkg/storage/sqlite/tables/table-rows.ts";
import { USER_KEYSPACE } from "../../../pkg/storage/users/user.ts";
import { encodeUserCommand } from "../../../pkg/storage/users/user-command.ts";
import { seededRandom } from "../../support/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { createUser } from "../../support/user-operations.ts";
import { AP, EU, type LabNode, type NodeSettings, put, US } from "../support/regions-lab.ts";
import { contentOf, Deployment, mixedOperations, verifyRegions, withStore } from "./deployment.ts";

async function loaded(settings: NodeSettings = {}, nodesEach = 1): Promise<Deployment> {
  const lab = await Deployment.open([EU, US], settings, nodesEach);
  await lab.run(lab.eu.client.apply(encodeUserCommand([createUser("ann")])));
  await lab.eu.write([{ op: "create_index", label: "T", property: "v" }]);
  await lab.eu.write(Array.from({ length: 300 }, (_, at) => put(`k${at}`, { v: at })));
  const edge = { op: "put_edge", id: "e", from: "x", to: "y", type: "R" } as const;
  await lab.eu.write([put("x", { v: 777 }), put("y", { v: 2 }), edge]);
  await lab.converged();
  return lab;
}

async function tamper(lab: Deployment, node: LabNode, sql: string): Promise<void> {
  await node.stop();
  withStore(node, (database) => database.exec(sql));
  await node.resume();
  await lab.time.advance(1_000);
}

const REMOVE_X = "DELETE FROM nodes WHERE id = 'x'; DELETE FROM region_things WHERE key = 'n:x'";
const ALTER_VERSIONS =
  "UPDATE region_things SET text = replace(text, ',777]', ',123]') WHERE key = 'n:x'";
const PATCH_X = { op: "patch_node", id: "x", properties: { w: 1 } } as const;

test.each([
  ["n:x", `UPDATE nodes SET properties = '{"v":5}', labels = '["U"]' WHERE id = 'x'`],
  ["n:x", "UPDATE nodes SET properties = 'garbage' WHERE id = 'x'"],
  ["n:x", "DELETE FROM nodes WHERE id = 'x'"],
  ["n:x", "UPDATE region_things SET text = 'garbage' WHERE key = 'n:x'"],
  ["n:x", REMOVE_X],
  ["e:e", "UPDATE edges SET to_id = 'k1'"],
  ["e:e", "DELETE FROM edges; DELETE FROM region_things WHERE key = 'e:e'"],
  ["u:ann", `UPDATE ${keyspaceTable(USER_KEYSPACE)} SET data = '{}'`],
  ['i:["T","v"]', "DELETE FROM indexes"],
  ["n:k99", "DELETE FROM nodes; DELETE FROM edges; DELETE FROM region_things WHERE key LIKE 'n:%'"],
])("MR-66 MR-67 either region finds and repairs %s after %s", async (key, sql) => {
  await using lab = await loaded();
  const before = contentOf(lab.us);
  for (const verifier of lab.nodes) {
    await tamper(lab, lab.eu, sql);
    const { result, regions } = await verifyRegions(verifier);
    expect(regions[0]?.repaired.map((one) => one.key)).toContain(key);
    expect(result).toBe("equal");
    await lab.converged();
    expect(contentOf(lab.eu)).toEqual(before);
    expect(await lab.eu.storage?.users(NO_POSITION)).toMatchObject([{ name: "ann" }]);
    await lab.expectNoCorruption();
  }
});

test("MR-67 a periodic round repairs a leader under writes, and its followers stay equal", async () => {
  await using lab = await loaded({ verifyIntervalMs: 1_000 }, 3);
  const eu = await lab.leader(EU);
  const us = await lab.leader(US);
  withStore(eu, (database) => database.exec(REMOVE_X));
  await lab.expectSoon(async () => {
    for (const node of [eu, us])
      await node.write([{ op: "increment_node", id: "y", property: "v", by: 1 }]);
    expect(eu.countLogged("region_repaired")).toBe(1);
  });
  expect(await lab.converged()).toContain("x");
  expect(eu.countLogged("data_set_aside")).toBe(1);
  for (const { storage } of lab.of(EU))
    expect((await storage?.digest())?.shards).toEqual((await eu.storage?.digest())?.shards);
  await lab.expectNoCorruption();
});

test("MR-67 fields are merged into an entity that a later change recreated in part", async () => {
  await using lab = await loaded();
  await tamper(lab, lab.eu, REMOVE_X);
  await lab.us.write([PATCH_X], "region");
  const { regions } = await verifyRegions(lab.eu);
  expect(regions[0]?.repaired).toContainEqual({ key: "n:x", kind: "missing_here" });
  await lab.converged();
  await lab.expectNoCorruption();
});

test("MR-67 both regions report two valid copies until the operator chooses", async () => {
  await using lab = await loaded();
  await tamper(lab, lab.eu, ALTER_VERSIONS);
  await lab.us.write([PATCH_X], "region");
  const right = contentOf(lab.us);
  const differences = [{ key: "n:x", kind: "different" }];
  expect(await verifyRegions(lab.us)).toMatchObject({
    result: "different",
    regions: [{ differences }],
  });
  for (const node of lab.nodes)
    expect((await node.health()).regions).toMatchObject([{ differences: 1 }]);
  expect(await lab.eu.order("repair region", { from: US })).toMatchObject({
    differences,
    repaired: [],
  });
  await expect(lab.eu.order("repair region", { from: EU })).rejects.toMatchObject({
    code: "INVALID",
  });
  await lab.eu.order("repair region", { from: US, confirm: true });
  await lab.converged();
  expect(contentOf(lab.eu)).toEqual(right);
});

test("MR-67 an entity that is corrupt in both regions stays, and does not stop other repairs", async () => {
  await using lab = await loaded();
  const garble = "UPDATE nodes SET properties = 'garbage' WHERE id = 'k1'";
  await tamper(lab, lab.us, garble);
  await tamper(lab, lab.eu, `${garble}; ${REMOVE_X}`);
  const { regions } = await verifyRegions(lab.eu);
  expect(regions[0]?.differences).toEqual([{ key: "n:k1", kind: "corrupt_in_both" }]);
  expect(await lab.eu.has("x")).toBe(true);
});

test("MR-66 below format level 8 a difference is only reported, and a cut link is unknown", async () => {
  await using lab = await loaded({ newestLevel: 7 });
  lab.cut(EU, US);
  const outcome = await lab.run(lab.eu.client.order("verify regions", {}, { timeoutMs: 60_000 }));
  expect(outcome).toMatchObject({ result: "unknown" });
  lab.cut(EU, US, false);
  await tamper(lab, lab.eu, REMOVE_X);
  expect(await verifyRegions(lab.eu)).toMatchObject({
    result: "different",
    regions: [{ repaired: [] }],
  });
});

test("MR-66 concurrent writes, partitions, restarts and tombstone collection raise no report", async () => {
  const first = Number(process.env.SIM_SEED ?? 0);
  for (let seed = first; seed < first + runsOf(3); seed += 1) {
    const random = seededRandom(`verification/${seed}`);
    const strategy =
      (["last_write_wins", "first_write_wins", "manual"] as const)[seed % 3] ?? "manual";
    const settings = { strategy, verifyIntervalMs: 1_000, tombstoneMs: 1, batchMs: 300 };
    await using lab = await Deployment.open([EU, US, AP], settings);
    let skipped = 0;
    for (let step = 0; step < 400; step += 1) {
      await random.pick(lab.nodes).write(mixedOperations(random));
      await lab.time.advance(random.below(120));
      if (step % 100 === 40) lab.cut(EU, random.pick([US, AP]));
      if (step % 100 === 70) for (const other of [US, AP]) lab.cut(EU, other, false);
      if (step === 150) await random.pick(lab.nodes).resume();
      if (step % 100 < 10) skipped += (await verifyRegions(lab.us)).regions[0]?.skipped ?? 0;
    }
    await lab.converged();
    expect(skipped).toBeGreaterThan(0);
    for (const node of lab.nodes) {
      const equal = { result: "equal", skipped: 0 };
      expect((await verifyRegions(node)).regions).toMatchObject([equal, equal]);
      const alarms = node.lines.filter(({ event }) =>
        /^region_(differs|forked|is_ahead|refuses)/.test(event),
      );
      expect(alarms, `seed ${seed}`).toEqual([]);
    }
  }
});
