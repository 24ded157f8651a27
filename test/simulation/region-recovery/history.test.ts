import { afterEach, expect, test, vi } from "vitest";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import {
  REGION_HISTORY_RULES,
  type RegionHistoryRules,
} from "../../../pkg/replication/multi-region/history/rules.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.ts";
import { openRegionStorage } from "../../../pkg/storage/index.ts";
import { encodeUserCommand } from "../../../pkg/storage/users/user-command.ts";
import { seededRandom } from "../../support/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { createUser } from "../../support/user-operations.ts";
import { AP, EU, type LabNode, put, US } from "../support/regions-lab.ts";
import { Deployment, idsOf, mixedOperations, verifyRegions, writeNodes } from "./deployment.ts";

afterEach(() => void vi.restoreAllMocks());

/** eu loses 10 writes that the others have, and makes `count` new ones while it is cut off. */
async function rewind(lab: Deployment, disk: "snapshot" | "empty", count: number) {
  const early = await writeNodes(lab.eu, "early", 2);
  await lab.settled();
  const snapshot = disk === "empty" ? undefined : await lab.eu.snapshot();
  const lost = await writeNodes(lab.eu, "lost", 10);
  await lab.settled();
  for (const other of lab.regions.slice(1)) lab.cut(EU, other);
  await lab.eu.replaceDisk(snapshot);
  const fresh = await writeNodes(lab.eu, "new", count);
  await lab.eu.resume();
  for (const other of lab.regions.slice(1)) lab.cut(EU, other, false);
  return { old: [...early, ...lost], own: [...(disk === "empty" ? [] : early), ...fresh] };
}

async function expectForked(lab: Deployment): Promise<void> {
  const reason = expect.stringContaining("nornicctl region rejoin --from");
  await lab.expectSoon(async () => {
    expect(await lab.eu.health()).toMatchObject({ state: "unavailable", healthy: false, reason });
    const { healthy, regions } = await lab.us.health();
    expect(healthy).toBe(true);
    expect(regions?.find(({ region }) => region === EU)).toMatchObject({
      state: "refused",
      reason,
    });
  });
  expect(await lab.eu.write([put("refused")])).toMatchObject({ code: "CONFLICT" });
}

async function forkIsRefused(disk: "snapshot" | "empty", count: number, newestLevel = 8) {
  await using lab = await Deployment.open([EU, US], { newestLevel });
  const { old, own } = await rewind(lab, disk, count);
  expect(await lab.eu.write([put("new0")], "region")).toBeInstanceOf(Error);
  await expectForked(lab);
  const more = await writeNodes(lab.us, "more", 1);
  lab.cut(EU, US);
  await lab.eu.resume();
  expect(await lab.eu.write([put("refused")])).toMatchObject({ code: "CONFLICT" });
  await lab.us.resume();
  lab.cut(EU, US, false);
  await expectForked(lab);
  for (const node of lab.nodes) expect((await verifyRegions(node)).result).toBe("different");
  expect([idsOf(lab.eu), idsOf(lab.us)]).toEqual([own, [...old, ...more]]);
  if (newestLevel < 8) {
    await upgrade(lab);
    await expectForked(lab);
  }
  const first = disk === "empty" ? 1 : 3;
  expect(await lab.eu.order("rejoin region")).toMatchObject({
    started: false,
    here: [{ origin: EU, first, last: own.length }],
    there: [
      { origin: EU, first, last: 12 },
      { origin: US, first: 1, last: 1 },
    ],
  });
  await lab.eu.order("rejoin region", { confirm: true });
  await lab.converged();
  expect(lab.eu.countLogged("data_set_aside")).toBe(1);
  const last = await writeNodes(lab.eu, "z", 1);
  expect(await lab.converged()).toEqual([...old, ...more, ...last]);
  await lab.expectNoCorruption();
}

async function upgrade(lab: Deployment): Promise<void> {
  for (const node of lab.nodes) await node.restart({ newestLevel: 8 });
  await lab.expectSoon(async () => {
    await lab.us.order("finish upgrade");
    expect(lab.eu.storage?.regions.facts()?.history).toBeDefined();
  });
}

test.each([
  ["snapshot", 3, 8],
  ["snapshot", 10, 8],
  ["snapshot", 15, 8],
  ["empty", 3, 8],
  ["empty", 15, 8],
  ["snapshot", 3, 7],
  ["snapshot", 15, 7],
  ["empty", 15, 7],
] as const)(
  "MR-60 MR-61 MR-62 MR-65 a region that wrote on old data is refused until it rejoins: %s, %i writes, level %i",
  forkIsRefused,
);

async function catchesUp(disk: "snapshot" | "empty") {
  await using lab = await Deployment.open([EU, US]);
  const { old } = await rewind(lab, disk, 0);
  expect(await lab.eu.write([put("refused")])).toMatchObject({ code: "LAGGING" });
  expect(await lab.converged()).toEqual(old);
  const fresh = await writeNodes(lab.eu, "new", 15);
  expect(await lab.converged()).toEqual([...old, ...fresh]);
  await expect(lab.eu.order("rejoin region")).rejects.toThrow(/no history conflict/);
}

test.each(["snapshot", "empty"] as const)(
  "MR-63 a region that is merely behind catches up: %s",
  catchesUp,
);

/** eu returns without writes of us, and writes before it learns that. */
async function writeWhileBehind(lab: Deployment, idleMs: number): Promise<void> {
  await writeNodes(lab.us, "early", 2);
  await lab.settled();
  const snapshot = await lab.eu.snapshot();
  await lab.us.write([{ op: "delete_node", id: "early0" }]);
  await lab.settled();
  await lab.time.advance(idleMs);
  lab.cut(EU, US);
  await lab.eu.replaceDisk(snapshot);
  await lab.eu.restart({ newestLevel: LEVEL_NEWEST, batchMs: 3_000 });
  await writeNodes(lab.eu, "new", 2);
  lab.cut(EU, US, false);
}

async function deliversFirst() {
  await using lab = await Deployment.open([EU, US]);
  await writeWhileBehind(lab, 0);
  expect(await lab.converged()).toEqual(["early1", "new0", "new1"]);
}

test("MR-64 a region delivers its own new writes before it copies another", deliversFirst);

async function staleWritesAreRefused() {
  await using lab = await Deployment.open([EU, US], { tombstoneMs: 1 });
  await writeWhileBehind(lab, 11_000);
  await expectForked(lab);
}

test("MR-61 writes on data older than a collected tombstone are refused", staleWritesAreRefused);

async function unprovenIsKept() {
  await using lab = await Deployment.open([EU, US], { newestLevel: 7 });
  await writeNodes(lab.eu, "lost", 5);
  await lab.settled();
  await lab.eu.stop();
  await lab.us.restart({ newestLevel: 8 });
  await lab.leader(US);
  await lab.us.order("give up region", { region: EU });
  await lab.time.advance(200);
  await lab.us.order("finish upgrade");
  await lab.eu.restart({ newestLevel: 8 });
  await lab.us.order("readmit region", { region: EU });
  lab.cut(EU, US);
  await lab.eu.restart({ newestLevel: 7 });
  await lab.eu.replaceDisk();
  const own = await writeNodes(lab.eu, "new", 2);
  await lab.eu.restart({ newestLevel: 8 });
  lab.cut(EU, US, false);
  await expectForked(lab);
  expect(idsOf(lab.eu)).toEqual(own);
}

test("MR-64 a shorter stream without nonces is not taken for an ancestor", unprovenIsKept);

async function stranded() {
  await using lab = await Deployment.open([EU, US, AP]);
  const snapshot = await lab.eu.snapshot();
  lab.cut(EU, US);
  // Otherwise ap would relay the changes to us, and then drop them.
  lab.cut(AP, US);
  const lost = await writeNodes(lab.eu, "lost", 3);
  await lab.expectSoon(() => expect(idsOf(lab.ap)).toEqual(lost));
  await lab.eu.replaceDisk(snapshot);
  await lab.expectSoon(async () => {
    expect((await lab.eu.health()).reason).toContain("nornicctl region give-up us");
  });
  lab.cut(EU, US, false);
  lab.cut(AP, US, false);
  expect(await lab.converged()).toEqual(lost);
  expect(lab.us.countLogged("region_is_ahead")).toBe(0);
}

test("MR-63 lost changes that only one of two other regions has are relayed", stranded);

test("MR-61 two regions that hold different branches of a third exchange nothing", async () => {
  await using lab = await Deployment.open([EU, US, AP]);
  const snapshot = await lab.eu.snapshot();
  lab.cut(EU, AP);
  const lost = await writeNodes(lab.eu, "lost", 3);
  await lab.expectSoon(() => expect(idsOf(lab.us)).toEqual(lost));
  lab.cut(EU, US);
  await lab.eu.replaceDisk(snapshot);
  lab.cut(EU, AP, false);
  const fresh = await writeNodes(lab.eu, "new", 5);
  await lab.expectSoon(() => expect(idsOf(lab.ap)).toEqual(fresh));
  await writeNodes(lab.ap, "dependent", 1);
  await lab.time.advance(7_000);
  expect(await lab.run(lab.us.regionHealth(AP))).toMatchObject({ history: "forked" });
  expect(await lab.run(lab.ap.regionHealth(US))).toMatchObject({ history: "forked" });
  lab.cut(EU, US, false);
  await expectForked(lab);
  for (const node of [lab.eu, lab.ap]) {
    await node.order("rejoin region", { from: US, confirm: true });
    await lab.time.advance(5_000);
  }
  expect(await lab.converged()).toEqual(lost);
});

test("MR-62 a state that was rolled back for a moment is not taken for an old disk", async () => {
  await using lab = await Deployment.open([EU, US], { newestLevel: 7 });
  const regions = (lab.eu.storage as NonNullable<LabNode["storage"]>).regions;
  const earlier = regions.facts();
  const ids = await writeNodes(lab.eu, "a", 3);
  await lab.converged();
  const rolledBack = vi.spyOn(regions, "facts").mockReturnValue(earlier);
  ids.push(...(await writeNodes(lab.us, "b", 1)));
  await lab.time.advance(3_000);
  expect(rolledBack).toHaveBeenCalled();
  rolledBack.mockRestore();
  ids.push(...(await writeNodes(lab.eu, "c", 1)));
  expect(await lab.converged()).toEqual(ids);
});

test("MR-63 an empty region copies the data that a converted cluster had before its bootstrap", async () => {
  const settings = { newestLevel: 8 };
  await using lab = new Deployment([EU, US], 1, { eu: settings, us: settings });
  const plain = await openRegionStorage({ path: lab.eu.storeFile });
  for (const id of ["a", "b"]) await plain.createNode(id, ["T"], { v: 1 });
  await plain.createEdge({ id: "e", from: "a", to: "b", type: "R", properties: {} });
  await plain.close();
  await lab.start(lab.nodes);
  expect(await lab.converged()).toEqual(["a", "b"]);
  await lab.us.write([{ op: "patch_node", id: "a", properties: { w: 2 } }]);
  await lab.converged();
  expect((await verifyRegions(lab.eu)).regions).toMatchObject([
    { result: "equal", compared: 3, repaired: [] },
  ]);
});

test("MR-65 the operator may keep the forked side", async () => {
  await using lab = await Deployment.open([EU, US, AP]);
  const { own } = await rewind(lab, "snapshot", 4);
  await expectForked(lab);
  await lab.us.order("rejoin region", { from: EU, confirm: true });
  await lab.time.advance(5_000);
  await lab.ap.order("rejoin region", { from: US, confirm: true });
  expect(await lab.converged()).toEqual(own);
});

test("MR-61 a region of another deployment stops, and the original one can return", async () => {
  await using other = await Deployment.open([EU, US]);
  await using lab = await Deployment.open([EU, US], { seed: "original" });
  for (const node of other.nodes) await writeNodes(node, `foreign-${node.region}`, 5);
  for (const node of lab.nodes) await writeNodes(node, node.region, 2);
  const foreign = await other.converged();
  const original = await lab.converged();
  const snapshot = await lab.eu.snapshot();
  await lab.eu.replaceDisk(await other.eu.snapshot());
  await lab.time.advance(5_000);
  const regions = [{ state: "refused", history: "foreign" }];
  const reason = expect.stringContaining("nornicctl region rejoin");
  expect(await lab.eu.health()).toMatchObject({ state: "unavailable", reason, regions });
  expect(await lab.us.health()).toMatchObject({ healthy: true, regions });
  expect([idsOf(lab.eu), idsOf(lab.us)]).toEqual([foreign, original]);
  await lab.eu.replaceDisk(snapshot);
  expect(await lab.converged()).toEqual(original);
});

test("MR-64 a copy is exact although the source writes and leaders change, and is never read", async () => {
  for (let seed = 0; seed < runsOf(2); seed += 1) {
    const random = seededRandom(`copy/${seed}`);
    await using lab = await Deployment.open([EU, US], { tombstoneMs: 1 }, 3);
    const us = await lab.leader(US);
    await lab.run(us.client.apply(encodeUserCommand([createUser("ann")])));
    await us.write(Array.from({ length: 600 }, (_, at) => put(`k${at}`, { n: at })));
    for (let step = 0; step < 60; step += 1)
      await random.pick(lab.nodes).write(mixedOperations(random));
    await lab.settled();
    for (const node of lab.of(EU)) await node.stop();
    for (const node of lab.of(EU)) await node.replaceDisk();
    const isCopying = ({ storage }: LabNode): boolean =>
      storage?.regions.facts()?.history?.recovery?.phase === "copying";
    await lab.expectSoon(() => expect(lab.of(EU).every(isCopying)).toBe(true));
    const leader = await lab.leader(EU);
    const hasCopiedSome = (): boolean => (leader.storage?.getWALPosition().index ?? 0) > before;
    const before = leader.storage?.getWALPosition().index ?? 0;
    await lab.until(hasCopiedSome);
    lab.cut(EU, US);
    for (const { client } of lab.of(EU))
      await expect(lab.run(client.read("ONE"))).rejects.toMatchObject({ code: "LAGGING" });
    await (await lab.leader(seed % 2 === 0 ? EU : US)).resume();
    lab.cut(EU, US, false);
    await lab.expectSoon(async () => {
      for (let step = 0; step < 5; step += 1) await us.write(mixedOperations(random));
      expect(lab.of(EU).some(isCopying)).toBe(false);
    });
    await lab.converged();
    expect(await lab.eu.storage?.users(NO_POSITION)).toMatchObject([{ name: "ann" }]);
    expect(await verifyRegions(us)).toMatchObject({ result: "equal", regions: [{ repaired: [] }] });
    expect(await lab.eu.order("verify")).not.toMatchObject({ result: "different" });
    await lab.expectNoCorruption();
  }
});

test.each<[keyof RegionHistoryRules, unknown, () => Promise<void>]>([
  ["needsTimeline", false, () => catchesUp("snapshot")],
  ["compare", { kind: "equal", common: 0 }, () => forkIsRefused("snapshot", 15)],
  ["isDoubtful", false, () => forkIsRefused("snapshot", 15, 7)],
  ["missesDeletions", false, staleWritesAreRefused],
  ["isRewound", false, stranded],
  ["lacksDropped", false, deliversFirst],
  ["isProvenPrefix", true, unprovenIsKept],
  ["losesNothing", true, deliversFirst],
])("removing the rule %s is detected", async (rule, result, scenario) => {
  vi.spyOn(REGION_HISTORY_RULES, rule).mockReturnValue(result as never);
  await expect(scenario()).rejects.toMatchObject({ name: "AssertionError" });
});
