import { expect, it, onTestFinished } from "vitest";
import { Repository } from "../../../pkg/backup/index.ts";
import { HANDOVER_RULES } from "../../../pkg/backup/ownership/core/rules.ts";
import { partsOf, runsOf } from "../../support/lane-sampling.ts";
import type { Instance } from "./instances/instance.ts";
import { Platform } from "./instances/platform.ts";
import { simulateRedeployments } from "./instances/redeployments.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const chunksOf = (count: number) => partsOf(FIRST, count, Math.ceil(count / 50));

async function expectSafe(seeds: readonly number[]): Promise<void> {
  for (const seed of seeds) {
    const { violations, lines } = await simulateRedeployments(seed);
    expect(violations, `seed ${seed}\n${lines.join("\n")}`).toEqual([]);
  }
}

/** A running owner with one write, which is not uploaded yet. */
async function open(seed = 1) {
  const platform = new Platform(seed, true);
  const deploy = async (): Promise<Instance> => {
    const instance = platform.add();
    await platform.run(instance.deploy());
    return instance;
  };
  const accepts = (instance: Instance) => platform.run(platform.offerWrite(instance));
  const expectNoLoss = async (): Promise<void> => {
    await platform.time.advance(3_000);
    expect(await platform.checkBackup()).toEqual(platform.writes.map(({ value }) => value));
    expect(platform.violations).toEqual([]);
  };
  const owner = await deploy();
  await accepts(owner);
  return { platform, time: platform.time, owner, deploy, accepts, expectNoLoss };
}

it.each(chunksOf(runsOf(480)))(
  "BK-17 BK-21 BK-22 BK-23 BK-24 BK-28 one instance acknowledges writes, and none is lost, from $from",
  ({ seeds }) => expectSafe(seeds),
);

it("BK-24 a first owner that was replaced before any upload does not block restores", () =>
  expectSafe([740]));

const { writeAccess, successorOf, holders } = HANDOVER_RULES;
type Bug = Partial<typeof HANDOVER_RULES>;

/** A successor dies during its activation, which arrives after the owner has resumed and died. */
async function lateActivation(): Promise<Platform> {
  const { platform, time, owner, deploy, accepts } = await open();
  const successor = await deploy();
  successor.trap = { pattern: /^PUT .*head/, fault: "crash and stall", stallMs: 20_000 };
  void platform.offerWrite(successor);
  await time.advance(15_000);
  expect(await accepts(owner)).toBe(true);
  await platform.run(owner.stop());
  await time.advance(10_000);
  await platform.checkBackup();
  return platform;
}

/** A stopped owner restarts between its successor's first write and the upload of that write. */
async function earlyRestart(): Promise<Platform> {
  const { platform, owner, deploy, accepts } = await open();
  await platform.run(owner.stop());
  const successor = await deploy();
  successor.trap = { pattern: /^PUT .*log/, fault: "fail", stallMs: 0 };
  expect(await accepts(successor)).toBe(true);
  await platform.run(owner.start());
  await accepts(owner);
  return platform;
}

/** The seed from which to search, or a schedule that few seeds produce. */
type Run = number | (() => Promise<Platform>);

const BUGS: readonly (readonly [title: string, run: Run, bug: Bug])[] = [
  [
    "a write precedes the activation",
    1,
    { writeAccess: (state) => (writeAccess(state) === "hold" ? "accept" : writeAccess(state)) },
  ],
  [
    "a releasing owner accepts writes",
    17,
    { writeAccess: (state) => (state.phase.name === "releasing" ? "accept" : writeAccess(state)) },
  ],
  ["an activation is ignored", 1, { successorOf: () => undefined }],
  [
    "a reservation counts as an activation",
    2,
    {
      successorOf: (base, survey) =>
        successorOf(base, {
          ...survey,
          timelines: survey.timelines.map((one) => ({ ...one, isActivated: true })),
        }),
    },
  ],
  ["a fence is ignored", 127, { isFenced: () => false }],
  [
    "a fenced timeline can become current",
    lateActivation,
    { generationAbove: (generation) => generation },
  ],
  [
    "the owner is not asked",
    2,
    { holders: (survey) => holders(survey).filter((one) => !one.isActivated) },
  ],
  ["silence is presumed at once", 9, { silenceMs: () => 0 }],
  ["a restart ignores a successor without uploads", earlyRestart, { hasSuccessor: () => false }],
];

it.each(BUGS)("detects the planted bug: %s", async (_, run, bug) => {
  const correct = { ...HANDOVER_RULES };
  onTestFinished(() => void Object.assign(HANDOVER_RULES, correct));
  Object.assign(HANDOVER_RULES, bug);
  const violations = async (offset: number): Promise<string[]> =>
    (await (typeof run === "number" ? simulateRedeployments(run + offset) : run())).violations;
  // A change of the protocol's timing moves the seed.
  let offset = 0;
  for (; (await violations(offset)).length === 0; offset += 1) expect(offset).toBeLessThan(200);
  Object.assign(HANDOVER_RULES, correct);
  expect(await violations(offset)).toEqual([]);
});

it.each([
  ["stop", 3_000],
  ["kill", 15_000],
] as const)(
  "BK-24 the owner resumes after the %s of a successor without writes",
  async (end, ms) => {
    const { platform, time, owner, deploy, accepts, expectNoLoss } = await open();
    const failing = await deploy();
    await time.advance(90_000);
    expect(await accepts(owner)).toBe(false);
    await platform.run(Promise.resolve(failing[end]()));
    await time.advance(ms);
    expect(await accepts(owner)).toBe(true);
    await platform.run(failing.start());
    expect(await accepts(failing)).toBe(false);
    await expectNoLoss();
  },
);

it.each([1, 2, 3, 4])("BK-22 of two successors at once, one accepts writes (%i)", async (seed) => {
  const { platform, accepts, expectNoLoss } = await open(seed);
  const successors = [platform.add(), platform.add()];
  for (const one of platform.instances) one.latencyMs = 60;
  await platform.run(Promise.all(successors.map((one) => one.deploy())));
  const results = [await accepts(successors[0]!), await accepts(successors[1]!)];
  expect(results.sort()).toEqual([false, true]);
  await expectNoLoss();
});

it.each([2, 3, 5, 25, 43])("BK-24 two successors settle on a slow store (%i)", async (seed) => {
  const { platform, time, accepts, expectNoLoss } = await open(seed);
  const successors = [platform.add(), platform.add()];
  for (const one of platform.instances) one.latencyMs = 2_000;
  await platform.run(Promise.all(successors.map((one) => one.deploy())));
  await time.advance(200_000);
  expect(successors.flatMap(({ events }) => events)).not.toContain("backup_failed");
  const results: boolean[] = [];
  for (const one of platform.instances) results.push(await accepts(one));
  expect(results.sort()).toEqual([false, false, true]);
  await time.advance(30_000);
  await expectNoLoss();
});

it("BK-24 two successors settle although their requests take equally long", async () => {
  for (let seed = 1; seed <= 40; seed += 1) {
    const { platform, time, accepts } = await open(seed);
    const successors = [platform.add(), platform.add()];
    for (const one of successors) Object.assign(one, { latencyMs: 60, hasJitter: false });
    await platform.run(Promise.all(successors.map((one) => one.deploy())));
    await time.advance(20_000);
    expect(
      successors.flatMap(({ events }) => events),
      `seed ${seed}`,
    ).not.toContain("backup_failed");
    const results = [await accepts(successors[0]!), await accepts(successors[1]!)];
    expect(results.sort(), `seed ${seed}`).toEqual([false, true]);
  }
});

it("BK-23 BK-27 a takeover from an owner whose key was refused for hours is reported by both", async () => {
  const { platform, time, owner, deploy, accepts } = await open();
  await time.advance(2_000);
  owner.latencyMs = 60_000;
  owner.cutOff(Number.POSITIVE_INFINITY);
  await time.advance(3 * 3_600_000);
  expect(await accepts(owner)).toBe(true);
  expect((await deploy()).events).toContain("backup_owner_silent");
  expect(await platform.run(owner.stop())).toBe(false);
});

it("BK-21 an owner that returns before the activation keeps its writes", async () => {
  const { time, owner, deploy, accepts, expectNoLoss } = await open();
  owner.cutOff(12_000);
  const successor = await deploy();
  await time.advance(30_000);
  expect([await accepts(successor), await accepts(owner)]).toEqual([false, true]);
  await expectNoLoss();
});

it("BK-21 an owner that returns after the activation uploads all its writes", async () => {
  const { platform, time, owner, deploy, accepts } = await open();
  owner.cutOff(20_000);
  expect(await accepts(await deploy())).toBe(true);
  owner.latencyMs = 100;
  // A refused poll for the request leaves it to the round to find the successor.
  owner.cutOff(60_000, /handover/);
  while (await accepts(owner)) await time.advance(20);
  await time.advance(5_000);
  const repository = new Repository(platform.bucket.connect(), undefined, platform.random);
  const [own] = (await repository.catalog()).timelines;
  expect(own?.segments.at(-1)?.index).toBe(owner.node.entries.length);
});

it("BK-28 a failed release after a redeployment leaves nothing behind", async () => {
  const { platform, time, deploy, accepts, expectNoLoss } = await open();
  const running = await deploy();
  await accepts(running);
  await platform.run((await deploy()).stop());
  await time.advance(3_000);
  expect(await accepts(running)).toBe(true);
  await expectNoLoss();
  expect(running.archive?.health().warnings).toEqual([]);
});

it("BK-21 BK-27 BK-28 a replaced owner uploads its writes after a restart, and no stop succeeds before", async () => {
  const { platform, time, owner, deploy, accepts } = await open();
  await time.advance(2_000);
  owner.cutOff(Number.POSITIVE_INFINITY);
  await accepts(owner);
  const successor = await deploy();
  await accepts(successor);
  const stops = [await platform.run(owner.stop())];
  for (const forMs of [Number.POSITIVE_INFINITY, 0, 0]) {
    owner.cutOff(forMs, /^PUT/);
    await platform.run(owner.start());
    expect(await accepts(owner)).toBe(false);
    stops.push(await platform.run(owner.stop()));
  }
  expect(stops).toEqual([false, false, true, true]);
  await time.advance(70_000);
  const warnings = [expect.stringContaining("entries 2 to 2")];
  expect(successor.archive?.health().leftBehind).toEqual(warnings);
  expect((await deploy()).archive?.health().leftBehind).toEqual(warnings);
  expect([await platform.checkBackup(), platform.violations]).toEqual([["w1", "w3"], []]);
});

it("BK-17 a write is refused if the activation fails, and the node is then unready", async () => {
  const { time, deploy, accepts, expectNoLoss } = await open();
  const successor = await deploy();
  successor.cutOff(5_000, /^PUT/);
  expect(await accepts(successor)).toBe(false);
  expect(successor.archive?.writeRefusal()).toContain("access denied");
  await time.advance(15_000);
  expect(await accepts(successor)).toBe(true);
  await expectNoLoss();
});
