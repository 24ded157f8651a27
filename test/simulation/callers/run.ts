import type { Mode } from "../../../pkg/replication/index.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { Deployment, type Member, type Release } from "../slowness/deployment.ts";
import { chooseLayout, type Layout } from "../slowness/layout.ts";
import { type RunOptions, simulate } from "../slowness/run.ts";
import { Caller } from "./caller.ts";
import { CLUSTER_FAULTS, MACHINE_FAULTS } from "./faults.ts";
import { checkCaller } from "./invariants.ts";
import { TaskChecker } from "./leader-tasks.ts";
import { Retrier } from "./retrier.ts";
import { administer, finishUpgrade, mixReleases, upgradeInTurn } from "./upgrade.ts";

/** Calls are frequent only this long after each change, which keeps a seed cheap. */
const BUSY_MS = 150;
const RECOVERY_MS = 20_000;
/** The timeouts of successive calls. */
const TIMEOUTS_MS = [undefined, 15_000, undefined, 300, undefined, 6_000, undefined];
const RAFT_TIMINGS = [{}, { RAFT_ELECTION_TIMEOUT: "1500ms" }, { RAFT_HEARTBEAT_TIMEOUT: "50ms" }];
const PAIR_TIMINGS = [{}, { HA_FAILOVER_TIMEOUT: "2s" }, { HA_HEARTBEAT_MS: "200" }];

/** In one run of three, the members have different timings. */
function withTimings(layout: Layout, random: SeededRandom): Layout {
  if (!random.chance(1, 3)) return layout;
  const timings: readonly object[] = layout.mode === "ha_standby" ? PAIR_TIMINGS : RAFT_TIMINGS;
  const entries = layout.groups.flat().map((name) => [name, random.pick(timings)]);
  return { ...layout, timings: Object.fromEntries(entries) };
}

/** One fault in a healthy deployment, with a caller on every node. */
class Run {
  readonly #deployment: Deployment;
  readonly #callers: readonly Caller[];
  readonly #tasks: TaskChecker;
  readonly #retrier: Retrier | undefined;
  #busyUntilMs = 0;
  #isCalling = true;

  constructor(deployment: Deployment, retrier: Retrier | undefined) {
    this.#retrier = retrier;
    const acknowledged = new Map<Member["group"], string>();
    this.#deployment = deployment;
    this.#callers = deployment.members.map((one) => new Caller(one, deployment, acknowledged));
    this.#tasks = new TaskChecker(deployment);
    for (const member of deployment.members) member.onStarted = () => this.#tasks.add(member);
    deployment.listeners.add(() => this.#beBusy());
  }

  async play(only: string | undefined): Promise<void> {
    const deployment = this.#deployment;
    const { hosts, random } = deployment;
    for (const host of hosts) {
      await host.start();
      host.disk.syncDelayMs = random.pick([0, 0, 3]);
    }
    await this.#recover();
    // The first write of a new Raft group waits for the format level of a stopped member too.
    const isMixed = deployment.releases.size > 0;
    if (isMixed || ["raft", "multi_region"].includes(deployment.layout.mode))
      await Promise.all(this.#callers.map((caller) => caller.call()));
    void this.#keepCalling();
    await (isMixed ? this.#upgrade(only) : this.#survive(only));
    this.#isCalling = false;
    if (!(await deployment.waitFor(RECOVERY_MS, () => this.#callers.every(({ isIdle }) => isIdle))))
      deployment.violate("progress", "a call has outlasted its timeout");
    await this.#recover();
    for (const caller of this.#callers) await checkCaller(deployment, caller);
    await this.#retrier?.check();
  }

  async #survive(fault: string | undefined): Promise<void> {
    await this.#hold(this.#deployment.random.between(30, BUSY_MS));
    await this.#injectFault(fault);
    await this.#hold(2 * BUSY_MS);
    await this.#recover();
  }

  /** The fault hits either the two releases, or the raise of the format level. */
  async #upgrade(fault: string | undefined): Promise<void> {
    const deployment = this.#deployment;
    const { random } = deployment;
    const raising = Promise.withResolvers<void>();
    if (this.#retrier) this.#retrier.pause = raising.promise;
    // The expected responses assume that every member has applied the first format level.
    await Promise.all(deployment.members.map(({ replicator }) => replicator.read("QUORUM")));
    this.#beBusy();
    await administer(deployment);
    await this.#recover();
    const isFaultFirst = random.chance(2, 3);
    if (isFaultFirst) await this.#survive(fault);
    await upgradeInTurn({ deployment, hold: (ms) => this.#hold(ms) });
    await this.#recover();
    // A primary refuses a transfer until it has reached the restarted witness.
    await deployment.waitFor(RECOVERY_MS, async () => {
      const all = await Promise.all(deployment.members.map((one) => one.replicator.health()));
      return all.every(({ problems }) =>
        problems.every(({ code }) => code !== "arbiter_unreachable"),
      );
    });
    const raise = async (): Promise<void> => {
      await this.#hold(random.between(0, BUSY_MS));
      raising.resolve();
      if (this.#retrier) this.#retrier.pause = undefined;
      await finishUpgrade(deployment);
      await this.#hold(BUSY_MS);
    };
    await Promise.all([raise(), isFaultFirst || this.#survive(fault)]);
  }

  async #injectFault(only: string | undefined): Promise<void> {
    const deployment = this.#deployment;
    const { hosts, members, random, trace } = deployment;
    const leader = members.find(({ isLeader }) => isLeader);
    const host = leader !== undefined && random.chance(2, 3) ? leader : random.pick(hosts);
    const peers = hosts.filter((other) => other !== host).map(({ name }) => name);
    const faults = Object.entries({ ...MACHINE_FAULTS, ...(peers.length > 0 && CLUSTER_FAULTS) });
    const [title, inject] = random.pick(faults.filter(([name]) => name === (only ?? name)));
    deployment.faults.push({ title });
    trace?.(`FAULT ${title} at ${host.name}`);
    await inject({ deployment, host, peers, hold: (ms) => this.#hold(ms) });
    trace?.("HEALED");
  }

  #beBusy(): void {
    this.#busyUntilMs = this.#deployment.time.monotonicMs() + BUSY_MS;
  }

  async #hold(ms: number): Promise<void> {
    this.#beBusy();
    await this.#deployment.sleep(ms);
    this.#beBusy();
  }

  /** One caller makes most of the calls, so that several of them are in flight at a time. */
  async #keepCalling(): Promise<void> {
    const { random, time } = this.#deployment;
    const busiest = random.pick(this.#callers);
    let count = 0;
    while (this.#isCalling) {
      if (time.monotonicMs() < this.#busyUntilMs || random.chance(1, 8))
        void (random.chance(1, 2) ? busiest : random.pick(this.#callers)).call(
          TIMEOUTS_MS[count++ % TIMEOUTS_MS.length],
        );
      if (this.#retrier && time.monotonicMs() < this.#busyUntilMs && random.chance(1, 3))
        void this.#retrier.request();
      await this.#deployment.sleep(random.between(1, 25));
    }
  }

  async #recover(): Promise<void> {
    const deployment = this.#deployment;
    const isHealthy = async ({ replicator }: Member): Promise<boolean> => {
      const { healthy, isLeader, inSync, peers } = await replicator.health();
      return healthy && (isLeader ? peers.every((peer) => peer.healthy) : inSync !== false);
    };
    const holds = async (): Promise<boolean> =>
      this.#tasks.isSettled &&
      (await Promise.all(deployment.members.map(isHealthy))).every(Boolean);
    if (!(await deployment.waitFor(RECOVERY_MS, holds)))
      deployment.violate("progress", `the nodes were not healthy within ${RECOVERY_MS} ms`);
  }
}

/**
 * Runs one seed, and returns the deployment with the findings.
 * @param options.retries - adds requests whose attempts are refused, duplicated and delayed
 * @param options.previous - the release that some hosts run, until a rolling upgrade
 */
export function runSeed(
  mode: Mode,
  seed: number,
  options: RunOptions & {
    readonly retries?: boolean;
    readonly previous?: Release | undefined;
  } = {},
): Promise<Deployment> {
  const random = seededRandom(`callers-${mode}-${seed}`);
  const layout = withTimings(chooseLayout(mode, random), random);
  const deployment = new Deployment(layout, random, options.trace);
  // Without that, one lost packet costs a connection 5 s, which is a caller's whole timeout.
  deployment.network.resendsSyn = true;
  if (options.previous) mixReleases(deployment, options.previous);
  const retrier = options.retries ? new Retrier(deployment) : undefined;
  const play = () => new Run(deployment, retrier).play(options.fault);
  return simulate(deployment, play).finally(retrier?.restore);
}
