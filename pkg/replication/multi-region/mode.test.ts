import { afterEach, expect, test } from "vitest";
import {
  AP,
  EU,
  type LabNode,
  put,
  RegionsLab,
  US,
} from "../../../test/simulation/support/regions-lab.ts";
import { prometheusMetrics } from "../../runtime/node/index.ts";
import { ReplicationError } from "../errors.ts";
import { checkMemberModes } from "./members-mode.ts";

let lab: RegionsLab | undefined;
afterEach(async () => {
  await lab?.close();
  lab = undefined;
});

async function started(...args: ConstructorParameters<typeof RegionsLab>): Promise<RegionsLab> {
  lab = await RegionsLab.started(...args);
  return lab;
}

test("MR-43 a write before bootstrap waits for it and is replicated", async () => {
  const world = await started([EU, US], 1);
  const [eu, us] = world.nodes;
  await eu?.write([put("early")]);
  await us?.write([put("late")]);
  await world.everywhere("early");
  await world.everywhere("late");
  expect(eu?.countLogged("region_settled")).toBe(1);
});

test("MR-43 a leader with a changed configuration updates the stored settings", async () => {
  const world = await started([EU, US], 1);
  const [eu, us] = world.nodes;
  await eu?.write([put("a")]);
  await world.everywhere("a");
  for (const node of [eu, us]) await node?.restart({ strategy: "manual" });
  await eu?.write([put("b")]);
  await world.everywhere("b");
  expect(await eu?.storage?.regions.facts()).toMatchObject({ strategy: "manual" });
});

test("MR-44 regions of three nodes each, with equal names, reach each other through any node", async () => {
  const world = await started([EU, US], 3);
  await (await world.leader(EU)).write([put("a")]);
  await world.everywhere("a");
  const follower = (await world.followers(US))[0];
  await follower?.write([put("b")]);
  await world.everywhere("b");
  const leader = await world.leader(EU);
  await leader.awaitRegionHealth(US, { state: "streaming", lagEntries: 0 });
  const { regions, region } = await leader.health();
  expect(region).toBe(EU);
  expect(regions?.[0]?.address).toMatch(/^us-\d:7688$/);
  await follower?.awaitRegionHealth(EU, { state: "unknown", lagEntries: 0 });
});

test("MR-44 streaming continues when the remote leader stops", async () => {
  const world = await started([EU, US], 3);
  const eu = await world.leader(EU);
  await eu.write([put("a")]);
  await world.everywhere("a");
  await (await world.leader(US)).stop();
  await eu.write([put("b")]);
  await world.everywhere("b");
  expect(eu.countLogged("node_failed")).toBe(0);
});

test("MR-44 a leader that is not serving yet does not redirect to its own internal address", async () => {
  lab = new RegionsLab([EU, US], 1, { us: { innerName: "inside" } });
  const world = lab;
  const [eu, us] = world.nodes;
  await world.start(world.of(EU));
  await eu?.write([put("a")]);
  // Restored from the other region, the node leads but accepts nothing until it is adopted.
  await us?.copyFrom(eu as NonNullable<typeof eu>);
  await eu?.write([put("b")]);
  await world.start(world.of(US));
  await world.leader(US);
  const found = new Set<string | null | undefined>();
  for (let look = 0; look < 40; look += 1) {
    await world.run(new Promise<void>((next) => void world.time.after(50, next)));
    found.add(((await world.run(eu?.regionHealth(US) as never)) as { address: string }).address);
  }
  expect([...found]).toEqual(["us-1:7688"]);
});

test("MR-47 a write waits for another region under semi_sync or region durability", async () => {
  const world = await started([EU, US], 1, { eu: { mode: "semi_sync" } });
  const [eu, us] = world.nodes;
  expect(await eu?.write([put("a")])).toMatchObject({ durability: "region" });
  expect(await us?.has("a")).toBe(true);
  expect(await us?.write([put("b")])).toMatchObject({ durability: "quorum" });
  expect(await us?.write([put("c")], "region")).toMatchObject({ durability: "region" });
  expect(await eu?.has("c")).toBe(true);
});

test("MR-47 without a remote acknowledgement, the error names the committed entry", async () => {
  const world = await started([EU, US], 3, { eu: { mode: "semi_sync" } });
  await (await world.leader(EU)).write([put("a")]);
  world.cut(EU, US);
  for (const node of [await world.leader(EU), (await world.followers(EU))[0]]) {
    const outcome = (await node?.write([put("b")])) as ReplicationError;
    expect(outcome).toBeInstanceOf(ReplicationError);
    expect(outcome).toMatchObject({ code: "COMMIT_UNKNOWN", outcome: "unknown" });
    expect(outcome.message).toMatch(/committed in region "eu" and stays there/);
    expect(outcome.details.committed?.index).toBeGreaterThan(1);
    expect(await node?.has("b")).toBe(true);
  }
  world.cut(EU, US, false);
  await world.everywhere("b");
});

test("MR-47 a refused write does not wait for another region", async () => {
  const world = await started([EU, US], 1, { eu: { mode: "semi_sync" } });
  const [eu] = world.nodes;
  await eu?.write([put("a")]);
  world.cut(EU, US);
  const refused = await eu?.write([{ op: "patch_node", id: "nobody", properties: { x: 1 } }]);
  expect(refused).toMatchObject({ code: "NOT_FOUND" });
});

test("MR-49 a region with another strategy or list is refused, and both say why", async () => {
  const world = await started([EU, US], 1, { us: { strategy: "manual" } });
  const [eu, us] = world.nodes;
  await eu?.write([put("a")]);
  await eu?.awaitRegionHealth(US, { state: "refused" });
  expect(await world.run(eu?.regionHealth(US) as never)).toMatchObject({
    reason: expect.stringMatching(/CONFLICT_STRATEGY is manual there and last_write_wins here/),
  });
  expect(us?.countLogged("region_disagrees")).toBe(1);
  expect(await us?.has("a")).toBe(false);
  await us?.restart({});
  await world.everywhere("a");
  await eu?.awaitRegionHealth(US, { state: "streaming", reason: null });
});

test("MR-50 a promotion is part of every region's state, and late writes of another are merged (FC-118)", async () => {
  const world = await started([EU, US], 1);
  const [eu, us] = world.nodes;
  await eu?.write([put("a", { x: 1 })]);
  await world.everywhere("a");
  world.cut(EU, US);
  await eu?.write([put("late")]);
  expect(await us?.order("promote region")).toEqual({
    promoted: "us",
    epoch: 1,
    was: null,
    missing: [],
  });
  world.cut(EU, US, false);
  await world.everywhere("late");
  const promotedOf = async (node: typeof eu) =>
    (await node?.storage?.regions.facts())?.promotion?.region;
  await world.eventually(async () => (await promotedOf(eu)) === US);
  expect(await eu?.order("region status")).toMatchObject({ promoted: "us", promotion: 1 });
  await expect(eu?.order("promote region", { region: "us" })).rejects.toMatchObject({
    code: "CONFLICT",
  });
  expect(await eu?.order("promote region")).toMatchObject({ epoch: 2, was: "us" });
});

test("a given-up region receives nothing until it is readmitted", async () => {
  const world = await started([EU, US], 1);
  const [eu, us] = world.nodes;
  await eu?.write([put("a")]);
  await world.everywhere("a");
  expect(await eu?.order("give up region", { region: "us" })).toMatchObject({ given_up: true });
  await eu?.write([put("b")]);
  await us?.write([put("c")]);
  await us?.awaitRegionHealth(EU, { state: "refused" });
  expect(await world.run(eu?.regionHealth(US) as never)).toMatchObject({ state: "given_up" });
  await expect(eu?.order("give up region", { region: "mars" })).rejects.toMatchObject({
    code: "NOT_FOUND",
  });
  await us?.write([put("d")]);
  expect(await eu?.has("c")).toBe(false);
});

test("a region that was given up and comes back is readmitted, and lacks nothing", async () => {
  const world = await started([EU, US], 1);
  const [eu, us] = world.nodes;
  await eu?.write([put("a")]);
  await world.everywhere("a");
  await us?.stop();
  await eu?.order("give up region", { region: "us" });
  await expect(eu?.order("readmit region", { region: "us" })).rejects.toMatchObject({
    code: "CONFLICT",
    message: expect.stringMatching(/did not report its version vector/),
  });
  await us?.restart();
  const readmitted = await eu?.order("readmit region", { region: "us" });
  expect(readmitted).toMatchObject({ region: "us", contains: { eu: 1 } });
  await eu?.write([put("b")]);
  await us?.write([put("c")]);
  await world.everywhere("b");
  await world.everywhere("c");
});

test("MR-43 a restored snapshot refuses writes until adopted, then catches up (FC-120)", async () => {
  lab = new RegionsLab([EU, US], 1);
  const world = lab;
  const [eu, us] = world.nodes;
  await world.start(world.of(EU));
  await eu?.write([put("a")]);
  await us?.copyFrom(eu as NonNullable<typeof eu>);
  await eu?.write([put("b")]);
  await world.start(world.of(US));
  await world.leader(US);
  const refused = await us?.write([put("too early")]);
  expect(refused).toMatchObject({ code: "CONFLICT", details: { hint: /nornicctl region adopt/ } });
  expect(await us?.health()).toMatchObject({ healthy: false, region: US });
  expect(await us?.order("adopt region")).toEqual({ region: "us", was: "eu" });
  await us?.write([put("c")]);
  await world.everywhere("b");
  await world.everywhere("c");
  expect(await us?.has("a")).toBe(true);
  await eu?.awaitRegionHealth(US, { state: "streaming", lagEntries: 0 });
});

test("the leader measures the lag and clock drift of other regions", async () => {
  const metrics = prometheusMetrics();
  const world = await started([EU, US], 1, { us: { skewMs: 3_600_000 } }, metrics);
  const [eu, us] = world.nodes;
  await us?.write([put("future")]);
  await world.everywhere("future");
  world.cut(EU, US);
  for (const id of ["a", "b", "c"]) await eu?.write([put(id)]);
  await world.time.advance(3_000);
  const seen = await world.run(eu?.regionHealth(US) as never);
  expect(seen).toMatchObject({ state: "asking", lagEntries: 3, address: "us-1:7688" });
  expect((seen as { clockAheadMs: number }).clockAheadMs).toBeGreaterThan(3_000_000);
  expect(await us?.write([put("still")])).toMatchObject({ durability: "quorum" });
  const text = await metrics.text();
  expect(text).toMatch(/nornicdb_region_lag_entries\{region="us"\} 3/);
  expect(text).toMatch(/nornicdb_region_lag_seconds\{region="us"\} [12]\./);
  expect(text).toMatch(/nornicdb_region_clock_ahead_seconds\{region="us"\} 3[0-9]{3}/);
  expect(text).toMatch(/nornicdb_region_streaming\{region="us"\} 0/);
});

test("MR-46 clock drift is logged once while it persists", async () => {
  const world = await started([EU, US], 1, { us: { skewMs: 3_600_000 } });
  const [eu, us] = world.nodes;
  for (const id of ["a", "b", "c"]) await us?.write([put(id)]);
  await world.everywhere("c");
  expect(eu?.countLogged("region_clock_ahead")).toBe(1);
  expect(eu?.countLogged("region_clock_back")).toBe(0);
});

test("region admin commands check their preconditions", async () => {
  const world = await started([EU, US, AP], 1);
  const [eu] = world.nodes;
  await eu?.write([put("a")]);
  await world.everywhere("a");
  await expect(eu?.order("adopt region")).rejects.toMatchObject({ code: "CONFLICT" });
  await expect(eu?.order("readmit region", { region: "us" })).rejects.toMatchObject({
    code: "CONFLICT",
    message: expect.stringMatching(/was not given up/),
  });
  expect(await eu?.order("region status")).toMatchObject({
    region: "eu",
    obstacle: null,
    contains: { eu: 1 },
    regions: [
      { region: "ap", missing: 0 },
      { region: "us", missing: 0 },
    ],
  });
});

test("a write at ALL does not wait for the region that has just been given up", async () => {
  const world = await started([EU, US], 1);
  const [eu, us] = world.nodes as [LabNode, LabNode];
  await eu.restart({ writeConsistency: "ALL" });
  await world.time.advance(2_000);
  expect(await eu.write([put("a")])).toMatchObject({ durability: "region" });
  await us.stop();
  await eu.order("give up region", { region: "us" });
  expect(await eu.write([put("b")])).toMatchObject({ durability: "quorum" });
});

/** Starts `nodes`, and stops the third member of EU before its cluster has elected a leader. */
async function startWithoutThird(world: RegionsLab, nodes: readonly LabNode[]): Promise<LabNode> {
  const [first, , third] = world.of(EU) as [LabNode, LabNode, LabNode];
  await world.start(nodes);
  await world.until(() => first.countLogged("founded") > 0);
  await third.stop();
  return third;
}

test("a write at ALL that waits for the bootstrap also waits for the other region", async () => {
  lab = new RegionsLab([EU, US], 3, { [EU]: { writeConsistency: "ALL" } });
  const late = await startWithoutThird(lab, lab.nodes);
  const write = (await lab.leader(EU)).writing([put("a")]);
  await lab.time.advance(10);
  await late.resume();
  expect(await lab.run(write)).toMatchObject({ durability: "region" });
});

test("MR-53 bootstrap and writes wait until all members run the mode", async () => {
  lab = new RegionsLab([EU, US], 3);
  const world = lab;
  const third = await startWithoutThird(world, world.of(EU));
  const leader = await world.leader(EU);
  const write = leader.writing([put("a")]);
  await world.until(() => leader.countLogged("region_waits") > 0);
  expect(await leader.health()).toMatchObject({
    healthy: false,
    reason: expect.stringMatching(/n3 did not report its mode/),
  });
  expect(leader.countLogged("region_settled")).toBe(0);
  await third.resume();
  expect(await world.run(write)).toMatchObject({ durability: "quorum" });
  await world.start(world.of(US));
  await world.everywhere("a");
});

test("MR-53 a member in another mode is named", async () => {
  const answer = { mode: "raft" };
  const admin = { atOthers: async () => [{ node: "n2" as never, response: answer }] };
  expect(await checkMemberModes(admin)).toMatch(/n2 runs mode raft/);
  answer.mode = "multi_region";
  expect(await checkMemberModes(admin)).toBeUndefined();
});

test("a stopped region is not reported as streaming, even when idle", async () => {
  const world = await started([EU, US], 1);
  const [eu, us] = world.nodes;
  await eu?.write([put("a")]);
  await world.everywhere("a");
  await eu?.awaitRegionHealth(US, { state: "streaming", lagEntries: 0 });
  await us?.stop();
  await eu?.awaitRegionHealth(US, { state: "asking", lagEntries: 0 });
  await us?.restart();
  await eu?.awaitRegionHealth(US, { state: "streaming" });
});
