import { formatList, type NodeId } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import type { Health } from "../../health-types.ts";
import { bootstrapMembership, isVoter, type Membership, placementOf } from "../core/membership.ts";
import type { BootstrapReport } from "./bootstrap-report.ts";
import { founderOf, type Seed, type SeedFailure, type SeedResponse } from "./survey.ts";

/** What one round of requests to the seeds has found. */
export interface Survey {
  readonly self: { readonly id: NodeId; readonly address: string };
  readonly health: Health;
  readonly report: BootstrapReport;
  readonly responses: readonly SeedResponse[];
  readonly failures: readonly SeedFailure[];
}

export type DiscoveryPlan =
  | { readonly kind: "wait" | "duplicate"; readonly reason: string }
  | { readonly kind: "join"; readonly leader: string; readonly address: string }
  /** `found` draws up the first membership, and `adopt` copies it from another initial member. */
  | { readonly kind: "found" | "adopt"; readonly membership: Membership };

/** RA-44: the conditions of a bootstrap, one function each, which mutation tests replace. */
export const BOOTSTRAP_RULES = {
  haveAllResponded: (failures: readonly SeedFailure[]): boolean => failures.length === 0,
  holdsData: ({ state }: BootstrapReport): boolean => state === "data",
  /** RA-62: the nodes of other regions that must report an empty disk too. */
  regionSeeds: (remotes: readonly Seed[]): readonly Seed[] => remotes,
};

const FOUNDERS =
  "; the nodes of cluster.primary_region bootstrap it if they have cluster.raft.bootstrap=once";

/** RA-44, RA-45: decides the next step of a node that has no membership. */
export function planDiscovery(survey: Survey): DiscoveryPlan {
  const { health, report, responses, failures } = survey;
  const alien = responses.find((response) => groupOf(response.health) !== groupOf(health));
  if (alien !== undefined) {
    return wait(
      `${alien.seed.address} runs in ${groupOf(alien.health)}, this node in ${groupOf(health)}; correct the address or the mode`,
    );
  }
  const existing = planJoin(survey) ?? planAdoption(survey) ?? waitForData(survey);
  if (existing !== undefined) return existing;
  const errors = failures.map(({ error }) => error).join("; ");
  if (report.initialVoters === null) {
    const founders = health.primaryRegion === undefined ? "" : FOUNDERS;
    return responses.length === 0
      ? wait(`cannot join: no member responds (${errors})`)
      : wait(`waiting to join: no cluster exists yet on ${namesOf(responses)}${founders}`);
  }
  if (BOOTSTRAP_RULES.haveAllResponded(failures)) return planBootstrap(survey);
  const silent = formatList(failures.map(({ seed }) => seed.id ?? seed.address));
  if (failures.some(({ seed }) => seed.region !== undefined)) {
    return wait(
      `waiting for ${silent}: another region may have this cluster's data, so it is bootstrapped when every node in cluster.raft.peers and cluster.remote_regions reports that it is empty (${errors})`,
    );
  }
  return wait(
    `waiting for ${silent}: the cluster is bootstrapped when every initial member reports that it is empty (${errors}); cluster.raft.peers lists the initial members`,
  );
}

function planJoin({ self, responses }: Survey): DiscoveryPlan | undefined {
  const informed = responses
    .map(({ health }) => health)
    .filter(({ leaderId }) => leaderId !== null)
    .sort((a, b) => b.term - a.term || Number(b.isLeader) - Number(a.isLeader));
  const [best] = informed;
  if (best?.leaderId == null || best.leaderAddr === null) return undefined;
  const listed = best.peers.find(({ id }) => id === self.id);
  if (listed === undefined) {
    const known = responses.find(({ health }) => health.nodeId === best.leaderId);
    return { kind: "join", leader: best.leaderId, address: known?.seed.address ?? best.leaderAddr };
  }
  if (listed.address === self.address) return wait(awaitsLeader(self.address));
  return {
    kind: "duplicate",
    reason: `cannot join: ${self.id} is already a member at ${listed.address}; give this node another id, or if it replaces that member: ${sh`nornicctl member remove ${self.id}`}`,
  };
}

export function awaitsLeader(address: string): string {
  return `listed as a member; waiting for the leader to connect to ${address}`;
}

function planAdoption({ self, report, responses }: Survey): DiscoveryPlan | undefined {
  if (report.state !== "empty") return undefined;
  for (const response of responses) {
    const membership = response.report?.firstMembership;
    if (membership && isVoter(membership, self.id, report.disk))
      return { kind: "adopt", membership };
  }
  return undefined;
}

function waitForData({ self, report, responses, failures }: Survey): DiscoveryPlan | undefined {
  const [newest] = responses
    .filter((one) =>
      one.report ? BOOTSTRAP_RULES.holdsData(one.report) : one.health.lastIndex > 1,
    )
    .sort((a, b) => b.health.commitIndex - a.health.commitIndex);
  if (newest !== undefined) {
    const { nodeId, lastIndex } = newest.health;
    return wait(
      `${nodeId} has data up to entry ${lastIndex} but no leader; start the other members, or if a majority has lost its data, ${recoverOn(nodeId)}`,
    );
  }
  if (report.state === "data") {
    const errors = failures.map(({ error }) => error).join("; ");
    const silent = errors === "" ? "" : `start the members that do not respond (${errors}), or `;
    return wait(
      `this node has data but is in no cluster; ${silent}check cluster.mode; if no cluster exists, to form one from it, ${recoverOn("it")}`,
    );
  }
  const asked = new Set<string | undefined>([
    ...responses.map(({ health }) => health.nodeId),
    ...failures.map(({ seed }) => seed.id),
  ]);
  const survivor = [report, ...responses.map((one) => one.report)]
    .flatMap((one) => one?.survivors ?? [])
    .find((id) => !asked.has(id) && !report.initialVoters?.includes(id));
  if (survivor === undefined) return undefined;
  return wait(
    `${survivor} has data of this cluster; if a majority has lost its data, ${recoverOn(survivor)}; then add this node: ${sh`nornicctl member add ${self.id} ${self.address}`}`,
  );
}

/** Only one node draws up the membership, so that all initial members write the same entry. */
function planBootstrap({ self, health: own, report, responses }: Survey): DiscoveryPlan {
  for (const response of responses) {
    const objection = regionObjectionOf(response, own) ?? objectionOf(response, report);
    if (objection !== undefined) return wait(`cannot bootstrap: ${objection}`);
  }
  const founder = founderOf(self.id, responses);
  if (founder !== self.id) {
    return wait(`all initial members are empty; waiting for ${founder} to bootstrap the cluster`);
  }
  const others = responses
    .filter(({ seed }) => seed.region === undefined)
    .map(({ seed, health, report: other }) => ({
      id: health.nodeId as NodeId,
      address: seed.address,
      disk: other?.disk ?? null,
    }));
  const placement = own.primaryRegion === undefined ? {} : placementOf(own);
  const voters = [{ ...self, disk: report.disk }, ...others];
  const membership = bootstrapMembership(voters.map((voter) => ({ ...voter, ...placement })));
  return { kind: "found", membership };
}

/** RA-62: checks that the initial voters are in one region, and that no other region bootstraps. */
function regionObjectionOf(
  { seed, health, report }: SeedResponse,
  own: Health,
): string | undefined {
  const { nodeId, region } = health;
  const expected = seed.region ?? own.region;
  if (region !== expected) {
    const setting = seed.region === undefined ? "cluster.raft.peers" : "cluster.remote_regions";
    return `${nodeId} is in region ${region}, not ${expected}; correct ${setting}`;
  }
  if (seed.region === undefined || !report?.initialVoters) return undefined;
  return `region ${region} would bootstrap too; give all nodes the same cluster.primary_region`;
}

function objectionOf(
  { seed, health: { nodeId }, report }: SeedResponse,
  own: BootstrapReport,
): string | undefined {
  if (seed.region === undefined && nodeId !== seed.id) {
    return `${seed.address} is ${nodeId}, not ${seed.id}; correct cluster.raft.peers`;
  }
  if (report === undefined) return `${nodeId} does not report whether it is empty; upgrade it`;
  if (report.state === "rejoining") return `${nodeId} waits to rejoin an existing cluster`;
  const listed = report.initialVoters?.join(", ");
  const expected = own.initialVoters?.join(", ");
  if (listed === undefined || listed === expected) return undefined;
  return `${nodeId} lists the initial members ${listed}, this node ${expected}; give all the same cluster.raft.peers`;
}

/** Regions share the cluster id and the credentials, so the handshake does not tell them apart. */
function groupOf({ mode, region, primaryRegion }: Health): string {
  if (primaryRegion !== undefined) return `mode ${mode} with cluster.primary_region`;
  return region === null ? `mode ${mode}` : `region ${region}`;
}

function namesOf(responses: readonly SeedResponse[]): string {
  return formatList(responses.map(({ health }) => health.nodeId));
}

function recoverOn(node: string): string {
  return `stop ${node}, run nornicctl recover --yes there, and start it`;
}

function wait(reason: string): DiscoveryPlan {
  return { kind: "wait", reason };
}
