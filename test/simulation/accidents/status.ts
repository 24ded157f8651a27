import type { Health } from "../../../pkg/replication/index.ts";
import type { Deployment } from "./deployment.ts";
import { areEqual, type Writes, without } from "./ledger.ts";
import type { Machine } from "./machine.ts";

/** What a node serves and what it reports, at one instant. */
interface Observation {
  readonly machine: Machine;
  readonly content: Writes;
  readonly health: Health;
}

/** The first thing in a node's status that would alert an operator. */
function alarmOf(health: Health): string | undefined {
  if (!health.healthy)
    return `is ${health.state}: ${health.reason ?? health.catchingUp ?? "no leader"}`;
  const [conflict] = health.history?.conflicts ?? [];
  if (conflict !== undefined) return `reports ${conflict.peer} as ${conflict.relation}`;
  const peer = health.peers.find(({ healthy }) => !healthy);
  if (peer !== undefined && health.isLeader) return `reports ${peer.id} as ${peer.state}`;
  const region = health.regions?.find(({ state }) => state !== "streaming" && state !== "unknown");
  if (region !== undefined) return `reports ${region.region} as ${region.state}: ${region.reason}`;
  return undefined;
}

/** Observes the running nodes, and checks that none serves a mixture of histories. */
export async function observe({ machines, world }: Deployment): Promise<readonly Observation[]> {
  const observations: Observation[] = [];
  for (const machine of machines) {
    const health = await machine.process?.replicator.health();
    if (health === undefined) continue;
    const content = await machine.content();
    const mixture = world.ledger.findMixture(content, health.mode === "multi_region");
    if (mixture !== undefined) world.violate("mixture", `${machine.name} has ${mixture}`);
    observations.push({ machine, health, content: world.ledger.acknowledgedOf(content) });
  }
  return observations;
}

/** Why the deployment is not in full working order, with equal replicas and no alarm. */
export async function findDisorder(deployment: Deployment): Promise<string | undefined> {
  const observations = await observe(deployment);
  const stopped = deployment.machines.find(({ process }) => process === undefined);
  if (stopped !== undefined) return `${stopped.name} ${stopped.failure}`;
  const first = observations[0] as Observation;
  for (const { machine, health, content } of observations) {
    const alarm = alarmOf(health);
    if (alarm !== undefined) return `${machine.name} ${alarm}`;
    if (!areEqual(content, first.content))
      return `${machine.name} differs from ${first.machine.name}`;
    if (!health.isLeader) continue;
    const full = health.peers.filter(({ role }) => role === "follower" || role === "sync_standby");
    if (full.length + 1 < deployment.groupOf(machine).length)
      return `${machine.name} lacks a voter or an in-sync standby`;
  }
  const { leaders, groups } = deployment;
  return leaders.length === groups.length ? undefined : `${leaders.length} nodes lead`;
}

/**
 * Finds a difference between nodes that status conceals. A follower must not be healthy while it
 * differs from its leader. A leader must raise an alarm while it differs from a member that it
 * knows, or from the leader of another region.
 */
export async function findUnreported(deployment: Deployment): Promise<string | undefined> {
  const observations = await observe(deployment);
  for (const own of observations) {
    if (alarmOf(own.health) !== undefined) continue;
    const other = observations.find(
      (one) => answersFor(own, one) && !areEqual(own.content, one.content),
    );
    if (other === undefined) continue;
    const lacks = without(other.content, own.content).length;
    const extra = without(own.content, other.content).length;
    return `${own.machine.name} reports nothing, but lacks ${lacks} writes of ${other.machine.name} and has ${extra} others`;
  }
  return undefined;
}

function answersFor({ health }: Observation, { health: other }: Observation): boolean {
  if (!health.isLeader) return health.leaderId === other.nodeId;
  if (health.region !== other.region) return other.isLeader;
  const lists = (a: Health, b: Health): boolean => a.peers.some(({ id }) => id === b.nodeId);
  return lists(health, other) || (other.isLeader && lists(other, health));
}
