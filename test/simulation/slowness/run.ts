import type { Mode } from "../../../pkg/replication/index.ts";
import { seededRandom, settle } from "../../support/index.ts";
import { override } from "../accidents/override.ts";
import { Clients } from "./clients.ts";
import { CURRENT, Deployment, Member, type Trace } from "./deployment.ts";
import { CLUSTER_FAULTS, type Fault, MACHINE_FAULTS } from "./faults.ts";
import {
  BOUND_MS,
  checkProgress,
  checkReadiness,
  checkRecovery,
  measureTraffic,
} from "./invariants.ts";
import { chooseLayout, survives } from "./layout.ts";

export interface RunOptions {
  readonly trace?: Trace | undefined;
  /** Injects only the fault of this name. */
  readonly fault?: string | undefined;
}

/** Faults one after another, each on one host of a deployment that has recovered from the last. */
class Run {
  readonly deployment: Deployment;
  readonly clients: Clients;

  constructor(deployment: Deployment) {
    this.deployment = deployment;
    this.clients = new Clients(deployment);
  }

  async play(only: string | undefined): Promise<void> {
    const { deployment, clients } = this;
    const { hosts, random, layout, violations } = deployment;
    for (const host of hosts) {
      await host.start();
      host.disk.syncDelayMs = random.pick([0, 0, 3]);
    }
    clients.start();
    await this.#recover();
    do await this.#injectFault(only);
    while (violations.length === 0 && random.chance(1, 4));
    clients.stop();
    // A failover in `async` mode may lose acknowledged writes.
    if (layout.syncMode === "async") return;
    if (!(await deployment.waitFor(BOUND_MS, async () => !(await clients.findWrongOutcome()))))
      deployment.violate("linearizability", `${await clients.findWrongOutcome()}`);
    clients.checkHistory();
  }

  async #recover(): Promise<void> {
    await Promise.all(this.deployment.members.map((member) => checkRecovery(this, member)));
  }

  async #injectFault(only: string | undefined): Promise<void> {
    const { deployment, clients } = this;
    const { hosts, members, random, trace } = deployment;
    const writer = random.pick(members);
    void clients.write(writer);
    await deployment.sleep(random.below(random.pick([10, 300])));
    const leader = members.find(({ isLeader }) => isLeader);
    const host = leader !== undefined && random.chance(1, 3) ? leader : random.pick(hosts);
    const peers = hosts.filter((other) => other !== host).map(({ name }) => name);
    const faults = Object.entries({ ...MACHINE_FAULTS, ...(peers.length > 0 && CLUSTER_FAULTS) });
    const [name, inject] = random.pick(faults.filter(([one]) => one === (only ?? one)));
    const role = host instanceof Member ? (await host.replicator.health()).role : "witness";
    deployment.faults.push({ title: `${name} (${role})` });
    trace?.(`FAULT ${name} at ${host.name}`);
    const checkTraffic = measureTraffic(deployment);
    const fault = inject({ deployment, clients, host, peers });
    await deployment.sleep(fault.onsetMs ?? 0);
    // A brief fault ends in the middle of the failover.
    if (fault.delayMs === undefined && random.chance(1, 5))
      await deployment.sleep(random.below(1_500));
    else await this.#checkDuring(fault, host.name, writer);
    trace?.("HEALED");
    await fault.heal();
    await this.#recover();
    checkTraffic(writer, fault.largeBytes ?? 0);
  }

  async #checkDuring({ delayMs, largeBytes }: Fault, host: string, writer: Member): Promise<void> {
    const { deployment, clients } = this;
    const { members, random, layout, time } = deployment;
    const boundMs = BOUND_MS + (delayMs ?? 0);
    const groups = layout.groups.filter(
      (one) => delayMs !== undefined || survives(layout, one, host),
    );
    const large = largeBytes === undefined || clients.write(writer, largeBytes);
    const record = deployment.faults.at(-1) as Deployment["faults"][number];
    const check = async (): Promise<void> => {
      const startMs = time.monotonicMs();
      const readiness = members.map((member) => checkReadiness(this, member, boundMs));
      await Promise.all(groups.map((group) => checkProgress(this, group, boundMs)));
      if (groups.length > 0)
        record.pauseMs = Math.max(record.pauseMs ?? 0, time.monotonicMs() - startMs);
      await Promise.all(readiness);
    };
    await check();
    if (!(await large)) deployment.violate("progress", `a write of ${largeBytes} bytes failed`);
    if (deployment.violations.length > 0 || random.chance(1, 2)) return;
    // The first writes may have succeeded before a lease or a timeout ran out.
    await deployment.sleep(random.below(random.pick([1_500, 1_500, 8_000])));
    await check();
  }
}

/** Runs one seed, and returns the deployment with the findings. */
export function runSeed(
  mode: Mode,
  seed: number,
  { trace, fault }: RunOptions = {},
): Promise<Deployment> {
  const random = seededRandom(`slowness-${mode}-${seed}`);
  const deployment = new Deployment(chooseLayout(mode, random), random, trace);
  return simulate(deployment, () => new Run(deployment).play(fault));
}

/** Runs a script in virtual time, and records its failure as a finding. */
export async function simulate(
  deployment: Deployment,
  play: () => Promise<void>,
): Promise<Deployment> {
  deployment.trace?.(JSON.stringify(deployment.layout));
  // The production values of these limits would dominate the CPU time.
  const releases = [...new Set([CURRENT, ...deployment.releases.values()])];
  const restorers = releases.flatMap(({ DEFAULT_HA_LIMITS, LOG_LIMITS }) => [
    override(DEFAULT_HA_LIMITS, { skippedEntries: 20 }),
    override<{ scanBytes: number }>(LOG_LIMITS, { scanBytes: 8_192 }),
  ]);
  try {
    await deployment.openStores();
    await deployment.time.run(play(), { ticksMax: 500_000 });
  } catch (error) {
    deployment.violate("error", `${(error as Error).stack}`);
  } finally {
    for (const restore of restorers) restore();
    for (const { regionStore } of deployment.members) await regionStore?.dispose();
    await settle();
  }
  return deployment;
}
