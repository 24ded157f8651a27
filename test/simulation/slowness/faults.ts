import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import type { ReplicatorEvent } from "../../../pkg/replication/index.ts";
import type { Crash, StreamLink } from "../../../pkg/simulation/index.ts";
import type { Clients } from "./clients.ts";
import { type Deployment, Member } from "./deployment.ts";

interface Target {
  readonly deployment: Deployment;
  readonly clients: Clients;
  readonly host: Deployment["hosts"][number];
  /** The names of all other hosts. */
  readonly peers: readonly string[];
}

export interface Fault {
  /** Set if the host is only slow, and still counts for the quorum: the most that it delays a write. */
  readonly delayMs?: number;
  /** The size of a write that must succeed during the fault, and cross each link once. */
  readonly largeBytes?: number;
  /** How long the fault takes to develop. */
  readonly onsetMs?: number;
  heal(): void | Promise<void>;
}

function setLinks({ deployment, host, peers }: Target, link: Partial<StreamLink>): void {
  for (const peer of peers) {
    deployment.network.setLink(host.name, peer, link);
    deployment.network.setLink(peer, host.name, link);
  }
}

function crash({ host }: Target, how: Crash): Fault {
  host.crash(how);
  return { heal: () => host.start() };
}

function somePeers({ deployment: { random, trace }, peers }: Target): readonly string[] {
  const some = random.shuffle([...peers]).slice(0, random.between(1, peers.length));
  trace?.(`PEERS ${some}`);
  return some;
}

function refuseDials({ deployment: { network } }: Target, links: [string, string][]): Fault {
  for (const link of links) {
    network.setLink(...link, { refuse: true });
    network.reset(...link);
  }
  return { heal: () => network.setAll({ refuse: false }) };
}

type Faults = Readonly<Record<string, (target: Target) => Fault>>;

export const MACHINE_FAULTS: Faults = {
  kill: (target) => crash(target, "kill"),
  "power failure": (target) => crash(target, "power failure"),
  "slow sync": ({ deployment, host: { disk } }) => {
    const { syncDelayMs } = disk;
    disk.syncDelayMs = deployment.random.pick([50, 200, 800]);
    deployment.trace?.(`SYNC ${disk.syncDelayMs} ms`);
    return { delayMs: 4 * disk.syncDelayMs, heal: () => void Object.assign(disk, { syncDelayMs }) };
  },
  "stalled sync": ({ host: { disk } }) => {
    disk.stall();
    return { heal: () => disk.unstall() };
  },
  suspension: ({ host, clients }) => {
    host.system?.clock.pause();
    host.disk.stall();
    if (host instanceof Member) host.isSuspended = true;
    const heal = (): void => {
      if (host instanceof Member) {
        host.isSuspended = false;
        // These requests have waited in its sockets, and run before its overdue timers.
        clients.readAll(host);
      }
      host.system?.clock.resume();
      host.disk.unstall();
    };
    return { heal };
  },
};

export const CLUSTER_FAULTS: Faults = {
  partition: (target) => {
    setLinks(target, { cut: true });
    return { heal: () => setLinks(target, { cut: false }) };
  },
  "false hint to all": ({ deployment, host, peers }) => ({
    heal: deployment.network.reject(host.name, peers),
  }),
  "false hint to some": (target) => ({
    heal: target.deployment.network.reject(target.host.name, somePeers(target)),
  }),
  // A primary that loses its witness first depends on the standby's promise alone.
  "false hint in stages": ({ deployment: { network, random, time }, host, peers }) => {
    const cancels = random
      .shuffle([...peers])
      .map((peer, at) =>
        time.after(at === 0 ? 0 : random.below(2_000), () => network.reject(host.name, [peer])),
      );
    const heal = (): void => {
      for (const cancel of cancels) cancel();
      network.setAll({ refuse: false });
    };
    return { onsetMs: 2_000, heal };
  },
  "cannot dial": (target) =>
    refuseDials(
      target,
      somePeers(target).map((peer) => [target.host.name, peer]),
    ),
  "cannot be dialled": (target) =>
    refuseDials(
      target,
      somePeers(target).map((peer) => [peer, target.host.name]),
    ),
  // Timeouts depend on the transfer time, and CPU time on the size, so the links are very slow.
  "slow link": (target) => {
    const { random } = target.deployment;
    const bytesPerMs = 64;
    const transferMs = random.pick([500, 2_000, 5_000]);
    setLinks(target, { bytesPerMs, queueBytes: random.pick([0, 1_000_000]) });
    return {
      delayMs: 4 * transferMs,
      largeBytes: bytesPerMs * transferMs,
      heal: () => setLinks(target, { bytesPerMs: 0 }),
    };
  },
  "stalled sync after a transfer": ({ deployment: { listeners, members, random }, host }) => {
    const stall = (member: Member, event: ReplicatorEvent): void => {
      if (member === host && event.kind === "role") host.disk.stall();
    };
    if (random.chance(1, 3)) host.disk.stall();
    listeners.add(stall);
    const leader = members.find(({ isLeader, group }) => isLeader && group.includes(host.name));
    // The fault may make the transfer fail.
    (leader?.replicator as RaftReplicator | undefined)
      ?.transferLeadership(leader === host ? {} : { target: host.name })
      .catch(() => {});
    const heal = (): void => {
      listeners.delete(stall);
      host.disk.unstall();
    };
    return { heal };
  },
};
