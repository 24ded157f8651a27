import { expect, test } from "vitest";
import { LEVEL_FLOOR } from "../../../pkg/replication/ports/index.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/index.ts";
import { AP, EU, type LabNode, US } from "../support/regions-lab.ts";
import { Deployment, writeNodes } from "./deployment.ts";

const CURRENT = { newestLevel: LEVEL_NEWEST };
const levelOf = async ({ storage }: LabNode) => (await storage?.format())?.level;
const levelsOf = ({ nodes }: Deployment) => Promise.all(nodes.map(levelOf));

test.each([0, 1])(
  "UP-4 new regions restart before their first contact, with %i writes",
  async (count) => {
    await using lab = new Deployment([EU, US], 1, { eu: CURRENT, us: CURRENT });
    lab.cut(EU, US);
    await lab.start(lab.nodes);
    await lab.time.advance(2_000);
    for (const node of lab.nodes) {
      await node.resume();
      await writeNodes(node, node.name, count);
      expect(await levelOf(node)).toBe(count > 0 ? LEVEL_NEWEST : 1);
    }
    lab.cut(EU, US, false);
    expect(await lab.converged()).toHaveLength(2 * count);
    await lab.expectSoon(async () =>
      expect(await levelsOf(lab)).toEqual([LEVEL_NEWEST, LEVEL_NEWEST]),
    );
  },
);

test("UP-4 a silent member of another region does not lower the level", async () => {
  await using lab = new Deployment([EU, US], 3, { eu: CURRENT, us: CURRENT });
  await lab.start(lab.of(US));
  await lab.time.advance(2_000);
  await (await lab.followers(US))[0]?.stop();
  await lab.start(lab.of(EU));
  const leader = await lab.leader(EU);
  await writeNodes(leader, "a", 1);
  expect(await levelOf(leader)).toBe(LEVEL_NEWEST);
});

test.each([1, LEVEL_FLOOR])(
  "UP-4 a new region does not finish an upgrade from level %i",
  async (level) => {
    await using lab = new Deployment([EU, US], 1, { eu: { newestLevel: level }, us: CURRENT });
    await lab.start([lab.eu]);
    await writeNodes(lab.eu, "a", 1);
    await lab.eu.restart(CURRENT);
    await lab.start([lab.us]);
    await writeNodes(lab.us, "b", 1);
    expect(await lab.converged()).toEqual(["a0", "b0"]);
    await lab.time.advance(3_000);
    expect(await levelsOf(lab)).toEqual([LEVEL_FLOOR, LEVEL_FLOOR]);
  },
);

test("UP-5 a region that chose its level alone does not split an older deployment", async () => {
  const older = { newestLevel: LEVEL_FLOOR };
  await using lab = new Deployment([EU, US, AP], 1, { eu: CURRENT, us: older, ap: CURRENT });
  for (const region of [EU, US]) lab.cut(AP, region);
  await lab.start(lab.nodes);
  for (const node of lab.nodes) await writeNodes(node, node.name, 1);
  for (const region of [EU, US]) lab.cut(AP, region, false);
  await lab.time.advance(4_000);
  expect(await levelsOf(lab)).toEqual([LEVEL_FLOOR, LEVEL_FLOOR, LEVEL_NEWEST]);
  await lab.us.restart(CURRENT);
  expect(await lab.converged()).toHaveLength(3);
});
