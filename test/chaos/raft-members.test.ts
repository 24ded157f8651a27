import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { Clients } from "./support/clients.ts";
import { finalCheck } from "./support/final-check.ts";
import { ChaosCluster, type RaftNode } from "./support/raft-cluster.ts";

const CLIENTS = Number(process.env.CHAOS_CLIENTS ?? 24);
const CALM_MS = 4_000;
const NO_LEADER_MS = 6_000;
const ORDER_MS_MAX = 10_000;
const VOTER_MS_MAX = 60_000;

it("members are added, removed, killed and wiped under load, and no acknowledged write is lost", async () => {
  await using cluster = await ChaosCluster.start({ nodes: 6, initialVoters: 3 });
  const membership = new MembershipDriver(cluster);
  const { clients } = membership;
  clients.start();
  const [, , , n4, n5, n6] = cluster.nodes as readonly RaftNode[];

  await membership.add(n4 as RaftNode);
  await membership.add(n5 as RaftNode);
  await membership.checked("a fourth and a fifth node have come");

  const follower = cluster.followers(await cluster.leader())[0] as RaftNode;
  await membership.remove(follower);
  await membership.restartsQuietly(follower);
  await membership.checked("a follower has gone, and its process came back with its old settings");

  const leader = await cluster.leader();
  const term = await cluster.term();
  const next = clients.ackAfterTerm(term);
  await membership.remove(leader);
  await next;
  await membership.restartsQuietly(leader);
  await membership.checked("the leader has gone");

  const dead = cluster.followers(await cluster.leader())[0] as RaftNode;
  await dead.kill();
  membership.members.delete(dead);
  await membership.add(n6 as RaftNode);
  await membership.order("remove", { node_id: dead.id });
  await membership.checked("a dead node was replaced");

  await membership.wipedVoterDoesNotElect();
  await membership.checked("a wiped voter was removed and added again");

  const check = await finalCheck(cluster, clients);
  console.log(check.text);
  expect(check.problems).toEqual([]);
  const members = await membership.voters();
  expect(members).toEqual([...membership.members].map(({ id }) => id).sort());
});

/** Tracks the expected membership, and sends the admin commands that change it. */
class MembershipDriver {
  readonly cluster: ChaosCluster;
  readonly clients: Clients;
  readonly members: Set<RaftNode>;
  #acks = 0;

  constructor(cluster: ChaosCluster) {
    this.cluster = cluster;
    this.members = new Set(cluster.running());
    this.clients = new Clients({
      clients: CLIENTS,
      seed: 5,
      thinkMs: 5,
      nodes: () => [...this.members],
    });
  }

  /** Sends an admin command, and retries while an earlier membership change is still finishing. */
  async order(action: string, args: unknown): Promise<void> {
    const untilMs = performance.now() + ORDER_MS_MAX;
    for (;;) {
      const leader = await this.cluster.leader([...this.members]);
      const { status, body } = await leader.post(`/admin/cluster/${action}`, args);
      if (status === 200) return;
      const isLate = performance.now() > untilMs;
      if (status !== 409 || isLate) throw new Error(JSON.stringify([action, args, body]));
      await sleep(100);
    }
  }

  async add(node: RaftNode): Promise<void> {
    await node.start();
    await this.order("add", { node_id: node.id, address: node.clusterAddress });
    await this.#untilVoters((ids) => ids.includes(node.id));
    this.members.add(node);
  }

  async remove(node: RaftNode): Promise<void> {
    await this.order("remove", { node_id: node.id });
    this.members.delete(node);
    await this.#untilVoters((ids) => !ids.includes(node.id));
  }

  /** A removed node that restarts neither becomes leader nor triggers an election. */
  async restartsQuietly(node: RaftNode): Promise<void> {
    const members = [...this.members];
    const leader = await this.cluster.leader(members);
    await node.kill("SIGTERM");
    await node.start();
    const term = await this.cluster.term(members);
    await sleep(CALM_MS);
    expect(await this.cluster.term(members)).toBe(term);
    expect((await this.cluster.leader(members)).id).toBe(leader.id);
    await node.kill();
  }

  /** With one voter wiped and another dead, the voters with intact state are not a majority. */
  async wipedVoterDoesNotElect(): Promise<void> {
    const { cluster, clients } = this;
    while (this.members.size > 3) {
      const extra = cluster.followers(await cluster.leader())[0] as RaftNode;
      await this.remove(extra);
      await extra.kill();
    }
    const leader = await cluster.leader();
    const [wiped] = cluster.followers(leader) as [RaftNode];
    await wiped.kill();
    wiped.wipe();
    await leader.kill();
    const term = await cluster.term();
    await wiped.start(bootstrapSettings(cluster));
    await sleep(NO_LEADER_MS);
    const healths = await Promise.all(cluster.running().map((node) => node.health()));
    expect(healths.filter((health) => health?.is_leader)).toEqual([]);
    const next = clients.ackAfterTerm(term);
    await leader.start();
    await next;
    await this.remove(wiped);
    await wiped.kill();
    wiped.wipe();
    await this.add(wiped);
  }

  async voters(): Promise<readonly string[]> {
    const leader = await this.cluster.leader([...this.members]);
    const { members } = (await leader.get("/cluster/nodes")) as {
      readonly members: readonly { readonly id: string; readonly role: string }[];
    };
    return members
      .filter(({ role }) => role !== "learner" && role !== "removed")
      .map(({ id }) => id)
      .sort();
  }

  async checked(what: string): Promise<void> {
    const report = await this.clients.nextEpoch();
    const acks = this.clients.acks - this.#acks;
    this.#acks = this.clients.acks;
    console.log(`${what}: ${acks} writes, ${report.operations} checked operations`);
    expect(report.verdict, report.text).toBe("linearizable");
    expect(acks).toBeGreaterThan(0);
  }

  async #untilVoters(isRight: (ids: readonly string[]) => boolean): Promise<void> {
    const untilMs = performance.now() + VOTER_MS_MAX;
    let ids = await this.voters();
    while (!isRight(ids)) {
      if (performance.now() > untilMs) throw new Error(`still ${ids.join(", ")}`);
      await sleep(100);
      ids = await this.voters();
    }
  }
}

/** The bootstrap settings of an initial member, also for a node that was added later. */
function bootstrapSettings(cluster: ChaosCluster): Readonly<Record<string, string>> {
  const peers = cluster.nodes.map(({ id, clusterAddress }) => `${id}:${clusterAddress}`);
  return {
    NORNICDB_CLUSTER_RAFT_PEERS: peers.join(","),
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
  };
}
