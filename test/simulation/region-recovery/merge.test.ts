import { expect, onTestFinished, test } from "vitest";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import { DEFAULT_LIMITS } from "../../../pkg/replication/index.ts";
import { REGION_STREAM_LIMITS } from "../../../pkg/replication/multi-region/limits.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.ts";
import { REGION_LIMITS } from "../../../pkg/storage/crdt/limits.ts";
import { type Operation, openRegionStorage } from "../../../pkg/storage/index.ts";
import { encodeUserCommand } from "../../../pkg/storage/users/user-command.ts";
import { seededRandom } from "../../support/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { STRATEGIES } from "../regions-serial/program.ts";
import { AP, EU, type LabNode, type NodeSettings, put, US } from "../support/regions-lab.ts";
import {
  contentOf,
  Deployment,
  idsOf,
  mixedOperations,
  verifyRegions,
  withStore,
  writeNodes,
} from "./deployment.ts";
import { schemaOperations, userOperations } from "./merge-workload.ts";

const NEWEST = { newestLevel: LEVEL_NEWEST };
const INCREMENT: Operation = { op: "increment_node", id: "total", property: "n", by: 1 };

const stagedIn = ({ storage }: LabNode) => storage?.regions.facts()?.history?.merge;
const conflictsIn = ({ storage }: LabNode) => storage?.conflicts("", 1_000).conflicts ?? [];
const mergesIn = ({ nodes }: Deployment): number =>
  nodes.reduce((sum, node) => sum + node.countLogged("region_merged"), 0);

function partition(lab: Deployment, isCut = true): void {
  for (const a of lab.regions) for (const b of lab.regions) if (a < b) lab.cut(a, b, isCut);
}

/** Without latency, a whole merge passes in one simulated instant. */
function delayLinks({ nodes, network }: Deployment): void {
  for (const a of nodes)
    for (const b of nodes)
      if (a.region !== b.region)
        network.setLink(a.name, b.name, { delayMsMin: 20, delayMsMax: 20 });
}

/** Writes in every region, and waits until the retention limit has been enforced. */
async function diverge(lab: Deployment, count: number): Promise<readonly string[]> {
  const ids = ["shared"];
  for (const [at, region] of lab.regions.entries()) {
    const leader = await lab.leader(region);
    ids.push(...(await writeNodes(leader, region, count)));
    await leader.write([put("shared", { by: at })]);
  }
  await lab.time.advance(1_500);
  return ids.sort();
}

async function expectMerged(lab: Deployment, ids: readonly string[]): Promise<void> {
  expect(await lab.converged()).toEqual(ids);
  const { losers } = conflictsIn(lab.eu).find(({ key }) => key === "n:shared") ?? {};
  expect(losers).toHaveLength(lab.regions.length - 1);
  await expectHealthy(lab);
}

async function expectHealthy(lab: Deployment): Promise<void> {
  for (const region of lab.regions)
    expect(await (await lab.leader(region)).write([put(`z-${region}`)], "region")).toHaveProperty(
      "durability",
    );
  await lab.converged();
  const equal = lab.regions.slice(1).map(() => ({ result: "equal", repaired: [] }));
  expect((await verifyRegions(lab.eu)).regions).toMatchObject(equal);
  await lab.expectNoCorruption();
  const pages = "SELECT key FROM region_things WHERE key > '~'";
  await lab.expectSoon(() => {
    for (const node of lab.nodes)
      expect(withStore(node, (file) => file.prepare(pages).all())).toEqual([]);
  });
}

function mergeOnePagePerEntry(): void {
  const limits = { ...REGION_LIMITS };
  onTestFinished(() => void Object.assign(REGION_LIMITS, limits));
  Object.assign(REGION_LIMITS, { mergeEntitiesMax: 1 });
}

async function writeBulk(node: LabNode, prefix: string, count: number): Promise<string[]> {
  const ids = Array.from({ length: count }, (_, at) => `${prefix}${at}`);
  expect(await node.write(ids.map((id) => put(id)))).toHaveProperty("durability");
  return ids;
}

async function restartAll(lab: Deployment, settings: NodeSettings): Promise<void> {
  for (const node of lab.nodes) await node.restart(settings);
  await lab.time.advance(1_500);
}

test("MR-41 MR-70 regions that are both past retention merge by themselves, and stay ready", async () => {
  await using lab = await Deployment.open([EU, US], { keptChangesMax: 20 });
  partition(lab);
  const ids = await diverge(lab, 40);
  expect(lab.eu.storage?.regions.facts()?.floor.get(EU)).toBe(41 - 20);
  partition(lab, false);
  await lab.expectSoon(() => expect(mergesIn(lab)).toBe(2));
  await expectMerged(lab, ids);
  for (const node of lab.nodes)
    expect(
      ["region_past_retention", "region_merged", "region_is_ahead"].map((event) =>
        node.countLogged(event),
      ),
    ).toEqual([1, 1, 0]);
});

test("MR-41 the backlog of an absent region is bounded by the free space, and no write is lost", async () => {
  const mib = 2 ** 20;
  await using lab = await Deployment.open([EU, US]);
  const { disk } = lab.eu;
  const size = "SELECT total(octet_length(texts)) FROM region_changes";
  const backlogMib = () =>
    withStore(lab.eu, (file) => Number(file.prepare(size).pluck().get())) / mib;
  partition(lab);
  const ids = await diverge(lab, 2);
  for (let count = 0; count < 12; count += 1)
    await lab.eu.write([put("eu0", { count, text: "x".repeat(mib / 2) })]);
  await lab.time.advance(3_000);
  expect(backlogMib()).toBeGreaterThan(6);
  const capacityBytes = disk.capacityBytes;
  disk.capacityBytes = DEFAULT_LIMITS.freeBytesMin;
  await lab.expectSoon(() => expect(backlogMib()).toBeLessThan(4));
  expect(backlogMib()).toBeGreaterThan(3);
  disk.capacityBytes = capacityBytes;
  partition(lab, false);
  await expectMerged(lab, ids);
  expect((await lab.us.storage?.getNode("eu0", NO_POSITION))?.properties.count).toBe(11);
});

test.each([
  ["one side", [EU, US], false, LEVEL_NEWEST],
  ["one side at level 8", [EU, US], false, 8],
  ["both sides", [EU, US], true, LEVEL_NEWEST],
  ["all sides of three", [EU, US, AP], true, LEVEL_NEWEST],
])(
  "MR-15 after give-up on %s, one readmit keeps all writes",
  async (_, regions, isMutual, newestLevel) => {
    await using lab = await Deployment.open(regions, { newestLevel });
    partition(lab);
    for (const node of lab.nodes.slice(1)) {
      await node.order("give up region", { region: EU });
      if (isMutual) await lab.eu.order("give up region", { region: node.region });
    }
    const ids = await diverge(lab, 1);
    partition(lab, false);
    await lab.time.advance(3_000);
    expect(idsOf(lab.us)).not.toContain("eu0");
    const hint = isMutual
      ? "run nornicctl region readmit us"
      : 'in "us", run nornicctl region readmit eu';
    expect((await lab.run(lab.eu.regionHealth(US)))?.reason).toContain(hint);
    if (!isMutual) await expect(lab.eu.order("rejoin region")).rejects.toThrow(/readmit eu$/);
    expect(await lab.us.order("readmit region", { region: EU })).toMatchObject({ unconfirmed: [] });
    await expectMerged(lab, ids);
  },
);

test.each([1, 8])(
  "MR-15 regions that gave each other up at level %i merge after an upgrade",
  async (newestLevel) => {
    await using lab = await Deployment.open([EU, US], { newestLevel, keptChangesMax: 3 });
    partition(lab);
    const ids = await diverge(lab, 6);
    await lab.eu.order("give up region", { region: US });
    await lab.us.order("give up region", { region: EU });
    partition(lab, false);
    await restartAll(lab, { ...NEWEST, keptChangesMax: 3 });
    await lab.us.order("readmit region", { region: EU });
    await expectMerged(lab, ids);
  },
);

test.each([8, LEVEL_NEWEST])(
  "MR-70 regions that removed and restored each other at level %i merge",
  async (newestLevel) => {
    await using lab = await Deployment.open([EU, US], { newestLevel });
    await restartAll(lab, { newestLevel, remotes: [] });
    const ids = await diverge(lab, 2);
    await restartAll(lab, NEWEST);
    await expectMerged(lab, ids);
  },
);

test.each([
  ["us", "last_write_wins", LEVEL_NEWEST],
  ["eu", "first_write_wins", LEVEL_NEWEST],
  ["us", "manual", 8],
] as const)(
  "MR-72 deletions whose tombstones %s collected are kept or listed: %s, level %i",
  async (name, strategy, newestLevel) => {
    const settings = { strategy, newestLevel, tombstoneMs: 1 };
    await using lab = await Deployment.open([EU, US], settings);
    const collector = lab[name];
    const stale = name === "us" ? lab.eu : lab.us;
    const deleted = ["linked", "untouched", "updated"];
    await collector.write(["kept", ...deleted].map((id) => put(id, { old: 1 })));
    await lab.settled();
    await collector.restart({ ...settings, remotes: [] });
    await collector.write(deleted.map((id) => ({ op: "delete_node", id })));
    await lab.expectSoon(() =>
      expect(collector.storage?.regions.facts()?.history?.collected).not.toEqual([]),
    );
    await stale.write([{ op: "patch_node", id: "updated", properties: { fresh: 2 } }, put("new")]);
    await stale.write([{ op: "put_edge", id: "e", from: "kept", to: "linked", type: "T" }]);
    await restartAll(lab, { ...settings, ...NEWEST });
    const returned = strategy === "first_write_wins" ? [] : ["updated"];
    expect(await lab.converged()).toEqual(["kept", "new", ...returned]);
    const conflicts = conflictsIn(collector);
    expect(conflicts).toEqual(conflictsIn(stale));
    expect(conflicts).toMatchObject([
      { key: "e:e", kind: "edge_end" },
      { key: "n:updated", kind: "update_delete" },
    ]);
    const writtenBy =
      newestLevel === LEVEL_NEWEST
        ? `,"writtenBy":{"label:T":"${name}","property:old":"${name}"}`
        : "";
    expect(JSON.stringify(conflicts)).toContain(
      `{"labels":["T"],"properties":{"fresh":2,"old":1}${writtenBy}}`,
    );
    await expectHealthy(lab);
  },
);

test("MR-50 the command after a promotion sees it", async () => {
  await using lab = await Deployment.open([EU, US], NEWEST);
  for (const epoch of [1, 2]) {
    expect(await lab.us.order("promote region")).toMatchObject({ promoted: US, epoch });
    expect(await lab.us.order("region status")).toMatchObject({ promoted: US, promotion: epoch });
  }
});

test("MR-61 clusters that were converted with different data are not merged", async () => {
  await using lab = new Deployment([EU, US], 1, { eu: NEWEST, us: NEWEST });
  for (const { storeFile, region } of lab.nodes) {
    const plain = await openRegionStorage({ path: storeFile });
    await plain.createNode(region, ["T"], {});
    await plain.close();
  }
  await lab.start(lab.nodes);
  await lab.time.advance(1_000);
  await lab.eu.order("finish upgrade");
  await lab.time.advance(4_000);
  expect(await lab.run(lab.eu.regionHealth(US))).toMatchObject({ history: "foreign" });
  expect(lab.nodes.map(idsOf)).toEqual([["eu"], ["us"]]);
});

test("MR-61 a region that forked while it was past retention is not merged", async () => {
  await using lab = await Deployment.open([EU, US], { keptChangesMax: 3 });
  const snapshot = await lab.eu.snapshot();
  await writeNodes(lab.eu, "lost", 2);
  await lab.settled();
  partition(lab);
  await lab.eu.replaceDisk(snapshot);
  await writeNodes(lab.eu, "reused", 3);
  await lab.eu.resume();
  await diverge(lab, 8);
  partition(lab, false);
  await lab.time.advance(4_000);
  expect((await lab.eu.health()).reason).toContain("region rejoin");
  expect(mergesIn(lab)).toBe(0);
});

test("MR-71 an interrupted merge shows nothing, and a large one completes without its source", async () => {
  mergeOnePagePerEntry();
  await using lab = await Deployment.open([EU, US], { keptChangesMax: 3 });
  partition(lab);
  const bulk = await writeBulk(lab.us, "bulk", 600);
  const ids = await diverge(lab, 5);
  partition(lab, false);
  delayLinks(lab);
  await lab.time.runUntil(() => stagedIn(lab.eu) !== undefined, { ticksMax: 10_000 });
  partition(lab);
  const during = await writeNodes(lab.eu, "during", 1);
  await lab.time.advance(REGION_STREAM_LIMITS.mergeResumeMs);
  await lab.expectSoon(() => expect(stagedIn(lab.eu)).toBeUndefined());
  expect(idsOf(lab.eu)).not.toContain("bulk0");

  partition(lab, false);
  await lab.expectSoon(() => expect(stagedIn(lab.eu)?.state).toBeTruthy());
  partition(lab);
  await lab.eu.resume();
  await expect(lab.run(lab.eu.client.read("ONE"))).rejects.toThrow(/is merging/);
  expect(await lab.eu.write([put("refused")])).toMatchObject({ code: "LAGGING" });
  expect((await lab.us.health()).healthy).toBe(true);
  const all = [...bulk, ...during, ...ids].sort();
  await lab.expectSoon(() => expect(idsOf(lab.eu)).toEqual(all));
  partition(lab, false);
  await expectMerged(lab, all);
});

test.each([
  { writers: [US], nodesEach: 1 },
  { writers: [EU, US, AP], nodesEach: 1 },
  { writers: [AP], nodesEach: 3 },
])(
  "MR-71 one region at a time refuses requests: large writes in $writers, $nodesEach nodes each",
  async ({ writers, nodesEach }) => {
    mergeOnePagePerEntry();
    await using lab = await Deployment.open([EU, US, AP], { keptChangesMax: 3 }, nodesEach);
    partition(lab);
    const ids: string[] = [];
    for (const region of writers) {
      const leader = await lab.leader(region);
      ids.push(...(await writeBulk(leader, `${region}-`, 260)));
      ids.push(...(await writeNodes(leader, region, 5)));
    }
    await lab.time.advance(1_500);
    delayLinks(lab);
    partition(lab, false);
    const refused = new Set<string>();
    for (let ms = 0; lab.nodes.some((node) => idsOf(node).length < ids.length); ms += 100) {
      expect(ms).toBeLessThan(60_000);
      await lab.time.advance(100);
      const refusing = new Set<string>();
      const reads = lab.nodes.map(({ client, region }) =>
        client.read("ONE").catch(() => refusing.add(region)),
      );
      await lab.run(Promise.all(reads));
      expect(refusing.size, [...refusing].join()).toBeLessThan(2);
      for (const region of refusing) refused.add(region);
    }
    expect(refused.size).toBeGreaterThan(1);
    expect(await lab.converged()).toEqual(ids.sort());
  },
);

test("MR-71 a large merge does not wait for a region that is lost during its own", async () => {
  mergeOnePagePerEntry();
  await using lab = await Deployment.open([EU, US, AP], { keptChangesMax: 3 });
  partition(lab);
  const ids = [...(await writeBulk(lab.us, "bulk", 260)), ...(await writeNodes(lab.us, "us", 5))];
  await lab.time.advance(1_500);
  partition(lab, false);
  await lab.time.runUntil(() => mergesIn(lab) > 0, { ticksMax: 10_000 });
  const waiting = lab.eu.countLogged("region_merged") === 0 ? lab.eu : lab.ap;
  lab.cut(EU, AP, true);
  await lab.expectSoon(() => expect(idsOf(waiting)).toEqual(ids.sort()));
});

test("MR-73 a merge transfers the entities that differ, and not those that the regions share", async () => {
  await using lab = await Deployment.open([EU, US], { keptChangesMax: 3 });
  const shared = await writeBulk(lab.eu, "shared", 3_000);
  await lab.settled();
  partition(lab);
  for (const [side, node] of lab.nodes.entries())
    for (let at = side; at < shared.length; at += 200) {
      await node.write([put(`shared${at}`, { side })]);
      await node.write([{ op: "delete_node", id: `shared${at + 2}` }]);
    }
  await lab.time.advance(1_500);
  const { network, eu, us } = lab;
  const traffic = () => network.sentBytes(eu.name, us.name) + network.sentBytes(us.name, eu.name);
  const before = traffic();
  partition(lab, false);
  await lab.expectSoon(() => expect(mergesIn(lab)).toBe(2));
  expect(traffic() - before).toBeLessThan(60_000);
  expect(await lab.converged()).toHaveLength(shared.length - 30);
});

test("MR-73 a transfer resumes after its link was down for 15 s", async () => {
  await using lab = await Deployment.open([EU, US], { keptChangesMax: 3 });
  partition(lab);
  const ids = [...(await writeBulk(lab.us, "bulk", 600)), ...(await diverge(lab, 5))];
  partition(lab, false);
  delayLinks(lab);
  await lab.time.runUntil(() => stagedIn(lab.eu) !== undefined, { ticksMax: 10_000 });
  partition(lab);
  await lab.time.advance(15_000);
  partition(lab, false);
  await expectMerged(lab, ids.sort());
  expect(lab.eu.countLogged("region_merging")).toBe(1);
});

/** A partition with conflicting writes, then commuting writes and a restart while it heals. */
async function history(seed: number, keptChangesMax: number): Promise<unknown> {
  const random = seededRandom(`merge/${seed}`);
  const regions = seed % 2 === 0 ? [EU, US, AP] : [EU, US];
  const settings = { keptChangesMax, strategy: STRATEGIES[seed % 3], tombstoneMs: 1 };
  await using lab = await Deployment.open(regions, settings, [1, 3, 3, 1][seed % 4]);
  await lab.eu.write([put("total", { n: 0 }), put("a"), put("b")]);
  await lab.converged();
  partition(lab);
  for (let step = 0; step < 45; step += 1) {
    const node = await lab.leader(random.pick(regions));
    await lab.time.advance(2);
    if (step % 9 === 0)
      await lab.run(
        node.client
          .apply(encodeUserCommand(userOperations(random)))
          .catch((error) => expect(error.outcome).toBe("not_applied")),
      );
    else await node.write(step % 9 === 1 ? schemaOperations(random) : mixedOperations(random));
  }
  await lab.time.advance(1_500);
  delayLinks(lab);
  partition(lab, false);
  const restartAt = random.below(20);
  for (let step = 0; step < 40; step += 1) {
    const node = await lab.leader(random.pick(regions));
    expect(await node.write([INCREMENT, put(`during${step}`)])).toHaveProperty("durability");
    await (step === restartAt ? node.resume() : lab.time.advance(40));
  }
  await lab.converged();
  expect(mergesIn(lab) > 0).toBe(keptChangesMax > 0);
  await expectHealthy(lab);
  const users = await Promise.all(lab.nodes.map(({ storage }) => storage?.users(NO_POSITION)));
  return {
    content: contentOf(lab.eu),
    users: users.map((all) => all?.map((one) => ({ ...one, version: 0 }))),
  };
}

test("MR-70 a history ends in the same state and conflicts with and without a retention limit", async () => {
  const first = Number(process.env.SIM_SEED ?? 0);
  for (let seed = first; seed < first + runsOf(12); seed += 1)
    expect(await history(seed, 3), `seed ${seed}`).toEqual(await history(seed, 0));
});

test("MR-72 regions that each collected tombstones alone converge under conflicting writes", async () => {
  const first = Number(process.env.SIM_SEED ?? 0);
  for (let seed = first; seed < first + runsOf(8); seed += 1) {
    const random = seededRandom(`collected/${seed}`);
    const settings = { ...NEWEST, strategy: STRATEGIES[seed % 3], tombstoneMs: 1 };
    await using lab = await Deployment.open(seed % 2 === 0 ? [EU, US] : [EU, US, AP], settings);
    const write = async (): Promise<void> => {
      for (let step = 0; step < 60; step += 1) {
        await random.pick(lab.nodes).write(mixedOperations(random));
        await lab.time.advance(25);
      }
    };
    await lab.eu.write(Array.from({ length: 40 }, (_, at) => put(`k${at}`, { n: 0, old: 1 })));
    await write();
    await restartAll(lab, { ...settings, remotes: [] });
    await write();
    await lab.time.advance(9_000);
    delayLinks(lab);
    for (const node of lab.nodes) await node.restart(settings);
    await write();
    await lab.converged().catch((error: Error) => {
      throw Object.assign(error, { message: `seed ${seed}: ${error.message}` });
    });
    await expectHealthy(lab);
  }
});
