import { expect } from "vitest";
import { seededRandom } from "../../support/index.ts";
import { Deployment, type Member } from "../slowness/deployment.ts";
import type { Layout } from "../slowness/layout.ts";
import { simulate } from "../slowness/run.ts";
import { type Call, Caller } from "./caller.ts";
import { checkCaller } from "./invariants.ts";

/** The first group of a healthy deployment. */
export interface Scenario {
  readonly deployment: Deployment;
  readonly leader: Member;
  readonly followers: readonly Member[];
  /** Writes and reads through a member. */
  call(member: Member): Promise<Call>;
}

/** Runs a directed script with application threads, and then checks the callers' invariants. */
export async function runScenario(
  layout: Layout,
  seed: number,
  script: (scenario: Scenario) => Promise<void>,
): Promise<void> {
  const deployment = new Deployment(
    { ...layout, hasThreads: true },
    seededRandom(`script-${seed}`),
  );
  const { hosts, members } = deployment;
  const acknowledged = new Map<Member["group"], string>();
  const callers = members.map((member) => new Caller(member, deployment, acknowledged));
  const call = async (member: Member): Promise<Call> => {
    const caller = callers[members.indexOf(member)] as Caller;
    const at = caller.calls.length;
    await caller.call();
    return caller.calls[at] as Call;
  };
  deployment.network.resendsSyn = true;
  await simulate(deployment, async () => {
    for (const host of hosts) await host.start();
    for (const member of members)
      expect(await deployment.waitFor(20_000, () => member.isReady())).toBe(true);
    await Promise.all(members.map(call));
    await deployment.sleep(1_500);
    const group = deployment.membersOf(layout.groups[0] ?? []);
    const leader = group.find(({ isLeader }) => isLeader) as Member;
    await script({ deployment, leader, followers: group.filter((one) => one !== leader), call });
    for (const caller of callers)
      if (caller.member.isRunning) await checkCaller(deployment, caller);
  });
  expect(deployment.violations, `seed ${seed}`).toEqual([]);
}

/** The longer of the two requests of a call; both must have succeeded. */
export function durationOf({ write, read }: Call): number {
  expect(write?.error ?? read?.error).toBeUndefined();
  return Math.max(write?.elapsedMs ?? Infinity, read?.elapsedMs ?? Infinity);
}
