import { describe, expect, it, onTestFinished } from "vitest";
import { walDirectory } from "../../../pkg/data-dir/layout.ts";
import { RULES as PAIR_RULES } from "../../../pkg/replication/ha-standby/core/rules.ts";
import { HISTORY_RULES } from "../../../pkg/replication/history/index.ts";
import { BOOTSTRAP_RULES } from "../../../pkg/replication/raft/membership/discovery-plan.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { openSegmentedLog, readLog } from "../../../pkg/wal/index.ts";
import { seededRandom } from "../../support/index.ts";
import { Checker } from "./checker.ts";
import { carryOn, runElsewhere } from "./cluster-scenario.ts";
import { Deployment } from "./deployment.ts";
import { DIRECTORIES, type Layout } from "./layout.ts";
import { EMPTY_IMAGE, type Image, type Machine } from "./machine.ts";
import { MUTATIONS } from "./mutations.ts";
import { override } from "./override.ts";
import { runScenario } from "./run.ts";
import { SITE_MUTATIONS } from "./sites/mutations.ts";
import { World } from "./world.ts";

type Script = (
  deployment: Deployment,
  checker: Checker,
  nodes: readonly [Machine, Machine, Machine],
) => Promise<void>;

/** Runs a script on a working deployment, then checks the invariants and the remedy in the status. */
async function play(layout: Layout, script: Script): Promise<void> {
  const { violations } = await runScenario(new World(layout, seededRandom(1)), async (world) => {
    const deployment = await Deployment.create(world, "own");
    const checker = new Checker(deployment);
    await deployment.bootstrap();
    await checker.requireRecovery();
    await script(deployment, checker, deployment.machines as [Machine, Machine, Machine]);
    await checker.finish();
    await checker.requireRemedy();
  });
  expect(violations).toEqual([]);
}

async function empty(
  checker: Checker,
  machines: readonly Machine[],
  absent: readonly Machine[] = [],
): Promise<void> {
  for (const machine of machines) await machine.mount(EMPTY_IMAGE);
  await checker.recordAccidents(new Map(machines.map((one) => [one, "empty disk"])), absent);
}

/** Empties some members, and lets them run and take writes before the others return. */
async function startEmptiedFirst(
  deployment: Deployment,
  checker: Checker,
  emptied: readonly Machine[],
): Promise<void> {
  await deployment.write(20);
  await checker.requireRecovery();
  await deployment.stop("shutdown");
  await empty(checker, emptied);
  await deployment.start(emptied);
  await deployment.awaitLeaders(10_000);
  await deployment.write(40);
  await deployment.start();
  await carryOn(deployment);
}

const healthOf = ({ process }: Machine) => process?.replicator.health();

describe.each([false, true])("with compaction %s", (compacts) => {
  const raft: Layout = { mode: "raft", groups: [["a", "b", "c"]], compacts };
  const pair: Layout = { mode: "ha_standby", groups: [["a", "b"]], compacts };

  it.each(["once", "true"] as const)(
    "two emptied members do not bootstrap again with %s",
    (bootstrap) =>
      play({ ...raft, bootstrap }, async (deployment, checker, [a, b, c]) => {
        await startEmptiedFirst(deployment, checker, [a, b]);
        expect(deployment.leaders).toHaveLength(0);
        await checker.requireRemedy();
        for (const node of [a, b, c]) expect((await node.content()).size).toBe(23);
      }),
  );

  it("an emptied first member of a converted node does not bootstrap again", () =>
    play({ ...raft, bootstrap: "converted" }, async (deployment, checker, [a]) => {
      await startEmptiedFirst(deployment, checker, [a]);
      await checker.requireRecovery();
      expect((await a.content()).size).toBeGreaterThan(20);
    }));

  it.each(["witness", "etcd", "peer"] as const)(
    "a sync primary on an earlier image follows its standby, with arbiter %s",
    (arbiter) =>
      play({ ...pair, arbiter, syncMode: "sync" }, async (deployment, checker, [a, b]) => {
        const image = await a.image();
        await deployment.write(20);
        await deployment.stop("kill");
        await a.mount(image);
        await checker.recordAccidents(new Map([[a, "earlier image"]]));
        await deployment.start([b, a]);
        await checker.requireRecovery();
        expect(b.isLeader).toBe(true);
        expect((await a.content()).size).toBe(22);
      }),
  );

  it.each(["witness", "etcd"] as const)(
    "HA-48 a standby that stopped together with its primary replaces it, with arbiter %s",
    (arbiter) =>
      play({ ...pair, arbiter, syncMode: "async" }, async (deployment, checker, [a, b]) => {
        // The last write is still in flight, so the primary cannot hand over at once.
        await deployment.write(20);
        await deployment.stop("shutdown");
        await empty(checker, [a]);
        await deployment.start();
        await checker.requireRecovery();
        expect(b.isLeader).toBe(true);
        expect((await a.content()).size).toBe(22);
      }),
  );

  it.each(["witness", "etcd"] as const)(
    "an out-of-sync standby is not promoted beside an emptied primary, with arbiter %s",
    (arbiter) =>
      play({ ...pair, arbiter, syncMode: "semi_sync" }, async (deployment, checker, [a, b]) => {
        await b.stop("shutdown");
        await deployment.world.sleep(3_000);
        await deployment.write(20);
        await a.stop("shutdown");
        await empty(checker, [a], [b]);
        await deployment.start();
        await deployment.awaitLeaders(20_000);
        expect(deployment.leaders).toHaveLength(0);
        expect((await healthOf(b))?.reason).toMatch(/writes may be missing.*promote --force/);
      }),
  );
});

/** The standby holds one branch and the primary another, and neither leads when they meet. */
const forkWithoutLeader: Script = async (deployment, checker, [a]) => {
  const earlier = await deployment.images();
  await checker.requireRecovery();
  await deployment.stop("kill");
  await a.mount((await runElsewhere(deployment.world, earlier)).get("a") as Image);
  await checker.recordAccidents(new Map([[a, "diverged clone"]]));
  await deployment.start();
  await deployment.world.sleep(5_000);
  for (const node of deployment.machines)
    expect(await healthOf(node)).toMatchObject({ role: "standby", state: "unavailable" });
};

/** c has received a term's entries but not their commit. The others forget the term and repeat it. */
const repeatedTerm: Script = async (deployment, checker, [a, b, c]) => {
  await deployment.stop("kill");
  const earlier = await deployment.images();
  await deployment.start();
  await checker.requireRecovery();
  await deployment.stop("kill");
  const directory = walDirectory(DIRECTORIES);
  const later = readLog({ directory, fileSystem: c.disk });
  const others = [...(await c.image()).replication].filter(([path]) => !path.startsWith(directory));
  const { store, replication } = earlier.get("c") as Image;
  await c.mount({ store, replication: new Map([...replication, ...others]) });
  const ports = {
    fileSystem: c.disk,
    clock: deployment.world.time,
    logger: silentLogger,
    metrics: noMetrics,
  };
  const log = await openSegmentedLog({
    ...ports,
    directory,
    clusterId: c.config.cluster.clusterId,
  });
  log.saveHardState({ ...later.hardState, commit: log.hardState.commit });
  log.append([...later.batchesAfter(log.last.index)].flat());
  await log.sync();
  await log.close();
  for (const node of [a, b]) await node.mount(earlier.get(node.name) as Image);
  await checker.recordAccidents(new Map([a, b].map((node) => [node, "earlier image"])));
  await deployment.start([a, b]);
  await carryOn(deployment);
  expect((await healthOf(a))?.term).toBe(later.last.term);
  await c.start();
  await carryOn(deployment);
};

/** Emptied members write no bootstrap entry while a member reports that it has data. */
const reachableSurvivor: Script = async (deployment, checker, [a, b, c]) => {
  await deployment.stop("kill");
  await empty(checker, [a, b]);
  await deployment.start([c, b, a]);
  await deployment.world.sleep(5_000);
  for (const node of [a, b]) expect(await healthOf(node)).toMatchObject({ lastIndex: 0 });
};

/** A primary on an earlier image must not lead even briefly, because a write would fork the pair. */
const outdatedPrimary: Script = async (deployment, checker, [a, b]) => {
  const image = await a.image();
  await checker.requireRecovery();
  await deployment.stop("kill");
  await a.mount(image);
  await checker.recordAccidents(new Map([[a, "earlier image"]]));
  await deployment.start([b, a]);
  const roles: string[] = [];
  a.process?.replicator.onEvent((event) => void (event.kind === "role" && roles.push(event.role)));
  await checker.requireRecovery();
  expect(roles).not.toContain("primary");
};

describe("identity checks that others cover in most runs", () => {
  const raft: Layout = {
    mode: "raft",
    groups: [["a", "b", "c"]],
    bootstrap: "once",
    compacts: false,
  };
  const pair: Layout = {
    mode: "ha_standby",
    groups: [["a", "b"]],
    arbiter: "peer",
    compacts: false,
  };
  const CASES: readonly (readonly [string, object, unknown, Layout, Script])[] = [
    ["committedDifference", HISTORY_RULES, null, pair, forkWithoutLeader],
    ["reusesPosition", HISTORY_RULES, false, raft, repeatedTerm],
    ["holdsData", BOOTSTRAP_RULES, false, raft, reachableSurvivor],
    ["mustCompareLogs", PAIR_RULES, false, { ...pair, arbiter: "witness" }, outdatedPrimary],
  ];

  it.each(CASES)("removing %s is detected", async (rule, table, result, layout, script) => {
    await play(layout, script);
    onTestFinished(override(table, { [rule]: () => result }));
    await expect(play(layout, script)).rejects.toMatchObject({ name: "AssertionError" });
  });

  it("every rule has a mutation", () => {
    const mutated = [
      ...CASES.map(([rule]) => rule),
      ...[...MUTATIONS, ...SITE_MUTATIONS].map(({ rule }) => rule),
    ];
    expect(mutated).toEqual(
      expect.arrayContaining(Object.keys({ ...HISTORY_RULES, ...BOOTSTRAP_RULES })),
    );
  });
});
