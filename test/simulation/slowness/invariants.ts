import type { Clients } from "./clients.ts";
import type { Deployment, Member } from "./deployment.ts";

/** A sync is overdue after 5 s; a failover or an in-sync change, and a client's next write follow. */
export const BOUND_MS = 15_000;
const BYTES_PER_BYTE_MAX = 1.2;
/** The log holds a command in base64, and forwarding encodes that again. */
const BASE64 = 4 / 3;
/** Heartbeats, pings and the small writes. */
const IDLE_BYTES_PER_MS = 12;
const HANDSHAKE_BYTES = 20_000;

interface Run {
  readonly deployment: Deployment;
  readonly clients: Clients;
}

/** A group with a quorum acknowledges a new write, through any of its nodes. */
export async function checkProgress(
  { deployment, clients }: Run,
  group: readonly string[],
  boundMs: number,
): Promise<void> {
  const sinceMs = deployment.time.monotonicMs();
  const members = deployment.membersOf(group);
  const hasResumed = (): boolean => members.some((member) => clients.hasWritten(member, sinceMs));
  if (!(await deployment.waitFor(boundMs, hasResumed)))
    deployment.violate("progress", `${group} took no write for ${boundMs} ms`);
}

/** A node acknowledges a new write, or stops being ready. */
export async function checkReadiness(
  { deployment, clients }: Run,
  member: Member,
  boundMs: number,
): Promise<void> {
  const sinceMs = deployment.time.monotonicMs();
  void clients.write(member);
  const holds = async (): Promise<boolean> =>
    clients.hasWritten(member, sinceMs) || !(await member.isReady());
  if (!(await deployment.waitFor(boundMs, holds)))
    deployment.violate("readiness", `${member.name} was ready but took no write for ${boundMs} ms`);
}

/** Without a fault, a node becomes ready, acknowledges a new write, and could take over. */
export async function checkRecovery({ deployment, clients }: Run, member: Member): Promise<void> {
  const sinceMs = deployment.time.monotonicMs();
  void clients.write(member);
  const holds = async (): Promise<boolean> => {
    if (!clients.hasWritten(member, sinceMs) || !(await member.isReady())) return false;
    const { isLeader, inSync, peers } = await member.replicator.health();
    return isLeader ? peers.every(({ healthy }) => healthy) : inSync !== false;
  };
  if (!(await deployment.waitFor(BOUND_MS, holds)))
    deployment.violate("progress", `${member.name} did not recover within ${BOUND_MS} ms`);
}

/** @returns a check that no link has since carried much more than what was logged */
export function measureTraffic(
  deployment: Deployment,
): (writer: Member, commandBytes: number) => void {
  const { network, hosts, time } = deployment;
  const startMs = time.monotonicMs();
  deployment.snapshotBytes = 0;
  const links = hosts.flatMap(({ name: from }) =>
    hosts.map(({ name: to }) => ({ from, to, before: network.sentBytes(from, to) })),
  );
  return (writer, commandBytes) => {
    const idleBytes = HANDSHAKE_BYTES + IDLE_BYTES_PER_MS * (time.monotonicMs() - startMs);
    for (const { from, to, before } of links) {
      const encodedBytes =
        BASE64 * (deployment.snapshotBytes + commandBytes * (from === writer.name ? BASE64 : 1));
      const bytesMax = Math.round(idleBytes + BYTES_PER_BYTE_MAX * encodedBytes);
      const bytes = network.sentBytes(from, to) - before;
      if (bytes > bytesMax)
        deployment.violate("traffic", `${from} sent ${to} ${bytes} bytes, more than ${bytesMax}`);
    }
  };
}
