import { expect, it } from "vitest";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import type { Member } from "../slowness/deployment.ts";
import type { Layout } from "../slowness/layout.ts";
import type { Call } from "./caller.ts";
import { durationOf, runScenario, type Scenario } from "./scenario.ts";

const NODES = 4_000;
const SINGLE = ["eu1"];

interface Backlog {
  readonly nodesPerWrite: number;
  readonly msPerKiB: number;
}

/** Creates nodes in us during a partition, and returns whether eu has the nth of them. */
async function createBacklog(
  { deployment, leader, followers }: Scenario,
  { nodesPerWrite, msPerKiB }: Backlog,
): Promise<(n: number) => Promise<boolean>> {
  const origin = deployment.members.at(-1) as Member;
  const heal = deployment.network.reject(origin.name, leader.group);
  for (let first = 1; first <= NODES; first += nodesPerWrite) {
    const ids = Array.from({ length: nodesPerWrite }, (_, at) => `backlog-${first + at}`);
    await origin.replicator.apply(encodeOperations(ids.map((id) => ({ op: "put_node", id }))));
  }
  for (const { thread } of [leader, ...followers]) thread.msPerKiB = msPerKiB;
  heal();
  return async (n) =>
    (await leader.storage.getNode(`backlog-${n}`, await leader.storage.getWALPosition())) !==
    undefined;
}

it("MR-75 a region serves while it applies a backlog that outlasts the sender's timeout", () =>
  runScenario({ mode: "multi_region", groups: [SINGLE, ["us1"]] }, 1, async (scenario) => {
    const { deployment, leader, call } = scenario;
    const origin = deployment.members.at(-1) as Member;
    // A batch takes 1.6 s, so that a small backlog suffices.
    const has = await createBacklog(scenario, { nodesPerWrite: 100, msPerKiB: 40 });
    const startMs = deployment.time.monotonicMs();
    while (!(await has(NODES))) {
      expect(durationOf(await call(leader))).toBeLessThan(2_000);
      const { regions } = await origin.replicator.health();
      if (await has(1)) expect(regions?.[0]?.state).toBe("streaming");
      await deployment.sleep(200);
    }
    expect(deployment.time.monotonicMs() - startMs).toBeGreaterThan(12_000);
  }));

const THREE: Layout = { mode: "multi_region", groups: [["eu1", "eu2", "eu3"], ["us1"]] };

it("MR-75 a backlog waits for a slower follower, but not for a blocked one", () =>
  runScenario(THREE, 1, async (scenario) => {
    const { deployment, followers, call } = scenario;
    const [slow, blocked] = followers as [Member, Member];
    blocked.thread.block(12_000);
    await deployment.sleep(3_500);
    const has = await createBacklog(scenario, { nodesPerWrite: 100, msPerKiB: 4 });
    slow.thread.msPerKiB = 12;
    blocked.thread.msPerKiB = 0;
    const calls: Promise<Call>[] = [];
    while (calls.length < 25) {
      calls.push(call(slow));
      await deployment.sleep(300);
    }
    expect(await has(NODES)).toBe(true);
    expect(Math.max(...(await Promise.all(calls)).map(durationOf))).toBeLessThan(2_500);
  }));

it.each([
  { nodesPerWrite: 100, syncDelayMs: 100 },
  { nodesPerWrite: 1_000, syncDelayMs: 20 },
])(
  "MR-75 without local requests, syncs of $syncDelayMs ms hardly delay a backlog of $nodesPerWrite nodes per write",
  ({ nodesPerWrite, syncDelayMs }) =>
    runScenario({ mode: "multi_region", groups: [SINGLE, ["us1"]] }, 1, async (scenario) => {
      const { deployment, leader } = scenario;
      leader.disk.syncDelayMs = syncDelayMs;
      const has = await createBacklog(scenario, { nodesPerWrite, msPerKiB: 4 });
      while (leader.thread.busyMs < 20) await deployment.sleep(10);
      const startMs = deployment.time.monotonicMs();
      while (!(await has(NODES))) await deployment.sleep(10);
      expect(deployment.time.monotonicMs() - startMs).toBeLessThan(1.3 * leader.thread.busyMs);
    }),
);
