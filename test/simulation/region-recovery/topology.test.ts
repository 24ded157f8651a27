import { expect, test } from "vitest";
import type { RegionId } from "../../../pkg/base/index.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/index.ts";
import { AP, EU, type LabNode, type NodeSettings, US } from "../support/regions-lab.ts";
import { Deployment, idsOf, writeNodes } from "./deployment.ts";

const CURRENT = { newestLevel: LEVEL_NEWEST };

function listing(region: RegionId): NodeSettings {
  return { ...CURRENT, remotes: [{ region, address: `${region}-1:7688` }] };
}

async function expectArrival(lab: Deployment, from: LabNode, to: LabNode, prefix: string) {
  const [id] = await writeNodes(from, prefix, 1);
  await lab.expectSoon(() => expect(idsOf(to)).toContain(id));
}

test("MR-35 an idle region relays around a cut link, and only then", async () => {
  await using lab = await Deployment.open([EU, US, AP]);
  await expectArrival(lab, lab.eu, lab.ap, "direct");
  await lab.time.advance(7_000);
  expect(lab.nodes.map((node) => node.countLogged("region_relayed"))).toEqual([0, 0, 0]);
  lab.cut(EU, AP);
  await expectArrival(lab, lab.eu, lab.ap, "there");
  await expectArrival(lab, lab.ap, lab.eu, "back");
});

test.each([0, 1])(
  "MR-49 adding a region with %i writes does not interrupt the others",
  async (count) => {
    await using lab = new Deployment([EU, US, AP], 1, {
      eu: listing(US),
      us: listing(EU),
      ap: CURRENT,
    });
    await lab.start([lab.eu, lab.us]);
    await writeNodes(lab.eu, "old", 1);
    await lab.settled();
    await lab.eu.restart(CURRENT);
    await expectArrival(lab, lab.eu, lab.us, "a");
    lab.cut(EU, AP);
    await lab.start([lab.ap]);
    await writeNodes(lab.ap, "early", count);
    lab.cut(EU, AP, false);
    await lab.time.advance(5_000);
    const status = JSON.stringify(await lab.ap.health());
    expect(status).toContain("cluster.remote_regions");
    expect(status).not.toContain("give-up");
    await expectArrival(lab, lab.eu, lab.us, "b");
    await expectArrival(lab, lab.us, lab.eu, "c");
    await lab.us.restart(CURRENT);
    expect(await lab.converged()).toHaveLength(4 + count);
  },
);

test("MR-49 a region that omits one with changes is refused", async () => {
  await using lab = await Deployment.open([EU, US, AP]);
  await expectArrival(lab, lab.ap, lab.eu, "a");
  await lab.us.restart(listing(EU));
  await lab.expectSoon(async () =>
    expect((await lab.us.health()).regions).toMatchObject([{ state: "refused" }]),
  );
});

test("regions with different cluster ids name the setting", async () => {
  await using lab = new Deployment([EU, US], 1, { us: { clusterId: "us-cluster" } });
  await lab.start(lab.nodes);
  const reason = expect.stringMatching(/us-cluster.*cluster\.raft\.cluster_id/);
  await lab.expectSoon(async () => {
    for (const node of lab.nodes)
      expect((await node.health()).regions).toMatchObject([{ state: "refused", reason }]);
  });
});

test.each<[string, NodeSettings, object]>([
  ["conflict_strategy", { strategy: "manual" }, { strategy: "manual" }],
  ["remote_regions", { remotes: [] }, { others: [] }],
])("MR-69 %s changes with the last member, not with a failover", async (key, changed, stored) => {
  await using lab = await Deployment.open([EU, US], {}, 3);
  const first = await lab.leader(EU);
  for (const node of await lab.followers(EU)) await node.restart({ ...CURRENT, ...changed });
  await lab.expectSoon(async () => {
    const reason = expect.stringContaining(`cluster.${key} is`);
    for (const node of lab.of(EU))
      expect(await node.health()).toMatchObject({ healthy: true, reason });
  });
  await first.stop();
  await lab.time.advance(2_000);
  const next = await lab.leader(EU);
  await expectArrival(lab, await lab.leader(US), next, "a");
  expect((await next.health()).reason).toContain(`waiting for ${first.id}`);
  expect(await next.storage?.regions.facts()).toMatchObject({
    strategy: "last_write_wins",
    others: [US],
  });
  await first.restart({ ...CURRENT, ...changed });
  await lab.expectSoon(async () => {
    expect(await next.storage?.regions.facts()).toMatchObject(stored);
    for (const node of lab.of(EU)) expect((await node.health()).reason).toBeNull();
  });
});
