import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { type Deployment, type Host, Member } from "../slowness/deployment.ts";
import { survives } from "../slowness/layout.ts";

export interface Target {
  readonly deployment: Deployment;
  readonly host: Host;
  /** The names of all other hosts. */
  readonly peers: readonly string[];
  /** Waits, and makes the callers busy at both ends of the wait. */
  hold(ms: number): Promise<void>;
}

/** Each resolves when its fault has ended. */
type Faults = Readonly<Record<string, (target: Target) => Promise<void>>>;

export const MACHINE_FAULTS: Faults = {
  kill: async ({ deployment, host, hold }) => {
    host.crash("kill");
    await hold(deployment.random.pick([100, 2_000]));
    await host.start();
  },
  stalls: async ({ deployment: { random, time }, host, hold }) => {
    for (let count = random.between(1, 3); count > 0; count -= 1) {
      if (host instanceof Member) host.isSuspended = true;
      host.system?.clock.pause();
      await hold(random.pick([150, 600]));
      if (host instanceof Member) {
        host.isSuspended = false;
        host.resumedAtMs = time.monotonicMs();
      }
      host.system?.clock.resume();
      await hold(random.between(10, 200));
    }
  },
};

export const ROLLING_RESTART = "rolling restart";

const isSpare = ({ layout }: Deployment, { name }: Host): boolean =>
  layout.groups.every((group) => survives(layout, group, name));

/** Restarts each host as soon as the previous one is ready. */
export async function restartInTurn(
  { deployment, hold }: Pick<Target, "deployment" | "hold">,
  hosts: readonly Host[],
  whileStopped?: (host: Host) => Promise<void>,
): Promise<void> {
  const { random, time, trace } = deployment;
  for (const host of random.shuffle([...hosts])) {
    if (!isSpare(deployment, host))
      deployment.downtimeFromMs = Math.min(deployment.downtimeFromMs, time.monotonicMs());
    trace?.(`RESTART ${host.name}`);
    if (host instanceof Member) {
      host.isRestarting = true;
      await host.replicator.shutdown();
    }
    host.crash("kill");
    await hold(random.pick([200, 1_500]));
    await whileStopped?.(host);
    await host.start();
    if (host instanceof Member) {
      if (!(await deployment.waitFor(10_000, () => host.isReady())))
        deployment.violate("planned stop", `${host.name} is not ready after its restart`);
      host.isRestarting = false;
    }
    await hold(random.between(0, 100));
  }
}

async function silence(
  { deployment: { network, random }, host, peers, hold }: Target,
  durationsMs: readonly number[],
): Promise<void> {
  for (const peer of peers) {
    network.setLink(host.name, peer, { cut: true });
    network.setLink(peer, host.name, { cut: true });
  }
  await hold(random.pick(durationsMs));
  network.setAll({ cut: false });
}

export const CLUSTER_FAULTS: Faults = {
  [ROLLING_RESTART]: (target) =>
    restartInTurn(
      target,
      target.deployment.hosts.filter((host) => isSpare(target.deployment, host)),
    ),
  resets: async ({ deployment: { network, random }, host, peers, hold }) => {
    const heal = network.reject(host.name, peers);
    await hold(random.pick([0, 100, 100, 600]));
    heal();
  },
  silence: (target) => silence(target, [400, 2_000, 4_000]),
  "silence beyond the default timeout": (target) => {
    const { deployment, host } = target;
    deployment.isolation = { host: host.name, fromMs: deployment.time.monotonicMs() };
    return silence(target, [8_000]);
  },
  "round trips of 300 ms": async ({ deployment: { network }, hold }) => {
    network.setAll({ delayMsMin: 145, delayMsMax: 155 });
    await hold(2_500);
    network.setAll({ delayMsMin: 1, delayMsMax: 5 });
  },
  transfer: async ({ deployment: { members }, hold }) => {
    const leader = members.find(({ isLeader, group }) => isLeader && group.length > 1);
    await (leader?.replicator as RaftReplicator | undefined)?.transferLeadership({});
    await hold(0);
  },
};
